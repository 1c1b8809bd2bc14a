/**
 * Detects leader changes on behalf of requests that have not received a reply.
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

import { getOrCreate } from '@cairn/platform';
import type { Cancellable } from '@cairn/platform/clock';
import { type BusMessage, headerNames, type RequestOutcome, type Subjects } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import { STALE_READ_HEADERS } from '../request/discovery.ts';
import { infoIn } from '../request/replies.ts';
import type { RequestPorts } from '../request/retry.ts';

/** An orderer that takes longer than this may be paused, so the query is also sent to another. */
const HEDGE_DELAY_MS = 50;
const QUERY_REQUESTS_MAX = 5;
/** The silence after its last request at which a query reports that no leader is known. */
const QUERY_SILENCE_MS = 250;
/** A request outlasts its query, so that the reply of a distant orderer still counts. */
const REQUEST_TIMEOUT_MS = 10_000;
/** Bounds the time by which one delayed reply can postpone the detection of a failover. */
const ROUND_TRIP_MS_MAX = 1_000;
/** The polling interval grows by this factor, so that many clients do not disrupt an election. */
const POLL_BACKOFF_FACTOR = 1.5;
const POLL_INTERVAL_MS_MIN = 50;
const POLL_INTERVAL_MS_MAX = 200;

/** When a reply arrived, and when its request was sent. */
interface Reply {
  readonly atMs: number;
  readonly startMs: number;
}

/** The observations that all channels of a client share. */
interface Link {
  /** The recent replies, in ascending order of both times. */
  readonly replies: Reply[];
  /** The latency of the last query, or of a faster submission since then. */
  roundTripMs: number;
}

const linksByBus = new WeakMap<object, Link>();
/** Forgetting an older reply only makes a query start sooner. */
const REMEMBERED_REPLIES_MAX = 256;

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

type WatchPorts = Pick<RequestPorts, 'bus' | 'clock' | 'budget' | 'connection'>;

export class LeaderWatch {
  readonly #ports: WatchPorts;
  readonly #subject: string;
  readonly #pin: ChannelPin;
  readonly #open = new Set<LeaderWait>();
  #poll: { readonly atMs: number; readonly timer: Cancellable } | null = null;
  /** Grows until a leader replies, because many clients are waiting during a long outage. */
  #pollIntervalMs = POLL_INTERVAL_MS_MIN;
  readonly #link: Link;
  #query: Query | null = null;
  /** The newest leadership that an orderer has reported. */
  #newest: (Leader & { readonly sinceMs: number }) | null = null;

  constructor(ports: WatchPorts, subjects: Subjects, pin: ChannelPin) {
    this.#ports = ports;
    this.#subject = subjects.info(pin.channel);
    this.#pin = pin;
    this.#link = getOrCreate(linksByBus, ports.bus, () => ({ replies: [], roundTripMs: 0 }));
  }

  get known(): string | null {
    return this.#newest?.name ?? null;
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
    const atMs = this.#ports.clock.monotonicMs();
    const { replies, roundTripMs } = this.#link;
    this.#link.roundTripMs = Math.min(roundTripMs, atMs - each.startMs);
    while (replies.length > 0 && replies.at(-1)!.startMs >= each.startMs) replies.pop();
    replies.push({ atMs, startMs: each.startMs });
    if (replies.length > REMEMBERED_REPLIES_MAX) replies.shift();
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
    const dueMs = [...this.#open].map((each) => this.#quietSinceMs(each) + each.patienceMs);
    // A commit takes one round trip to the leader, and one from there to the followers.
    const leftMs =
      Math.min(...dueMs) + 2 * this.#link.roundTripMs - this.#ports.clock.monotonicMs();
    if (leftMs > 0) return this.#pollWithin(leftMs);
    this.#startQuery();
    this.#pollWithin(this.#pollIntervalMs);
    const longerMs = Math.round(this.#pollIntervalMs * POLL_BACKOFF_FACTOR);
    this.#pollIntervalMs = Math.min(POLL_INTERVAL_MS_MAX, longerMs);
  }

  /**
   * Returns when a request last made progress: when it was sent, or when an earlier request got its
   * reply. Replies to later requests do not count.
   */
  #quietSinceMs({ startMs }: LeaderWait): number {
    return Math.max(
      startMs,
      this.#link.replies.findLast((each) => each.startMs <= startMs)?.atMs ?? 0,
    );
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
    const { bus, budget, clock, connection } = this.#ports;
    const requestedAtMs = clock.monotonicMs();
    const { roundTripMs } = this.#link;
    const hedge = () => this.#sendQuery(query, count + 1);
    query.timer =
      count < QUERY_REQUESTS_MAX
        ? budget.after(this.#pin.channel, Math.max(HEDGE_DELAY_MS, 1.5 * roundTripMs), hedge)
        : connection.afterSilence(QUERY_SILENCE_MS + roundTripMs, () =>
            this.#endQuery(query, null),
          );
    const options = { timeoutMs: REQUEST_TIMEOUT_MS, headers: STALE_READ_HEADERS };
    bus.request(this.#subject, new Uint8Array(0), options, (outcome) => {
      if (outcome.kind === 'timeout' || query.hasReply) return;
      query.hasReply = true;
      if (outcome.kind === 'reply') {
        this.#link.roundTripMs = Math.min(ROUND_TRIP_MS_MAX, clock.monotonicMs() - requestedAtMs);
      }
      const leader = this.#leaderIn(outcome, requestedAtMs);
      this.#endQuery(query, leader);
      this.#compare(leader);
    });
    bus.flush();
  }

  #endQuery(query: Query, leader: Leader | null): void {
    if (this.#query !== query) return;
    this.#query = null;
    query.timer?.cancel();
    for (const done of query.callers) done(leader);
  }

  #leaderIn(outcome: RequestOutcome, requestedAtMs: number): Leader | null {
    if (outcome.kind !== 'reply') return null;
    try {
      const name = infoIn(outcome.message, this.#pin).leader;
      const sinceMs = sinceMsIn(outcome.message, requestedAtMs);
      if (name === null || sinceMs === null) return name === null ? null : { name, sinceMs };
      if ((this.#newest?.sinceMs ?? sinceMs) <= sinceMs) this.#newest = { name, sinceMs };
      return this.#newest;
    } catch {
      // Ignore an invalid reply, because the leader is only a hint here. Other requests will report
      // the problem.
      return null;
    }
  }
}

function sinceMsIn(message: BusMessage, requestedAtMs: number): number | null {
  const text = message.header(headerNames.leaderForMs) ?? '';
  return /^\d{1,15}$/.test(text) ? requestedAtMs - Number(text) : null;
}
