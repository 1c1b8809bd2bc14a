/**
 * Runs client requests in time slices, so that ticks, heartbeats and disk writes never wait long.
 *
 * While the current slice lasts, requests are handled as they arrive. The rest wait for later
 * slices, in which the user who has consumed the least time goes first. Each user has one queue for
 * submissions and one for reads, which share that user's time, so a submission never waits for a
 * backlog of reads. Each kind of request is limited by count and by memory, and users share those
 * limits fairly.
 *
 * HTTP requests use `RequestTurns` in the gateway instead, because their routes run in promise
 * callbacks. The order of events in an orderer must never depend on promises.
 */

import { getOrCreate } from '@cairn/platform';
import { SoftQuota } from '@cairn/transport';
import type { Clock } from '../ports.ts';
import { RequestMemory } from './request-memory.ts';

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

/** Every request other than a submission counts as a read. */
export type RequestKind = 'submission' | 'read';

interface QueuedRequest {
  /** Null for follow-up work on an accepted request, which is limited elsewhere. */
  readonly payload: Uint8Array | null;
  readonly work: () => void;
}

interface Queue {
  waiting: QueuedRequest[];
  head: number;
  /** The event loop iteration in which the queue is served again. */
  pausedUntil: number;
}

interface Lane extends Readonly<Record<RequestKind, Queue>> {
  readonly user: string;
  /**
   * The time spent on this user. A new user starts with the `servedMs` of the most recently served
   * user, because starting at zero would give the new user priority over all others for a long
   * time.
   */
  servedMs: number;
  /**
   * How much more time the user's submissions have recently taken than its reads, within one slice
   * either way. Submissions go first until they are a whole slice ahead.
   */
  submissionLeadMs: number;
}

const createQueue = (): Queue => ({ waiting: [], head: 0, pausedUntil: 0 });

const isEmpty = ({ waiting, head }: Queue): boolean => head === waiting.length;

const createQuotas = () => ({
  count: new SoftQuota(WAITING_REQUESTS_MAX),
  memory: new RequestMemory(WAITING_REQUEST_BYTES_MAX),
});

export class RequestSlices {
  readonly #clock: Clock;
  readonly #quotas = { submission: createQuotas(), read: createQuotas() };
  /** Waiting work by user. A lane is deleted when it becomes empty. */
  readonly #lanes = new Map<string, Lane>();
  #endsAtMs = 0;
  #isScheduled = false;
  #turn = 0;
  #rejections = 0;
  /** The `servedMs` of the most recently served user, before that user was served. */
  #servedMs = 0;
  #isClosed = false;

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
  run(user: string, kind: RequestKind, payload: Uint8Array, work: () => void): boolean {
    if (this.hasTime() && this.#lanes.size === 0) {
      work();
      return true;
    }
    const quotas = this.#quotas[kind];
    if (!quotas.count.take(user)) return false;
    if (!quotas.memory.take(user, payload)) {
      quotas.count.giveBack(user);
      return false;
    }
    this.#enqueue(user, kind, { payload, work });
    return true;
  }

  /** Like `run`, but for follow-up work on an accepted read, which is never rejected. */
  resume(user: string, work: () => void): void {
    if (this.hasTime() && this.#lanes.size === 0) work();
    else this.#enqueue(user, 'read', { payload: null, work });
  }

  #enqueue(user: string, kind: RequestKind, waiting: QueuedRequest): void {
    const lane = (): Lane => ({
      user,
      submission: createQueue(),
      read: createQueue(),
      servedMs: this.#servedMs,
      submissionLeadMs: 0,
    });
    getOrCreate(this.#lanes, user, lane)[kind].waiting.push(waiting);
  }

  /** Drops all waiting requests. Their senders will retry with another orderer. */
  close(): void {
    this.#isClosed = true;
    this.#lanes.clear();
  }

  /**
   * Returns false once the current slice is over. The first call in an event loop iteration starts
   * the slice.
   */
  hasTime(): boolean {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#isScheduled) {
      this.#endsAtMs = nowMs + SLICE_MS;
      this.#isScheduled = true;
      this.#clock.soon(this.#nextSlice);
    }
    return nowMs < this.#endsAtMs;
  }

  readonly #nextSlice = (): void => {
    this.#isScheduled = this.#lanes.size > 0 && !this.#isClosed;
    this.#rejections = 0;
    if (!this.#isScheduled) return;
    this.#clock.soon(this.#nextSlice);
    this.#turn += 1;
    let nowMs = this.#clock.monotonicMs();
    this.#endsAtMs = nowMs + SLICE_MS;
    for (let lane = this.#nextLane(); lane !== null; lane = this.#nextLane()) {
      const kind = this.#nextKind(lane)!;
      const startedAtMs = nowMs;
      this.#servedMs = lane.servedMs;
      this.#serve(lane, kind);
      nowMs = this.#clock.monotonicMs();
      charge(lane, kind, nowMs - startedAtMs);
      if (nowMs >= this.#endsAtMs) return this.#pauseHeaviestUser();
    }
  };

  /**
   * Pauses the heaviest user rather than the most recent one, whose request might have been slow
   * only because the CPU was busy. Submissions are not paused for time that reads have used.
   */
  #pauseHeaviestUser(): void {
    let heaviest: Lane | null = null;
    for (const lane of this.#lanes.values()) {
      if (heaviest === null || lane.servedMs > heaviest.servedMs) heaviest = lane;
    }
    if (heaviest === null) return;
    const pausedUntil = this.#turn + PAUSE_TURNS;
    heaviest.read.pausedUntil = pausedUntil;
    if (heaviest.submissionLeadMs > 0) heaviest.submission.pausedUntil = pausedUntil;
  }

  /** Returns the user who has consumed the least time, among those who can be served. */
  #nextLane(): Lane | null {
    let next: Lane | null = null;
    for (const lane of this.#lanes.values()) {
      const isLighter = next === null || lane.servedMs < next.servedMs;
      if (isLighter && this.#nextKind(lane) !== null) next = lane;
    }
    return next;
  }

  #nextKind({ submission, read, submissionLeadMs }: Lane): RequestKind | null {
    if (!this.#isReady(submission)) return this.#isReady(read) ? 'read' : null;
    return this.#isReady(read) && submissionLeadMs >= SLICE_MS ? 'read' : 'submission';
  }

  #isReady(queue: Queue): boolean {
    return !isEmpty(queue) && queue.pausedUntil <= this.#turn;
  }

  #serve(lane: Lane, kind: RequestKind): void {
    const { user, [kind]: queue } = lane;
    const { payload, work } = queue.waiting[queue.head++]!;
    if (isEmpty(lane.submission) && isEmpty(lane.read)) this.#lanes.delete(user);
    else if (queue.head * 2 > queue.waiting.length) {
      queue.waiting = queue.waiting.slice(queue.head);
      queue.head = 0;
    }
    if (payload !== null) {
      this.#quotas[kind].count.giveBack(user);
      this.#quotas[kind].memory.giveBack(user, payload);
    }
    work();
  }
}

function charge(lane: Lane, kind: RequestKind, elapsedMs: number): void {
  lane.servedMs += elapsedMs;
  const leadMs = lane.submissionLeadMs + (kind === 'submission' ? elapsedMs : -elapsedMs);
  lane.submissionLeadMs = Math.max(-SLICE_MS, Math.min(SLICE_MS, leadMs));
}
