/**
 * The approvals that a config block requires:
 * - A change of settings or a recovery requires approvals from as many administrators as the
 *   current policy specifies, or none if there is no policy.
 * - A change that introduces a new policy must also satisfy that policy. Otherwise, a policy with
 *   keys that nobody holds would lock the channel permanently.
 * - A new node requires the approval of its own orderer, so that no other orderer can substitute a
 *   data directory.
 * - Any other change follows from the previous configuration and requires no approval.
 *
 * The signed bytes are as follows, where `hash` is SHA-256:
 *
 *   settings   "cairn-config-v1\0" | channel id | hash of the last block that changed the settings
 *              | hash(canonical settings)
 *   recovery   "cairn-recover-v1\0" | channel id | hash of the previous block | orderer name
 *   new node   "cairn-lost-v1\0" | channel id | replaced node id u32, or 0 | directory u64
 *
 * Including the hash of the earlier block makes each approval valid for only one change.
 */
import { verifierOf } from '../blocks/authors.ts';
import type { Crypto, Signer } from '../crypto.ts';
import { ByteWriter } from '../encoding/byte-writer.ts';
import { concatBytes, toHex, utf8 } from '../encoding/bytes.ts';
import { encodeKey } from '../encoding/nkey.ts';
import { errorsOf, type LedgerError } from '../errors.ts';
import type { Hash } from '../names.ts';
import {
  type AdminPolicy,
  type Approval,
  type ChannelSettings,
  type ConfigDocument,
  type Node,
  sameSettings,
  settingsText,
  signatureOf,
} from './config.ts';
import { type ConfigAt, nodeOf } from './membership.ts';

const invalidApproval = errorsOf('CONFIG_APPROVAL');

const SETTINGS_DOMAIN = utf8('cairn-config-v1\0');
const NODE_DOMAIN = utf8('cairn-lost-v1\0');
const RECOVERY_DOMAIN = utf8('cairn-recover-v1\0');

type WithPolicies = Pick<ChannelSettings, 'policies'>;

/** The settings that a change is based on. */
type SettingsBase = { readonly channelId: Hash; readonly settledBy: Hash };

export function settingsSigningBytes(
  crypto: Crypto,
  { channelId, settledBy }: SettingsBase,
  settings: ChannelSettings,
): Uint8Array {
  const hash = crypto.sha256(utf8(settingsText(settings)));
  return concatBytes(SETTINGS_DOMAIN, channelId, settledBy, hash);
}

export function approveSettings(
  crypto: Crypto,
  signer: Signer,
  at: SettingsBase,
  settings: ChannelSettings,
): Approval {
  return approvalOf(signer, settingsSigningBytes(crypto, at, settings));
}

const approvalOf = (signer: Signer, message: Uint8Array): Approval => ({
  key: encodeKey(signer.publicKey),
  signature: toHex(signer.sign(message)),
});

/** Returns false if the approval is for different settings, or is based on a different block. */
export function isApprovalOf(
  crypto: Crypto,
  at: SettingsBase,
  settings: ChannelSettings,
  approval: Approval,
): boolean {
  const message = settingsSigningBytes(crypto, at, settings);
  return verifyApprovals(crypto, [approval], () => message) === null;
}

type NewNode = { readonly replaced: number; readonly directory: number };

export function nodeSigningBytes(channelId: Hash, { replaced, directory }: NewNode): Uint8Array {
  return new ByteWriter().put(NODE_DOMAIN).put(channelId).u32(replaced).u64(directory).finish();
}

export interface RecoveryTarget {
  readonly channelId: Hash;
  readonly previousHash: Hash;
  readonly orderer: string;
}

function recoverySigningBytes({ channelId, previousHash, orderer }: RecoveryTarget): Uint8Array {
  return concatBytes(RECOVERY_DOMAIN, channelId, previousHash, utf8(orderer));
}

export const approveRecovery = (signer: Signer, target: RecoveryTarget): Approval =>
  approvalOf(signer, recoverySigningBytes(target));

export function checkRecoveryApprovals(
  crypto: Crypto,
  settings: WithPolicies,
  target: RecoveryTarget,
  approvals: readonly Approval[],
): LedgerError | null {
  const policies = policiesFor(settings, settings);
  return checkSigned(crypto, policies, approvals, recoverySigningBytes(target));
}

/**
 * Returns null if enough administrators have approved these settings, and an error otherwise.
 * Approvals are required even if the settings equal the current ones.
 */
export function checkSettingsApprovals(
  crypto: Crypto,
  channelId: Hash,
  { config, settledBy }: ConfigAt,
  { settings, approvals }: { settings: ChannelSettings; approvals: readonly Approval[] },
): LedgerError | null {
  const message = settingsSigningBytes(crypto, { channelId, settledBy }, settings);
  return checkSigned(crypto, policiesFor(config, settings), approvals, message);
}

function checkSigned(
  crypto: Crypto,
  policies: readonly RequiredPolicy[],
  approvals: readonly Approval[],
  message: Uint8Array,
): LedgerError | null {
  const isAdministrator = (key: string) => policies.some(({ keys }) => keys.includes(key));
  const unlisted = approvals.find(({ key }) => !isAdministrator(key));
  if (unlisted !== undefined) {
    return invalidApproval(`${unlisted.key} signed the change but is not an administrator's key`);
  }
  for (const policy of policies) {
    const problem = describeMissingApprovals(policy, approvals);
    if (problem !== null) return invalidApproval(problem);
  }
  return verifyApprovals(crypto, approvals, () => message);
}

const KEYS_NAMED_MAX = 5;

function describeMissingApprovals(
  { keys, required, isNew }: RequiredPolicy,
  approvals: readonly Approval[],
): string | null {
  const unsigned = keys.filter((key) => !approvals.some((approval) => approval.key === key));
  const signed = keys.length - unsigned.length;
  if (signed >= required) return null;
  const others = unsigned.length - KEYS_NAMED_MAX;
  const named = unsigned.slice(0, KEYS_NAMED_MAX).join(', ');
  const missing = others > 0 ? `${named} and ${others} others` : named;
  const whose = isNew
    ? 'the new policy takes effect only if its own administrators sign the change'
    : 'administrators must sign the change';
  return `${whose}: ${signed} of ${required} required signatures are present; not yet signed by ${missing}`;
}

export function checkApprovals(
  crypto: Crypto,
  channelId: Hash,
  before: ConfigAt,
  { config, approvals }: ConfigDocument,
): LedgerError | null {
  if (!sameSettings(before.config, config)) {
    return checkSettingsApprovals(crypto, channelId, before, { settings: config, approvals });
  }
  const added = config.nodes.filter(({ id }) => id >= before.config.nextNodeId);
  const isOfEach =
    approvals.length === added.length &&
    added.every((node) => approvals.some(({ key }) => key === node.key));
  if (!isOfEach)
    return invalidApproval(
      'each new node must be approved by its own orderer, and no other approvals are allowed',
    );
  return verifyApprovals(crypto, approvals, ({ key }) => {
    const node = added.find((each) => each.key === key)!;
    const replaced = replacedBy(before, node);
    return nodeSigningBytes(channelId, { replaced, directory: node.directory });
  });
}

interface RequiredPolicy extends AdminPolicy {
  readonly isNew: boolean;
}

/** Returns the current policy and the policy that the change introduces. */
function policiesFor(current: WithPolicies, next: WithPolicies): RequiredPolicy[] {
  const [before, after] = [current.policies.admins, next.policies.admins];
  const isSame = before?.required === after?.required && before?.keys.join() === after?.keys.join();
  return [
    ...(before === undefined ? [] : [{ ...before, isNew: false }]),
    ...(after === undefined || isSame ? [] : [{ ...after, isNew: true }]),
  ];
}

export function approversOf(before: WithPolicies, after: WithPolicies): string[] {
  return [...new Set(policiesFor(before, after).flatMap(({ keys }) => keys))];
}

/** Returns the id of the node that a new node with this name replaces, or 0 if there is none. */
export const replacedBy = ({ config }: Pick<ConfigAt, 'config'>, { name }: Pick<Node, 'name'>) =>
  nodeOf(config, name)?.id ?? 0;

function verifyApprovals(
  crypto: Crypto,
  approvals: readonly Approval[],
  messageFor: (approval: Approval) => Uint8Array,
): LedgerError | null {
  for (const approval of approvals) {
    const verifier = verifierOf(crypto, approval.key);
    if (verifier.verify(messageFor(approval), signatureOf(approval))) continue;
    return invalidApproval(`the signature of ${approval.key} is not valid for this change`);
  }
  return null;
}
