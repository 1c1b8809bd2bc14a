/**
 * Tracks why NATS is unreachable, for the log and `/readyz`.
 *
 * An orderer has two connections, which usually fail for the same reason and retry several times a
 * second. Each distinct reason is therefore logged only once until both connections are restored.
 * The server repeats its errors just as often, so each of those is logged once a minute. A lost
 * permission causes a different error for each channel, so their number is limited too.
 */
import type { Logger } from '@cairn/orderer';

const ERROR_REPEAT_MS = 60_000;
const DISTINCT_ERRORS_MAX = 10;

export class NatsProblem {
  readonly #log: Logger;
  readonly #lost = new Set<string>();
  readonly #logged = new Set<string>();
  readonly #errors = new Set<string>();
  #errorsSinceMs = Number.NEGATIVE_INFINITY;
  #newest: string | null = null;

  constructor(log: Logger) {
    this.#log = log;
  }

  /** The most recent failure reason, or null while connected. */
  get sentence(): string | null {
    return this.#newest;
  }

  /** Logs an error from the server, such as a refused login or a denied subject. */
  reportError(text: string, nowMs: number): void {
    if (nowMs - this.#errorsSinceMs >= ERROR_REPEAT_MS) {
      this.#errors.clear();
      this.#errorsSinceMs = nowMs;
    }
    if (this.#errors.has(text) || this.#errors.size > DISTINCT_ERRORS_MAX) return;
    this.#errors.add(text);
    const isLast = this.#errors.size > DISTINCT_ERRORS_MAX;
    this.#log.warn({}, isLast ? `${text}. Further NATS errors of this minute are omitted.` : text);
  }

  /** Records a connection's failure reason, or its recovery if `problem` is null. */
  report(connection: string, problem: string | null): void {
    if (problem !== null) {
      this.#lost.add(connection);
      this.#newest = problem;
      if (!this.#logged.has(problem)) this.#log.warn({ code: 'DISCONNECTED' }, problem);
      this.#logged.add(problem);
      return;
    }
    this.#lost.delete(connection);
    if (this.#lost.size > 0) return;
    this.#newest = null;
    this.#logged.clear();
    this.#log.info({}, 'The connection to NATS is restored');
  }
}
