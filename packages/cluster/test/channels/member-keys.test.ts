import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { describeKeyMismatches } from '../../src/channels/member-keys.ts';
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
