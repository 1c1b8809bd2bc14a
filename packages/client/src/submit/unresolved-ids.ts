/**
 * Remembers the ids of submissions that ended without a receipt, which the application is likely to
 * resubmit.
 *
 * The client needs this record for two reasons:
 * - It rejects a submission that is too large, or that follows `close`, without sending it. That
 *   rejection must not contradict the unknown outcome of an earlier submission with the same id.
 * - The channel may have been re-created since the id was first submitted. The first resubmission
 *   then fails, so that the application notices before the id is ordered in the new ledger.
 *
 * The set is bounded. If an id with an unknown outcome does not fit, the client assumes from then on
 * that any id may have been ordered.
 */
import { channelMismatch, type Rejection } from '@cairn/transport';
import type { ChannelPin } from '../pin.ts';
import { isReceipt, type Outcome } from './pending.ts';

export const UNRESOLVED_IDS_MAX = 100_000;

interface UnresolvedId {
  readonly pin: ChannelPin;
  readonly isUnknown: boolean;
}

export class UnresolvedIds {
  readonly #ids = new Map<string, UnresolvedId>();
  #hasForgotten = false;

  /** Whether an earlier submission with this id may be in a block. */
  mayBeOrdered(id: string): boolean {
    return this.#hasForgotten || this.#ids.get(id)?.isUnknown === true;
  }

  /** Returns the rejection for an id that was previously submitted to another ledger than `pin`. */
  mismatchOf(id: string, pin: ChannelPin): Rejection | null {
    const before = this.#ids.size === 0 ? undefined : this.#ids.get(id);
    if (before === undefined || before.pin === pin) return null;
    return channelMismatch(pin.channel, String(before.pin.channelId), String(pin.channelId));
  }

  add(id: string, pin: ChannelPin, isUnknown: boolean): void {
    const known = this.#ids.get(id);
    if (known === undefined && this.#ids.size >= UNRESOLVED_IDS_MAX)
      this.#hasForgotten ||= isUnknown;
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
