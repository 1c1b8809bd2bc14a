/** Helpers for waits that end when the application aborts its signal or closes the client. */
import { setMaxListeners } from 'node:events';
import { getOrCreate } from '@cairn/platform';
import type { Cancellable } from '@cairn/platform/clock';

export const reasonOf = (signal: AbortSignal): unknown =>
  signal.reason ?? new DOMException('Aborted', 'AbortError');

/** Replaces `signal.throwIfAborted()`, which signals from other libraries may not implement. */
export function throwIfAborted(signal: AbortSignal | undefined): void {
  if (signal?.aborted) throw reasonOf(signal);
}

/** Disables Node's warning at 11 listeners, because every submission and stream adds a listener. */
export function withManyListeners(signal: AbortSignal): AbortSignal {
  try {
    setMaxListeners(0, signal);
  } catch {
    // `setMaxListeners` throws for non-native signals, which never emit the warning anyway.
  }
  return signal;
}

interface CloseListener {
  callback: (() => void) | null;
}

const listenersBySignal = new WeakMap<AbortSignal, Set<CloseListener>>();

/** Like `addEventListener`, whose time grows with the number of listeners. */
export function whenClosed(closed: AbortSignal, callback: () => void): Cancellable {
  const listeners = listenersOf(closed);
  const listener: CloseListener = { callback };
  listeners.add(listener);
  return {
    cancel: () => {
      listeners.delete(listener);
      // A long-lived Set can retain deleted entries until the next full garbage collection.
      listener.callback = null;
    },
  };
}

const listenerFinalizer = new FinalizationRegistry<Cancellable>((listener) => listener.cancel());

/**
 * Like `whenClosed`, but does not keep `target` alive. An object with work in progress is reachable
 * from its timers and requests, and any other object needs no closing. `close` must not refer to
 * `target`, so it cannot be a closure in one of the target's methods.
 */
export function closeWhileReachable<T extends object>(
  closed: AbortSignal,
  target: T,
  close: (target: T) => void,
): void {
  const reference = new WeakRef(target);
  const listener = whenClosed(closed, () => {
    const reachable = reference.deref();
    if (reachable !== undefined) close(reachable);
  });
  listenerFinalizer.register(target, listener);
}

const listenersOf = (closed: AbortSignal): Set<CloseListener> =>
  getOrCreate(listenersBySignal, closed, () => {
    const listeners = new Set<CloseListener>();
    closed.addEventListener('abort', () => {
      for (const { callback } of listeners) callback?.();
    });
    return listeners;
  });

export interface EitherSignal {
  readonly signal: AbortSignal;
  release(): void;
}

/** Combines signals. In Node.js 20, `AbortSignal.any` would leak 60 bytes per call. */
export function eitherSignal(...signals: readonly (AbortSignal | undefined)[]): EitherSignal {
  const either = new AbortController();
  const sources = signals.filter((signal) => signal !== undefined);
  const abort = (): void => either.abort(sources.find(({ aborted }) => aborted)?.reason);
  for (const source of sources) withManyListeners(source).addEventListener('abort', abort);
  if (sources.some(({ aborted }) => aborted)) abort();
  return {
    signal: withManyListeners(either.signal),
    release: () => {
      for (const source of sources) source.removeEventListener('abort', abort);
    },
  };
}

/**
 * Makes `return` and `throw` cancel a pending `next`. A plain generator queues them behind that
 * call, which never settles on a quiet channel. `open` receives one signal for all causes: `return`
 * and `until` end the iteration normally, whereas `signal` and `closed` throw their reason.
 */
export function abortOnReturn<T>(
  signal: AbortSignal | undefined,
  open: (either: AbortSignal) => AsyncIterable<T>,
  { until, closed }: Partial<Record<'until' | 'closed', AbortSignal | undefined>> = {},
): AsyncGenerator<T, void, undefined> {
  const stop = new AbortController();
  async function* iterate(): AsyncGenerator<T, void, undefined> {
    const ends = [stop.signal, until];
    const either = eitherSignal(closed, ...ends, signal);
    try {
      yield* open(either.signal);
    } catch (error) {
      if (!ends.some((end) => end?.aborted && error === end.reason)) throw error;
    } finally {
      either.release();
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
      for (const signal of signals) signal.removeEventListener('abort', abort);
      resolve();
    };
    const abort = () => {
      begun.cancel();
      finish();
    };
    for (const signal of signals) withManyListeners(signal).addEventListener('abort', abort);
    const begun = begin(finish);
  });
}
