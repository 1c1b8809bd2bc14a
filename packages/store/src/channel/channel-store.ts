/**
 * Stores one channel's log, blocks and id index.
 *
 * There are two views of the state. `load()` and all reads return durable data. `prepare` checks an
 * update against all issued updates, durable or not, because updates are issued before earlier ones
 * reach the disk. An issued truncation affects reads immediately: entries that are about to be
 * replaced are not returned.
 *
 * Archived blocks are pruned 256 at a time, in two steps. First, the new value of `kept` (the first
 * unpruned block) is written together with the hashes of the pruned blocks. Then their records are
 * deleted in small transactions, so that other writes are barely delayed. The deletion resumes
 * after a restart. Readers check `kept`, so they never depend on how far the deletion has
 * progressed.
 *
 * A config block and the block just before it are never pruned, because new clients and lagging
 * orderers need them to verify the chain. Pruned log entries are derived from the list of terms.
 */

import { HASH_BYTES, utf8 } from '@cairn/ledger';
import type { Index } from '@cairn/raft';
import { NO_LEGACY_INDEX } from '../compat/id-table.ts';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { assert, blockPruned, damagedRecord, StoreError } from '../errors.ts';
import { numberedKey, singletonKey, TABLES } from '../format/keys.ts';
import {
  AWAITS_RECOVERY,
  readFork,
  readForkRecord,
  requireBlock,
  requireLogRecord,
  requireNumberRecord,
} from '../format/reading.ts';
import {
  CODECS,
  FORMAT_VERSION_PRUNED,
  FORMAT_VERSION_RUNS,
  type KeptRecord,
  type LogRecord,
  open as openRecord,
  put,
  readIntact,
} from '../format/records.ts';
import {
  resumeIn,
  SCRUB_PARTS,
  SCRUB_START,
  type ScrubPosition,
} from '../format/scrub-position.ts';
import { FilterBudget } from '../id-index/filters.ts';
import { HASH_KEY_BYTES } from '../id-index/hash.ts';
import { IdIndex, type IndexResources } from '../id-index/id-index.ts';
import type { IndexUpdate } from '../id-index/update.ts';
import {
  readUnverified,
  type UnverifiedMark,
  unverifiedMarkOperation,
} from '../recovery/unverified.ts';
import type {
  CatalogEntry,
  ChannelState,
  ChannelUpdate,
  ChannelView,
  EntryMetadata,
  IndexBatch,
  IndexedTransaction,
  StoredBlock,
  StoredEntry,
} from '../types.ts';
import { advance } from './advance.ts';
import {
  configNumberAtOrAfter,
  deriveLogRecord,
  indexOfNumber,
  numberOfIndex,
} from './block-log-index.ts';
import { buildDiskOperations, firstRemovedIndex, putState, putsForBlock } from './operations.ts';
import {
  nextPruneBoundary,
  operationsForRoots,
  PRUNE_BATCH_BLOCKS,
  TreeStore,
} from './stored-tree.ts';

/** The number of blocks deleted per transaction. Deleting 256 would delay other writes by 10 ms. */
const DELETE_BATCH_BLOCKS = 16;

/** Ports for read-only access to the channel of a stopped orderer. */
export const NO_WRITES: ChannelPorts = {
  filterBudget: new FilterBudget(0),
  isSpaceLow: () => false,
  newHashKey: () => new Uint8Array(HASH_KEY_BYTES),
  requireFormat: () => [],
  isCurrent: () => false,
  maintainIndex: () => {},
};

/** A channel's storage. All reads are synchronous and verified. Only the store writes updates. */
export type ChannelStore = Readonly<
  Omit<StoredChannel, 'prepare' | 'issue' | 'persisted' | 'deletePruned'>
>;

/** An update that has been validated but not yet submitted to the disk. */
export interface Prepared {
  readonly after: ChannelState;
  readonly operations: readonly DiskOperation[];
  /** Until the update is durable, reads are limited to this log index and block number. */
  readonly readableLast: number;
  readonly readableNumber: number;
  readonly update: ChannelUpdate;
  readonly index: IndexUpdate | null;
  readonly changesVote: boolean;
}

export interface ScrubStep {
  /** Pass this to `scrub` to resume at this record. */
  readonly position: ScrubPosition;
  readonly bytes: number;
  readonly damage: StoreError | null;
}

const NO_UPDATE: ChannelUpdate = { hard: null, truncateFrom: 0 as Index, entries: [], index: null };

/** Approximate size of a record that is not a block. */
const RECORD_BYTES = 64;

export interface ChannelPorts extends IndexResources {
  /** Returns the writes that raise the store format to `version`, which older releases reject. */
  requireFormat(version: number): readonly DiskOperation[];
  /** Returns false once the store is closed or has replaced this object for the channel. */
  isCurrent(channel: StoredChannel): boolean;
  /** Schedules the background work that a write to the id index may have caused. */
  maintainIndex(channel: StoredChannel): void;
}

export class StoredChannel implements CatalogEntry {
  readonly name: string;
  readonly channelId: Uint8Array;
  readonly slot: number;
  readonly directory: number;
  readonly tree: TreeStore;
  readonly index: IdIndex;
  readonly #disk: Disk;
  readonly #ports: ChannelPorts;
  /** No block from here on is pruned, but see `isPruned` for earlier ones. A multiple of 256. */
  kept = 0;
  /** The first log entry that has a record. Earlier entries are derived from the list of terms. */
  firstEntry = 1 as Index;
  /** The latest pruning record, which may not be durable yet. */
  #issuedKept: KeptRecord;
  #isRemoving = false;
  readonly #pending: Prepared[] = [];
  readonly #lookUpBlockNumber = (index: Index): number => this.#issuedNumberAt(index);
  #durable: ChannelState;

  constructor(disk: Disk, catalogEntry: CatalogEntry, durable: ChannelState, ports: ChannelPorts) {
    this.name = catalogEntry.name;
    this.channelId = catalogEntry.channelId;
    this.slot = catalogEntry.slot;
    this.directory = catalogEntry.directory;
    this.#disk = disk;
    this.#durable = durable;
    this.#ports = ports;
    this.tree = new TreeStore(disk, this);
    const record = readIntact(disk, singletonKey(catalogEntry.slot, TABLES.kept), CODECS.kept);
    const { end } = this.tree.old;
    // If the pruning record is damaged, derive the first unpruned block from the stored hashes of
    // pruned blocks. Any pruned records that were still awaiting deletion then stay on disk.
    this.#issuedKept = record ?? { kept: end, removed: end };
    this.#setKept(this.#issuedKept.kept);
    this.index = new IdIndex(disk, this, durable.legacyIndex, ports);
  }

  #setKept(kept: number): void {
    this.kept = kept;
    this.firstEntry = indexOfNumber(this.#durable.terms, kept);
  }

  load(): ChannelView {
    const { hard, terms, first, last, newestNumber, configBlocks } = this.#durable;
    const indexMark = this.index.manifest.mark;
    return { hard, terms, first, last, newestNumber, configBlocks, indexMark };
  }

  /**
   * Returns durable entries in [low, high): at least one, and more while their blocks fit in
   * `bytesMax`. Stops before a pruned block, and throws `BLOCK_ELSEWHERE` if the first block is
   * pruned.
   */
  entries(low: Index, high: Index, bytesMax: number): StoredEntry[] {
    assert(low >= this.#durable.first && low < high, 'entries are read from within the log');
    assert(high <= this.#readableLast() + 1, 'only durable entries are read from the store');
    const entries: StoredEntry[] = [];
    let bytes = 0;
    for (let index = low; index < high; index = (index + 1) as Index) {
      const { term, kind, number } = this.#metadataAt(index);
      if (number !== null && this.isPruned(number)) {
        if (entries.length > 0) break;
        throw blockPruned(this, number);
      }
      if (number !== null) bytes += requireNumberRecord(this.#disk, this, number).length;
      if (entries.length > 0 && bytes > bytesMax) break;
      const block = number === null ? null : requireBlock(this.#disk, this, number);
      entries.push({ index, term, kind, number, block });
    }
    return entries;
  }

  /** Returns null if the index is outside [first, last]. */
  entryAt(index: Index): EntryMetadata | null {
    const within = index >= this.#durable.first && index <= this.#readableLast();
    return within ? this.#metadataAt(index) : null;
  }

  /**
   * Returns a block's canonical bytes, or null if the block is not durably in the log. Throws
   * `BLOCK_ELSEWHERE` if the block has been pruned.
   */
  block(number: number): Uint8Array | null {
    if (!this.#isReadable(number)) return null;
    if (this.isPruned(number)) throw blockPruned(this, number);
    return requireBlock(this.#disk, this, number);
  }

  /** Returns a block's record without checking it. The caller must verify it against the chain. */
  uncheckedBlock(number: number): Uint8Array | undefined {
    return this.#disk.get(numberedKey(this.slot, TABLES.block, number));
  }

  /**
   * Returns true if the block is pruned: it is below `kept`, and is neither a config block nor the
   * block before a config block.
   */
  isPruned(number: number): boolean {
    return (
      number < this.kept && configNumberAtOrAfter(this.#durable.configBlocks, number) > number + 1
    );
  }

  /**
   * Prunes the next 256 blocks, which the caller must have read back from every archive. Calls
   * `done` when the new `kept` is durable. Throws `RECORD_DAMAGED` if a block must be repaired
   * first.
   */
  cut(done: () => void): void {
    const next = this.kept + PRUNE_BATCH_BLOCKS;
    const root = this.tree.root(1, this.kept / PRUNE_BATCH_BLOCKS);
    const fork = this.forkedAt();
    const isIdle = this.#issuedKept.kept === this.kept;
    assert(isIdle, 'a prune must be durable before the next one begins');
    const isOld = next + PRUNE_BATCH_BLOCKS <= this.committed + 1;
    assert(isOld, 'the latest 256 committed blocks must not be pruned');
    const isIndexed = next <= this.index.manifest.mark + 1;
    assert(isIndexed, 'blocks may be pruned only after their ids are indexed');
    assert(root !== null, 'blocks may be pruned only after their subtree root is stored');
    assert(fork === null || next <= fork, 'the blocks of a fork must be kept as evidence');
    const hashes = this.tree.hashes(this.kept, next).map((hash, at) => {
      const number = this.kept + at;
      if (hash === null) requireNumberRecord(this.#disk, this, number);
      assert(hash !== null, 'blocks may be pruned only after all their hashes are stored');
      return { number, hash };
    });
    const old = this.tree.old.add(hashes);
    // Older releases can add blocks to their id index only from this disk. If a block that their
    // index lacks is pruned, raise the store format so that they reject the store.
    const isInLegacyIndex = next <= this.#durable.legacyIndex.mark + 1;
    const format = isInLegacyIndex ? FORMAT_VERSION_PRUNED : FORMAT_VERSION_RUNS;
    const more = [...old.operations, ...this.#ports.requireFormat(format)];
    this.#writeKept({ ...this.#issuedKept, kept: next }, more, () => {
      old.written();
      this.#setKept(next);
      this.deletePruned();
      done();
    });
  }

  /** Deletes the records of pruned blocks in a series of small transactions. */
  deletePruned(): void {
    const { removed: from } = this.#issuedKept;
    if (this.#isRemoving || from === this.kept || !this.#ports.isCurrent(this)) return;
    this.#isRemoving = true;
    const removed = from + DELETE_BATCH_BLOCKS;
    this.#writeKept({ ...this.#issuedKept, removed }, this.#removals(from, removed), () => {
      this.#isRemoving = false;
      this.deletePruned();
    });
  }

  #removals(from: number, to: number): DiskOperation[] {
    const { terms } = this.#durable;
    const keys: Uint8Array[] = [];
    const end = indexOfNumber(terms, to);
    for (let index: number = indexOfNumber(terms, from); index < end; index += 1) {
      keys.push(numberedKey(this.slot, TABLES.log, index));
    }
    for (let number = from; number < to; number += 1) {
      if (!this.isPruned(number)) continue;
      keys.push(numberedKey(this.slot, TABLES.number, number));
      keys.push(numberedKey(this.slot, TABLES.block, number));
    }
    return keys.map(remove);
  }

  #writeKept(record: KeptRecord, more: readonly DiskOperation[], done: () => void): void {
    this.#issuedKept = record;
    const operation = put(singletonKey(this.slot, TABLES.kept), CODECS.kept, record);
    this.#disk.commit([...more, operation], done);
  }

  indexOfBlock(number: number): Index | null {
    if (!this.#isReadable(number)) return null;
    if (number < this.kept) return indexOfNumber(this.#durable.terms, number);
    return requireNumberRecord(this.#disk, this, number).index;
  }

  /**
   * Returns the latest block number at or below a log index, or null if the index is outside the
   * log.
   */
  numberAtIndex(index: Index): number | null {
    if (index < 1 || index > this.#readableLast()) return null;
    return this.#entryAt(index).newestNumber;
  }

  #entryAt(index: Index): LogRecord {
    if (index < this.firstEntry) return deriveLogRecord(this.#durable, index);
    return requireLogRecord(this.#disk, this, index);
  }

  /** Finds a transaction by its id, in the blocks up to `load().indexMark`. */
  lookup(id: string): IndexedTransaction | null {
    const bytes = utf8(id);
    return this.index.find(bytes, 0, bytes.length);
  }

  /**
   * Takes one step in rebuilding the id index, and calls `done` when it is durable. `batch` holds
   * the blocks from `index.manifest.rebuild.nextBlock` on, or is null if no blocks are needed. The
   * rebuilt index replaces the legacy table too, so releases up to 0.5 must reject the store.
   */
  rebuildIndex(batch: IndexBatch | null, done: () => void): void {
    const index = this.index.prepareRebuild(batch);
    const after = { ...this.#issued, legacyIndex: NO_LEGACY_INDEX };
    const format = this.#ports.requireFormat(FORMAT_VERSION_RUNS);
    const operations = [...format, putState(this.slot, after), ...index.operations];
    const readable = { readableLast: after.last, readableNumber: after.newestNumber };
    this.issue({ changesVote: false, after, operations, ...readable, update: NO_UPDATE, index });
    this.#disk.commit(operations, () => {
      this.persisted();
      this.#ports.maintainIndex(this);
      done();
    });
  }

  /**
   * The number of a pruned block that was missing or damaged in an archive, or null if none is
   * known. If the record itself is damaged, the value is 0. The caller then checks block 0 in the
   * archives, which clears or rewrites the record.
   */
  get missingInArchive(): number | null {
    const key = singletonKey(this.slot, TABLES.missingInArchive);
    const record = this.#disk.get(key);
    return record === undefined ? null : (openRecord(key, record, CODECS.missingInArchive) ?? 0);
  }

  markMissingInArchive(number: number | null, done: () => void): void {
    const key = singletonKey(this.slot, TABLES.missingInArchive);
    this.#disk.commit(
      [number === null ? remove(key) : put(key, CODECS.missingInArchive, number)],
      done,
    );
  }

  /** The records that must be checked, or null if no check is required. */
  get unverified(): UnverifiedMark | null {
    return readUnverified(this.#disk, this.slot);
  }

  markUnverified(mark: UnverifiedMark | null, done: () => void): void {
    this.#disk.commit([unverifiedMarkOperation(this.slot, mark)], done);
  }

  /**
   * Returns the number last passed to `markForked`, or null if no fork is recorded. A damaged
   * record is treated as absent, and the fork is then detected again. Reporting the damage would
   * make the orderer discard the channel, and with it the only copy of the forked blocks.
   */
  forkedAt(): number | null {
    return readFork(this.#disk, this.slot);
  }

  /** Durably records that this orderer's copy of the channel forks at this block number. */
  markForked(number: number, done: () => void): void {
    this.#disk.commit([put(numberedKey(this.slot, TABLES.fork, 0), CODECS.fork, number)], done);
  }

  awaitsRecovery(): boolean {
    return readForkRecord(this.#disk, this.slot) === AWAITS_RECOVERY;
  }

  /** Durably records that this copy lacks a recovery. This replaces the record of a fork. */
  markAwaitsRecovery(done: () => void): void {
    this.markForked(AWAITS_RECOVERY, done);
  }

  /** Removes the record of a fork or of a missing recovery. */
  clearFork(done: () => void): void {
    this.#disk.commit([{ type: 'remove', key: numberedKey(this.slot, TABLES.fork, 0) }], done);
  }

  /**
   * Rewrites damaged committed blocks, which the caller must have verified. For a pruned block,
   * only the hash is written.
   */
  repairBlocks(blocks: readonly StoredBlock[], done: () => void): void {
    const { hard, terms } = this.#durable;
    const puts = blocks.flatMap((block) => {
      const index = indexOfNumber(terms, block.number);
      assert(index <= hard.commit, 'only a committed block is repaired');
      return this.isPruned(block.number) ? [] : putsForBlock(this.slot, block, index);
    });
    const old = this.tree.old.add(
      blocks.flatMap(({ number, hash }) => (number < this.kept && hash ? { number, hash } : [])),
    );
    this.#disk.commit([...old.operations, ...puts], () => {
      old.written();
      done();
    });
  }

  /** Rewrites the records of committed entries, deriving them from the terms and config blocks. */
  repairEntries(indexes: readonly Index[], done: () => void): void {
    const puts = indexes.flatMap((index) => {
      assert(index <= this.#durable.hard.commit, 'only a committed entry is repaired');
      if (index < this.firstEntry) return [];
      const key = numberedKey(this.slot, TABLES.log, index);
      return put(key, CODECS.log, deriveLogRecord(this.#durable, index));
    });
    if (puts.length === 0) done();
    else this.#disk.commit(puts, done);
  }

  /**
   * Reads every committed record, one per step, to find damage while other members still have the
   * data. The id index may change during the scrub, so only the checksums of its records are
   * verified.
   */
  *scrub(from = SCRUB_START): Generator<ScrubStep, void> {
    for (const read of this.index.scrub(from)) yield stepOf(...read);
    const { entries, blocks } = SCRUB_PARTS;
    const { committed } = this;
    const { commit } = this.#durable.hard;
    const firstEntry = Math.max(this.firstEntry, resumeIn(entries, from));
    for (let number = firstEntry; number <= commit; number += 1) {
      yield stepOf({ part: entries, number }, () => {
        this.#entryAt(number as Index);
        return RECORD_BYTES;
      });
    }
    let number = resumeIn(blocks, from);
    for (; number < this.kept; number = nextPruneBoundary(number)) yield* this.#scrubPruned(number);
    for (; number <= committed; number += 1) yield this.#scrubBlock(number);
    for (const sweep = this.tree.sweep(); ;) {
      const step = stepOf({ part: blocks, number: committed }, () => sweep.next().value ?? 0);
      if (step.bytes === 0 && step.damage === null) return;
      yield step;
    }
  }

  /** Checks the hashes up to the next multiple of 256 in one step, and then any other blocks. */
  *#scrubPruned(first: number): Generator<ScrubStep, void> {
    let hashes: (Uint8Array | null)[] = [];
    yield stepOf({ part: SCRUB_PARTS.blocks, number: first }, () => {
      hashes = this.tree.hashes(first, nextPruneBoundary(first));
      return hashes.length * HASH_BYTES;
    });
    for (let at = 0; at < hashes.length; at += 1) {
      if (hashes[at] === null || !this.isPruned(first + at)) yield this.#scrubBlock(first + at);
    }
  }

  #scrubBlock(number: number): ScrubStep {
    return stepOf({ part: SCRUB_PARTS.blocks, number }, () => this.checkBlock(number));
  }

  /** Returns the number of bytes read. Throws `RECORD_DAMAGED` if the block needs a repair. */
  checkBlock(number: number): number {
    const [hash] = number < this.kept ? this.tree.hashes(number, number + 1) : [];
    if (hash === null) throw damagedRecord(this, 'block', number, 'missing');
    return this.isPruned(number) ? 0 : requireBlock(this.#disk, this, number).length;
  }

  /** The number of the latest committed block on disk. */
  get committed(): number {
    const { hard, terms } = this.#durable;
    return numberOfIndex(terms, hard.commit);
  }

  /** Validates an update and returns its effects without applying them. */
  prepare(update: ChannelUpdate): Prepared {
    const before = this.#issued;
    const after = advance(before, update, this.#lookUpBlockNumber);
    const removed = firstRemovedIndex(before, update);
    const stayingNumber =
      removed > before.last ? before.newestNumber : this.#issuedNumberAt((removed - 1) as Index);
    let operations = buildDiskOperations(this.slot, before, after, update, stayingNumber);
    let index: IndexUpdate | null = null;
    if (update.index !== null) {
      const { roots = [], mark } = update.index;
      index = this.index.prepare(update.index);
      operations = operations.concat(index.operations, operationsForRoots(this.slot, roots, mark));
    }
    const readableLast = removed - 1;
    const changesVote =
      after.hard.term !== before.hard.term || after.hard.vote !== before.hard.vote;
    return {
      after,
      operations,
      readableLast,
      readableNumber: stayingNumber,
      update,
      index,
      changesVote,
    };
  }

  /** Called when the prepared update has been submitted to the disk. */
  issue(prepared: Prepared): void {
    this.#pending.push(prepared);
    if (prepared.index !== null) this.index.issue(prepared.index);
  }

  /** Called when the oldest issued update is durable. */
  persisted(): void {
    const { after, index } = this.#pending.shift()!;
    this.#durable = after;
    if (index !== null) this.index.persisted();
  }

  get #issued(): ChannelState {
    return this.#pending.at(-1)?.after ?? this.#durable;
  }

  #issuedNumberAt(index: Index): number {
    for (let at = this.#pending.length - 1; at >= 0; at -= 1) {
      const number = findBlockNumber(this.#pending[at]!, index);
      if (number !== null) return number;
    }
    return this.#entryAt(index).newestNumber;
  }

  #readableLast(): number {
    let last: number = this.#durable.last;
    for (const { readableLast } of this.#pending) last = Math.min(last, readableLast);
    return last;
  }

  #isReadable(number: number): boolean {
    if (!(number >= 0 && number <= this.#durable.newestNumber)) return false;
    return this.#pending.every(({ readableNumber }) => number <= readableNumber);
  }

  #metadataAt(index: Index): EntryMetadata {
    const { term, kind, newestNumber } = this.#entryAt(index);
    return { index, term, kind, number: kind === 'noop' ? null : newestNumber };
  }
}

function stepOf(position: ScrubPosition, read: () => number): ScrubStep {
  try {
    return { position, bytes: read(), damage: null };
  } catch (error) {
    if (error instanceof StoreError) return { position, bytes: 0, damage: error };
    throw error;
  }
}

/**
 * Returns the latest block number at a log index, or null if the update does not contain that
 * entry.
 */
function findBlockNumber({ update, readableNumber }: Prepared, wanted: Index): number | null {
  let newest = readableNumber;
  for (const { index, block } of update.entries) {
    newest = block?.number ?? newest;
    if (index === wanted) return newest;
  }
  return null;
}
