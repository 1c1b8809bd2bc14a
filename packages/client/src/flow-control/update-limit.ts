/**
 * Limits the `update` calls of one ledger that run at a time. Once the link is full, more calls only
 * lengthen its backlog, so the limit is the number of calls that can finish within a target time.
 *
 * `keys/updates.ts` forms the batches, and reports each one here when it starts and when it ends.
 */
import type { Clock } from '@cairn/platform/clock';
import type { Deadline } from '../call/deadline.ts';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import type { CallQueue } from './call-queue.ts';
import { LatencyPlateau } from './latency-plateau.ts';
import { ServiceTime, sheddableFromMs } from './service-time.ts';

/** Further calls wait, and then share larger batches. */
export const CONCURRENT_BATCHES_MAX = 16;
/** Even an overloaded client runs this many calls, and they do not count as a backlog. */
export const RUNNING_CALLS_MIN = 8;
/**
 * Without overload, at least this many calls may run beside a busy key's full batch. A narrow link
 * must carry all of them within one timeout.
 */
const CALLS_BESIDE_FULL_BATCH = 40;
/**
 * The link's idle time is estimated from one read, which may have been slow for a reason other than
 * distance. The estimate is therefore capped at this share of the batch's latency or timeout.
 */
const IDLE_SHARE_MAX = 2 / 3;

interface TimedCall {
  readonly startMs: number;
  readonly deadline: Deadline;
}

interface FinishedBatch {
  readonly calls: readonly TimedCall[];
  /** The number of calls in progress when the batch started, including its own. */
  readonly load: number;
  readonly attemptedAtMs: number;
  /**
   * Set only if all the calls were detached from earlier batches, and have read their keys since:
   * the latest time at which one of them began to read.
   */
  readonly earlierReadAtMs: number | null;
  readonly readLatencyMs: number;
  readonly hasCommitted: boolean;
}

export class UpdateLimit {
  /** The highest limit, which also applies until a batch has been measured. */
  readonly ceiling: number;
  readonly #floorWithoutOverload: number;
  readonly #clock: Clock;
  readonly #queue: CallQueue<TimedCall>;
  readonly #serviceTime = new ServiceTime();
  readonly #plateau = new LatencyPlateau();
  #runningCalls = 0;
  /** The estimated number of calls that can finish within the target time. */
  #capacity: number;
  /** Set from when a batch nears its target time until no call waits. */
  #isCongested = false;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  /** When the newest committed batch began to read. */
  #newestReadAtMs = Number.NEGATIVE_INFINITY;

  constructor(clock: Clock, queue: CallQueue<TimedCall>, batchCallsMax: number) {
    this.#clock = clock;
    this.#queue = queue;
    this.#floorWithoutOverload = batchCallsMax + CALLS_BESIDE_FULL_BATCH;
    this.ceiling = CONCURRENT_BATCHES_MAX * batchCallsMax;
    this.#capacity = this.ceiling;
  }

  /** Whether the link is congested, or callers have recently given up. */
  get isOverloaded(): boolean {
    return this.#isCongested || this.#queue.isOverloaded;
  }

  get runningCalls(): number {
    return this.#runningCalls;
  }

  get runningCallsMax(): number {
    const floor = this.isOverloaded ? RUNNING_CALLS_MIN : this.#floorWithoutOverload;
    return Math.max(this.#capacity, floor);
  }

  /** If no batch has committed since a call began, an outage has delayed it, and not the load. */
  hasCommittedSince(startMs: number): boolean {
    return this.#committedAtMs > startMs;
  }

  /** Whether the load has delayed a queued call for so long that it would time out in its batch. */
  isTooLate({ startMs, deadline }: TimedCall, hasRead: boolean): boolean {
    const nowMs = this.#clock.monotonicMs();
    const time = this.#serviceTime;
    if (!this.hasCommittedSince(startMs)) return false;
    if (nowMs < sheddableFromMs(startMs, deadline.atMs)) return false;
    // Until a caller gives up, slow batches are more likely the backlog of a stall than overload,
    // so the time that a call needs is capped at the lowest target latency.
    const neededMsMax = this.#queue.isOverloaded ? Number.POSITIVE_INFINITY : time.targetMs(0);
    // A call that has read its keys needs only the second of its two round trips.
    const share = hasRead ? 1 / 2 : 1;
    return nowMs + share * Math.min(time.expectedMs, neededMsMax) >= deadline.atMs;
  }

  enter(calls: number): void {
    this.#runningCalls += calls;
  }

  leave(batch: FinishedBatch): void {
    const { calls, attemptedAtMs, earlierReadAtMs, hasCommitted } = batch;
    const nowMs = this.#clock.monotonicMs();
    this.#runningCalls -= calls.length;
    // If a batch that read later has already committed, this batch's reads were held back by a
    // stall that is over. Its latency does not reflect the current load, so it is not measured.
    const wasOvertaken = earlierReadAtMs !== null && earlierReadAtMs < this.#newestReadAtMs;
    if (!wasOvertaken) this.#measure(batch, nowMs);
    if (!hasCommitted) return;
    this.#committedAtMs = nowMs;
    this.#newestReadAtMs = Math.max(this.#newestReadAtMs, earlierReadAtMs ?? attemptedAtMs);
  }

  /** Records the latency of a batch, and then updates the capacity and the state of congestion. */
  #measure(batch: FinishedBatch, nowMs: number): void {
    const { attemptedAtMs, hasCommitted } = batch;
    const tookMs = nowMs - attemptedAtMs;
    if (hasCommitted) {
      this.#serviceTime.record(attemptedAtMs, nowMs, this.#checkForDistance(batch, tookMs));
      if (this.#isIgnorableStall(batch, tookMs)) return;
    }
    const capacity = this.#estimateCapacity(batch, tookMs);
    // A batch that ended without receipts would have taken even longer, so it cannot raise the limit.
    this.#capacity = Math.min(capacity, hasCommitted ? this.ceiling : this.#capacity);
    if (hasCommitted && this.#isNearCapacity(batch, capacity)) this.#isCongested = true;
    else if (this.#queue.isEmpty) this.#isCongested = false;
  }

  /**
   * Records the batch's latency. Returns true if the latency is due to network distance, which a
   * lower limit cannot reduce: either it stayed the same while the load doubled or halved, or the
   * load is already at its minimum.
   */
  #checkForDistance(batch: FinishedBatch, tookMs: number): boolean {
    const { load } = batch;
    return this.#plateau.add(tookMs, load, this.#patienceMs(batch)) || load <= RUNNING_CALLS_MIN;
  }

  /**
   * After a stall, a lower limit would only delay the calls that have queued up. However, a lasting
   * rise in latency looks like a stall at first. A stall is therefore ignored only if the limit
   * comes from a measurement, and the batch was smaller than that limit.
   */
  #isIgnorableStall({ calls, attemptedAtMs }: FinishedBatch, tookMs: number): boolean {
    const isBelowMeasuredLimit = calls.length < this.#capacity && this.#capacity < this.ceiling;
    return isBelowMeasuredLimit && this.#serviceTime.wasOnlyStalled(attemptedAtMs, tookMs);
  }

  #estimateCapacity(batch: FinishedBatch, tookMs: number): number {
    const time = this.#serviceTime;
    const timeoutMs = Math.min(this.#patienceMs(batch), TIMEOUT_MS_DEFAULT);
    // If a batch runs alone, the link is idle during its two round trips, whatever its size.
    const idleMsMax = IDLE_SHARE_MAX * Math.min(tookMs, timeoutMs);
    const idleMs = this.#ranAlone(batch) ? Math.min(2 * batch.readLatencyMs, idleMsMax) : 0;
    // Batches grow with the backlog, so the first sign of queuing discards the earlier estimate.
    const earlier = tookMs > time.targetMs(0) ? 0 : this.#capacity;
    // `nextLimit` aims for a quarter of the time that it is given, so an attempt may take the idle
    // time and half of the rest of the timeout.
    return time.nextLimit(earlier, batch.load, tookMs, 2 * (timeoutMs + idleMs), idleMs);
  }

  /** A busy key's next batch takes the entire backlog, so its limit must apply one batch sooner. */
  #isNearCapacity(batch: FinishedBatch, capacity: number): boolean {
    const nextLoad = this.#ranAlone(batch) ? 2 * batch.load : batch.load;
    return batch.load > RUNNING_CALLS_MIN && nextLoad > capacity;
  }

  /** Whether no other batch was running when this one started or ended, as with one busy key. */
  #ranAlone({ calls, load }: FinishedBatch): boolean {
    return load === calls.length && this.#runningCalls === 0;
  }

  /** The timeout of the batch's newest call, or less if callers have recently given up sooner. */
  #patienceMs({ calls }: FinishedBatch): number {
    const { startMs, deadline } = calls.at(-1)!;
    return Math.min(deadline.atMs - startMs, this.#queue.patienceMs);
  }
}
