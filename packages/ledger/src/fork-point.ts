/** Finds the first block at which two copies of a ledger differ. */

/** Bounds the number of blocks that the copies share. The number is known if the bounds are equal. */
export interface ForkBounds {
  /** All blocks below this number are shared. */
  readonly low: number;
  /** No block from this number on is shared. */
  readonly high: number;
}

/** Passes whether the copies differ at a block, or null if either block is unavailable. */
export type CompareBlocks = (number: number, done: (differs: boolean | null) => void) => void;

/**
 * Narrows the bounds until they are equal or a block is unavailable. The first probe is the highest
 * candidate, because the copies usually agree up to there.
 */
export function findForkPoint(
  bounds: ForkBounds,
  compare: CompareBlocks,
  done: (bounds: ForkBounds) => void,
): void {
  const narrow = (low: number, high: number, probe: number): void => {
    if (low >= high) return done({ low: high, high });
    compare(probe, (differs) => {
      if (differs === null) return done({ low, high });
      const [from, to] = differs ? [low, probe] : [probe + 1, high];
      narrow(from, to, Math.floor((from + to) / 2));
    });
  };
  narrow(bounds.low, bounds.high, bounds.high - 1);
}
