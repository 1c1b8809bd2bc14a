/**
 * Limits the reads that one channel has in flight (`docs/internals/flow-control.md`).
 *
 * The limit doubles per round trip while reads are queued, and shrinks while replies miss the target
 * latency. Urgent reads go first, and `call-queue.ts` orders the others. A read that gets no turn
 * expires in the queue. The window rejects nothing itself: `retry/retry.ts` sheds reads.
 */
import type { Clock } from '@cairn/platform/clock';
import type { Deadline } from '../call/deadline.ts';
import { TIMEOUT_MS_DEFAULT } from '../limits.ts';
import { CallQueue, type QueueEntry } from './call-queue.ts';
import { LatencyPlateau } from './latency-plateau.ts';
import { ServiceTime } from './service-time.ts';

const READS_MIN = 4;
export const READS_INITIAL = 64;
const READS_MAX = 1_024;
/**
 * If queuing makes replies slower than this, doubling could exceed a deadline that a signal hides.
 * The limit still grows, because the cause may be a longer distance.
 */
const SLOW_REPLY_MS = 250;
const CAUTIOUS_GROWTH = 1 / 4;
/** A short backlog keeps the window full, and lets it grow. This is a share of the limit. */
const URGENT_BACKLOG_SHARE = 1 / 4;

/** One read's slot in the window. */
export interface WindowSlot {
  readonly deadline: Deadline;
  readonly startMs: number;
  readonly send: () => void;
  /** Only the window changes the remaining fields. */
  state: QueueEntry<WindowSlot> | 'urgent' | 'inFlight' | null;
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
  readonly #plateau = new LatencyPlateau();
  #inFlight = 0;
  #limit = READS_INITIAL;
  #isAdmitting = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#queue = new CallQueue(clock);
  }

  get inFlight(): number {
    return this.#inFlight;
  }

  get hasRoom(): boolean {
    return this.#inFlight < this.#limit && !this.#hasQueued;
  }

  /** How many more urgent reads would be sent soon. They are never overtaken, so callers must hold back. */
  get urgentRoom(): number {
    return (1 + URGENT_BACKLOG_SHARE) * this.#limit - this.#inFlight - this.#urgent.size;
  }

  /** Sends the read when the window has room, which may be immediately. */
  enter(slot: WindowSlot): void {
    if (this.hasRoom) return this.#start(slot);
    const { isEssential, call } = slot.deadline;
    // A call's later step is urgent under overload, and a retry is urgent otherwise.
    const hasHadTurn = this.#queue.isOverloaded ? call.hasProgressed : slot.position > 0;
    if (isEssential || hasHadTurn) {
      slot.state = 'urgent';
      this.#urgent.add(slot);
    } else slot.state = this.#queue.add(slot);
  }

  /** Removes a read, whether it is queued or in flight. */
  leave(slot: WindowSlot): void {
    const { state } = slot;
    slot.state = null;
    if (state === 'urgent') this.#urgent.delete(slot);
    else if (state === 'inFlight') {
      this.#inFlight--;
      this.#admit();
    } else if (state !== null) this.#queue.remove(state);
  }

  /** Records that the read has expired or was aborted. */
  noteAbandoned({ state, startMs }: WindowSlot): void {
    if (state === null) return;
    this.#queue.noteAbandoned(this.#clock.monotonicMs() - startMs);
  }

  noteReply({ deadline, startMs, position }: WindowSlot, sentAtMs: number): void {
    const nowMs = this.#clock.monotonicMs();
    const tookMs = nowMs - sentAtMs;
    const time = this.#serviceTime;
    const { patienceMs } = this.#queue;
    const timeoutMs = Math.min(deadline.atMs - startMs, patienceMs);
    const isDistance = this.#plateau.add(tookMs, position, timeoutMs) || position <= READS_MIN;
    time.record(sentAtMs, nowMs, isDistance);
    // Until callers give up, a slow reply is more likely jitter, so the target is twice as long.
    const targetMs = time.targetMs(Math.min(2 * timeoutMs, patienceMs, TIMEOUT_MS_DEFAULT));
    // By Little's law, this many reads in flight would take the target time.
    const fitting = (position * targetMs) / tookMs;
    if (tookMs <= targetMs) {
      // Under overload, growing past the target would fail every call of several steps.
      const limitMax = this.#queue.isOverloaded ? fitting : READS_MAX;
      this.#grow(time.isQueuing(tookMs) && tookMs > SLOW_REPLY_MS ? CAUTIOUS_GROWTH : 1, limitMax);
    } else if (time.expectedMs > targetMs || !time.wasStalled(sentAtMs, tookMs)) {
      if (this.#limit > Math.max(READS_MIN, fitting)) this.#limit--;
    } else if (time.wasOnlyStalled(sentAtMs, tookMs)) {
      // The reads that queued up during the stall need a larger window.
      this.#grow(1, READS_MAX);
    }
  }

  #grow(reads: number, limitMax: number): void {
    if (this.#hasQueued && this.#limit < Math.min(READS_MAX, limitMax)) this.#limit += reads;
  }

  get #hasQueued(): boolean {
    return !this.#queue.isEmpty || this.#urgent.size > 0;
  }

  #start(slot: WindowSlot): void {
    slot.state = 'inFlight';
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
      this.#start(slot);
    }
    this.#isAdmitting = false;
  }
}
