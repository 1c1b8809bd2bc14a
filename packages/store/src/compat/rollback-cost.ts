/**
 * Estimates the memory that release 0.5 would need after a rollback. That release loads every block
 * that its legacy table does not cover, and indexes them in one transaction. Once that would need
 * too much memory, the store format is raised, so that 0.5 rejects the data instead of crashing.
 *
 * Release 0.5 can also open a store that a later release created, so the estimate applies even to
 * channels without a legacy table.
 */
import { DECODED_BLOCK_BYTES, type Manifest } from '../id-index/manifest.ts';
import type { IndexSource } from '../types.ts';
import type { LegacyIds } from './legacy-ids.ts';

const ROLLBACK_BYTES_MAX = 1024 ** 3;
/** The memory for each id that release 0.5 indexes, and for each page that it rewrites. */
const ID_BYTES = 1_024;
const PAGE_BYTES = 16 * 1_024;
/** A half-full page of the legacy table holds this many of the longest ids. */
const PAGE_IDS_MIN = 20;

/** Returns the memory for loading the uncovered blocks, once `sources` are among them. */
export const addRollbackBytes = (
  { rollbackBytes }: Manifest,
  sources: readonly IndexSource[],
): number =>
  sources.reduce((sum, { ids }) => sum + ids.bytes.length + DECODED_BLOCK_BYTES, rollbackBytes);

export function isRollbackTooCostly(manifest: Manifest, legacy: LegacyIds | null): boolean {
  const legacyIds = legacy?.extent.count ?? 0;
  const newIds = manifest.count - legacyIds;
  // In the worst case, each new id falls into a different page of the table.
  const pages = Math.min(newIds, legacyIds / PAGE_IDS_MIN);
  return manifest.rollbackBytes + newIds * ID_BYTES + pages * PAGE_BYTES > ROLLBACK_BYTES_MAX;
}
