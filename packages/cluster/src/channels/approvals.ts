/** Loads administrators' keys, and signs, checks and counts the approvals of a change. */

import { existsSync } from 'node:fs';
import type { Configuration } from '@cairn/client';
import {
  type Approval,
  approversOf,
  approveSettings,
  asHash,
  type ChannelSettings,
  decodeSeed,
  encodeKey,
  fromHex,
  isApprovalOf,
  orThrow,
  type Signer,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { readSeedFile } from '@cairn/toolkit';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import type { ChangeFile } from './change-file.ts';

/** Advice appended to an error that lists missing signatures. */
export const signingAdvice = 'Pass the seed files with --sign-with FILE,FILE';

export interface SignerInput {
  /** Comma-separated seed files. The default is the seed of the directory's administrator. */
  readonly signWith?: string | undefined;
}

export function loadSigners({ signWith }: SignerInput, clusterDir: ClusterDirectory): Signer[] {
  const own = clusterDir.signingSeed(administratorName);
  const paths = signWith?.split(',').map((path) => path.trim()) ?? (existsSync(own) ? [own] : []);
  return paths.map((path) => nodeCrypto.createSigner(orThrow(decodeSeed(readSeedFile(path)))));
}

export const keyOf = (signer: Signer): string => encodeKey(signer.publicKey);

export function loadApprovers(
  input: SignerInput,
  clusterDir: ClusterDirectory,
  { config }: Pick<Configuration, 'config'>,
  settings: ChannelSettings,
): Signer[] {
  const keys = approversOf(config, settings);
  return loadSigners(input, clusterDir).filter((signer) => keys.includes(keyOf(signer)));
}

type ChangeBase = Pick<ChangeFile, 'channelId' | 'settledBy'>;

const hashesOf = ({ channelId, settledBy }: ChangeBase) => ({
  channelId: asHash(fromHex(channelId)),
  settledBy: asHash(fromHex(settledBy)),
});

/** Signs a change and returns the approvals in the order that a block requires. */
export const signApprovals = (
  signers: readonly Signer[],
  base: ChangeBase,
  settings: ChannelSettings,
): Approval[] =>
  signers
    .map((signer) => approveSettings(nodeCrypto, signer, hashesOf(base), settings))
    .sort(byKey);

export const findOutdatedApprovals = ({ approvals, settings, ...base }: ChangeFile): Approval[] =>
  approvals.filter((each) => !isApprovalOf(nodeCrypto, hashesOf(base), settings, each));

export const byKey = (left: Approval, right: Approval): number => (left.key < right.key ? -1 : 1);

/** Combines two lists of approvals. `added` wins if both have the same key. */
export function mergeApprovals(given: readonly Approval[], added: readonly Approval[]): Approval[] {
  return [...new Map([...given, ...added].map((each) => [each.key, each])).values()].sort(byKey);
}

export function validApprovals(change: ChangeFile): Approval[] {
  const outdated = findOutdatedApprovals(change);
  return change.approvals.filter((approval) => !outdated.includes(approval));
}

/** Counts the missing signatures. A change to the administrators has to satisfy both policies. */
export function countMissingApprovals(
  before: ChannelSettings,
  after: ChannelSettings,
  approvals: readonly Approval[],
) {
  const [current, next] = [before.policies.admins, after.policies.admins];
  const isNew = next?.required !== current?.required || `${next?.keys}` !== `${current?.keys}`;
  const policies = Object.entries({ current, new: isNew ? next : undefined }).flatMap(
    ([which, policy]) => {
      if (policy === undefined) return [];
      const signed = policy.keys.filter((key) => approvals.some((each) => each.key === key));
      return {
        which,
        required: policy.required,
        needed: Math.max(0, policy.required - signed.length),
      };
    },
  );
  return { policies, missing: Math.max(0, ...policies.map(({ needed }) => needed)) };
}
