/** Helpers for waits that end when the application aborts its signal or closes the client. */
import type { Cancellable } from '@cairn/platform/clock';
import type { OpenCalls } from './open-calls.ts';

export const reasonOf = (signal: AbortSignal): unknown =>
  signal.reason ?? new DOMException('Aborted', 'AbortError');

/** Replaces `signal.throwIfAborted()`, which signals from other libraries may not implement. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw reasonOf(signal);
}

interface AbortCallback {
  run: (() => void) | null;
}

interface SharedListener {
  readonly callbacks: Set<AbortCallback>;
  readonly dispatch: () => void;
}

const listenersBySignal = new WeakMap<AbortSignal, SharedListener>();

/**
 * Replaces `addEventListener`, whose time grows with the number of listeners. All callbacks share one
 * listener. It is removed with the last of them, because it keeps a timeout's signal alive.
 */
export function onAbort(signal: AbortSignal, run: () => void): Cancellable {
  const { callbacks, dispatch } = listenersBySignal.get(signal) ?? createListener(signal);
  const callback: AbortCallback = { run };
  if (callbacks.size === 0) signal.addEventListener('abort', dispatch);
  callbacks.add(callback);
  return {
    cancel: () => {
      // A long-lived Set can retain deleted entries until the next full garbage collection.
      callback.run = null;
      const wasLast = callbacks.delete(callback) && callbacks.size === 0;
      if (wasLast) signal.removeEventListener('abort', dispatch);
    },
  };
}

function createListener(signal: AbortSignal): SharedListener {
  const callbacks = new Set<AbortCallback>();
  const dispatch = (): void => {
    for (const { run } of callbacks) run?.();
  };
  const listener = { callbacks, dispatch };
  listenersBySignal.set(signal, listener);
  return listener;
}

const listenerFinalizer = new FinalizationRegistry<Cancellable>((listener) => listener.cancel());

/**
 * Like `onAbort`, but does not keep `target` alive. An object with work in progress is reachable
 * from its timers and requests, and any other object needs no closing. `close` must not refer to
 * `target`, so it cannot be a closure in one of the target's methods.
 */
export function closeWhileReachable<T extends object>(
  closed: AbortSignal,
  target: T,
  close: (target: T) => void,
): void {
  if (closed.aborted) return;
  const reference = new WeakRef(target);
  const listener = onAbort(closed, () => {
    // The finalizer holds the signal, whose reason has a stack trace that leads back to the target.
    listenerFinalizer.unregister(reference);
    const reachable = reference.deref();
    if (reachable !== undefined) close(reachable);
  });
  listenerFinalizer.register(target, listener, reference);
}

export interface EitherSignal {
  readonly signal: AbortSignal;
  release(): void;
}

/** Combines signals. Unlike that of `AbortSignal.any`, the result can be released from its sources. */
export function eitherSignal(...signals: readonly (AbortSignal | undefined)[]): EitherSignal {
  const either = new AbortController();
  const sources = signals.filter((signal) => signal !== undefined);
  const abort = (): void => either.abort(sources.find(({ aborted }) => aborted)?.reason);
  const listeners = sources.map((source) => onAbort(source, abort));
  if (sources.some(({ aborted }) => aborted)) abort();
  return {
    signal: either.signal,
    release: () => {
      for (const listener of listeners) listener.cancel();
    },
  };
}

interface IterationOptions {
  readonly until?: AbortSignal | undefined;
  readonly closed?: AbortSignal | undefined;
  /** Counts the iteration as an open call. Omit it for a stream that never finishes. */
  readonly calls?: OpenCalls | undefined;
}

/**
 * Makes `return` and `throw` cancel a pending `next`. A plain generator queues them behind that
 * call, which never settles on a quiet channel. `open` receives one signal for all causes: `return`
 * and `until` end the iteration normally, whereas `signal` and `closed` throw their reason.
 */
export function abortOnReturn<T>(
  signal: AbortSignal | undefined,
  open: (either: AbortSignal) => AsyncIterable<T>,
  { until, closed, calls }: IterationOptions = {},
): AsyncGenerator<T, void, undefined> {
  const stop = new AbortController();
  async function* iterate(): AsyncGenerator<T, void, undefined> {
    const ends = [stop.signal, until];
    const either = eitherSignal(closed, ...ends, signal);
    calls?.begin();
    try {
      yield* open(either.signal);
    } catch (error) {
      calls?.noteFailure(error);
      if (!ends.some((end) => end?.aborted && error === end.reason)) throw error;
    } finally {
      either.release();
      calls?.end();
    }
  }
  const iterator = iterate();
  for (const name of ['return', 'throw'] as const) {
    const queue = iterator[name].bind(iterator);
    iterator[name] = (value: undefined) => {
      stop.abort();
      return queue(value);
    };
  }
  return iterator;
}

/** Resolves when `begin` calls `done`. Aborting any of the signals cancels the operation. */
export function untilDoneOrAborted(
  signals: readonly AbortSignal[],
  begin: (done: () => void) => Cancellable,
): Promise<void> {
  if (signals.some(({ aborted }) => aborted)) return Promise.resolve();
  return new Promise((resolve) => {
    const finish = () => {
      for (const listener of listeners) listener.cancel();
      resolve();
    };
    const abort = () => {
      begun.cancel();
      finish();
    };
    const listeners = signals.map((signal) => onAbort(signal, abort));
    const begun = begin(finish);
  });
}
