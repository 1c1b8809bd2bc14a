/**
 * Detects leader changes on behalf of requests that have not received a reply.
 *
 * Clients are not notified when the leader's process exits, so they would wait until their attempts
 * time out. When a request takes longer than usual, this class asks the orderers who the leader is
 * and how long it has been leading. Requests that predate the current leader are resent, which is
 * always safe.
 *
 * No query is sent while earlier requests, to any channel of this client, are still being answered.
 * In that case the orderers are only busy, and queries for every channel would add to the load.
 *
 * Invariant: This class never reports an earlier leader after a later one, even though an orderer
 * that was paused may return stale information.
 */

import { getOrCreate } from '@cairn/platform';
import type { Cancellable } from '@cairn/platform/clock';
import { type BusMessage, headerNames, type RequestOutcome, type Subjects } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import type { AskingPorts } from '../request/asking.ts';
import { infoIn } from '../request/replies.ts';

/** An orderer that takes longer than this may be paused, so the query is also sent to another. */
const HEDGE_DELAY_MS = 50;
const REQUESTS_MAX = 5;
const QUERY_TIMEOUT_MS = 250;
/** The polling interval grows by this factor, so that many clients do not disrupt an election. */
const POLL_BACKOFF_FACTOR = 1.5;
const POLL_INTERVAL_MS_MIN = 50;
const POLL_INTERVAL_MS_MAX = 200;

/** When a reply arrived, and when its request was sent. */
interface Reply {
  readonly atMs: number;
  readonly startMs: number;
}

/** Each client's recent replies, in ascending order of both times. */
const repliesByBus = new WeakMap<object, Reply[]>();
/** Forgetting an older reply only makes a query start sooner. */
const REPLIES_MAX = 256;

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

export class LeaderWatch {
  readonly #ports: Pick<AskingPorts, 'bus' | 'clock'>;
  readonly #subject: string;
  readonly #pin: ChannelPin;
  readonly #open = new Set<LeaderWait>();
  #poll: { readonly atMs: number; readonly timer: Cancellable } | null = null;
  /** Grows until a leader replies, because many clients are waiting during a long outage. */
  #pollIntervalMs = POLL_INTERVAL_MS_MIN;
  readonly #replies: Reply[];
  /** The callers waiting for the current query, and the number of its requests that timed out. */
  #query: { readonly asking: LeaderCallback[]; silent: number } | null = null;
  #next: Cancellable | null = null;
  /** The newest leadership that an orderer has reported. */
  #newest: (Leader & { readonly sinceMs: number }) | null = null;

  constructor(ports: Pick<AskingPorts, 'bus' | 'clock'>, subjects: Subjects, pin: ChannelPin) {
    this.#ports = ports;
    this.#subject = subjects.info(pin.channel);
    this.#pin = pin;
    this.#replies = getOrCreate(repliesByBus, ports.bus, () => []);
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

  answered(each: LeaderWait): void {
    this.#pollIntervalMs = POLL_INTERVAL_MS_MIN;
    const replies = this.#replies;
    while (replies.length > 0 && replies.at(-1)!.startMs >= each.startMs) replies.pop();
    replies.push({ atMs: this.#ports.clock.monotonicMs(), startMs: each.startMs });
    if (replies.length > REPLIES_MAX) replies.shift();
    this.remove(each);
  }

  close(): void {
    this.#open.clear();
    this.#stop();
    this.#query = null;
    this.#next?.cancel();
  }

  #stop(): void {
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
    const leftMs = Math.min(...dueMs) - this.#ports.clock.monotonicMs();
    if (leftMs > 0) return this.#pollWithin(leftMs);
    this.ask((leader) => this.#compare(leader));
    this.#pollWithin(this.#pollIntervalMs);
    const longerMs = Math.round(this.#pollIntervalMs * POLL_BACKOFF_FACTOR);
    this.#pollIntervalMs = Math.min(POLL_INTERVAL_MS_MAX, longerMs);
  }

  /**
   * Returns when a request last made progress: when it was sent, or when an earlier request got its
   * reply. Replies to later requests do not count.
   */
  #quietSinceMs({ startMs }: LeaderWait): number {
    return Math.max(startMs, this.#replies.findLast((each) => each.startMs <= startMs)?.atMs ?? 0);
  }

  #compare(leader: Leader | null): void {
    const sinceMs = leader?.sinceMs ?? null;
    if (leader === null || sinceMs === null) return;
    for (const each of [...this.#open]) {
      const isOther = each.leaderThen !== null && each.leaderThen !== leader.name;
      if (each.startMs >= sinceMs && !isOther) continue;
      this.remove(each);
      each.outlived(leader);
    }
  }

  /** Looks up the leader. Concurrent callers share one query. */
  ask(done: LeaderCallback): void {
    if (this.#query !== null) return void this.#query.asking.push(done);
    const query = { asking: [done], silent: 0 };
    this.#query = query;
    this.#sendQuery(query, 1);
  }

  /**
   * Uses the first reply. The other requests are left open, because the bus would otherwise report
   * their replies as unexpected.
   */
  #sendQuery(query: { readonly asking: LeaderCallback[]; silent: number }, asked: number): void {
    const { bus, clock } = this.#ports;
    const askedAtMs = clock.monotonicMs();
    // Ask for an immediate hint, which does not require a quorum check.
    const options = { timeoutMs: QUERY_TIMEOUT_MS, headers: { [headerNames.waitMs]: '0' } };
    bus.request(this.#subject, new Uint8Array(0), options, (outcome) => {
      if (this.#query !== query) return;
      if (outcome.kind === 'timeout' && ++query.silent < REQUESTS_MAX) return;
      this.#query = null;
      this.#next?.cancel();
      const leader = this.#leaderIn(outcome, askedAtMs);
      for (const done of query.asking) done(leader);
    });
    bus.flush();
    if (asked === REQUESTS_MAX) return;
    this.#next = clock.after(HEDGE_DELAY_MS, () => this.#sendQuery(query, asked + 1));
  }

  #leaderIn(outcome: RequestOutcome, askedAtMs: number): Leader | null {
    if (outcome.kind !== 'reply') return null;
    try {
      const name = infoIn(outcome.message, this.#pin).leader;
      const sinceMs = sinceMsIn(outcome.message, askedAtMs);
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

function sinceMsIn(message: BusMessage, askedAtMs: number): number | null {
  const text = message.header(headerNames.leaderForMs) ?? '';
  return /^\d{1,15}$/.test(text) ? askedAtMs - Number(text) : null;
}
