/** The interface through which readers access pruned blocks. `archive/reading` implements it. */
import { StoreError } from '@cairn/store';

export interface PrunedBlocks {
  /** Returns the verified bytes of a block, or null if the block has not been fetched. */
  find(number: number): Uint8Array | null;
  /** Fetches a block. Calls `done` with true once `find` returns it, or with false on failure. */
  fetch(number: number, done: (isFound: boolean) => void): void;
}

/** Returns the block number if the error reports a pruned block, or null otherwise. */
export function prunedBlockIn(error: unknown): number | null {
  const isPruned = error instanceof StoreError && error.code === 'BLOCK_ELSEWHERE';
  return isPruned ? (error.details.number ?? null) : null;
}
