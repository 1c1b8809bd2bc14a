import type { AdministrationPorts } from '@cairn/client';
import { realClock } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { subjectsOf } from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { describeKeyMismatches, transferLeadership } from '../../src/channels/members.ts';
import { generateMissingKeys, publicKeyOf } from '../../src/directory/keys.ts';
import { clusterDirectoryAt } from '../../src/directory/paths.ts';

test('a new member whose signing key differs from the one in the cluster directory is reported', () => {
  const clusterDir = clusterDirectoryAt(temporaryFolder());
  generateMissingKeys(clusterDir, ['orderer1', 'orderer2']);
  const keyOf = (name: string) => publicKeyOf(clusterDir.signingSeed(name));
  const member = (name: string, key: string) => ({ name, key, role: 'voter' }) as never;
  const right = member('orderer1', keyOf('orderer1'));
  const unknown = member('orderer3', keyOf('orderer2'));
  const wrong = member('orderer2', keyOf('orderer1'));
  expect(describeKeyMismatches(clusterDir, [right, unknown])).toEqual([]);
  expect(describeKeyMismatches(clusterDir, [right, wrong])).toEqual([
    expect.stringContaining(`orderer2 reports the signing key ${keyOf('orderer1')}`),
  ]);
});

test('a leadership transfer fails if a voter other than the requested one becomes leader', async () => {
  const transferTo = (to: string | null) => {
    const leaders = ['orderer1', 'orderer3'];
    const client = { channel: () => ({ info: async () => ({ leader: leaders.shift() }) }) };
    return transferLeadership('mychannel', to, { client, patient: acceptingOrderer() } as never);
  };
  expect(await transferTo(null)).toBe('orderer3');
  expect(await transferTo('orderer3')).toBe('orderer3');
  await expect(transferTo('orderer2')).rejects.toThrow('orderer3 took over mychannel instead of');
});

/**
 * Returns a bus and a clock for administration requests. On this bus, orderer1 accepts every
 * leadership transfer.
 */
function acceptingOrderer(): AdministrationPorts {
  const bus = createMemoryBroker().connect({ name: 'orderer1' });
  onTestFinished(() => bus.close());
  const subjects = subjectsOf('cairn');
  bus.subscribe(subjects.admin('orderer1', 'transfer'), ({ reply }) => {
    bus.publish(reply!, Buffer.from('{"status":200}'));
    bus.flush();
  });
  return { bus, subjects, clock: realClock, timeoutMs: 60_000 };
}
