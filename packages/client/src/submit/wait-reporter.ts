/**
 * Tells the `onConnectionChange` listener of one call why its submissions are waiting.
 *
 * The reason is polled, because no event reaches a submission that is queued or has no connection.
 * A retry that succeeds promptly is therefore not reported.
 *
 * Invariant: The timer runs only while the call has an open step.
 */
import type { Cancellable } from '@cairn/platform/clock';
import {
  type CairnError,
  cairnError,
  causeOf,
  type ErrorCode,
  type Rejection,
} from '@cairn/transport';
import { catchRejections, warnOfListenerError } from '../call/listeners.ts';
import type { ConnectionListener } from '../options.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { isReceipt, type Outcome } from './pending.ts';

const POLL_MS_MIN = 100;
const POLL_MS_MAX = 1_000;

/** These codes have several causes, which only their messages distinguish. */
const BROAD_CODES: readonly ErrorCode[] = ['NO_LEADER', 'DISCONNECTED'];

/** Returns the latest failure of a step, or null if there is none. */
type FailureSource = () => Rejection | null;

export class WaitReporter {
  readonly #ports: RequestPorts;
  readonly #listener: ConnectionListener;
  #timer: Cancellable | null = null;
  #openSteps = 0;
  /** Identifies the reason that the listener received last. Null after a receipt. */
  #reported: string | null = null;

  constructor(ports: RequestPorts, listener: ConnectionListener) {
    this.#ports = ports;
    this.#listener = catchRejections(listener);
  }

  /** Starts a step. Steps that overlap must have the same source. */
  begin(source: FailureSource): void {
    if (this.#openSteps++ === 0) this.#poll(source, POLL_MS_MIN);
  }

  /** Ends a step. A receipt also ends the reported outage. */
  end(outcome?: Outcome): void {
    if (--this.#openSteps === 0) this.#timer?.cancel();
    if (this.#reported === null || outcome === undefined || !isReceipt(outcome)) return;
    this.#reported = null;
    this.#notify(null);
  }

  #poll(source: FailureSource, delayMs: number): void {
    this.#timer = this.#ports.clock.after(delayMs, () => {
      // The listener may end the call, which must cancel the next poll.
      this.#poll(source, Math.min(POLL_MS_MAX, 2 * delayMs));
      const reason = this.#reasonOf(source());
      if (reason === null) return;
      const { code, ...details } = reason;
      const key = BROAD_CODES.includes(code) ? details.message : code;
      if (key === this.#reported) return;
      this.#reported = key;
      this.#notify(cairnError(code, details));
    });
  }

  #reasonOf(failure: Rejection | null): { code: ErrorCode; message: string } | null {
    const { connection } = this.#ports;
    const why = connection.connected ? failure : connection.disconnection;
    return why && { code: causeOf(why), message: why.error.message };
  }

  /** A faulty listener must not lose a receipt, or disturb the other submissions in a frame. */
  #notify(reason: CairnError | null): void {
    try {
      this.#listener(reason === null, reason);
    } catch (error) {
      warnOfListenerError(error);
    }
  }
}
