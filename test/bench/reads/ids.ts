/**
 * The ids of the long chain, which readers compute from block numbers. Consecutive blocks hold the
 * versions of one key, so that the newest versions are spread over the whole chain.
 */
import { versionId } from '@cairn/ledger';

export const VERSIONS_PER_KEY = 10;

/** Multiplying by an odd number is a permutation, which scatters the keys over the id index. */
export function keyOf(block: number): string {
  const scattered = Math.imul(Math.ceil(block / VERSIONS_PER_KEY), 0x9e3779b1) >>> 0;
  return `account-${scattered.toString(16).padStart(8, '0')}`;
}

export const idOf = (block: number): string =>
  versionId(keyOf(block), ((block - 1) % VERSIONS_PER_KEY) + 1);
