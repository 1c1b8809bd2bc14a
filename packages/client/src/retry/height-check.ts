/**
 * Explains a timeout in a wait for a block that may not exist yet.
 *
 * An orderer is silent while it waits for a future block, so the wait cannot tell an idle channel
 * from an unreachable one. Shortly before the timeout, the leader is therefore asked for the height.
 * The check never extends the wait, and explains nothing unless the leader has replied.
 */
import type { Cancellable } from '@cairn/platform/clock';
import { CairnError, type Rejection, rejection } from '@cairn/transport';
import { Deadline, type DeadlinePorts } from '../call/deadline.ts';
import { wasShed } from '../call/shed-error.ts';
import type { ChannelPin } from '../pin.ts';

/** Allows for a distant leader and its quorum check, and keeps the height recent. */
const LEAD_TIME_MS_MAX = 2_000;

export interface HeightSource {
  readonly ports: DeadlinePorts;
  readonly pin: ChannelPin;
  /** Returns the height that the leader has confirmed. */
  readonly readHeight: (deadline: Deadline) => Promise<number>;
}

export class HeightCheck {
  readonly #pin: ChannelPin;
  readonly #number: number;
  readonly #timer: Cancellable | null = null;
  #height: number | null = null;

  constructor({ ports, pin, readHeight }: HeightSource, number: number, timeoutMs: number) {
    this.#pin = pin;
    this.#number = number;
    if (number < pin.height) return;
    const check = async () => {
      this.#height = await readHeight(Deadline.perCall(ports)).catch(() => null);
    };
    this.#timer = ports.clock.after(Math.max(timeoutMs / 2, timeoutMs - LEAD_TIME_MS_MAX), check);
  }

  cancel(): void {
    this.#timer?.cancel();
  }

  /** Returns the reason for the timeout, or null if the block may exist. */
  explain(): Rejection | null {
    const { channel, channelId, height: knownHeight } = this.#pin;
    const height = this.#height;
    if (height === null || this.#number < Math.max(height, knownHeight)) return null;
    const message =
      `Timed out waiting for block ${this.#number} of ${channel}, which does not exist yet: the height is ${height}, ` +
      `so the newest block is ${height - 1}. Read up to that block, wait longer, or follow the channel.`;
    // Applications that poll for a block rely on this code being retryable.
    return rejection('NO_ANSWER', { channel, channelId: channelId!, height, message });
  }

  /** Waits for a request, and replaces its timeout error if the block does not exist. */
  async during<T>(request: Promise<T>): Promise<T> {
    try {
      return await request;
    } catch (error) {
      const isTimeout = error instanceof CairnError && error.code === 'NO_ANSWER';
      const why = isTimeout && !wasShed(error) ? this.explain() : null;
      throw why === null ? error : new CairnError(why);
    } finally {
      this.cancel();
    }
  }
}
