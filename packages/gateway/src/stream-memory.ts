/**
 * Bounds the memory of all event streams together. A stream reserves memory before it uses it:
 *
 *   for                           | until                              | if other streams wait
 *   ----------------------------- | ---------------------------------- | -------------------------
 *   events                        | the socket has accepted them       | a stalled client is cut off
 *   its own read from an orderer  | it has caught up, or has stalled   | the readers take turns
 *
 * The two pools are separate, because a reader needs memory for events to finish its turn. Both also
 * count toward the caller's quota, and are small enough to leave room for the caller's requests.
 */
import { type Caller, MEMORY_BYTES_MAX, MemoryQuota, throttled } from '@cairn/http';
import { CairnError } from '@cairn/transport';

const EVENT_POOL_BYTES = (MEMORY_BYTES_MAX * 5) / 16;
const READER_POOL_BYTES = MEMORY_BYTES_MAX / 2;
/** The orderer's window of unacknowledged messages, and the largest decoded block. */
const READER_BYTES = 8 * 1024 * 1024;
/** Events up to this size do not queue behind large ones. */
const SMALL_EVENT_BYTES = 16 * 1024;
export const STALLED_STREAM_MS = 5_000;
const REVIEW_EVERY_MS = 250;

type StreamCaller = Pick<Caller, 'name' | 'reserve' | 'release' | 'disconnect'>;

export class StreamMemory {
  readonly events = new MemoryQuota(EVENT_POOL_BYTES, null);
  readonly readers = new MemoryQuota(READER_POOL_BYTES, null);
  readonly #accounts = new Set<StreamAccount>();
  #timer: NodeJS.Timeout | undefined;

  add(account: StreamAccount): void {
    if (this.#accounts.add(account).size > 1) return;
    this.#timer = setInterval(() => {
      for (const each of this.#accounts) each.review();
    }, REVIEW_EVERY_MS).unref();
  }

  remove(account: StreamAccount): void {
    this.#accounts.delete(account);
    if (this.#accounts.size === 0) clearInterval(this.#timer);
  }
}

/** Decides whether a reader keeps its memory. `isWanted` is true if other streams wait for it. */
type ReviewReader = (stalledMs: number, isWanted: boolean) => void;

/** The reservations of one stream. A reservation throws if the stream must end instead. */
export class StreamAccount {
  /** True from a write until the socket accepts more. */
  #isWriting = false;
  /** Counts reviews instead of reading a clock, so that a busy process is not blamed on a client. */
  #stalledMs = 0;
  #eventBytes = 0;
  #reviewReader: ReviewReader | null = null;
  readonly #memory: StreamMemory;
  readonly #caller: StreamCaller;
  readonly #signal: AbortSignal;

  /** `signal` must be aborted before `close` is called. */
  constructor(memory: StreamMemory, caller: StreamCaller, signal: AbortSignal) {
    this.#memory = memory;
    this.#caller = caller;
    this.#signal = signal;
    memory.add(this);
  }

  /** Returns null if the bytes were reserved immediately. */
  reserveEvents(bytes: number): Promise<void> | null {
    const { events } = this.#memory;
    const { name } = this.#caller;
    const keep = (isTaken: boolean): void => {
      this.#charge(events, bytes, isTaken);
      this.#eventBytes += bytes;
    };
    if (bytes > SMALL_EVENT_BYTES || !events.take(name, bytes)) {
      return events.takeInTurn(name, bytes, this.#signal).then(keep);
    }
    keep(true);
    return null;
  }

  /** `bytes` may include text that was not reserved, such as keep-alive comments. */
  releaseEvents(bytes: number): void {
    const released = Math.min(bytes, this.#eventBytes);
    if (released <= 0) return;
    this.#eventBytes -= released;
    this.#release(this.#memory.events, released);
  }

  async reserveReader(review: ReviewReader): Promise<void> {
    const { readers } = this.#memory;
    const isTaken = await readers.takeInTurn(this.#caller.name, READER_BYTES, this.#signal);
    this.#charge(readers, READER_BYTES, isTaken);
    this.#reviewReader = review;
  }

  releaseReader(): void {
    if (this.#reviewReader === null) return;
    this.#reviewReader = null;
    this.#release(this.#memory.readers, READER_BYTES);
  }

  setWriting(isWriting: boolean): void {
    this.#isWriting = isWriting;
    this.#stalledMs = 0;
  }

  review(): void {
    const { events, readers } = this.#memory;
    this.#reviewReader?.(this.#stalledMs, readers.isContended);
    const isInTheWay = this.#signal.aborted || (events.isContended && this.#eventBytes > 0);
    if (isInTheWay && this.#stalledMs >= STALLED_STREAM_MS) this.#caller.disconnect();
    if (this.#isWriting) this.#stalledMs += REVIEW_EVERY_MS;
  }

  close(): void {
    this.releaseEvents(this.#eventBytes);
    this.releaseReader();
    this.#memory.remove(this);
  }

  #charge(pool: MemoryQuota, bytes: number, isTaken: boolean): void {
    if (isTaken && !this.#signal.aborted && this.#caller.reserve(bytes)) return;
    if (isTaken) pool.giveBack(this.#caller.name, bytes);
    throw new CairnError(throttled());
  }

  #release(pool: MemoryQuota, bytes: number): void {
    this.#caller.release(bytes);
    pool.giveBack(this.#caller.name, bytes);
  }
}
