/**
 * Keeps a busy key fair. Without help, the client that is nearest to the leader wins every conflict.
 *
 * An atomic batch can request a reservation. If the batch loses a conflict, younger batches that
 * write its keys get `ID_PENDING` until its next attempt arrives. Every client that sends atomic
 * batches retries after that reply. A batch's age is the height of the ledger at its first attempt,
 * so no clocks are compared, and a batch without a reservation counts as the youngest.
 *
 * Invariants:
 * - A batch yields only to an older batch, so reservations cannot deadlock.
 * - A reservation only delays batches, and expires. A new leader can safely start without any.
 */
import { parseVersionId } from '@cairn/ledger';
import type { Reservation } from '@cairn/transport';

export const RESERVED_KEYS_MAX = 10_000;

interface HeldReservation extends Reservation {
  readonly untilMs: number;
}

const keysOf = (ids: readonly string[]): string[] =>
  ids.flatMap((id) => parseVersionId(id)?.key ?? []);

export class KeyReservations {
  readonly #byKey = new Map<string, HeldReservation>();
  #lastExpiryMs = 0;

  /** Lets the usual batch skip decoding its ids. */
  isAnyActive(nowMs: number): boolean {
    return this.#byKey.size > 0 && nowMs < this.#lastExpiryMs;
  }

  /** Reserves the keys of these ids, except for the keys that an older batch has reserved. */
  reserve(ids: readonly string[], reservation: Reservation, nowMs: number): void {
    for (const [key, { untilMs }] of this.#byKey) if (untilMs <= nowMs) this.#byKey.delete(key);
    const reserved = { ...reservation, untilMs: nowMs + reservation.durationMs };
    this.#lastExpiryMs = Math.max(this.#lastExpiryMs, reserved.untilMs);
    for (const key of keysOf(ids)) {
      const held = this.#byKey.get(key);
      const isGranted =
        held === undefined ? this.#byKey.size < RESERVED_KEYS_MAX : reserved.height <= held.height;
      if (isGranted) this.#byKey.set(key, reserved);
    }
  }

  /**
   * Releases by age, because the new decision may write other keys, or none. Another batch of the
   * same age then reserves its keys again at its next conflict.
   */
  release({ height }: Reservation): void {
    for (const [key, held] of this.#byKey) if (held.height === height) this.#byKey.delete(key);
  }

  /** Returns a reservation to which a batch with these ids must yield, or null. */
  findOlder(ids: readonly string[], own: Reservation | undefined, nowMs: number) {
    for (const key of keysOf(ids)) {
      const held = this.#byKey.get(key);
      if (held === undefined || held.untilMs <= nowMs) continue;
      if (own === undefined || held.height < own.height) return { key, ...held };
    }
    return null;
  }
}
