import { expect, test } from 'vitest';
import { temporaryFolder } from '../../../../test/support/folder.ts';
import { otherKeys } from '../../src/channels/members.ts';
import { makeKeys, publicKeyOf } from '../../src/directory/keys.ts';
import { homeAt } from '../../src/directory/paths.ts';

test('a new member that reports another signing key than the home has of it is named', () => {
  const home = homeAt(temporaryFolder());
  makeKeys(home, ['orderer1', 'orderer2']);
  const keyOf = (name: string) => publicKeyOf(home.signingSeed(name));
  const member = (name: string, key: string) => ({ name, key, role: 'voter' }) as never;
  const right = member('orderer1', keyOf('orderer1'));
  const unknown = member('orderer3', keyOf('orderer2'));
  const wrong = member('orderer2', keyOf('orderer1'));
  expect(otherKeys(home, [right, unknown])).toEqual([]);
  expect(otherKeys(home, [right, wrong])).toEqual([
    expect.stringContaining(`orderer2 reports the signing key ${keyOf('orderer1')}`),
  ]);
});
