/** Polls a channel's status. Invariant: an old status is never presented as the current one. */
import type { ChannelStatus } from './api.ts';

const POLL_PAUSE_MS = 1_000;
/** Longer than a survey that waits for unresponsive members. */
const STATUS_AGE_MS_MAX = 10_000;

export class StatusPoller {
  /** Why the last poll failed, or null if it succeeded. */
  failure: string | null = null;
  readonly #load: () => Promise<ChannelStatus>;
  #latest: { readonly status: ChannelStatus; readonly atMs: number } | null = null;

  constructor(load: () => Promise<ChannelStatus>) {
    this.#load = load;
  }

  get current(): ChannelStatus | null {
    if (this.#latest === null || this.failure !== null) return null;
    const { status, atMs } = this.#latest;
    // The monotonic clock stops while a laptop sleeps.
    return Date.now() - atMs <= STATUS_AGE_MS_MAX ? status : null;
  }

  /** Polls until the returned function is called. */
  start(): () => void {
    let timer: ReturnType<typeof setTimeout>;
    let isStopped = false;
    const poll = async (): Promise<void> => {
      const startedAtMs = performance.now();
      const result = await this.#load().catch((error: Error) => error);
      if (isStopped) return;
      this.failure = result instanceof Error ? result.message : null;
      if (!(result instanceof Error)) this.#latest = { status: result, atMs: Date.now() };
      // Slow surveys must leave the browser's few connections free for other requests.
      timer = setTimeout(poll, Math.max(POLL_PAUSE_MS, (performance.now() - startedAtMs) / 2));
    };
    void poll();
    return () => {
      isStopped = true;
      clearTimeout(timer);
    };
  }
}
