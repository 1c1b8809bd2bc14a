/** Shows a signer what a change file would do, whose signatures it has, and how many are missing. */
import {
  type ClusterDirectory,
  countMissingApprovals,
  describeKey,
  differencesOf,
  governanceWarnings,
  knownOrganizations,
} from '@cairn/cluster';
import { type Approval, approversOf, type ChannelSettings } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';
import { warningLine } from '../../../terminal/terminal.ts';

export interface Review {
  /** The effect of the file, one line for each setting. */
  readonly effects: readonly string[];
  /** The signatures and the warnings. */
  readonly notes: readonly string[];
  readonly json: {
    readonly signedBy: readonly string[];
    /** The number of further signatures that the least satisfied policy needs. */
    readonly missing: number;
    readonly warnings: readonly string[];
  };
}

/** `approvals` must be valid. */
export function reviewSignatures(
  clusterDir: ClusterDirectory,
  [before, after]: readonly [ChannelSettings, ChannelSettings],
  approvals: readonly Approval[],
  warnings: readonly string[],
): Omit<Review, 'effects'> {
  const organizations = knownOrganizations(clusterDir);
  const signedBy = approvals.map(({ key }) => key);
  const approvers = approversOf(before, after);
  const keyLines = [...new Set([...signedBy, ...approvers])].map((key) => {
    const state = signedBy.includes(key) ? 'signed    ' : 'not signed';
    const remark = approvers.includes(key) ? '' : ', which is not an administrator';
    return `  ${state}  ${describeKey(organizations, key)}${remark}`;
  });
  const { policies, missing } = countMissingApprovals(before, after, approvals);
  const rules = policies.map(
    ({ which, required, needed }) =>
      `  The ${which} policy requires ${formatCount(required, 'signature')}: ${needed || 'no'} more needed.`,
  );
  const notes = [`Signatures for ${after.channel}:`, ...keyLines, ...rules];
  return { notes: [...notes, ...warnings.map(warningLine)], json: { signedBy, missing, warnings } };
}

export function reviewChange(
  clusterDir: ClusterDirectory,
  before: ChannelSettings,
  after: ChannelSettings,
  approvals: readonly Approval[],
): Review {
  const organizations = knownOrganizations(clusterDir);
  const effects = differencesOf(before, after).map((line) =>
    line.replace(/\bU[A-Z2-7]{55}\b/g, (key) => describeKey(organizations, key)),
  );
  const warnings = after.removed
    ? [`This change permanently removes ${after.channel}, and lets its members delete the blocks.`]
    : governanceWarnings(organizations, after);
  return { effects, ...reviewSignatures(clusterDir, [before, after], approvals, warnings) };
}

export const indentLines = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
