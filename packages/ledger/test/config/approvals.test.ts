import {
  type Approval,
  addNode,
  type ChannelConfig,
  type ConfigAt,
  changeSettings,
  checkApprovals,
  encodeKey,
  genesisBlock,
  initialConfig,
  settingsSigningBytes,
  toHex,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import {
  approvalOf,
  config,
  configAt,
  crypto,
  definition,
  directoryOf,
  genesis,
  signerOf,
} from '../sample.ts';

const administrators = [11, 12, 13].map((id) => signerOf(id));
const keys = administrators.map(({ publicKey }) => encodeKey(publicKey)).sort();
const guarded = initialConfig(
  { ...definition, policies: { admins: { keys, required: 2 } } },
  directoryOf,
);
const channelId = genesisBlock(guarded).hash;
const before: ConfigAt = { ...configAt, config: guarded, settledBy: channelId };
const faster = changeSettings(guarded, { batch: { ...guarded.batch, timeoutMs: 20 } });

function approvalsBy(ids: readonly number[], next: ChannelConfig, at = before): Approval[] {
  const { settledBy } = at;
  const message = settingsSigningBytes(crypto, { channelId, settledBy }, next);
  return ids
    .map((id) => signerOf(id))
    .map((signer) => ({ key: encodeKey(signer.publicKey), signature: toHex(signer.sign(message)) }))
    .sort((left, right) => (left.key < right.key ? -1 : 1));
}

const validate = (next: ChannelConfig, approvals: Approval[], at = before) =>
  checkApprovals(crypto, channelId, at, { config: next, approvals });

describe('a settings change', () => {
  test('needs as many administrators as the policy requires', () => {
    expect(validate(faster, approvalsBy([11, 12], faster))).toBeNull();
    expect(validate(faster, approvalsBy([11, 12, 13], faster))).toBeNull();
    expectReturned(validate(faster, approvalsBy([11], faster)), 'CONFIG_APPROVAL');
    expectReturned(validate(faster, []), 'CONFIG_APPROVAL');
    expectReturned(validate(faster, approvalsBy([1, 11, 12], faster)), 'CONFIG_APPROVAL');
  });

  test('needs approvals that sign exactly the new settings and the configuration that they replace', () => {
    const other = changeSettings(guarded, { batch: { ...guarded.batch, timeoutMs: 21 } });
    expectReturned(validate(faster, approvalsBy([11, 12], other)), 'CONFIG_APPROVAL');
    const later = { ...before, settledBy: genesis.hash };
    expectReturned(validate(faster, approvalsBy([11, 12], faster), later), 'CONFIG_APPROVAL');
  });

  test('lists the keys whose signatures are missing', () => {
    const missing = keys.filter((key) => key !== encodeKey(signerOf(11).publicKey)).join(', ');
    expect(validate(faster, approvalsBy([11], faster))?.message).toContain(
      `1 of 2 required signatures are present; not yet signed by ${missing}`,
    );
  });

  test('that introduces a policy also needs the signatures of the new administrators', () => {
    const keyOf = (id: number): string => encodeKey(signerOf(id).publicKey);
    const policyOf = (ids: readonly number[], required: number) => ({
      policies: { admins: { keys: ids.map(keyOf).sort(), required } },
    });
    const first = changeSettings(config, policyOf([21, 22], 1));
    const at = { ...configAt, settledBy: genesis.hash };
    const judgeFirst = (ids: readonly number[]) => {
      const message = settingsSigningBytes(
        crypto,
        { channelId: genesis.hash, settledBy: genesis.hash },
        first,
      );
      const approvals = ids.map((id) => ({
        key: keyOf(id),
        signature: toHex(signerOf(id).sign(message)),
      }));
      return checkApprovals(crypto, genesis.hash, at, { config: first, approvals });
    };
    expect(judgeFirst([21])).toBeNull();
    expectReturned(judgeFirst([]), 'CONFIG_APPROVAL');

    const next = changeSettings(guarded, policyOf([13, 21], 2));
    expect(validate(next, approvalsBy([11, 13, 21], next))).toBeNull();
    expectReturned(validate(next, approvalsBy([11, 12], next)), 'CONFIG_APPROVAL');
    expectReturned(validate(next, approvalsBy([13, 21], next)), 'CONFIG_APPROVAL');
    const open = changeSettings(guarded, { policies: {} });
    expect(validate(open, approvalsBy([11, 12], open))).toBeNull();
  });

  test('needs no approvals without a policy, and accepts none', () => {
    const next = changeSettings(config, { frozen: true });
    expect(
      checkApprovals(crypto, genesis.hash, configAt, { config: next, approvals: [] }),
    ).toBeNull();
    const approvals = approvalsBy([11], next);
    expectReturned(
      checkApprovals(crypto, genesis.hash, configAt, { config: next, approvals }),
      'CONFIG_APPROVAL',
    );
  });
});

describe('a new node', () => {
  const { name } = config.members[2]!;
  const next = addNode(config, { name, directory: 7 });
  const check = (approvals: Approval[]) =>
    checkApprovals(crypto, genesis.hash, configAt, { config: next, approvals });

  test("needs its orderer's approval, which must name the node's data directory and the node being replaced", () => {
    expect(check([approvalOf(3, config, 7)])).toBeNull();
    expectReturned(check([]), 'CONFIG_APPROVAL');
    expectReturned(check([approvalOf(3, config, 8)]), 'CONFIG_APPROVAL');
    expectReturned(check([approvalOf(3, next, 7)]), 'CONFIG_APPROVAL');
    expectReturned(check([approvalOf(2, config, 7)]), 'CONFIG_APPROVAL');
    expectReturned(check([approvalOf(2, config, 7), approvalOf(3, config, 7)]), 'CONFIG_APPROVAL');
  });
});
