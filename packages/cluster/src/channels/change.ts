/**
 * Changes a channel's settings: reads the confirmed state, plans the change, signs and sends it, and
 * waits for the orderers that it affects. The orderers complete a committed change on their own, so
 * the command is safe to interrupt.
 */

import { setTimeout as sleep } from 'node:timers/promises';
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
import { nullOnCairnError, unavailable, until } from '@cairn/toolkit';
import { CairnError, cairnError, type Receipt } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { recordConsent } from '../directory/consent.ts';
import { knownOrganizations } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { type Administration, queryOrderers } from './administration.ts';
import { loadApprovers, type SignerInput, signApprovals, signingAdvice } from './approvals.ts';
import { formatChangeFile } from './change-file.ts';
import { isForeignOrderer } from './members.ts';
import {
  addedMembers,
  type ChangePlan,
  changesVoters,
  orderersToAwait,
  pendingMembershipSteps,
  planChange,
  voterNamesOf,
} from './plan.ts';
import { type ConfirmedState, clientOf, readChannelState, readConfirmedState } from './state.ts';

export interface ChangeInput extends SignerInput {
  /** Null if the command does not support writing its change to a file. */
  readonly out?: string | null | undefined;
  readonly dryRun?: boolean;
  readonly force?: boolean;
  readonly detach?: boolean;
}

export interface SentChange extends ChangePlan {
  /** Null for a dry run, or if there was nothing to change. */
  readonly receipt: Receipt | null;
  /** True if the settings were already in effect. This is not an error, so scripts can be rerun. */
  readonly isUnchanged: boolean;
  /** True for a dry run that passed every check up to the signatures, which it omitted. */
  readonly isUnsigned?: boolean;
  /** The file that was requested but not written, because there is nothing to change. */
  readonly unwritten?: string;
  /** The file that the change was written to, and the approvals in it. */
  readonly saved?: { readonly file: string; readonly approvals: readonly Approval[] };
}

/** Gathers the facts that the plan needs, and plans the change. */
export async function prepareChange(
  before: ConfirmedState,
  settings: ChannelSettings,
  connection: Connection,
): Promise<ChangePlan> {
  const voters = changesVoters(before.config, settings) ? voterNamesOf(settings) : [];
  const responding = voters.filter((name) => !before.silent.includes(name));
  // A login that may not read the sites can still write or review a change.
  const replies = await queryOrderers(responding, before.channel, connection).catch(
    nullOnCairnError(),
  );
  const sites = new Map(replies?.map(({ orderer, site }) => [orderer, site]));
  const [own] = knownOrganizations(connection.clusterDir);
  return planChange(before, settings, {
    sites,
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
  // Approvals do not cover `dryRun`, so another organization's server could apply them for real.
  const isUnsigned = options.dryRun === true && organizationOf(connection.clusterDir) !== null;
  try {
    const sent = isUnsigned ? { ...options, approvals: [] } : options;
    const receipt = await clientOf(before, connection).configure(settings, sent);
    // The members of a removed channel may already be deleting the block. `remove.ts` verifies a
    // removal before it deletes anything.
    if (receipt !== null && settings.removed !== true)
      await verifyReceipt(plan, receipt, connection);
    return { ...plan, receipt, isUnchanged: false };
  } catch (error) {
    if (!(error instanceof CairnError)) throw error;
    if (isUnsigned && error.code === 'NOT_APPROVED')
      return { ...plan, receipt: null, isUnchanged: false, isUnsigned };
    if (error.code !== 'NO_CHANGE') throw error;
    return { ...plan, receipt: null, isUnchanged: true };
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

/** Makes a change from start to finish. */
export async function changeChannel(
  channel: string,
  edit: Edit,
  input: ChangeInput,
  context: Administration,
): Promise<SentChange> {
  const sent = await sendChange(await readConfirmedState(channel, context), edit, input, context);
  await finishChange(sent, input, context);
  return sent;
}

/** Plans, signs and sends a change, and plans it again if a concurrent change wins. */
export async function sendChange(
  state: ConfirmedState,
  edit: Edit,
  input: ChangeInput,
  connection: Connection,
): Promise<SentChange> {
  const { clusterDir } = connection;
  const { channel, channelId } = state;
  const { out, dryRun, force } = input;
  for (let attempt = 1; ; attempt++) {
    const before =
      attempt === 1 ? state : await readConfirmedState(channel, connection, { channelId });
    const { settledBy } = before;
    const settings = edit(settingsOf(before.config));
    const plan = await prepareChange(before, settings, connection);
    const signers = loadApprovers(input, clusterDir, before, settings);
    const approvals = signApprovals(signers, before, settings);
    // Forcing a stuck membership change resends the current settings, and needs signatures too.
    if (typeof out === 'string' && (force || !sameSettings(before.config, settings))) {
      writeOutput(out, formatChangeFile({ channelId, settledBy, approvals, settings }));
      return { ...plan, receipt: null, isUnchanged: false, saved: { file: out, approvals } };
    }
    try {
      const sent = await commitPlan(plan, { settledBy, approvals, dryRun, force }, connection);
      return { ...sent, ...(typeof out === 'string' && { unwritten: out }) };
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

/** Reports the plan's warnings, and waits for the orderers that a committed change affects. */
export async function finishChange(
  sent: SentChange,
  { detach }: ChangeInput,
  context: Administration,
): Promise<void> {
  const { warnings, receipt } = sent;
  for (const warning of warnings) context.observer.onWarning(warning);
  if (receipt === null) return;
  await recordOwnConsent(sent, context).catch((error: unknown) => {
    throw failureAfterCommit(receipt.channel, receipt.block, error);
  });
  const names = detach ? [] : orderersToAwait(sent);
  if (names.length > 0) await waitForMembership(receipt, names, context);
}

/** An organization that adds its own orderer has consented, as with `cairn channel join`. */
async function recordOwnConsent({ before, settings }: ChangePlan, connection: Connection) {
  const { clusterDir } = connection;
  const own = addedMembers(before.config, settings).filter(
    (name) => !isForeignOrderer(clusterDir, name),
  );
  if (own.length === 0 || organizationOf(clusterDir) === null) return;
  const { bytes } = await clientOf(before, connection).blockOf(before.orderer, 0);
  recordConsent(clusterDir, before.channel, bytes, own);
}

/** Keeps a later failure from being mistaken for a change that did not happen. */
export function failureAfterCommit(channel: string, block: number, error: unknown): unknown {
  if (!(error instanceof CairnError)) return error;
  const message = `The change to ${channel} is in block ${block}, but it is unknown whether all members have applied it: ${error.message}`;
  return cairnError(error.code, { channel, message }, error);
}

const POLL_MS = 250;
/** Nodes usually apply a change within a second or two, so a wait this long is reported. */
const WAIT_NOTICE_MS = 20_000;

/** Waits until each of `names` has joined with its role, or has left, after the change in `block`. */
export async function waitForMembership(
  { channel, channelId, block }: Pick<Receipt, 'channel' | 'channelId' | 'block'>,
  names: readonly string[],
  context: Administration,
): Promise<void> {
  const { signal, onProgress, waitLimitMs = Number.POSITIVE_INFINITY } = context.observer;
  const startMs = performance.now();
  const elapsedMs = () => performance.now() - startMs;
  const details = `run "cairn status -c ${channel}" for details`;
  let last = '';
  let isNoticeDue = true;
  for (;;) {
    const state = await readChannelState(channel, context, {
      channelId,
      waitMs: waitLimitMs - elapsedMs(),
    });
    if (state.kind === 'unknown') throw failureAfterCommit(channel, block, state.error);
    const waiting = pendingMembershipSteps(state.config, names);
    // Even a stale view proves completion, provided that it includes the change.
    if (waiting.length + state.config.outgoing.length === 0 && state.block >= block) return;
    const progress = state.kind === 'stale' ? 'waiting for a leader' : waiting.join('; ');
    if (progress !== last && progress !== '') onProgress(`${channel}: ${progress}`);
    last = progress;
    if (elapsedMs() > waitLimitMs) {
      const message = `The change to ${channel} was committed in block ${block}, but is not complete after ${waitLimitMs} ms: ${progress || 'the voters are changing'}. The orderers continue on their own; ${details}.`;
      throw unavailable('INCOMPLETE', message);
    }
    if (isNoticeDue && elapsedMs() > WAIT_NOTICE_MS) {
      onProgress(`${channel}: this is taking longer than usual; ${details}`);
      isNoticeDue = false;
    }
    await sleep(POLL_MS, undefined, { signal });
  }
}
