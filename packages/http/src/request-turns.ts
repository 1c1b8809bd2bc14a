/**
 * Handles HTTP requests in time slices, so that a burst cannot delay heartbeats, disk I/O or NATS.
 * A slice starts after the event loop has read all ready sockets, so that its requests can share a
 * check of the users file. Requests that do not fit into the slice wait for a later turn of the
 * event loop. They are served round-robin by caller, and each caller's writes alternate with its
 * reads, so that a submission never waits for a backlog of reads.
 *
 * The orderer's `RequestSlices` measures time per user, which only works for synchronous handlers.
 * Most of an HTTP route runs later, in promise callbacks.
 */
import type { Clock } from '@cairn/platform';
import { Lanes } from '@cairn/transport';

export const HTTP_SLICE_MS = 10;
/** The longest time for which new connections can postpone a slice. */
export const ACCEPT_PRIORITY_MS_MAX = 50;

type Handlers = (() => void)[];

export interface TurnOptions {
  /** Whether this is the first request of its connection. */
  readonly isFirst: boolean;
  readonly isWrite: boolean;
}

const createLanesByKind = () =>
  new Lanes<Handlers>(
    () => [],
    (requests) => requests.length === 0,
  );

export class RequestTurns {
  readonly #clock: Clock;
  readonly #waiting = new Lanes(createLanesByKind, (kinds) => kinds.size === 0);
  #isScheduled = false;
  #scheduledAtMs = 0;
  #hasAccepted = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * The first request of a connection runs immediately if time remains. Simple clients close their
   * side of the connection after sending it, and Node.js then discards a pending request.
   */
  run(caller: string, handle: () => void, { isFirst, isWrite }: TurnOptions): void {
    const nowMs = this.#clock.monotonicMs();
    if (!this.#isScheduled) this.#schedule();
    if (isFirst && nowMs < this.#scheduledAtMs + HTTP_SLICE_MS) handle();
    else
      this.#waiting
        .of(caller)
        .of(isWrite ? 'write' : 'read')
        .push(handle);
  }

  /**
   * Call this for each new connection. Node.js accepts only one connection per turn of the event
   * loop, so with a slice in every turn, the last of 256 new connections would wait for seconds. The
   * next slice is therefore postponed while connections arrive.
   */
  accepted(): void {
    this.#hasAccepted = true;
  }

  #schedule(): void {
    this.#isScheduled = true;
    this.#scheduledAtMs = this.#clock.monotonicMs();
    this.#clock.soon(() => void this.#runSlice());
  }

  async #runSlice(dueAtMs = this.#clock.monotonicMs()): Promise<void> {
    const nowMs = this.#clock.monotonicMs();
    const isPostponed = this.#hasAccepted && nowMs < dueAtMs + ACCEPT_PRIORITY_MS_MAX;
    this.#hasAccepted = false;
    if (isPostponed) return this.#clock.soon(() => void this.#runSlice(dueAtMs));
    // Continue in a promise callback, as `promisesSettled` requires.
    await null;
    while (this.#waiting.size > 0 && this.#clock.monotonicMs() < nowMs + HTTP_SLICE_MS) {
      this.#handleNext();
      await promisesSettled();
    }
    this.#isScheduled = false;
    if (this.#waiting.size > 0) this.#schedule();
  }

  #handleNext(): void {
    const [caller, kinds] = this.#waiting.next!;
    const [kind, requests] = kinds.next!;
    const handle = requests.shift()!;
    kinds.served(kind);
    this.#waiting.served(caller);
    handle();
  }
}

/**
 * Resolves after all pending promise callbacks have run, so that they count toward the slice. Call
 * this from a promise callback, because only then do the other callbacks run before the tick.
 */
function promisesSettled(): Promise<void> {
  return new Promise((resolve) => process.nextTick(resolve));
}
