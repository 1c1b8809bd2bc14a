/**
 * The client's one view of a channel's leader. Reads use it to avoid a slow member, and submissions
 * use it to detect a leader change while they wait for a reply.
 *
 * Clients are not notified when the leader's process exits, so they would wait until their attempts
 * time out. When a request takes longer than usual, this class queries the orderers for the leader
 * and how long it has been leading. Requests that predate the current leader are resent, which is
 * always safe.
 *
 * No query is sent while earlier requests, to any channel of this client, are still getting
 * replies. In that case the orderers are only busy, and queries for every channel would add to the
 * load. Every query also waits for the connection's retry budget.
 *
 * Invariant: This class never reports an earlier leader after a later one, even though an orderer
 * that was paused may return stale information.
 */

import { isName } from '@cairn/ledger';
import type { Cancellable, Clock } from '@cairn/platform/clock';
import {
  type Bus,
  type BusMessage,
  headerNames,
  type InfoReply,
  infoReplyShape,
  jsonIn,
  matchesRequest,
  type RequestOutcome,
  type Subjects,
  withDefaults,
} from '@cairn/transport';
import type { RetryBudget } from '../flow-control/budget.ts';
import type { ChannelPin } from '../pin.ts';
import type { Connection } from './connection.ts';
import { probe, STALE_READ_HEADERS } from './discovery.ts';

/** An orderer that takes longer than this may be paused, so the query is also sent to another. */
const HEDGE_DELAY_MS = 50;
const QUERY_REQUESTS_MAX = 5;
const REFRESH_REQUESTS_MAX = 3;
/** The silence after its last request at which a query reports that no leader is known. */
const QUERY_SILENCE_MS = 250;
/** A request outlasts its query, so that the reply of a distant orderer still counts. */
export const INFO_TIMEOUT_MS = 10_000;
/** The polling interval grows by this factor, so that many clients do not disrupt an election. */
const POLL_BACKOFF_FACTOR = 1.5;
const POLL_INTERVAL_MS_MIN = 50;
const POLL_INTERVAL_MS_MAX = 200;

export interface Leader {
  readonly name: string;
  /**
   * The earliest time at which the leadership can have begun, on this client's monotonic clock.
   * Null if the orderer runs an older release.
   */
  readonly sinceMs: number | null;
}

export interface LeaderWait {
  readonly startMs: number;
  /** The leader that was known when the wait started, if any. */
  readonly leaderThen: string | null;
  /** How long to wait before polling for the leader. */
  readonly patienceMs: number;
  /** Called when a newer leader is found, which ends the watch. */
  readonly outlived: (leader: Leader) => void;
}

/** Receives the leader, or null if no leader is known. */
type LeaderCallback = (leader: Leader | null) => void;

interface Query {
  readonly callers: LeaderCallback[];
  /** Sends the next request, or ends the query after the last request. */
  timer: Cancellable | null;
  hasReply: boolean;
}

interface WatchPorts {
  readonly bus: Bus;
  readonly clock: Clock;
  readonly budget: RetryBudget;
  readonly connection: Connection;
}

export class LeaderWatch {
  /** Set if the channel has one member, so that a read gains nothing by addressing the leader. */
  isSoleMember = false;
  /** The members in the latest `info` reply. A hint, which may be stale. */
  members: readonly string[] = [];
  readonly #ports: WatchPorts;
  readonly #subject: string;
  readonly #pin: ChannelPin;
  readonly #open = new Set<LeaderWait>();
  #poll: { readonly atMs: number; readonly timer: Cancellable } | null = null;
  /** Grows until a leader replies, because many clients are waiting during a long outage. */
  #pollIntervalMs = POLL_INTERVAL_MS_MIN;
  #nextRefreshAtMs = 0;
  #query: Query | null = null;
  /** The newest leadership that an orderer has reported. */
  #newest: Leader | null = null;

  constructor(ports: WatchPorts, subjects: Subjects, pin: ChannelPin) {
    this.#ports = ports;
    this.#subject = subjects.info(pin.channel);
    this.#pin = pin;
  }

  /** A hint, which may be stale. */
  get known(): string | null {
    return this.#newest?.name ?? null;
  }

  /**
   * Learns from an `info` reply, and returns the leader, or null if the orderer knows none. Such an
   * orderer may be the faulty one, so the earlier hint is kept.
   */
  noteInfo(
    { leader: name, members }: Pick<InfoReply, 'leader' | 'members'>,
    message: BusMessage,
    requestedAtMs: number,
  ): Leader | null {
    // The names become subjects.
    this.members = members.map((member) => member.name).filter(isName);
    if (name === null || !isName(name)) return null;
    this.isSoleMember = members.length <= 1;
    const sinceMs = sinceMsIn(message, requestedAtMs);
    const isNews =
      sinceMs === null ? name !== this.known : (this.#newest?.sinceMs ?? sinceMs) <= sinceMs;
    if (isNews) this.#newest = { name, sinceMs };
    return this.#newest;
  }

  /** Updates the hint in the background. No call waits for it, so it sends one request at a time. */
  refresh(): void {
    if (this.#ports.clock.monotonicMs() >= this.#nextRefreshAtMs) this.#refresh(1);
  }

  #refresh(count: number): void {
    const { budget, clock } = this.#ports;
    this.#nextRefreshAtMs = Number.POSITIVE_INFINITY;
    budget.after(this.#pin.channel, 0, () => {
      const nowMs = clock.monotonicMs();
      this.#nextRefreshAtMs = nowMs + POLL_INTERVAL_MS_MAX;
      this.#requestInfo((outcome) => {
        this.#compare(this.#leaderIn(outcome, nowMs));
        // The request may have reached the same faulty member as the read that needs the hint.
        const isUnknown = outcome.kind === 'reply' && this.known === null;
        if (isUnknown && count < REFRESH_REQUESTS_MAX) this.#refresh(count + 1);
      });
    });
  }

  add(each: LeaderWait): void {
    this.#open.add(each);
    this.#pollWithin(Math.max(each.patienceMs, this.#pollIntervalMs));
  }

  remove(each: LeaderWait): void {
    if (this.#open.delete(each) && this.#open.size === 0) this.#stop();
  }

  onReply(each: LeaderWait): void {
    this.#pollIntervalMs = POLL_INTERVAL_MS_MIN;
    const { clock, connection } = this.#ports;
    connection.replyTimes.noteSubmission(each.startMs, clock.monotonicMs());
    this.remove(each);
  }

  close(): void {
    this.#open.clear();
    this.#stop();
  }

  #stop(): void {
    this.#query?.timer?.cancel();
    this.#query = null;
    this.#poll?.timer.cancel();
    this.#poll = null;
  }

  #pollWithin(delayMs: number): void {
    const { clock } = this.#ports;
    const atMs = clock.monotonicMs() + delayMs;
    if (this.#poll !== null && this.#poll.atMs <= atMs) return;
    this.#poll?.timer.cancel();
    this.#poll = { atMs, timer: clock.after(delayMs, () => this.#pollNow()) };
  }

  #pollNow(): void {
    this.#poll = null;
    const { replyTimes } = this.#ports.connection;
    const dueMs = [...this.#open].map(
      (each) => replyTimes.quietSinceMs(each.startMs) + each.patienceMs,
    );
    // A commit takes one round trip to the leader, and one from there to the followers.
    const leftMs =
      Math.min(...dueMs) + 2 * replyTimes.roundTripMs - this.#ports.clock.monotonicMs();
    if (leftMs > 0) return this.#pollWithin(leftMs);
    this.#startQuery();
    this.#pollWithin(this.#pollIntervalMs);
    const longerMs = Math.round(this.#pollIntervalMs * POLL_BACKOFF_FACTOR);
    this.#pollIntervalMs = Math.min(POLL_INTERVAL_MS_MAX, longerMs);
  }

  #compare(leader: Leader | null): void {
    const sinceMs = leader?.sinceMs ?? null;
    if (leader === null || sinceMs === null) return;
    for (const each of [...this.#open]) {
      const isOther = each.leaderThen !== null && each.leaderThen !== leader.name;
      if (each.startMs >= sinceMs && !isOther) continue;
      this.remove(each);
      this.#ports.budget.reward();
      each.outlived(leader);
    }
  }

  /** Looks up the leader for an open wait. The lookup is dropped if all waits end first. */
  findLeader(done: LeaderCallback): void {
    this.#startQuery().callers.push(done);
  }

  #startQuery(): Query {
    if (this.#query !== null) return this.#query;
    const query: Query = { callers: [], timer: null, hasReply: false };
    query.timer = this.#ports.budget.after(this.#pin.channel, 0, () => this.#sendQuery(query, 1));
    this.#query = query;
    return query;
  }

  #sendQuery(query: Query, count: number): void {
    const { budget, clock, connection } = this.#ports;
    const requestedAtMs = clock.monotonicMs();
    const { roundTripMs } = connection.replyTimes;
    const hedge = () => this.#sendQuery(query, count + 1);
    query.timer =
      count < QUERY_REQUESTS_MAX
        ? budget.after(this.#pin.channel, Math.max(HEDGE_DELAY_MS, 1.5 * roundTripMs), hedge)
        : connection.afterSilence(QUERY_SILENCE_MS + roundTripMs, () =>
            this.#endQuery(query, null),
          );
    this.#requestInfo((outcome) => {
      if (outcome.kind === 'timeout' || query.hasReply) return;
      query.hasReply = true;
      if (outcome.kind === 'reply') {
        connection.replyTimes.noteQuery(clock.monotonicMs() - requestedAtMs);
      }
      const leader = this.#leaderIn(outcome, requestedAtMs);
      this.#endQuery(query, leader);
      this.#compare(leader);
    });
  }

  #requestInfo(done: (outcome: RequestOutcome) => void): void {
    probe(this.#ports.bus, this.#subject, INFO_TIMEOUT_MS, done, STALE_READ_HEADERS);
  }

  #endQuery(query: Query, leader: Leader | null): void {
    if (this.#query !== query) return;
    this.#query = null;
    query.timer?.cancel();
    for (const done of query.callers) done(leader);
  }

  #leaderIn(outcome: RequestOutcome, requestedAtMs: number): Leader | null {
    const leader = this.learnFrom(outcome, requestedAtMs)?.leader ?? null;
    return leader !== null && isName(leader) ? this.#newest : null;
  }

  /** The reply is only a hint, so an invalid one is ignored, and none affects the pin. */
  learnFrom(outcome: RequestOutcome, requestedAtMs: number): InfoReply | null {
    if (outcome.kind !== 'reply') return null;
    const info = jsonIn(outcome.message);
    if (!infoReplyShape.accepts(info) || !matchesRequest(info, this.#pin)) return null;
    this.noteInfo(info, outcome.message, requestedAtMs);
    return withDefaults<InfoReply>(infoReplyShape, info);
  }
}

function sinceMsIn(message: BusMessage, requestedAtMs: number): number | null {
  const text = message.header(headerNames.leaderForMs) ?? '';
  return /^\d{1,15}$/.test(text) ? requestedAtMs - Number(text) : null;
}
