/**
 * Tracks which outbox positions each poll reads. A poll reads all positions above the highest
 * position seen so far. It also reads the gaps below that position, because a lower position may
 * commit later. A poll must not rescan deleted rows, because PostgreSQL retains dead rows while a
 * backup runs and a scan visits them all.
 *
 * Invariant: A gap is dropped only after every transaction that could fill it has ended. A poll
 * therefore never returns a row without also returning all unread rows that committed before that
 * row.
 */

export interface Range {
  readonly low: number;
  readonly high: number;
}

/** A sample of the database's position sequence and transaction ids. */
export interface Horizon {
  /** The highest position that has been assigned. */
  readonly last: number;
  /** A new transaction id, higher than the id of any transaction that already has a position. */
  readonly own: number;
  /** The id of the oldest transaction that is still open. */
  readonly oldest: number;
}

const FULL_RANGE = { low: Number.MIN_SAFE_INTEGER, high: Number.MAX_SAFE_INTEGER };

export class OutboxCursor {
  #ranges: readonly Range[] = [FULL_RANGE];
  /** Every transaction whose position is at most this value has ended. */
  #settled = 0;
  /**
   * The sample that is waiting for the database transactions that were open when it was taken. Once
   * they have all ended, no new row can appear at or below the sample's position.
   */
  #awaited: Horizon | null = null;

  /** The ranges to poll, in ascending order and without overlaps. */
  get ranges(): readonly Range[] {
    return this.#ranges;
  }

  /** Makes the next polls read all rows again. */
  sweep(): void {
    this.#ranges = [FULL_RANGE];
  }

  observe(now: Horizon): void {
    const before = this.#awaited ?? now;
    if (now.last < before.last) {
      // Restoring an old backup moves the sequence backward.
      this.#settled = 0;
      this.sweep();
    } else if (now.oldest > before.own) this.#settled = before.last;
    else if (before !== now) return;
    this.#awaited = now;
  }

  /**
   * Records the result of a poll. `positions` lists, in ascending order, all rows in the ranges, or
   * only the first rows if `isTruncated` is true.
   */
  read(positions: readonly number[], isTruncated: boolean): void {
    const done = isTruncated ? Math.min(this.#settled, positions.at(-1)!) : this.#settled;
    const ranges: Range[] = [];
    let at = 0;
    for (const { low, high } of this.#ranges) {
      let from = Math.max(low, done + 1);
      for (; at < positions.length && positions[at]! <= high; at++) {
        if (positions[at]! > from) ranges.push({ low: from, high: positions[at]! - 1 });
        from = Math.max(from, positions[at]! + 1);
      }
      if (from <= high) ranges.push({ low: from, high });
    }
    this.#ranges = ranges;
  }
}
