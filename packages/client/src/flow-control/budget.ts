/**
 * Limits the messages that a connection sends because it is waiting: retries, probes and discovery.
 * Without a shared limit, the load would grow with the number of waiting channels and calls, just
 * when the orderers need their capacity to recover.
 *
 * This is a token bucket. Channels take turns, so a backlog on one channel does not delay the
 * failover of another. Every useful message earns more tokens than it cost, so the backlog drains
 * at an exponential rate once the outage ends.
 */
import { getOrCreate } from '@cairn/platform';
import type { Cancellable, Clock } from '@cairn/platform/clock';

const TOKENS_MAX = 100;
const REFILL_INTERVAL_MS = 5;
const REWARD_TOKENS = 3;

export class RetryBudget {
  readonly #clock: Clock;
  /** The waiting callbacks of each channel. The first channel has the next turn. */
  readonly #queues = new Map<string, Set<() => void>>();
  #tokens = TOKENS_MAX;
  #refilledAtMs: number;
  #timer: Cancellable | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#refilledAtMs = clock.monotonicMs();
  }

  /** Like `Clock.after`, but the callback then waits for a token, which allows one message. */
  after(channel: string, delayMs: number, send: () => void): Cancellable {
    const turn = () => send();
    const delay = this.#clock.after(delayMs, () => {
      getOrCreate(this.#queues, channel, () => new Set()).add(turn);
      if (this.#timer === null) this.#drain();
    });
    return {
      cancel: () => {
        delay.cancel();
        const queue = this.#queues.get(channel);
        if (queue?.delete(turn) && queue.size === 0) this.#queues.delete(channel);
      },
    };
  }

  /** Records that a retry has succeeded, or that a probe has ended a wait. */
  reward(): void {
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + REWARD_TOKENS);
  }

  #drain(): void {
    const nowMs = this.#clock.monotonicMs();
    const refill = (nowMs - this.#refilledAtMs) / REFILL_INTERVAL_MS;
    this.#tokens = Math.min(TOKENS_MAX, this.#tokens + refill);
    this.#refilledAtMs = nowMs;
    for (const [channel, queue] of this.#queues) {
      if (this.#tokens < 1) break;
      this.#tokens--;
      const [turn] = queue;
      queue.delete(turn!);
      this.#queues.delete(channel);
      if (queue.size > 0) this.#queues.set(channel, queue);
      turn!();
    }
    this.#timer =
      this.#queues.size === 0 ? null : this.#clock.after(REFILL_INTERVAL_MS, () => this.#drain());
  }
}
