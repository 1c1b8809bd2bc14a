/**
 * Tracks which outbox sequence numbers each poll reads: those above the highest number seen, and
 * the gaps below it, because a lower number may commit later.
 *
 * A poll must not rescan deleted rows, because PostgreSQL retains dead rows while a backup runs and
 * a scan visits them all. Gaps are therefore watched only for a limited time. The next full sweep
 * finds rows that commit in a gap after that.
 */

export interface Range {
  readonly low: number;
  readonly high: number;
}

interface Gap extends Range {
  readonly untilMs: number;
}

const WATCHED_MS = 60_000;
/** In a wider gap, only the highest numbers are likely to belong to open transactions. */
const WIDTH_MAX = 10_000;
const GAPS_MAX = 500;

export class OutboxCursor {
  /** No row with this sequence number or a higher one has been read. */
  #next = 0;
  #gaps: readonly Gap[] = [];
  /** The remainder of the current sweep over all numbers below `#next`. */
  #sweep: Range | null = null;

  /** Starts a full sweep. `last` is the highest sequence number that the database has assigned. */
  sweep(last: number, nowMs: number): void {
    const untilMs = nowMs + WATCHED_MS;
    const open = { low: this.#next, high: last, untilMs };
    this.#gaps = [...this.#gaps, open].filter(({ low, high }) => low <= high && high <= last);
    // Restoring an old backup moves the sequence backward.
    this.#next = last + 1;
    this.#sweep = { low: 0, high: last };
  }

  /** The ranges to poll, in ascending order and without overlaps. */
  get ranges(): readonly Range[] {
    const below = this.#sweep === null ? this.#gaps : [this.#sweep];
    return [...below, { low: this.#next, high: Number.MAX_SAFE_INTEGER }];
  }

  /**
   * Records the result of a poll. `numbers` lists, in ascending order, all rows in the ranges, or
   * only the first rows if `isTruncated` is true.
   */
  read(numbers: readonly number[], isTruncated: boolean, nowMs: number): void {
    const last = numbers.at(-1) ?? -1;
    if (this.#sweep !== null) {
      const { high } = this.#sweep;
      this.#sweep = isTruncated && last < high ? { low: last + 1, high } : null;
    }
    const untilMs = nowMs + WATCHED_MS;
    const gaps: Gap[] = [];
    const open: Gap[] = [
      ...this.#gaps.filter((gap) => gap.untilMs > nowMs),
      { low: this.#next, high: Math.max(last, this.#next - 1), untilMs },
    ];
    let at = 0;
    for (const { low, high, untilMs: until } of open) {
      let from = low;
      while (at < numbers.length && numbers[at]! < low) at++;
      for (; at < numbers.length && numbers[at]! <= high; at++) {
        const number = numbers[at]!;
        if (number > from) gaps.push({ low: from, high: number - 1, untilMs: until });
        from = number + 1;
      }
      if (from <= high) gaps.push({ low: from, high, untilMs: until });
    }
    const narrow = gaps.map((gap) => ({ ...gap, low: Math.max(gap.low, gap.high - WIDTH_MAX) }));
    this.#gaps = narrow.slice(-GAPS_MAX);
    this.#next = Math.max(this.#next, last + 1);
  }
}
