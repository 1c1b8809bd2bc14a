/**
 * Remembers the ids of submissions that ended without a receipt, which the application is likely to
 * resubmit.
 *
 * The client rejects some submissions locally. If an earlier outcome for the same id is unknown, it
 * must not claim that the transaction is in no block. An id is also tied to the ledger that it was
 * first submitted to. If the channel has since been re-created, the application gets an error once
 * per id before anything is ordered in the new ledger.
 *
 * The set is bounded. Once it overflows with unknown outcomes, every id is treated as unknown.
 */
import type { ChannelPin } from '../pin.ts';
import { isReceipt, type Outcome } from './pending.ts';

export const OPEN_IDS_MAX = 100_000;

interface OpenId {
  readonly pin: ChannelPin;
  readonly isUnknown: boolean;
}

export class OpenIds {
  readonly #ids = new Map<string, OpenId>();
  #hasForgotten = false;

  /** Whether an earlier submission with this id may be in a block. */
  mayBeOrdered(id: string): boolean {
    return this.#hasForgotten || this.#ids.get(id)?.isUnknown === true;
  }

  /** Returns the ledger that the id was previously submitted to, if it differs from `pin`. */
  otherLedgerOf(id: string, pin: ChannelPin): ChannelPin | null {
    const before = this.#ids.size === 0 ? undefined : this.#ids.get(id);
    return before === undefined || before.pin === pin ? null : before.pin;
  }

  add(id: string, pin: ChannelPin, isUnknown: boolean): void {
    const known = this.#ids.get(id);
    if (known === undefined && this.#ids.size >= OPEN_IDS_MAX) this.#hasForgotten ||= isUnknown;
    else this.#ids.set(id, { pin, isUnknown: isUnknown || known?.isUnknown === true });
  }

  /** Records an outcome. A receipt or a `CHANNEL_MISMATCH` error removes the id from the set. */
  note(outcome: Outcome, pin: ChannelPin): void {
    const { id } = outcome;
    if (id === undefined) return;
    if (isReceipt(outcome) || outcome.error.code === 'CHANNEL_MISMATCH') {
      if (this.#ids.size > 0) this.#ids.delete(id);
      return;
    }
    const isUnknown = outcome.error.code === 'OUTCOME_UNKNOWN';
    if (isUnknown || outcome.error.retryable) this.add(id, pin, isUnknown);
  }
}
