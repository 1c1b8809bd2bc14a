/** Stores blocks, Raft logs and id indexes on one disk. */
export type { ChannelStore, ScrubStep } from './channel/channel-store.ts';
export { TreeStore } from './channel/stored-tree.ts';
export { downgradeData, downgradeSteps } from './compat/downgrade.ts';
export { downgradeTo, RELEASES } from './compat/releases.ts';
export {
  type CachedRange,
  type CommitOptions,
  checkedBytes,
  type Disk,
  type DiskOperation,
  type DiskRange,
  type DiskRecord,
  keyName,
  type PageCache,
} from './disk.ts';
export { assert, damagedRecord, ID_INDEX, StoreError, type StoreErrorCode } from './errors.ts';
export {
  FORMAT_VERSION,
  FORMAT_VERSION_LOGGED,
  FORMAT_VERSION_PRUNED,
  FORMAT_VERSION_RUNS,
} from './format/records.ts';
export { SCRUB_PARTS, SCRUB_START, type ScrubPosition } from './format/scrub-position.ts';
export type { IndexStatistics } from './id-index/id-index.ts';
export { lastBackupMs, recordBackup } from './last-backup.ts';
export { asBackupWriter, removeAbandonedBackups } from './lmdb/backup-writers.ts';
export type { FileDisk } from './lmdb/lmdb-disk.ts';
export { DATA_FILE } from './lmdb/lmdb-file.ts';
export {
  BACKUPS_DIRECTORY,
  DOWNLOAD_DIRECTORY,
  isUnfinishedBackup,
  MANIFEST_FILE,
  newBackupName,
} from './lmdb/partial-copies.ts';
export { type DiskOptions, openLmdbDisk, withLmdbDisk } from './open-disk.ts';
export { acceptLogLoss, dataSetAsideMs, openDataDirectory } from './recovery/damaged-data.ts';
export { type ListedChannel, listStoredChannels } from './recovery/listing.ts';
export type { KeepBlocks } from './recovery/replaced-copy.ts';
export { LOST_RECORDS, renumberData, restoreData } from './recovery/restore.ts';
export type { UnverifiedMark } from './recovery/unverified.ts';
export { type StoreFinding, verifyStore } from './recovery/verify.ts';
export { type ChannelWrite, deriveDirectoryId, Store } from './store.ts';
export type {
  CatalogEntry,
  ChannelToCreate,
  ChannelUpdate,
  EntryToWrite,
  GrowthRecord,
  IndexBatch,
  IndexSource,
  InnerNodesRecord,
  PeerStart,
  StoredEntry,
  SubtreeRoot,
} from './types.ts';
export { readGate } from './wal/gate.ts';
export { encodeFiller } from './wal/log-format.ts';
export { replayLog } from './wal/replay.ts';
export { WriteAheadLog } from './wal/write-ahead-log.ts';
