/** Detects failed and stalled writes, and describes them for the operator. */

import { StoreError } from '../errors.ts';

/**
 * Returns the cause of a failed commit. lmdb-js rejects with a generic error, and delivers the
 * cause later through a second promise.
 */
export async function causeOf(error: unknown): Promise<unknown> {
  const commitError = (error as { commitError?: Promise<unknown> }).commitError;
  if (commitError === undefined) return error;
  const timeout = new Promise((elapsed) => setTimeout(() => elapsed(error), 100));
  return Promise.race([commitError.then(() => error), timeout]).catch((cause: unknown) => cause);
}

export function writeFailedError(cause: unknown): StoreError {
  const why = cause instanceof Error ? cause.message : String(cause);
  let hint = '';
  if (why.startsWith('Input/output')) hint = '; this often means a full disk';
  else if (/file too large/i.test(why)) {
    hint = '; the data file has reached the largest size that its file system or ulimit -f allows';
  }
  const message = `A disk write failed (${why}${hint}). No later write is acknowledged, and this process must exit.`;
  return new StoreError('WRITE_FAILED', message, {}, cause);
}

export function writeStalledError(stallMs: number): StoreError {
  return new StoreError(
    'WRITE_STALLED',
    `A write did not reach the disk within ${stallMs} ms. No later write is acknowledged, and this process must exit.`,
  );
}

const TIMEOUT_TICKS = 10;

/**
 * Calls `onStall` if a write takes longer than `allowedMs`, with a delay of up to a tenth of that time.
 * Writes must not overlap. Consecutive writes share one timer, which stops when it finds no write.
 *
 * The time is counted in ten ticks, because a single timer cannot distinguish a stalled disk from a
 * suspended process. A process that resumes after a minute finds its timer due before it has seen
 * that the commit completed. With ticks, the suspension costs one tick instead of the whole
 * timeout.
 */
export class WriteTimeout {
  readonly #tickMs: number;
  readonly #onStall: () => void;
  /** The ticks until the current write has stalled, or null between writes. */
  #ticksLeft: number | null = null;
  #timer: NodeJS.Timeout | null = null;

  constructor(allowedMs: number, onStall: () => void) {
    this.#tickMs = allowedMs / TIMEOUT_TICKS;
    this.#onStall = onStall;
  }

  start(): void {
    this.#ticksLeft = TIMEOUT_TICKS;
    if (this.#timer === null) this.#tick();
    else this.#timer.ref();
  }

  stop(): void {
    this.#ticksLeft = null;
    this.#timer?.unref();
  }

  #tick(): void {
    this.#timer = null;
    if (this.#ticksLeft === null) return;
    if (this.#ticksLeft === 0) return this.#onStall();
    this.#ticksLeft -= 1;
    this.#timer = setTimeout(() => this.#tick(), this.#tickMs);
  }
}
