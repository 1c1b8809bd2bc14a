/**
 * The ids of the long chain, which readers compute from positions. Consecutive transactions are the
 * versions of one key, so that the newest versions are spread over the whole chain.
 */
import { versionId } from '@cairn/ledger';

const VERSIONS_PER_KEY = 10;

/** Numbers the transactions of the chain from 0. */
export const serialOf = (block: number, index: number, transactionsPerBlock: number): number =>
  (block - 1) * transactionsPerBlock + index;

/** Multiplying by an odd number is a permutation, which scatters the keys over the id index. */
export function keyOf(serial: number): string {
  const scattered = Math.imul(1 + Math.floor(serial / VERSIONS_PER_KEY), 0x9e3779b1) >>> 0;
  return `account-${scattered.toString(16).padStart(8, '0')}`;
}

export const idOf = (serial: number): string =>
  versionId(keyOf(serial), 1 + (serial % VERSIONS_PER_KEY));
