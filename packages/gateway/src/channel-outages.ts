/**
 * Tracks the channels for which a standalone gateway is waiting.
 *
 * A gateway can serve thousands of channels, so it polls a channel only from a failed request until
 * that channel has a leader again. Such an outage never fails a health check, because the gateway
 * still serves stored blocks and all other channels.
 */
import type { ChannelClient } from '@cairn/client';
import { pause, RECHECK_INTERVAL_MS, structuredWaitLog, WaitState } from '@cairn/toolkit';
import { type Bus, CairnError } from '@cairn/transport';
import type { Log } from './route.ts';

type OutageLog = Record<'info' | 'warn', Log['info']>;

/** Many channels can fail together, so a lasting outage is polled less often. */
const WAITING_CHECK_INTERVAL_MS = 5_000;

export class ChannelOutages {
  readonly #bus: Pick<Bus, 'connected'>;
  readonly #log: OutageLog;
  readonly #closed = new AbortController();
  readonly #watched = new Map<ChannelClient, WaitState>();
  readonly #removed = new WeakSet<ChannelClient>();

  constructor(bus: Pick<Bus, 'connected'>, log: OutageLog) {
    this.#bus = bus;
    this.#log = log;
  }

  /** The channels that have had no reachable leader for longer than an election takes. */
  get waiting(): { readonly channel: string; readonly problem: string }[] {
    return [...this.#watched].flatMap(([{ name }, { problem }]) =>
      problem === null ? [] : { channel: name, problem: problem.message },
    );
  }

  /** Receives the error of a request to a channel whose id is known. */
  noteFailure(channel: ChannelClient, error: unknown): void {
    if (!(error instanceof CairnError) || this.#removed.has(channel)) return;
    if (error.code === 'CHANNEL_REMOVED') {
      this.#removed.add(channel);
      this.#log.warn({ channel: channel.name, code: error.code }, error.message);
    } else if (error.status >= 503 && !this.#watched.has(channel)) void this.#watch(channel);
  }

  close(): void {
    this.#closed.abort();
    for (const waits of this.#watched.values()) waits.close();
  }

  async #watch(channel: ChannelClient): Promise<void> {
    const { signal } = this.#closed;
    const waits = new WaitState(structuredWaitLog(this.#log, { channel: channel.name }));
    this.#watched.set(channel, waits);
    while (!signal.aborted) {
      // The loss of NATS is logged once for the gateway, and not for each channel.
      if (this.#bus.connected) {
        const failure = await waits.checkLeader(channel);
        if (failure === null) break;
        this.noteFailure(channel, failure);
        if (failure instanceof CairnError && !failure.retryable) break;
      }
      await pause(waits.problem ? WAITING_CHECK_INTERVAL_MS : RECHECK_INTERVAL_MS, signal);
    }
    waits.close();
    this.#watched.delete(channel);
  }
}
