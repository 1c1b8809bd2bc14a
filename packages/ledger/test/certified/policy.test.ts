import { expect, test } from 'vitest';
import {
  encodeKey,
  formatPolicy,
  genesisBlock,
  initialConfig,
  nobleCrypto,
  orThrow,
  parseChannelName,
  parseOrdererName,
  trustGenesis,
  utf8,
} from '../../src/index.ts';

/** C2SP tlog-policy requires each name to be defined once, before use, and reserves `none`. */
function checkNames(policy: string): void {
  const defined = ['none'];
  for (const line of policy.trimEnd().split('\n')) {
    const [kind, name = '', ...others] = line.split(' ');
    if (kind === 'group') expect(defined).toEqual(expect.arrayContaining(others.slice(1)));
    if (kind === 'quorum') expect(defined).toContain(name);
    if (kind !== 'group' && kind !== 'witness') continue;
    expect(defined).not.toContain(name);
    defined.push(name);
  }
}

test('a policy is valid for any orderer names', () => {
  const members = ['none', 'voters', 'orderer1'].map((name) => {
    const { publicKey } = nobleCrypto.createSigner(nobleCrypto.sha256(utf8(name)));
    return { name: parseOrdererName(name), key: encodeKey(publicKey), role: 'voter' } as const;
  });
  const definition = { channel: parseChannelName('mychannel'), createdMs: 0, members };
  let directories = 0;
  const genesis = genesisBlock(initialConfig(definition, () => ++directories));
  const policy = formatPolicy(nobleCrypto, orThrow(trustGenesis(nobleCrypto, genesis.bytes)));
  expect(policy).toContain('\ngroup voters 2 cairn/');
  checkNames(policy);
});
