/**
 * A pure function that decides when to cut a block:
 *
 *   queued  in flight        oldest has waited | decision
 *   ------  ---------------  ----------------- | --------------------------------
 *   none    any              any               | wait for a submission
 *   some    pipeline full    any               | wait for a commit
 *   some    none             any               | cut immediately
 *   some    some, not full   any               | cut if a full block is queued
 *   some    some, not full   >= timeout        | cut a partial block
 *   some    some, not full   <  timeout        | wait for the rest of the timeout
 *
 * Config blocks are not batched, and `Proposer` handles them first. `countToCut` decides how many
 * transactions go into the block. `Proposer` also applies the linger hint and the orderer's
 * `BatchPause`, which can postpone a cut.
 */
import type { BatchConfig } from '@cairn/ledger';
import type { PipelineLimits } from '../../state/orderer-services.ts';

export type BlockCapacity = Pick<BatchConfig, 'maxTransactions' | 'preferredBytes'>;

export interface BatchSituation {
  readonly waitingTransactions: number;
  readonly waitingBytes: number;
  readonly waitedMs: number;
  readonly blocksInFlight: number;
  readonly bytesInFlight: number;
}

/** Returns the milliseconds until the next cut: 0 to cut now, or infinity to wait for an event. */
export function decideBatch(
  situation: BatchSituation,
  batch: Omit<BatchConfig, 'maxTransactionBytes'>,
  pipeline: PipelineLimits,
): number {
  if (situation.waitingTransactions === 0) return Number.POSITIVE_INFINITY;
  if (situation.blocksInFlight === 0) return 0;
  if (situation.blocksInFlight >= pipeline.blocksInFlightMax) return Number.POSITIVE_INFINITY;
  if (situation.bytesInFlight >= pipeline.bytesInFlightMax) return Number.POSITIVE_INFINITY;
  if (isFull(situation, batch)) return 0;
  return Math.max(0, batch.timeoutMs - situation.waitedMs);
}

/** Returns whether the next block has room to grow, and can wait within the batch timeout. */
export function canPostpone(
  situation: BatchSituation,
  batch: Omit<BatchConfig, 'maxTransactionBytes'>,
  delayMs: number,
): boolean {
  return !isFull(situation, batch) && situation.waitedMs + delayMs <= batch.timeoutMs;
}

function isFull(situation: BatchSituation, batch: BlockCapacity): boolean {
  const { waitingTransactions, waitingBytes } = situation;
  return waitingTransactions >= batch.maxTransactions || waitingBytes >= batch.preferredBytes;
}

/**
 * Returns how many transactions go into the next block, given their sizes, oldest first. A
 * transaction larger than `preferredBytes` gets its own block.
 */
export function countToCut(sizes: Iterable<number>, batch: BlockCapacity): number {
  let count = 0;
  let bytes = 0;
  for (const size of sizes) {
    bytes += size;
    if (count === batch.maxTransactions || bytes > batch.preferredBytes) return Math.max(count, 1);
    count += 1;
  }
  return count;
}
