/**
 * Changes a channel's settings. Every command that does so has the same steps:
 *
 *   Step           Receives            Effects
 *   -------------  ------------------  ---------------------------------------------------
 *   Read and plan  `ClusterQueries`    None
 *   Apply          `ChangePlan`        The leader commits the settings, except in a preview
 *   Complete       `CommittedChange`   New members are told to join (`completion.ts`)
 *
 * No orderer changes before the commit, so a preview or a rejected change leaves no trace.
 */

import type { ChannelClient, ConfigureOptions } from '@cairn/client';
import {
  type Approval,
  type ChannelSettings,
  LedgerError,
  parseConfig,
  sameSettings,
  settingsOf,
} from '@cairn/ledger';
import { writeOutput } from '@cairn/platform/files';
import { CommandError, nullOnCairnError, until } from '@cairn/toolkit';
import { CairnError, cairnError, type Receipt } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { knownOrganizations } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import type { Administration } from './administration.ts';
import { loadApprovers, type SignerInput, signApprovals, signingAdvice } from './approvals.ts';
import { formatChangeFile } from './change-file.ts';
import { completeChange, failureAfterCommit } from './completion.ts';
import {
  type ChangePlan,
  type ChangeScope,
  changesVoters,
  compareMembers,
  planChange,
  voterNamesOf,
  withoutQuorumWarning,
} from './plan.ts';
import { type ClusterQueries, createQueries } from './queries.ts';
import type { ReplacedFork } from './rejoin.ts';
import { type ConfirmedState, clientOf, readChannelState, readConfirmedState } from './state.ts';

export { failureAfterCommit };

export interface ChangeInput extends SignerInput {
  /** Null if the command does not support writing its change to a file. */
  readonly out?: string | null | undefined;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
}

export interface SentChange extends ChangePlan {
  /** True with `--dry-run` or `--out`. Otherwise, the settings are in effect. */
  readonly isPreview: boolean;
  /** Null for a dry run, or if there was nothing to change. */
  readonly receipt: Receipt | null;
  /** True if the settings were already in effect. This is not an error, so scripts can be rerun. */
  readonly isUnchanged: boolean;
  /** True for a dry run that passed every check up to the signatures, which it omitted. */
  readonly isUnsigned?: boolean;
  /** The file that was requested but not written, because there is nothing to change. */
  readonly unwritten?: string;
  /** The forked copies that were replaced, or that would be in a preview. */
  readonly replaced?: readonly ReplacedFork[];
  /** The file that the change was written to, and the approvals in it. */
  readonly saved?: { readonly file: string; readonly approvals: readonly Approval[] };
}

/** Gathers the facts that the plan needs, and plans the change. */
export async function prepareChange(
  before: ConfirmedState,
  settings: ChannelSettings,
  queries: ClusterQueries,
  scope = compareMembers(before.config, settings),
): Promise<ChangePlan> {
  const voters = changesVoters(before.config, settings) ? voterNamesOf(settings) : [];
  const responding = voters.filter((name) => !before.silent.includes(name));
  const [own] = knownOrganizations(queries.clusterDir);
  return planChange(before, settings, scope, {
    sites: await queries.readSites(responding, before.channel),
    ownOrderers: own ? Object.keys(own.orderers) : null,
  });
}

/** Sends a planned change to the leader. Succeeds if the settings are already in effect. */
export async function commitPlan(
  plan: ChangePlan,
  options: ConfigureOptions,
  connection: Connection,
): Promise<SentChange> {
  const { before, settings } = plan;
  const isPreview = options.dryRun === true;
  // Approvals do not cover `dryRun`, so another organization's server could apply them for real.
  const isUnsigned = isPreview && organizationOf(connection.clusterDir) !== null;
  try {
    const sent = isUnsigned ? { ...options, approvals: [] } : options;
    const receipt = await clientOf(before, connection).configure(settings, sent);
    // The members of a removed channel may already be deleting the block. `remove.ts` verifies a
    // removal before it deletes anything.
    if (receipt !== null && settings.removed !== true)
      await verifyReceipt(plan, receipt, connection);
    const checked = options.force === true ? plan : withoutQuorumWarning(plan);
    return { ...checked, isPreview, receipt, isUnchanged: false };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    if (isUnsigned && error.code === 'NOT_APPROVED')
      return { ...plan, isPreview, receipt: null, isUnchanged: false, isUnsigned };
    if (error.code !== 'NO_CHANGE') throw error;
    return { ...plan, isPreview, receipt: null, isUnchanged: true };
  }
}

/** Returns null only if an up-to-date orderer confirms that the block does not exist. */
export const blockOrNull = (channel: ChannelClient, number: number) =>
  channel.block(number).catch(nullOnCairnError('BLOCK_NOT_FOUND'));

/** Longer than an orderer takes to receive a committed block. */
const BLOCK_WAIT_MS = 5_000;

/**
 * Verifies the receipt against the signed block. Anything with an orderer's NATS login could forge
 * a reply, but only a member can sign the block.
 */
async function verifyReceipt(
  { before, settings }: ChangePlan,
  { id, block: number, blockHash }: Receipt,
  connection: Connection,
): Promise<void> {
  const { channelId } = before;
  const state = await readChannelState(before.channel, connection, { channelId, waitMs: 0 });
  if (
    state.kind !== 'unknown' &&
    state.settledBy === blockHash &&
    sameSettings(state.config, settings)
  )
    return;
  // A later change may already have replaced these settings.
  const channel = clientOf(before, connection);
  const block = await until(BLOCK_WAIT_MS, () => blockOrNull(channel, number)).catch((error) => {
    throw failureAfterCommit(channel.name, number, error);
  });
  if (block?.kind === 'config' && block.hash === blockHash) {
    const found = parseConfig(block.transactions[0]!.payload);
    if (!(found instanceof LedgerError) && sameSettings(found.config, settings)) return;
  }
  const message = `An orderer reported that the change is in block ${number} of ${channel.name}, but it is not. Run "cairn channel info -c ${channel.name}" to see the current settings.`;
  throw cairnError('FALSE_RECEIPT', { channel: channel.name, id, message });
}

/**
 * The maximum number of attempts. When commands conflict, only one change succeeds per attempt, so
 * this is also the number of commands that can run at the same time.
 */
const ATTEMPTS_MAX = 100;

type Edit = (settings: ChannelSettings) => ChannelSettings;

/**
 * Returns the edited settings. An edit fails if the entry that it removes is missing, which catches a
 * typo. If the same edit produced the current settings, the command is only being repeated.
 */
async function editSettings(state: ConfirmedState, edit: Edit, queries: ClusterQueries) {
  const current = settingsOf(state.config);
  try {
    return edit(current);
  } catch (error) {
    if (!(error instanceof CommandError) || error.code !== 'NOT_FOUND') throw error;
    const previous = await queries.readPreviousSettings(state);
    if (previous !== null && producesSettings(edit, previous, current)) return current;
    throw error;
  }
}

function producesSettings(edit: Edit, before: ChannelSettings, after: ChannelSettings): boolean {
  try {
    return sameSettings(edit(before), after);
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

/** Makes a change from start to finish. */
export async function changeChannel(
  channel: string,
  edit: Edit,
  input: ChangeInput,
  context: Administration,
): Promise<SentChange> {
  const sent = await sendChange(await readConfirmedState(channel, context), edit, input, context);
  return await finishChange(sent, input, context);
}

/** Plans, signs and sends a change, and plans it again if a concurrent change wins. */
export async function sendChange(
  state: ConfirmedState,
  edit: Edit,
  input: ChangeInput,
  connection: Connection,
  scope?: ChangeScope,
): Promise<SentChange> {
  const { clusterDir } = connection;
  const queries = createQueries(connection);
  const { channel, channelId } = state;
  const { out, dryRun, force } = input;
  for (let attempt = 1; ; attempt++) {
    const before = attempt === 1 ? state : await queries.readState(channel, channelId);
    const { settledBy } = before;
    const settings = await editSettings(before, edit, queries);
    const plan = await prepareChange(before, settings, queries, scope);
    const signers = loadApprovers(input, clusterDir, before, settings);
    const approvals = signApprovals(signers, before, settings);
    // Forcing a stuck membership change resends the current settings, and needs signatures too.
    if (typeof out === 'string' && (force || !sameSettings(before.config, settings))) {
      writeOutput(out, formatChangeFile({ channelId, settledBy, approvals, settings }));
      const saved = { file: out, approvals };
      return { ...plan, isPreview: true, receipt: null, isUnchanged: false, saved };
    }
    try {
      const sent = await commitPlan(plan, { settledBy, approvals, dryRun, force }, connection);
      return { ...sent, ...(typeof out === 'string' && { isPreview: true, unwritten: out }) };
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (error.code === 'NOT_APPROVED') {
        const message = `${error.message} ${howToApprove(input, clusterDir)}.`;
        throw cairnError('NOT_APPROVED', { channel, message });
      }
      if (error.code !== 'CONFIG_STALE' || attempt === ATTEMPTS_MAX) throw error;
    }
  }
}

function howToApprove({ out }: ChangeInput, clusterDir: ClusterDirectory): string {
  if (out === null) return signingAdvice;
  const viaFile = '--out change.yaml to write the change to a file for others to sign';
  // Organizations do not share their seeds.
  return organizationOf(clusterDir) === null
    ? `${signingAdvice}, or use ${viaFile}`
    : `Use ${viaFile}`;
}

/** Reports the plan's warnings, and completes the change unless it is a preview. */
export async function finishChange(
  sent: SentChange,
  input: ChangeInput,
  context: Administration,
): Promise<SentChange> {
  const { warnings, isPreview } = sent;
  for (const warning of warnings) context.observer.onWarning(warning);
  if (isPreview) return sent;
  return { ...sent, ...(await completeChange({ ...sent, isPreview }, input, context)) };
}
