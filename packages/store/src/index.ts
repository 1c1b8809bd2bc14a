/** Stores blocks, Raft logs and id indexes on one disk. */
export type { ChannelStore, ScrubStep } from './channel-store.ts';
export { dataSetAsideMs, openDataDirectory } from './damaged-data.ts';
export {
  checkedBytes,
  type Disk,
  type DiskOperation,
  type DiskRange,
  type DiskRecord,
} from './disk.ts';
export { assert, damagedRecord, ID_INDEX, StoreError, type StoreErrorCode } from './errors.ts';
export type { IndexStatistics } from './id-index/id-index.ts';
export { downgradeData, downgradeSteps } from './legacy/downgrade.ts';
export { returnToFirstRelease } from './legacy/first-release-return.ts';
export { type FileDisk, openLmdbDisk, withLmdbDisk } from './lmdb-disk.ts';
export { DATA_FILE } from './lmdb-file.ts';
export { FORMAT_VERSION, FORMAT_VERSION_CUT, FORMAT_VERSION_RUNS } from './records.ts';
export { LOST_RECORDS, type Restored, renumberData, restoreData } from './restore.ts';
export { SCRUB_PARTS, SCRUB_START, type ScrubPosition } from './scrub-position.ts';
export { type ChannelWrite, drawDirectory, Store } from './store.ts';
export { TreeStore } from './stored-tree.ts';
export type {
  ChannelPlace,
  ChannelToCreate,
  ChannelUpdate,
  EntryToWrite,
  GrowthRecord,
  IndexBatch,
  IndexSource,
  PeerStart,
  StoredEntry,
  SubtreeRoot,
} from './types.ts';
export { BACKUPS, isUnfinishedBackup, newBackupName } from './unfinished.ts';
export type { UnverifiedMark } from './unverified.ts';
export { type StoreFinding, verifyStore } from './verify.ts';
