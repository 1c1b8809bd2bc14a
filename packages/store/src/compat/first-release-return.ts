/**
 * Rolls migrated data back to the format of release 0.1, keeping all blocks ordered since the
 * migration.
 *
 * Release 0.1 cannot read newer channel configurations, so a rollback is possible only until a
 * channel is created or its settings or membership change. All orderers of a cluster must be rolled
 * back together.
 */
import { Buffer } from 'node:buffer';
import type { Disk, DiskOperation } from '../disk.ts';
import { StoreError } from '../errors.ts';
import { readCatalog, readStoreRecord } from '../format/catalog.ts';
import {
  channelKey,
  numberedKey,
  preMigrationKey,
  preMigrationRange,
  singletonKey,
  storeKey,
  TABLES,
  tableRange,
} from '../format/keys.ts';
import { readAllIn, readChannelState, removalsOf } from '../format/reading.ts';
import { hasValidChecksum, put } from '../format/records.ts';
import type { CatalogEntry } from '../types.ts';
import { firstState } from './first-release-format.ts';

/**
 * The last bytes of a config block with a version 1 document. Canonical JSON sorts this field last.
 */
const FIRST_DOCUMENT_END = '"version":1}';

/**
 * Returns the writes of the rollback, or throws a `StoreError` if it is impossible. Commit them only
 * if no block has been pruned, and after the id index has been converted.
 */
export function planFirstReleaseReturn(disk: Disk): DiskOperation[] {
  const store = readStoreRecord(disk);
  const savedRecords = readAllIn(disk, preMigrationRange());
  if (store === null || savedRecords.length === 0) {
    throw rollbackError('it was not written by that release');
  }
  const { catalogEntries, left, unreadable } = readCatalog(disk, store);
  if (unreadable[0] !== undefined) throw unreadable[0];
  if (left.length > 0) throw rollbackError('this orderer has left a channel since the migration');
  const states = catalogEntries.flatMap((catalogEntry) =>
    channelRollbackOperations(disk, catalogEntry),
  );
  const replaced = [storeKey(), ...catalogEntries.map(({ slot }) => channelKey(slot))];
  const isIntact = savedRecords.every(({ key, value }) => hasValidChecksum(key.subarray(1), value));
  if (!isIntact || replaced.some((key) => disk.get(preMigrationKey(key)) === undefined)) {
    throw rollbackError('a record that the migration saved is damaged or missing');
  }
  const kept = savedRecords.map(({ key, value }): DiskOperation => {
    return { type: 'put', key: key.subarray(1), value };
  });
  // Deletes prepared channels, growth statistics, peer start records and the saved old records.
  const later = removalsOf(disk, { from: Uint8Array.of(3), to: preMigrationRange().to });
  return [...kept, ...states, ...later];
}

function channelRollbackOperations(disk: Disk, catalogEntry: CatalogEntry): DiskOperation[] {
  const state = readChannelState(disk, catalogEntry);
  for (const { number } of state.configBlocks) {
    const block = disk.get(numberedKey(catalogEntry.slot, TABLES.block, number))!;
    const end = Buffer.from(block.subarray(-FIRST_DOCUMENT_END.length)).toString('latin1');
    if (end === FIRST_DOCUMENT_END) continue;
    throw rollbackError(
      `block ${number} of ${catalogEntry.name} contains a configuration from a later release`,
    );
  }
  // In format 1, the snapshot fields always pointed at block 0.
  const snapshot = { snapshotIndex: 1, snapshotTerm: 1, adoptedBlocks: 0 };
  const [termCount, configCount] = [state.terms.length, state.configBlocks.length];
  const first = { ...state, termCount, configCount, ...snapshot };
  const tables = [TABLES.fork, TABLES.innerNodes, TABLES.subtree, TABLES.handover];
  const removals = tables.flatMap((table) =>
    removalsOf(disk, tableRange(catalogEntry.slot, table)),
  );
  return [put(singletonKey(catalogEntry.slot, TABLES.state), firstState, first), ...removals];
}

const rollbackError = (why: string): StoreError =>
  new StoreError('STORE_TOO_NEW', `The data cannot be rolled back to release 0.1: ${why}.`);
