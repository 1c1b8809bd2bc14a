/**
 * Bounds the memory of all event streams together. A stream reserves memory before it uses it:
 *
 *   for                           | until                              | if other streams wait
 *   ----------------------------- | ---------------------------------- | -------------------------
 *   events                        | the socket has accepted them       | a stalled client is cut off
 *   its own read from an orderer  | it has caught up, or has stalled   | the readers take turns
 *
 * The pools are separate, because a reader needs memory for events to finish its turn, and because a
 * short catch-up must not queue behind replays. All of them also count toward the caller's quota, and
 * are small enough to leave room for the caller's requests.
 */
import { type Caller, MEMORY_BYTES_MAX, MemoryQuota, throttled } from '@cairn/http';
import { CairnError } from '@cairn/transport';

const EVENT_POOL_BYTES = (MEMORY_BYTES_MAX * 5) / 16;
/** One address gets two readers for replays, and one for short catch-ups. */
const REPLAY_POOL_BYTES = (MEMORY_BYTES_MAX * 6) / 16;
const CATCH_UP_POOL_BYTES = (MEMORY_BYTES_MAX * 3) / 16;
/** The orderer's window of unacknowledged messages, and the largest decoded block. */
const READER_BYTES = 8 * 1024 * 1024;
/** Events up to this size do not queue behind large ones. */
export const SMALL_EVENT_BYTES = 128 * 1024;
export const STALLED_STREAM_MS = 5_000;
const REVIEW_EVERY_MS = 250;

export type ReaderKind = 'catchUp' | 'replay';

type StreamCaller = Pick<Caller, 'name' | 'reserve' | 'release' | 'disconnect'>;

export class StreamMemory {
  readonly events = new MemoryQuota(EVENT_POOL_BYTES, null);
  readonly readers: Record<ReaderKind, MemoryQuota> = {
    catchUp: new MemoryQuota(CATCH_UP_POOL_BYTES, null),
    replay: new MemoryQuota(REPLAY_POOL_BYTES, null),
  };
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
  #reader: { readonly pool: MemoryQuota; readonly review: ReviewReader } | null = null;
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

  async reserveReader(kind: ReaderKind, review: ReviewReader): Promise<void> {
    const pool = this.#memory.readers[kind];
    const isTaken = await pool.takeInTurn(this.#caller.name, READER_BYTES, this.#signal);
    this.#charge(pool, READER_BYTES, isTaken);
    this.#reader = { pool, review };
  }

  releaseReader(): void {
    if (this.#reader === null) return;
    const { pool } = this.#reader;
    this.#reader = null;
    this.#release(pool, READER_BYTES);
  }

  setWriting(isWriting: boolean): void {
    this.#isWriting = isWriting;
    this.#stalledMs = 0;
  }

  review(): void {
    const { name } = this.#caller;
    this.#reader?.review(this.#stalledMs, this.#reader.pool.isContendedFor(name));
    const isInTheWay =
      this.#signal.aborted || (this.#eventBytes > 0 && this.#memory.events.isContendedFor(name));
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
