/** Pausing, polling and retrying in real time. The client library waits on its own clock port. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CairnError, type ErrorCode } from '@cairn/transport';

export interface PollOptions {
  readonly everyMs?: number;
  readonly signal?: AbortSignal;
}

interface UntilOptions extends PollOptions {
  /** Measures the completed work. The timeout restarts whenever this reaches a new maximum. */
  readonly progress?: () => number;
}

/** Waits for `delayMs`. An abort ends the wait early and is not an error. */
export const pause = (delayMs: number, signal: AbortSignal): Promise<void> =>
  sleep(delayMs, undefined, { signal }).catch(() => {});

/** Polls until `look` returns a non-null result. Returns null after `timeoutMs`. */
export async function until<Result>(
  timeoutMs: number,
  look: () => Promise<Result | null>,
  { everyMs = 100, signal, progress }: UntilOptions = {},
): Promise<Result | null> {
  let deadlineMs = performance.now() + timeoutMs;
  let completedMax = 0;
  for (;;) {
    const found = await look();
    const completed = progress?.() ?? 0;
    if (completed > completedMax) {
      completedMax = completed;
      deadlineMs = performance.now() + timeoutMs;
    }
    if (found !== null || performance.now() > deadlineMs) return found;
    await sleep(everyMs, undefined, { signal });
  }
}

/**
 * Retries a request while it fails with this error code. Throws the last error after `timeoutMs`.
 */
export async function retryOnCode<Result>(
  code: ErrorCode,
  timeoutMs: number,
  request: () => Promise<Result>,
  { everyMs = 100, signal }: PollOptions = {},
): Promise<Result> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    try {
      return await request();
    } catch (error) {
      const isEarly = error instanceof CairnError && error.code === code;
      if (!isEarly || performance.now() > deadlineMs) throw error;
    }
    await sleep(everyMs, undefined, { signal });
  }
}
