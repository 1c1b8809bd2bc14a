/** Shows a signer what a change file would do, whose signatures it has, and how many are missing. */
import {
  type ClusterDirectory,
  countMissingApprovals,
  describeKey,
  differencesOf,
  governanceWarnings,
  knownOrganizations,
  type SentChange,
} from '@cairn/cluster';
import { type Approval, approversOf, type ChannelSettings } from '@cairn/ledger';
import { formatCount } from '@cairn/toolkit';
import { warningLine } from '../../../terminal/terminal.ts';
import { KeyOwners } from './key-owners.ts';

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
  const owners = new KeyOwners(clusterDir);
  const effects = owners.annotate(differencesOf(before, after));
  const warnings = after.removed
    ? [`This change permanently removes ${after.channel}, and lets its members delete the blocks.`]
    : [...governanceWarnings(owners.organizations, after), ...owners.writerWarnings(before, after)];
  return { effects, ...reviewSignatures(clusterDir, [before, after], approvals, warnings) };
}

/** Returns notes for a dry run whose output shows the resulting settings instead of the change. */
export function reviewDryRun(clusterDir: ClusterDirectory, sent: SentChange): string[] {
  const { before, settings, isPreview, isUnchanged } = sent;
  if (!isPreview || isUnchanged) return [];
  const owners = new KeyOwners(clusterDir);
  const effects = owners.annotate(differencesOf(before.config, settings));
  return [
    ...(effects.length === 0 ? [] : ['The change would be:', ...indentLines(effects)]),
    ...owners.writerWarnings(before.config, settings).map(warningLine),
  ];
}

export const indentLines = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
