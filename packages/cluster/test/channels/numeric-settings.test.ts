import { defaultBatch, defaultRaft, orThrow, readSettings } from '@cairn/ledger';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { withNumericSettings } from '../../src/channels/numeric-settings.ts';
import { clusterDirectoryAt, generateMissingKeys, publicKeyOf } from '../../src/index.ts';

function channelSettings() {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  generateMissingKeys(clusterDir, ['orderer1']);
  const key = publicKeyOf(clusterDir.signingSeed('orderer1'));
  return orThrow(
    readSettings({
      version: 2,
      channel: 'mychannel',
      createdMs: 1,
      frozen: false,
      policies: {},
      members: [{ name: 'orderer1', key, role: 'voter' }],
      batch: defaultBatch,
      raft: defaultRaft,
    }),
  );
}

test('changes only the given settings', () => {
  const settings = channelSettings();
  const changed = withNumericSettings(settings, 'batch.maxTransactions=500, raft.electionTicks=20');
  expect(changed).toEqual({
    ...settings,
    batch: { ...defaultBatch, maxTransactions: 500 },
    raft: { ...defaultRaft, electionTicks: 20 },
  });
});

test('adds a setting that the channel does not have yet', () => {
  const settings = channelSettings();
  const batch = { ...settings.batch };
  Reflect.deleteProperty(batch, 'timeoutMs');
  const changed = withNumericSettings({ ...settings, batch }, 'batch.timeoutMs=50');
  expect(changed.batch).toEqual({ ...defaultBatch, timeoutMs: 50 });
});

test.each([
  ['batch.maxTransaction=500', 'did you mean batch.maxTransactions?'],
  ['members=orderer1', '"cairn channel config edit" for all other settings'],
  ['__proto__.x=1', 'the valid settings are batch.maxTransactions'],
  [
    'batch.maxTransactions',
    'batch.maxTransactions must be a whole number, for example batch.maxTransactions=500.',
  ],
  ['batch.maxTransactions=many', 'must be a whole number'],
  ['batch.maxTransactions=0', 'maxTransactions'],
])('rejects %s with a hint', (text, sentence) => {
  expect(() => withNumericSettings(channelSettings(), text)).toThrow(sentence);
});
