/**
 * Runs client requests in time slices, so that ticks, heartbeats and disk writes never wait long.
 *
 * While the current slice lasts, requests are handled as they arrive. The rest wait for later
 * slices. Each user's requests run in arrival order, and the user who has consumed the least time
 * goes first. Waiting requests are limited by count and by memory, and users share both limits
 * fairly.
 *
 * HTTP requests use `RequestTurns` in the gateway instead, because their routes run in promise
 * callbacks. The order of events in an orderer must never depend on promises.
 */

import { getOrCreate } from '@cairn/platform';
import { SoftQuota } from '@cairn/transport';
import type { Clock } from '../ports.ts';

/** After each slice, all other pending work gets to run. A single request may overrun the slice. */
export const SLICE_MS = 10;
/**
 * When a slice is used up, the heaviest user is paused for this many event loop iterations. Each
 * iteration reads one socket buffer. With fewer iterations, a flood would be read more slowly than
 * it arrives, and every user's requests would queue behind it at the NATS server.
 */
const PAUSE_TURNS = 16;
/** Maximum number of rejections that get a reply in one event loop iteration. */
const REJECTIONS_PER_TURN_MAX = 50;
export const WAITING_REQUESTS_MAX = 20_000;
export const WAITING_REQUEST_BYTES_MAX = 32 * 1024 * 1024;

interface QueuedRequest {
  /** Null for follow-up work on an accepted request, which is limited elsewhere. */
  readonly bytes: number | null;
  readonly work: () => void;
}

interface Lane {
  waiting: QueuedRequest[];
  head: number;
  /**
   * The time spent on this user. A new user starts with the `servedMs` of the most recently served
   * user, because starting at zero would give the new user priority over all others for a long
   * time.
   */
  servedMs: number;
  /** The event loop iteration in which the user is served again. */
  pausedUntil: number;
}

export class RequestSlices {
  readonly #clock: Clock;
  readonly #count = new SoftQuota(WAITING_REQUESTS_MAX);
  readonly #bytes = new SoftQuota(WAITING_REQUEST_BYTES_MAX);
  /** Waiting work by user. A lane is deleted when it becomes empty. */
  readonly #lanes = new Map<string, Lane>();
  #endsAtMs = 0;
  #isScheduled = false;
  #turn = 0;
  #rejections = 0;
  /** The `servedMs` of the most recently served user, before that user was served. */
  #servedMs = 0;
  #isClosed = false;
  /**
   * The backing buffer of the previous request. Requests that were read from the socket together
   * share one buffer.
   */
  #lastMemory: ArrayBufferLike | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns whether one more rejection may get a reply. Each reply costs as much as reading several
   * messages, and the sender of a flood does not need the replies.
   */
  maySendRejection(): boolean {
    this.#rejections += 1;
    return this.#rejections <= REJECTIONS_PER_TURN_MAX;
  }

  /**
   * Runs the work now or queues it. Returns false and drops it if the user has too much waiting.
   */
  run(user: string, payload: Uint8Array, work: () => void): boolean {
    if (this.#beginSlice() && this.#lanes.size === 0) {
      work();
      return true;
    }
    const bytes = this.#memoryOf(payload);
    if (!this.#count.take(user)) return false;
    if (!this.#bytes.take(user, bytes)) {
      this.#count.giveBack(user);
      return false;
    }
    this.#enqueue(user, { bytes, work });
    return true;
  }

  /** Like `run`, but for follow-up work on an accepted request, which is never rejected. */
  resume(user: string, work: () => void): void {
    if (this.#beginSlice() && this.#lanes.size === 0) work();
    else this.#enqueue(user, { bytes: null, work });
  }

  #enqueue(user: string, waiting: QueuedRequest): void {
    const lane = (): Lane => ({ waiting: [], head: 0, servedMs: this.#servedMs, pausedUntil: 0 });
    getOrCreate(this.#lanes, user, lane).waiting.push(waiting);
  }

  /** Drops all waiting requests. Their senders will retry with another orderer. */
  close(): void {
    this.#isClosed = true;
    this.#lanes.clear();
  }

  /**
   * Starts a slice on the first request of an event loop iteration. Returns false once the slice is
   * over.
   */
  #beginSlice(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#isScheduled) {
      this.#endsAtMs = nowMs + SLICE_MS;
      this.#isScheduled = true;
      this.#clock.soon(this.#nextSlice);
    }
    return nowMs < this.#endsAtMs;
  }

  /**
   * Returns the memory charged to a request: the whole buffer for the first request in it, and only
   * the payload for the others.
   */
  #memoryOf({ buffer, length }: Uint8Array): number {
    const isShared = buffer === this.#lastMemory;
    this.#lastMemory = buffer;
    return isShared ? length : buffer.byteLength;
  }

  readonly #nextSlice = (): void => {
    this.#isScheduled = this.#lanes.size > 0 && !this.#isClosed;
    this.#lastMemory = null;
    this.#rejections = 0;
    if (!this.#isScheduled) return;
    this.#clock.soon(this.#nextSlice);
    this.#turn += 1;
    let nowMs = this.#clock.monotonicMs();
    this.#endsAtMs = nowMs + SLICE_MS;
    for (let next = this.#next(); next !== null; next = this.#next()) {
      const [user, lane] = next;
      const startedAtMs = nowMs;
      this.#servedMs = lane.servedMs;
      this.#serve(user, lane);
      nowMs = this.#clock.monotonicMs();
      lane.servedMs += nowMs - startedAtMs;
      if (nowMs >= this.#endsAtMs) return this.#pauseHeaviestUser();
    }
  };

  /**
   * Pauses the heaviest user rather than the most recent one, whose request might have been slow
   * only because the CPU was busy.
   */
  #pauseHeaviestUser(): void {
    let heaviest: Lane | null = null;
    for (const lane of this.#lanes.values()) {
      if (heaviest === null || lane.servedMs > heaviest.servedMs) heaviest = lane;
    }
    if (heaviest !== null) heaviest.pausedUntil = this.#turn + PAUSE_TURNS;
  }

  /** Returns the unpaused user who has consumed the least time. */
  #next(): readonly [string, Lane] | null {
    let next: readonly [string, Lane] | null = null;
    for (const each of this.#lanes) {
      const [, { pausedUntil, servedMs }] = each;
      if (pausedUntil <= this.#turn && (next === null || servedMs < next[1].servedMs)) next = each;
    }
    return next;
  }

  #serve(user: string, lane: Lane): void {
    const { bytes, work } = lane.waiting[lane.head++]!;
    if (lane.head === lane.waiting.length) this.#lanes.delete(user);
    else if (lane.head * 2 > lane.waiting.length) {
      lane.waiting = lane.waiting.slice(lane.head);
      lane.head = 0;
    }
    if (bytes !== null) {
      this.#count.giveBack(user);
      this.#bytes.giveBack(user, bytes);
    }
    work();
  }
}
