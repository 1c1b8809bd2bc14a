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
const CONGESTED_MS = 2_500;

export class ReadWindow {
  readonly #queued = new Set<() => void>();
  readonly #inFlight = new Set<() => void>();
  #limit = READS_INITIAL;
  #isAdmitting = false;

  /** Calls `send` when the window has room, which may be immediately. */
  enter(send: () => void): void {
    const isFull = this.#queued.size > 0 || this.#inFlight.size >= this.#limit;
    if (isFull) return void this.#queued.add(send);
    this.#inFlight.add(send);
    send();
  }

  /** Removes a read, whether it is queued or in flight. */
  leave(send: () => void): void {
    if (this.#inFlight.delete(send)) this.#admit();
    else this.#queued.delete(send);
  }

  noteReply(tookMs: number): void {
    if (tookMs > CONGESTED_MS) this.#limit = Math.max(READS_MIN, this.#limit - 1);
    else if (this.#queued.size > 0) this.#limit = Math.min(READS_MAX, this.#limit + 1);
  }

  #admit(): void {
    // A read can leave from within `send`, which would recurse once per queued read.
    if (this.#isAdmitting || this.#queued.size === 0) return;
    this.#isAdmitting = true;
    for (const send of this.#queued) {
      if (this.#inFlight.size >= this.#limit) break;
      this.#queued.delete(send);
      this.#inFlight.add(send);
      send();
    }
    this.#isAdmitting = false;
  }
}
