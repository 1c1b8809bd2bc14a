/** Helpers for waits that end when the application aborts its signal or closes the client. */
import { setMaxListeners } from 'node:events';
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

export interface EitherSignal {
  readonly signal: AbortSignal;
  release(): void;
}

/** Combines two signals. In Node.js 20, `AbortSignal.any` would leak 60 bytes per call. */
export function eitherSignal(first: AbortSignal, second: AbortSignal | undefined): EitherSignal {
  if (second === undefined) return { signal: first, release: () => {} };
  const either = new AbortController();
  const sources = [first, second];
  const abort = (): void => either.abort(sources.find(({ aborted }) => aborted)?.reason);
  for (const source of sources) withManyListeners(source).addEventListener('abort', abort);
  if (first.aborted || second.aborted) abort();
  return {
    signal: withManyListeners(either.signal),
    release: () => {
      for (const source of sources) source.removeEventListener('abort', abort);
    },
  };
}

/** Iterates until `stop` is aborted, which ends the iteration without throwing. */
export async function* endingWith<T>(
  stop: AbortSignal,
  signal: AbortSignal | undefined,
  open: (either: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  const either = eitherSignal(stop, signal);
  try {
    yield* open(either.signal);
  } catch (error) {
    if (!stop.aborted || error !== stop.reason) throw error;
  } finally {
    either.release();
  }
}

/**
 * Makes `return` and `throw` cancel a pending `next`. A plain generator queues them behind that
 * call, which never settles on a quiet channel.
 */
export function endingOnReturn<T>(
  signal: AbortSignal | undefined,
  open: (either: AbortSignal) => AsyncIterable<T>,
): AsyncGenerator<T, void, undefined> {
  const stop = new AbortController();
  const iterator = endingWith(stop.signal, signal, open);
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
