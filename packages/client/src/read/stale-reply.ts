/**
 * Holds back the reply of a member that has no leader, for reads that are allowed to be stale.
 *
 * That member may be cut off while the others commit, so its reply is used only if a roll call finds
 * no leader either, or if no better reply arrives in time.
 */
import { CairnError, cairnError } from '@cairn/transport';
import type { RollCall } from '../routing/roll-call.ts';

export class StaleReply<T> {
  readonly #channel: string;
  readonly #rollCall: RollCall;
  #held: { readonly value: T } | null = null;

  constructor(channel: string, rollCall: RollCall) {
    this.#channel = channel;
    this.#rollCall = rollCall;
  }

  /** Returns the value, or throws an error that makes the request continue. */
  accept(value: T): T {
    if (this.#rollCall.isLeaderless) return value;
    this.#held = { value };
    throw cairnError('NO_LEADER', { channel: this.#channel });
  }

  /** Handles the failure of the request. */
  readonly orThrow = (error: unknown): T => {
    if (this.#held === null || !(error instanceof CairnError) || !error.retryable) throw error;
    return this.#held.value;
  };
}
