/** Counts the calls of one client, for `Client.stats` and `Client.drain`. */
import type { Cancellable } from '@cairn/platform/clock';
import { wasShed } from './shed-error.ts';

/** A snapshot of a client's load. The last four fields are totals since it connected. */
export interface ClientStats {
  /** The calls that are waiting for their turn in one of the client's queues. */
  readonly queued: number;
  /** All other open calls. An iteration is one call, but `follow` and its variants do not count. */
  readonly inFlight: number;
  /** The requests that were sent again. One request can carry many submissions. */
  readonly retries: number;
  /** How often an `update` had to decide again, because another client changed a key first. */
  readonly conflicts: number;
  /** The calls that failed because one of the client's queues was overloaded. */
  readonly shed: number;
  /** How often the connection to NATS was restored. */
  readonly reconnects: number;
}

export class OpenCalls {
  queued = 0;
  retries = 0;
  conflicts = 0;
  shed = 0;
  /** Set once the client drains. It is already aborted, and ends every new call. */
  draining: AbortSignal | null = null;
  readonly #idleCallbacks = new Set<() => void>();
  #count = 0;

  get count(): number {
    return this.#count;
  }

  /** Counts a call until it settles. A rejected newcomer must not prolong a drain. */
  track<T>(call: Promise<T>): Promise<T> {
    if (this.draining !== null) return call;
    this.begin();
    return call.then(this.#resolved, this.#rejected);
  }

  begin(): void {
    this.#count++;
  }

  end(): void {
    if (--this.#count === 0) for (const callback of this.#idleCallbacks) callback();
  }

  /** Counts by the caller's error, because a shed request may serve many calls, or be optional. */
  noteFailure(error: unknown): void {
    if (wasShed(error)) this.shed++;
  }

  /** Calls back whenever the last open call ends. */
  onIdle(callback: () => void): Cancellable {
    this.#idleCallbacks.add(callback);
    return { cancel: () => this.#idleCallbacks.delete(callback) };
  }

  readonly #resolved = <T>(value: T): T => {
    this.end();
    return value;
  };

  readonly #rejected = (error: unknown): never => {
    this.noteFailure(error);
    this.end();
    throw error;
  };
}
