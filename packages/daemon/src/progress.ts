/** Tracks a long operation on the data file, and logs its progress periodically. */
import type { Logger } from '@cairn/orderer';

/** Operations that finish before the first line is due are not logged. */
const FIRST_LOG_DELAY_MS = 1_000;
const LOG_INTERVAL_MS = 10_000;
const MEBIBYTE = 1024 ** 2;

export class Progress {
  readonly #activity: string;
  readonly #log: Pick<Logger, 'info'>;
  readonly #startedMs = performance.now();
  #nextLineMs = this.#startedMs + FIRST_LOG_DELAY_MS;
  #hasLogged = false;
  doneBytes = 0;
  totalBytes = 0;

  /** `activity` starts each message, for example "Checking the data file". */
  constructor(activity: string, log: Pick<Logger, 'info'>) {
    this.#activity = activity;
    this.#log = log;
  }

  readonly update = (doneBytes: number, totalBytes: number): void => {
    this.doneBytes = Math.min(doneBytes, totalBytes);
    this.totalBytes = totalBytes;
    if (performance.now() < this.#nextLineMs) return;
    this.#nextLineMs = performance.now() + LOG_INTERVAL_MS;
    this.#hasLogged = true;
    this.#log.info({ doneBytes: this.doneBytes, totalBytes }, this.message);
  };

  get message(): string {
    const { doneBytes, totalBytes } = this;
    if (doneBytes === 0) return `${this.#activity}.`;
    const percent = Math.floor((100 * doneBytes) / totalBytes);
    const secondsLeft = Math.ceil((this.#elapsedSeconds * (totalBytes - doneBytes)) / doneBytes);
    return `${this.#activity}: ${percent}% of ${Math.ceil(totalBytes / MEBIBYTE)} MiB, about ${secondsLeft} s left.`;
  }

  finish(): void {
    if (!this.#hasLogged) return;
    this.#log.info({}, `${this.#activity}: finished after ${Math.round(this.#elapsedSeconds)} s.`);
  }

  get #elapsedSeconds(): number {
    return (performance.now() - this.#startedMs) / 1_000;
  }
}
