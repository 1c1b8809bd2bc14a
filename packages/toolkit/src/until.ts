/** The one way in which commands wait for others: they look again. */
import { setTimeout as sleep } from 'node:timers/promises';
import { CairnError, type ErrorCode } from '@cairn/transport';

export interface Looking {
  readonly everyMs?: number;
  readonly signal?: AbortSignal;
}

/** Returns the first result that is not null; null if there is none within `timeoutMs`. */
export async function until<Result>(
  timeoutMs: number,
  look: () => Promise<Result | null>,
  { everyMs = 100, signal }: Looking = {},
): Promise<Result | null> {
  const deadlineMs = performance.now() + timeoutMs;
  for (;;) {
    const found = await look();
    if (found !== null || performance.now() > deadlineMs) return found;
    await sleep(everyMs, undefined, { signal });
  }
}

/** Repeats a request that is refused with this code. The last refusal is thrown after `timeoutMs`. */
export async function retryOnCode<Result>(
  code: ErrorCode,
  timeoutMs: number,
  request: () => Promise<Result>,
  { everyMs = 100, signal }: Looking = {},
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
