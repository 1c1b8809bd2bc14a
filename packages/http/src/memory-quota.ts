/**
 * Shares memory between callers. Bytes that exist are taken or rejected immediately. An estimate for
 * a read is usually far too high, so it waits for its turn instead of failing the request.
 *
 * A caller's reads take their turns in order, until the caller gives up on a request. Its oldest reads
 * are then about to be abandoned too, so the newest goes first until none is waiting.
 */
import { HardQuota, Lanes } from '@cairn/transport';

export const QUOTA_WAIT_MS = 10_000;

interface Waiter {
  readonly bytes: number;
  readonly signal: AbortSignal;
  readonly settle: (isTaken: boolean) => void;
}

interface Lane {
  /** Oldest first. */
  readonly waiters: Waiter[];
  isNewestFirst: boolean;
}

const nextIn = ({ waiters, isNewestFirst }: Lane) => waiters.at(isNewestFirst ? -1 : 0);

export class MemoryQuota {
  readonly #shares: HardQuota;
  readonly #totalBytes: number;
  /** Estimates leave this much free, so that admitted reads can still take their results' size. */
  readonly #headroomBytes: number;
  readonly #waiting = new Lanes<Lane>(
    () => ({ waiters: [], isNewestFirst: false }),
    ({ waiters }) => waiters.length === 0,
  );

  readonly #waitMs: number | null;

  /** If `waitMs` is null, callers wait for as long as it takes. */
  constructor(totalBytes: number, waitMs: number | null = QUOTA_WAIT_MS) {
    this.#waitMs = waitMs;
    this.#totalBytes = totalBytes;
    this.#shares = new HardQuota(totalBytes);
    this.#headroomBytes = Math.floor(totalBytes / 4);
  }

  /** True if `caller` waits, or if the pool is full. Another caller's exhausted share is neither. */
  isContendedFor(caller: string): boolean {
    const freeBytes = this.#totalBytes - this.#headroomBytes - this.#shares.used;
    for (const [name, lane] of this.#waiting) {
      if (name === caller || nextIn(lane)!.bytes > freeBytes) return true;
    }
    return false;
  }

  take(caller: string, bytes: number): boolean {
    return bytes === 0 || this.#shares.take(caller, bytes);
  }

  /** Resolves to false after the longest wait, or if `signal` is aborted by the waiter's turn. */
  async takeInTurn(caller: string, bytes: number, signal: AbortSignal): Promise<boolean> {
    if (this.#waiting.find(caller) === undefined && this.#takeEstimate(caller, bytes)) return true;
    return await new Promise((resolve) => {
      const { waiters } = this.#waiting.of(caller);
      const settle = (isTaken: boolean): void => {
        clearTimeout(timer);
        waiters.splice(waiters.indexOf(waiter), 1);
        this.#waiting.dropIfEmpty(caller);
        resolve(isTaken);
      };
      const waiter = { bytes, signal, settle };
      const expire = (): void => {
        settle(false);
        this.noteAbandoned(caller);
      };
      const timer = this.#waitMs === null ? undefined : setTimeout(expire, this.#waitMs).unref();
      waiters.push(waiter);
    });
  }

  /** Records that one of the caller's reads has ended without a response. */
  noteAbandoned(caller: string): void {
    const lane = this.#waiting.find(caller);
    if (lane === undefined) return;
    lane.isNewestFirst = true;
    // These waiters would no longer reach the front, and only the open requests are bounded.
    while (lane.waiters[0]?.signal.aborted) lane.waiters[0].settle(false);
  }

  giveBack(caller: string, bytes: number): void {
    if (bytes > 0) this.#shares.giveBack(caller, bytes);
    for (const [name, lane] of this.#waiting) {
      for (let waiter = nextIn(lane); waiter !== undefined; waiter = nextIn(lane)) {
        const isWanted = !waiter.signal.aborted;
        if (isWanted && !this.#takeEstimate(name, waiter.bytes)) break;
        waiter.settle(isWanted);
      }
    }
  }

  #takeEstimate(caller: string, bytes: number): boolean {
    if (!this.#shares.take(caller, bytes + this.#headroomBytes)) return false;
    this.#shares.giveBack(caller, this.#headroomBytes);
    return true;
  }
}
