/** Hooks and components for data that is loaded asynchronously. */
import type { ComponentChildren } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { ApiError } from '../model/api.ts';

export type Loaded<T> =
  | { readonly state: 'loading' }
  | { readonly state: 'failed'; readonly code: string; readonly message: string }
  | { readonly state: 'loaded'; readonly value: T };

const RETRY_DELAY_MS = 2_000;
/** Errors that need user action, so retrying is pointless. */
const permanentCodes: ReadonlySet<string> = new Set(['NOT_AUTHENTICATED', 'NOT_ALLOWED']);

function failureOf(error: Error) {
  const code = error instanceof ApiError ? error.code : error.name;
  return { state: 'failed', code, message: error.message } as const;
}

/**
 * Loads a value, and reloads it when `key` changes, after a failure, and for as long as `mayChange`
 * returns true. Outdated results are dropped.
 */
export function useLoaded<T>(
  key: string,
  load: () => Promise<T>,
  mayChange: (value: T) => boolean = () => false,
  intervalMs = RETRY_DELAY_MS,
): Loaded<T> {
  const [loaded, setLoaded] = useState<Loaded<T> & { readonly key?: string }>({ state: 'loading' });
  useEffect(() => {
    let isWanted = true;
    let timer: ReturnType<typeof setTimeout>;
    const attempt = async (): Promise<void> => {
      const result = await load().then((value) => ({ state: 'loaded', value }) as const, failureOf);
      if (!isWanted) return;
      setLoaded({ ...result, key });
      const isLoaded = result.state === 'loaded';
      if (isLoaded ? !mayChange(result.value) : permanentCodes.has(result.code)) return;
      timer = setTimeout(attempt, isLoaded ? intervalMs : RETRY_DELAY_MS);
    };
    void attempt();
    return () => {
      isWanted = false;
      clearTimeout(timer);
    };
  }, [key]);
  return loaded.key === key ? loaded : { state: 'loading' };
}

const POLL_INTERVAL_MS = 2_000;

/**
 * Polls immediately, and then repeatedly while the page is visible. The pause between polls is at
 * least five times the duration of the last poll.
 */
export function usePolling(poll: () => Promise<void>): void {
  useEffect(() => {
    let timer: ReturnType<typeof setTimeout>;
    let isOver = false;
    const pollLoop = async (): Promise<void> => {
      const startedMs = performance.now();
      if (!document.hidden) await poll();
      const tookMs = performance.now() - startedMs;
      if (!isOver) timer = setTimeout(pollLoop, Math.max(POLL_INTERVAL_MS, 5 * tookMs));
    };
    void pollLoop();
    return () => {
      isOver = true;
      clearTimeout(timer);
    };
  }, []);
}

export function WhenLoaded<T>(props: {
  readonly loaded: Loaded<T>;
  readonly children: (value: T) => ComponentChildren;
}) {
  const { loaded, children } = props;
  if (loaded.state === 'loading' || (loaded.state === 'failed' && loaded.code === 'SLOW')) {
    return <p class="quiet">Loading …</p>;
  }
  if (loaded.state === 'failed') {
    return (
      <p class="bad" role="alert">
        {loaded.message} {!permanentCodes.has(loaded.code) && 'Retrying …'}
      </p>
    );
  }
  return <>{children(loaded.value)}</>;
}
