/**
 * Bounds the reads that one channel has in flight, so that a burst waits in the client instead of
 * filling the link. Each channel has its own window, so an outage of one does not block the others.
 *
 * The limit doubles per round trip while reads are queued. It shrinks while replies are too slow for
 * their callers, because only a read that has not been sent can still be overtaken or shed.
 *
 *   queued read                                    | served                | shed if it cannot finish
 *   ---------------------------------------------- | --------------------- | ------------------------
 *   for a stream, or for verifying other reads     | first                 | no
 *   under overload, a later step of an open call   | first                 | no
 *   without overload, a retry                      | first                 | no
 *   any other                                      | see `call-queue.ts`   | yes
 */
import type { Clock } from '@cairn/platform/clock';
import { CallQueue, type QueueEntry } from './call-queue.ts';
import type { Deadline } from './deadline.ts';
import { ServiceTime, sheddableFromMs } from './service-time.ts';

const READS_MIN = 16;
const OVERLOADED_READS_MIN = 4;
export const READS_INITIAL = 64;
const READS_MAX = 1_024;
/** Longer than a linearizable read between continents, so only queuing explains a slower reply. */
const CONGESTED_LATENCY_MS = 2_500;
/**
 * A signal hides its deadline. When the first caller gives up, the reads in flight are too late as
 * well, and the link is wasted until they and their later steps drain. Queuing in the link may grow
 * only to this latency.
 */
const HIDDEN_DEADLINE_LATENCY_MS = 500;
/** The growth per reply soon after congestion. Doubling again would overshoot the target again. */
const CAUTIOUS_GROWTH = 1 / 8;

/** One read's place in the window. */
export interface WindowSlot {
  readonly deadline: Deadline;
  readonly startMs: number;
  readonly send: () => void;
  readonly shed: () => void;
  /** Only the window changes the remaining fields. */
  place: QueueEntry<WindowSlot> | 'urgent' | 'inFlight' | null;
  /** The number of reads in flight when this read was sent, including itself. */
  position: number;
}

export class ReadWindow {
  /** The channel's open reads, including long polls and those that wait to be retried. */
  openReads = 0;
  readonly #clock: Clock;
  readonly #queue: CallQueue<WindowSlot>;
  readonly #urgent = new Set<WindowSlot>();
  readonly #serviceTime = new ServiceTime();
  #inFlight = 0;
  #limit = READS_INITIAL;
  #congestedAtMs = Number.NEGATIVE_INFINITY;
  #isAdmitting = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#queue = new CallQueue(clock);
  }

  get hasRoom(): boolean {
    return this.#inFlight < this.#limit && !this.#hasQueued;
  }

  /** Sends the read when the window has room, which may be immediately. */
  enter(slot: WindowSlot): void {
    if (this.hasRoom) return this.#start(slot);
    const { isEssential, call } = slot.deadline;
    // Under overload, each step would be one more chance to be shed, which wastes the earlier steps.
    // In a burst, a retry at the back of the queue would reveal a faulty member only at the end.
    const hasHadTurn = this.#queue.isOverloaded ? call.hasProgressed : slot.position > 0;
    if (isEssential || hasHadTurn) {
      slot.place = 'urgent';
      this.#urgent.add(slot);
    } else slot.place = this.#queue.add(slot);
  }

  /** Removes a read, whether it is queued or in flight. */
  leave(slot: WindowSlot): void {
    const { place } = slot;
    slot.place = null;
    if (place === 'urgent') this.#urgent.delete(slot);
    else if (place === 'inFlight') {
      this.#inFlight--;
      this.#admit();
    } else if (place !== null) this.#queue.remove(place);
  }

  /** Records that the read has expired or was aborted. */
  noteAbandoned({ place, startMs, deadline }: WindowSlot): void {
    if (place === null) return;
    this.#queue.noteAbandoned(this.#clock.monotonicMs() - startMs, deadline.call.hasProgressed);
  }

  /** Returns a function to call if a caller gives up on a shared read that it joins now. */
  join(): () => void {
    const startMs = this.#clock.monotonicMs();
    return () => this.#queue.noteAbandoned(this.#clock.monotonicMs() - startMs, true);
  }

  noteReply({ deadline, startMs, position }: WindowSlot, sentAtMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const tookMs = nowMs - sentAtMs;
    const time = this.#serviceTime;
    time.record(sentAtMs, nowMs, position <= OVERLOADED_READS_MIN);
    // Until callers give up, a slow reply is more likely jitter, so the target is twice as long.
    const timeoutMs = Math.min(2 * (deadline.atMs - startMs), this.#queue.patienceMs);
    const targetMs = Math.min(CONGESTED_LATENCY_MS, time.targetMs(timeoutMs));
    // By Little's law, this many reads in flight would take the target time.
    const fitting = (position * targetMs) / tookMs;
    if (tookMs <= targetMs) {
      // The signal of an update's read is internal, and updates limit their own backlog.
      const mayHideDeadline = deadline.signal !== undefined && deadline.call.purpose !== 'updates';
      const ceilingMs = mayHideDeadline ? Math.min(targetMs, HIDDEN_DEADLINE_LATENCY_MS) : targetMs;
      const isBelowCeiling = this.#limit < (position * ceilingMs) / tookMs;
      // Under overload, doubling past the target would fail every call of several steps.
      const mayOvershoot = this.#queue.isOverloaded && this.#limit >= fitting;
      const isOnlyDistant = !time.isQueuing(tookMs) && !mayOvershoot;
      if (this.#hasQueued && (isBelowCeiling || isOnlyDistant)) this.#grow(nowMs);
      return;
    }
    if (time.expectedMs > targetMs) {
      this.#congestedAtMs = nowMs;
      // A limit that was never reached would take too long to shrink one read at a time.
      this.#limit = Math.min(this.#limit, Math.max(READS_INITIAL, this.#inFlight, position));
    } else if (time.wasStalled(sentAtMs, tookMs)) {
      // A smaller window would only delay the reads that queued up during the stall.
      if (this.#hasQueued && time.wasOnlyStalled(sentAtMs, tookMs)) this.#grow(nowMs);
      return;
    }
    const readsMin = this.#queue.isOverloaded ? OVERLOADED_READS_MIN : READS_MIN;
    if (this.#limit > Math.max(readsMin, fitting)) this.#limit--;
  }

  #grow(nowMs: number): void {
    const growth = nowMs - this.#congestedAtMs < CONGESTED_LATENCY_MS ? CAUTIOUS_GROWTH : 1;
    this.#limit = Math.min(READS_MAX, this.#limit + growth);
  }

  get #hasQueued(): boolean {
    return !this.#queue.isEmpty || this.#urgent.size > 0;
  }

  #start(slot: WindowSlot): void {
    slot.place = 'inFlight';
    slot.position = ++this.#inFlight;
    slot.send();
  }

  #admit(): void {
    // A read can leave from within `send`, which would recurse once per queued read.
    if (this.#isAdmitting) return;
    this.#isAdmitting = true;
    while (this.#hasQueued && this.#inFlight < this.#limit) {
      const [urgent] = this.#urgent;
      const slot = urgent ?? this.#queue.next!;
      this.leave(slot);
      if (slot === urgent || this.#canFinish(slot)) this.#start(slot);
      else {
        const { atMs, call } = slot.deadline;
        this.#queue.noteAbandoned(atMs - slot.startMs, call.hasProgressed);
        slot.shed();
      }
    }
    this.#isAdmitting = false;
  }

  #canFinish({ deadline: { atMs }, startMs }: WindowSlot): boolean {
    const nowMs = this.#clock.monotonicMs();
    return nowMs + this.#serviceTime.expectedMs < atMs || nowMs < sheddableFromMs(startMs, atMs);
  }
}
