/**
 * Bounds the reads that one channel has in flight, so that a burst waits in the client instead of
 * filling the link. Each channel has its own window, so an outage of one does not block the others.
 *
 * The limit doubles per round trip while reads are queued, and shrinks while replies are slow.
 */

const READS_MIN = 16;
export const READS_INITIAL = 64;
const READS_MAX = 1_024;
/** Longer than a linearizable read between continents, so only queuing explains a slower reply. */
const CONGESTED_LATENCY_MS = 2_500;

/** One read's place in the window. Only the window changes it. */
export interface WindowSlot {
  /** Set while the read is queued. */
  send: (() => void) | null;
  isInFlight: boolean;
}

export class ReadWindow {
  readonly #queued = new Set<WindowSlot>();
  #inFlight = 0;
  #limit = READS_INITIAL;
  #isAdmitting = false;

  /** Calls `send` when the window has room, which may be immediately. */
  enter(slot: WindowSlot, send: () => void): void {
    slot.send = send;
    if (this.#queued.size === 0 && this.#hasRoom) this.#start(slot);
    else this.#queued.add(slot);
  }

  /** Removes a read, whether it is queued or in flight. */
  leave(slot: WindowSlot): void {
    if (!slot.isInFlight) return void this.#queued.delete(slot);
    slot.isInFlight = false;
    this.#inFlight--;
    this.#admit();
  }

  noteReply(tookMs: number): void {
    if (tookMs > CONGESTED_LATENCY_MS) this.#limit = Math.max(READS_MIN, this.#limit - 1);
    else if (this.#queued.size > 0) this.#limit = Math.min(READS_MAX, this.#limit + 1);
  }

  get #hasRoom(): boolean {
    return this.#inFlight < this.#limit;
  }

  #start(slot: WindowSlot): void {
    const { send } = slot;
    slot.send = null;
    slot.isInFlight = true;
    this.#inFlight++;
    send?.();
  }

  #admit(): void {
    // A read can leave from within `send`, which would recurse once per queued read.
    if (this.#isAdmitting || this.#queued.size === 0) return;
    this.#isAdmitting = true;
    for (const slot of this.#queued) {
      if (!this.#hasRoom) break;
      this.#queued.delete(slot);
      this.#start(slot);
    }
    this.#isAdmitting = false;
  }
}
