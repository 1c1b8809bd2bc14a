/** Finds the first block at which this orderer's copy differs from another member's history. */
import { equalBytes, type Hash } from '@cairn/ledger';

export interface ForkSearch {
  /** All blocks below this number are known to be shared. */
  readonly low: number;
  /** No block from this number on is shared. */
  readonly high: number;
  /** Returns null if the local block is unreadable. */
  ownHashOf(number: number): Hash | null;
  /** Passes null if the member does not supply the block. */
  fetchHashOf(number: number, done: (hash: Hash | null) => void): void;
}

/**
 * Passes the number of shared blocks, or null if a block is unavailable. The first probe is the
 * highest candidate, because the histories usually agree up to the recovery.
 */
export function findForkPoint(search: ForkSearch, done: (number: number | null) => void): void {
  const narrow = (low: number, high: number, probe: number): void => {
    if (low >= high) return done(high);
    search.fetchHashOf(probe, (hash) => {
      const own = search.ownHashOf(probe);
      if (hash === null || own === null) return done(null);
      const [from, to] = equalBytes(hash, own) ? [probe + 1, high] : [low, probe];
      narrow(from, to, Math.floor((from + to) / 2));
    });
  };
  narrow(search.low, search.high, search.high - 1);
}
