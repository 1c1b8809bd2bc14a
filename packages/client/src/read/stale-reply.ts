/**
 * Holds back the reply of a member that has no leader, for reads that are allowed to be stale.
 *
 * That member may be cut off while the others commit, so its reply is used only if a later roll call
 * finds no leader either, or if no better reply arrives in time.
 */
import { CairnError, cairnError } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { RollCall } from '../routing/roll-call.ts';

export class StaleReply<T> {
  readonly #channel: string;
  readonly #rollCall: RollCall;
  #held: { readonly value: T; readonly isAccepted: boolean } | null = null;

  constructor(channel: string, rollCall: RollCall) {
    this.#channel = channel;
    this.#rollCall = rollCall;
  }

  /** Returns the value, or throws an error that makes the request continue. */
  accept(value: T): T {
    this.#held = { value, isAccepted: this.#rollCall.isLeaderless };
    if (this.#held.isAccepted) return value;
    throw cairnError('NO_LEADER', { channel: this.#channel });
  }

  /** Runs a request whose parser calls `accept`, and repeats it if a leader has returned meanwhile. */
  async read(request: () => Promise<T>, deadline: Deadline): Promise<T> {
    try {
      const value = await request();
      if (this.#held?.isAccepted !== true) return value;
      await deadline.wait(this.#rollCall.repeat());
      return this.#rollCall.isLeaderless ? value : await request();
    } catch (error) {
      if (this.#held === null || !(error instanceof CairnError) || !error.retryable) throw error;
      return this.#held.value;
    }
  }
}
