/**
 * Shares memory between callers. Bytes that exist are taken or rejected immediately. An estimate for
 * a read is usually far too high, so it waits for its turn instead of failing the request.
 */
import { HardQuota, Lanes } from '@cairn/transport';

export const QUOTA_WAIT_MS = 10_000;

interface Waiter {
  readonly bytes: number;
  readonly signal: AbortSignal;
  readonly settle: (isTaken: boolean) => void;
}

export class MemoryQuota {
  readonly #shares: HardQuota;
  readonly #totalBytes: number;
  /** Estimates leave this much free, so that admitted reads can still take their results' size. */
  readonly #headroomBytes: number;
  readonly #waiting = new Lanes<Set<Waiter>>(
    () => new Set(),
    (waiters) => waiters.size === 0,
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
    for (const [name, [first]] of this.#waiting) {
      if (name === caller || (first !== undefined && first.bytes > freeBytes)) return true;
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
      const waiters = this.#waiting.of(caller);
      const settle = (isTaken: boolean): void => {
        clearTimeout(timer);
        waiters.delete(waiter);
        this.#waiting.dropIfEmpty(caller);
        resolve(isTaken);
      };
      const waiter = { bytes, signal, settle };
      const timer =
        this.#waitMs === null ? undefined : setTimeout(settle, this.#waitMs, false).unref();
      waiters.add(waiter);
    });
  }

  giveBack(caller: string, bytes: number): void {
    if (bytes > 0) this.#shares.giveBack(caller, bytes);
    for (const [name, waiters] of this.#waiting) {
      for (const waiter of waiters) {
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
