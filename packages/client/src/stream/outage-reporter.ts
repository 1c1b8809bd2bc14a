/** Tells the `onConnectionChange` listener of a stream each new reason why the stream is waiting. */
import { CairnError, cairnError, type ErrorCode, type Rejection } from '@cairn/transport';
import type { ConnectionListener } from '../options.ts';

export class OutageReporter {
  readonly #listener: ConnectionListener | undefined;
  /** The code that the listener received last. Null unless there is an outage. */
  #reported: ErrorCode | null = null;

  constructor(listener: ConnectionListener | undefined) {
    this.#listener = listener;
  }

  get isWaiting(): boolean {
    return this.#reported !== null;
  }

  report(why: Rejection): void {
    // Listeners receive a rejected login under its own code, as they do in a submission.
    const { cause, message } = why.error;
    const code = cause === 'NOT_AUTHENTICATED' ? cause : why.error.code;
    // Retries reach members at random, and a silent one adds nothing to another member's explanation.
    const isVaguer = code === 'NO_ANSWER' && this.#reported === 'NO_LEADER';
    if (code === this.#reported || isVaguer) return;
    this.#reported = code;
    this.#listener?.(false, code === cause ? cairnError(code, { message }) : new CairnError(why));
  }

  end(): void {
    if (!this.isWaiting) return;
    this.#reported = null;
    this.#listener?.(true, null);
  }
}
