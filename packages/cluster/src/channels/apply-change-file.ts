/** Applies a change from a file, which another administrator may have written long ago. */

import { type Approval, approversOf, type ChannelSettings, sameSettings } from '@cairn/ledger';
import { formatCount, rejected } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import type { Administration } from './administration.ts';
import {
  countMissingApprovals,
  findOutdatedApprovals,
  loadApprovers,
  mergeApprovals,
  type SignerInput,
  signApprovals,
} from './approvals.ts';
import {
  type ChangeInput,
  commitPlan,
  finishChange,
  prepareChange,
  type SentChange,
} from './change.ts';
import type { ChangeFile } from './change-file.ts';
import {
  type ChangePlan,
  type ChangeScope,
  compareMembers,
  isInTransition,
  participantsOf,
} from './plan.ts';
import { type ClusterQueries, createQueries } from './queries.ts';
import { type ConfirmedState, readChannelState, unconfirmedError } from './state.ts';

/** Returns the approvals that count. Throws if the change was edited after someone signed it. */
function approvalsIn(change: ChangeFile, { config }: ConfirmedState): Approval[] {
  const { approvals, settings } = change;
  const [outdated] = findOutdatedApprovals(change);
  if (outdated !== undefined) {
    throw rejected(
      `The change was edited after ${outdated.key} signed it. Have it signed again with "cairn channel config sign".`,
    );
  }
  // The channel rejects a change that carries any other signature.
  const approvers = approversOf(config, settings);
  return approvals.filter(({ key }) => approvers.includes(key));
}

export interface FilePlan extends ChangePlan {
  readonly change: ChangeFile;
  /** The file's own approvals. */
  readonly given: readonly Approval[];
  /** The approvals to send, which may include local signatures. */
  readonly approvals: readonly Approval[];
  /** Whether the owner must see the change, and confirm any local signature, before it is sent. */
  readonly needsReview: boolean;
}

/** Returns the file's approvals together with the local ones. */
export function allApprovals(
  change: ChangeFile,
  before: ConfirmedState,
  input: SignerInput,
  clusterDir: ClusterDirectory,
): Approval[] {
  const signers = loadApprovers(input, clusterDir, before, change.settings);
  return mergeApprovals(
    approvalsIn(change, before),
    signApprovals(signers, change, change.settings),
  );
}

/** A file that has the current settings repeats the latest change, which may be incomplete. */
async function findScope(
  { settings, settledBy }: ChangeFile,
  before: ConfirmedState,
  { force }: ChangeInput,
  queries: ClusterQueries,
): Promise<ChangeScope> {
  const { config } = before;
  const pending = participantsOf(config).filter((name) => isInTransition(config, name));
  if (pending.length === 0 || !sameSettings(config, settings))
    return compareMembers(config, settings);
  const previous = await queries.readPreviousSettings(before);
  if (previous === null) return { affected: pending, joining: [] };
  const { affected, joining } = compareMembers(previous, settings);
  // An unedited copy of the current settings is no consent to a change that a partner has made.
  const isConsent = settledBy !== before.settledBy || organizationOf(queries.clusterDir) === null;
  return {
    affected: force && config.outgoing.length > 0 ? pending : affected,
    joining: isConsent ? joining.filter((name) => pending.includes(name)) : [],
  };
}

/**
 * In an organization, the file may come from someone else, so the local signature is added only if
 * it is needed. A single owner is not prompted, because scripts rely on that.
 */
export async function planFileChange(
  change: ChangeFile,
  input: ChangeInput,
  queries: ClusterQueries,
): Promise<FilePlan> {
  const { clusterDir } = queries;
  const { settings, channelId } = change;
  const before = await queries.readState(settings.channel, channelId);
  const all = allApprovals(change, before, input, clusterDir);
  const given = mergeApprovals(approvalsIn(change, before), []);
  const scope = await findScope(change, before, input, queries);
  const plan = { ...(await prepareChange(before, settings, queries, scope)), change, given };
  if (organizationOf(clusterDir) === null) return { ...plan, approvals: all, needsReview: false };
  // The leader reports a stale file, or repeats the receipt if the file was already applied.
  const isCurrent = before.settledBy === change.settledBy;
  const needsReview = isCurrent && (input.force === true || !sameSettings(before.config, settings));
  const isLacking =
    needsReview && countMissingApprovals(before.config, settings, given).missing > 0;
  return { ...plan, approvals: isLacking ? all : given, needsReview };
}

/** Keeps an organization's signature from being sent with a change that cannot be accepted. */
export function requireEnoughApprovals({ before, settings, approvals }: FilePlan): void {
  const { missing } = countMissingApprovals(before.config, settings, approvals);
  if (missing === 0) return;
  const message = `The change needs ${formatCount(missing, 'more signature')} from other administrators.`;
  throw cairnError('NOT_APPROVED', { channel: settings.channel, message });
}

/** Fails if the settings have changed since the file was written. */
export async function applyFileChange(
  plan: FilePlan,
  input: ChangeInput,
  context: Administration,
): Promise<SentChange> {
  const { before, settings, approvals, change } = plan;
  const { dryRun, force } = input;
  const sent = await commitPlan(
    plan,
    { settledBy: change.settledBy, approvals, dryRun, force },
    context,
  );
  // The leader repeats the receipt of a change, even after later changes have undone it.
  const { receipt } = sent;
  const isRepeated = receipt?.duplicate === true && receipt.block <= before.block;
  if (isRepeated && !sameSettings(before.config, settings)) {
    const message = `This change took effect in block ${receipt.block}, but the settings of ${before.channel} have changed again since. Nothing was changed now. Write a new change.`;
    throw cairnError('CONFIG_STALE', { channel: before.channel, message });
  }
  return await finishChange(sent, input, context);
}

/**
 * Returns the settings that a signer should compare a change with, or null if they are unavailable.
 * Signing works without a leader, so only a confirmed state can show that the file is stale.
 */
export async function readBaseSettings(
  change: ChangeFile,
  context: Administration,
): Promise<ChannelSettings | null> {
  const { settings, channelId, settledBy } = change;
  const state = await readChannelState(settings.channel, context, { channelId });
  if (state.kind !== 'confirmed') {
    context.observer.onWarning(unconfirmedError(state).message);
    return state.kind === 'stale' && state.settledBy === settledBy ? state.config : null;
  }
  if (state.settledBy !== settledBy) throw cairnError('CONFIG_STALE', { channel: state.channel });
  await warnAboutChange(state, settings, context);
  return state.config;
}

/** Shows a reviewer the warnings that applying these settings would print. */
export async function warnAboutChange(
  state: ConfirmedState,
  settings: ChannelSettings,
  context: Administration,
): Promise<void> {
  const { warnings } = await prepareChange(state, settings, createQueries(context));
  for (const warning of warnings) context.observer.onWarning(warning);
}
