/**
 * The part of a ledger between `--since` (inclusive) and `--until` (exclusive). A bound is a time or a
 * transaction, and cuts the ledger at one point, so periods that share a bound have no gap or overlap.
 */
import type { VerifiedBlock } from '@cairn/client';

export type Bound = Date | { readonly id: string };

export interface Bounds {
  readonly since?: Bound | undefined;
  readonly until?: Bound | undefined;
}

/** Distinguishes an id from a time, because `2026-10-01` and `1h` are valid ids too. */
export const ID_PREFIX = 'id:';

export const idOf = (bound: Bound | undefined): string | undefined =>
  bound instanceof Date ? undefined : bound?.id;

export const timeOf = (bound: Bound | undefined): Date | undefined =>
  bound instanceof Date ? bound : undefined;

/** The indexes of a block's transactions that are in a period. `end` is exclusive, and either can be infinite. */
export interface Span {
  readonly start: number;
  readonly end: number;
}

/** Returns the index of the block's first transaction at or after the bound, or infinity. */
function indexAt(bound: Bound, block: VerifiedBlock): number {
  if (bound instanceof Date) return block.timestampMs >= bound.getTime() ? 0 : Infinity;
  if (block.kind !== 'data') return Infinity;
  const index = block.transactions.findIndex(({ id }) => id === bound.id);
  return index < 0 ? Infinity : index;
}

export class Period {
  /** True once a block has reached `since`. */
  hasStarted: boolean;
  /** True once a block has reached `until`, which shows that the period cannot grow. */
  isClosed = false;
  /** True if `until` was reached before `since`. */
  isReversed = false;
  readonly #bounds: Bounds;

  constructor(bounds: Bounds) {
    this.#bounds = bounds;
    this.hasStarted = bounds.since === undefined;
  }

  /** Takes every block in order. */
  advance(block: VerifiedBlock): Span {
    const { since, until } = this.#bounds;
    const start = since === undefined || this.hasStarted ? 0 : indexAt(since, block);
    let end = 0;
    if (!this.isClosed) end = until === undefined ? Infinity : indexAt(until, block);
    this.hasStarted = start < Infinity;
    this.isClosed = end < Infinity;
    this.isReversed ||= end < start;
    return { start, end };
  }
}
