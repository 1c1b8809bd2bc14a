/**
 * Completes a committed change: lets this party's new members join, and waits for the end state.
 * Every step follows from the plan and the channel's state, and not from whether this run committed
 * the change, so a repeated command continues where an interrupted one stopped.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { askOrderer, channelStatus, surveyChannel } from '@cairn/client/administration';
import { announceChannel } from '@cairn/client/internal';
import { nodeOf } from '@cairn/ledger';
import { writeFile } from '@cairn/platform/files';
import { nullOnCairnError, unavailable } from '@cairn/toolkit';
import { CairnError, cairnError, type JoinReply, type Receipt } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { setChannelsListed } from '../directory/cluster-file.ts';
import { recordConsent } from '../directory/consent.ts';
import { isWithdrawnHere } from '../directory/genesis.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { type Administration, noReplyError } from './administration.ts';
import { CatchUpNotes } from './catch-up-notes.ts';
import { type ChangePlan, orderersToAwait, pendingMembershipSteps, roleOf } from './plan.ts';
import { Rejoins, type ReplacedFork } from './rejoin.ts';
import { clientOf, type KnownState, readChannelState } from './state.ts';

/** A plan whose settings are in effect. The type keeps a preview from being completed. */
export interface CommittedChange extends ChangePlan {
  readonly isPreview: false;
  /** Null if the settings were already in effect. */
  readonly receipt: Receipt | null;
}

/** Keeps a later failure from being mistaken for a change that did not happen. */
export function failureAfterCommit(channel: string, block: number, error: unknown): unknown {
  if (!(error instanceof CairnError)) return error;
  const message = `The change to ${channel} is in block ${block}, but it is unknown whether all members have applied it: ${error.message}`;
  return cairnError(error.code, { channel, message }, error);
}

const explainFailure = ({ receipt }: CommittedChange, error: unknown): unknown =>
  receipt === null ? error : failureAfterCommit(receipt.channel, receipt.block, error);

/** Returns the members that still need their owner's consent, and the copies that were replaced. */
export async function completeChange(
  change: CommittedChange,
  { detach }: { readonly detach?: boolean },
  context: Administration,
): Promise<{ awaitingConsent: readonly string[]; replaced: readonly ReplacedFork[] }> {
  await recordOwnConsent(change, context).catch((error: unknown) => {
    throw explainFailure(change, error);
  });
  const awaitingConsent = [...change.awaitingConsent];
  const isOrganization = organizationOf(context.clusterDir) !== null;
  const announcer = new Announcer(change, context);
  for (const name of change.joining) {
    const error = await announcer.announce(name, change.before);
    if (error === null) continue;
    const { channel } = change.before;
    const remedy = detach ? ' If it does not join, repeat this command.' : '';
    context.observer.onWarning(
      `${name} has not been told to join ${channel}. ${error.message}${remedy}`,
    );
    if (isOrganization && !error.retryable) awaitingConsent.push(name);
  }
  if (!detach) await waitForEndState({ ...change, awaitingConsent }, announcer, context);
  return { awaitingConsent, replaced: announcer.rejoins.replaced };
}

/** An organization that adds its own orderer has consented, as with `cairn channel join`. */
async function recordOwnConsent({ before, joining }: CommittedChange, connection: Connection) {
  const { clusterDir } = connection;
  const { channel } = before;
  if (joining.length === 0 || organizationOf(clusterDir) === null) return;
  const { bytes } = await clientOf(before, connection).blockOf(before.orderer, 0);
  recordConsent(clusterDir, channel, bytes, joining);
  if (!isWithdrawnHere(clusterDir, channel)) return;
  await setChannelsListed(clusterDir, [channel], true);
  writeFile(clusterDir.genesis(channel), bytes);
}

/** A leader invites a missing member every second. */
const ANNOUNCE_INTERVAL_MS = 2_000;

/** Tells new members to accept the leader's invitation. An orderer may forget that in a restart. */
class Announcer {
  readonly rejoins: Rejoins;
  readonly #change: CommittedChange;
  readonly #connection: Connection;
  readonly #reached = new Set<string>();
  /** The orderers that permanently reject this administrator's requests. */
  readonly #rejecting = new Set<string>();
  #dueMs = 0;

  constructor(change: CommittedChange, connection: Administration) {
    this.rejoins = new Rejoins(connection);
    this.#change = change;
    this.#connection = connection;
  }

  /** The new members that have not responded yet. */
  get silent(): string[] {
    return this.#change.joining.filter(
      (name) => !this.#reached.has(name) && !this.#rejecting.has(name),
    );
  }

  /** Returns the error, or null on success. Throws if a forked copy cannot be replaced. */
  async announce(name: string, state: KnownState): Promise<CairnError | null> {
    const reply = await this.#tell(name);
    if (reply instanceof CairnError) return reply;
    await this.rejoins.advance(reply, state).catch((error: unknown) => {
      throw explainFailure(this.#change, error);
    });
    return null;
  }

  async #tell(name: string): Promise<JoinReply | CairnError> {
    const { before } = this.#change;
    const { patient } = this.#connection;
    try {
      const reply = await askOrderer(name, before.channel, patient);
      if (reply === null) return noReplyError(name);
      const hasCopy = reply.state === 'active' && reply.channelId === before.channelId;
      // A withdrawal during the wait is the owner's latest decision.
      const isNeeded = !hasCopy || (reply.withdrawn === true && !this.#reached.has(name));
      if (isNeeded && (await announceChannel(name, before, patient)) === null)
        return noReplyError(name);
      this.#reached.add(name);
      return reply;
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      if (!error.retryable) this.#rejecting.add(name);
      return error;
    } finally {
      this.#dueMs = performance.now() + ANNOUNCE_INTERVAL_MS;
    }
  }

  async repeatIfDue(state: KnownState): Promise<void> {
    const { config } = state;
    if (performance.now() < this.#dueMs) return;
    const isMissing = (name: string) =>
      !this.#rejecting.has(name) && !(this.#reached.has(name) && nodeOf(config, name)?.votes);
    await Promise.all(
      this.#change.joining.filter(isMissing).map((name) => this.announce(name, state)),
    );
  }
}

const POLL_MS = 250;
/** Nodes usually apply a change within a second or two, so a wait this long is reported. */
const WAIT_NOTICE_MS = 20_000;

/** Waits until each affected orderer has joined with its role, or has left. */
async function waitForEndState(
  change: CommittedChange,
  announcer: Announcer,
  context: Administration,
): Promise<void> {
  if (orderersToAwait(change).length === 0) return;
  const { channel, channelId } = change.before;
  const { signal, onProgress, waitLimitMs = Number.POSITIVE_INFINITY } = context.observer;
  const startMs = performance.now();
  const elapsedMs = () => performance.now() - startMs;
  const details = `"cairn status -c ${channel}" for details`;
  const when = change.receipt === null ? 'earlier' : `in block ${change.receipt.block}`;
  let last = '';
  let isNoticeDue = true;
  const names = orderersToAwait(change);
  const notes = new CatchUpNotes(names, startMs);
  for (;;) {
    const waitMs = waitLimitMs - elapsedMs();
    const state = await readChannelState(channel, context, { channelId, waitMs });
    if (state.kind === 'unknown') throw explainFailure(change, state.error);
    const progress = describeRemainingWork(change, state, [
      ...announcer.silent.map((name) => `waiting for ${name}`),
      ...(await announcer.rejoins.pendingSteps(state)),
    ]);
    if (progress === null) return;
    if (progress !== last && progress !== '') onProgress(`${channel}: ${progress}`);
    last = progress;
    if (elapsedMs() > waitLimitMs) {
      const message = `The change to ${channel} was committed ${when}, but is not complete after ${waitLimitMs} ms: ${progress || 'the voters are changing'}. Repeat the command to keep waiting, or run ${details}.`;
      throw unavailable('INCOMPLETE', message);
    }
    if (isNoticeDue && elapsedMs() > WAIT_NOTICE_MS) {
      onProgress(`${channel}: this is taking longer than usual; run ${details}`);
      isNoticeDue = false;
    }
    if (notes.isDue(performance.now())) {
      // Progress is only advice, and the next read of the state reports any outage.
      const ports = { ...context, channelIdOf: () => channelId };
      const survey = await surveyChannel(ports, channel, names).catch(nullOnCairnError());
      const statuses = survey?.answers.length ? [channelStatus(survey)] : [];
      for (const note of notes.next(statuses, performance.now())) onProgress(note);
    }
    await announcer.repeatIfDue(state);
    await sleep(POLL_MS, undefined, { signal });
  }
}

/** Returns null in the end state. Throws if a later change has made that state unreachable. */
function describeRemainingWork(
  change: CommittedChange,
  { channel, kind, block, config }: KnownState,
  otherSteps: readonly string[],
): string | null {
  const { before, settings, receipt } = change;
  const names = orderersToAwait(change);
  const waiting = new Set([...pendingMembershipSteps(config, names), ...otherSteps]);
  // Even a stale view proves completion, provided that it includes the change.
  if (block >= Math.max(before.block, receipt?.block ?? 0)) {
    const undone = names.filter((name) => roleOf(config, name) !== roleOf(settings, name));
    if (undone.length > 0) {
      const message = `The change to ${channel} was committed, but a later change has undone it for ${undone.join(', ')}. Run "cairn channel info -c ${channel}" to see the members.`;
      throw cairnError('CONFIG_STALE', { channel, message });
    }
    if (waiting.size + config.outgoing.length === 0) return null;
  }
  return kind === 'stale' ? 'waiting for a leader' : [...waiting].join('; ');
}
