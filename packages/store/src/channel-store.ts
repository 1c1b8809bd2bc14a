/**
 * One channel's log, blocks and index.
 *
 * There are two views of the state. `load()` and all reads return durable data. `prepare` checks an
 * update against all issued updates, durable or not, because updates are issued before earlier ones
 * are on disk. An issued truncation affects reads at once: entries that are about to be replaced
 * are no longer returned.
 *
 * Old blocks leave the disk once an archive has them, 256 at a time, in two steps. First `kept` is on
 * disk, with the hashes of the blocks below it. Then their records are removed in small transactions, so
 * that other writes hardly wait. A start goes on with that. Readers go by `kept`, so they never depend on
 * how far the removal has come. Below `kept`, config blocks and the block before each keep their bytes:
 * new clients and orderers that were away verify the chain by them. Log entries follow from the terms.
 */

import { utf8 } from '@cairn/ledger';
import type { Index } from '@cairn/raft';
import { advance } from './advance.ts';
import type { Disk, DiskOperation } from './disk.ts';
import { assert, blockElsewhere, damagedRecord, StoreError } from './errors.ts';
import { HASH_KEY_BYTES } from './id-index/hash.ts';
import { IdIndex, type IndexResources } from './id-index/id-index.ts';
import { damagedIndex } from './id-index/pages.ts';
import type { IndexUpdate } from './id-index/update.ts';
import { numberedKey, soleKey, TABLES } from './keys.ts';
import { entryFrom, indexOfNumber, numberOfIndex } from './log-places.ts';
import { operationsFor, putsForBlock, removedFrom } from './operations.ts';
import { neededBlock, neededLogRecord, neededNumber, readRecord } from './reading.ts';
import {
  FORMAT_VERSION_CUT,
  FORMAT_VERSION_RUNS,
  FORMS,
  type KeptRecord,
  type LogRecord,
  open as openRecord,
  put,
} from './records.ts';
import { CUT_BLOCKS, operationsForRoots, TreeStore } from './stored-tree.ts';
import type {
  ChannelPlace,
  ChannelState,
  ChannelUpdate,
  ChannelView,
  EntryPlace,
  IndexedTransaction,
  StoredBlock,
  StoredEntry,
} from './types.ts';

/** Blocks whose records leave in one transaction. 256 would hold up other writes for 10 ms. */
const REMOVED_TOGETHER = 16;

/** Reads a channel of an orderer that does not run. */
export const NO_WRITES: ChannelPorts = {
  filterBudget: { freeBytes: 0 },
  newHashKey: () => new Uint8Array(HASH_KEY_BYTES),
  requireFormat: () => [],
  isCurrent: () => false,
};

/** A channel's storage. All reads are synchronous and verified. Only the store writes updates. */
export type ChannelStore = Readonly<
  Omit<StoredChannel, 'prepare' | 'issue' | 'persisted' | 'removeOld'>
>;

/** An update that was checked and not yet handed to the disk. */
export interface Prepared {
  readonly after: ChannelState;
  readonly operations: readonly DiskOperation[];
  /** Until the update is durable, reads end with this log index and block number. */
  readonly readableLast: number;
  readonly readableNumber: number;
  readonly update: ChannelUpdate;
  readonly index: IndexUpdate | null;
}

export interface ScrubStep {
  readonly bytes: number;
  readonly damage: StoreError | null;
}

/** Approximate size of a record that is not a block. */
const RECORD_BYTES = 64;

export interface ChannelPorts extends IndexResources {
  /** Returns the writes that raise the store format to `version`, which older releases reject. */
  requireFormat(version: number): readonly DiskOperation[];
  /** False once the store was closed, or has another object for this channel. */
  isCurrent(channel: StoredChannel): boolean;
}

export class StoredChannel implements ChannelPlace {
  readonly name: string;
  readonly channelId: Uint8Array;
  readonly slot: number;
  readonly directory: number;
  readonly tree: TreeStore;
  readonly index: IdIndex;
  readonly #disk: Disk;
  readonly #ports: ChannelPorts;
  /** The first block from which on all bytes are on this disk: a multiple of 256. */
  kept = 0;
  /** The first log entry that has a record. Those before it follow from the terms. */
  firstEntry = 1 as Index;
  /** With what is not on disk yet. */
  #issuedKept: KeptRecord;
  #isRemoving = false;
  readonly #pending: Prepared[] = [];
  readonly #numberAt = (index: Index): number => this.#issuedNumberAt(index);
  #durable: ChannelState;

  constructor(disk: Disk, place: ChannelPlace, durable: ChannelState, ports: ChannelPorts) {
    this.name = place.name;
    this.channelId = place.channelId;
    this.slot = place.slot;
    this.directory = place.directory;
    this.#disk = disk;
    this.#durable = durable;
    this.#ports = ports;
    this.tree = new TreeStore(disk, this);
    const key = soleKey(place.slot, TABLES.kept);
    const { end } = this.tree.old;
    // If the record is damaged, the hashes say the same. Then records that were not removed yet stay.
    this.#issuedKept = openRecord(key, disk.get(key), FORMS.kept) ?? { kept: end, removed: end };
    this.#keep(this.#issuedKept.kept);
    this.index = new IdIndex(disk, place, durable.legacyIndex, ports);
    if (this.index.manifest.mark + 1 < this.kept) throw damagedIndex(place, 'missing');
  }

  #keep(kept: number): void {
    this.kept = kept;
    this.firstEntry = indexOfNumber(this.#durable.terms, kept);
  }

  load(): ChannelView {
    const { hard, terms, first, last, newestNumber, configBlocks } = this.#durable;
    const indexMark = this.index.manifest.mark;
    return { hard, terms, first, last, newestNumber, configBlocks, indexMark };
  }

  /**
   * Durable entries in [low, high): at least one, then as many as fit `bytesMax` of blocks, up to
   * the first block that is elsewhere. Throws `BLOCK_ELSEWHERE` if that is the first one.
   */
  entries(low: Index, high: Index, bytesMax: number): StoredEntry[] {
    assert(low >= this.#durable.first && low < high, 'entries are read from within the log');
    assert(high <= this.#readableLast() + 1, 'only durable entries are read from the store');
    const entries: StoredEntry[] = [];
    let bytes = 0;
    for (let index = low; index < high; index = (index + 1) as Index) {
      const { term, kind, number } = this.#placeAt(index);
      if (number !== null && this.isElsewhere(number)) {
        if (entries.length > 0) break;
        throw blockElsewhere(this, number);
      }
      if (number !== null) bytes += neededNumber(this.#disk, this, number).length;
      if (entries.length > 0 && bytes > bytesMax) break;
      const block = number === null ? null : neededBlock(this.#disk, this, number);
      entries.push({ index, term, kind, number, block });
    }
    return entries;
  }

  /** Null outside [first, last]. */
  entryAt(index: Index): EntryPlace | null {
    const within = index >= this.#durable.first && index <= this.#readableLast();
    return within ? this.#placeAt(index) : null;
  }

  /**
   * Canonical bytes, null for a number that is not (or not durably) in the log. Throws
   * `BLOCK_ELSEWHERE` for those that have left this disk.
   */
  block(number: number): Uint8Array | null {
    return this.#isReadable(number) ? this.#bytesOf(number) : null;
  }

  #bytesOf(number: number): Uint8Array {
    if (this.isElsewhere(number)) throw blockElsewhere(this, number);
    return neededBlock(this.#disk, this, number);
  }

  /** Below `kept`, and neither a config block nor the one before a config block. */
  isElsewhere(number: number): boolean {
    return (
      number < this.kept &&
      !this.#durable.configBlocks.some(
        (config) => config.number === number || config.number === number + 1,
      )
    );
  }

  /**
   * The next 256 blocks leave this disk. The caller has read them back from every archive. `done`:
   * the new `kept` is on disk. Throws `RECORD_DAMAGED` if one of them has to be repaired first.
   */
  cut(done: () => void): void {
    const next = this.kept + CUT_BLOCKS;
    const root = this.tree.root(1, this.kept / CUT_BLOCKS);
    const fork = this.forkedAt();
    assert(this.#issuedKept.kept === this.kept, 'a cut is on disk before the next one begins');
    assert(next + CUT_BLOCKS <= this.committed + 1, 'the newest 256 committed blocks stay');
    assert(next <= this.index.manifest.mark + 1, 'blocks leave once their ids are in the index');
    assert(root !== null, 'blocks leave once the tree has their root');
    assert(fork === null || next <= fork, 'blocks of a fork stay as evidence');
    const hashes = this.tree.hashes(this.kept, next).map((hash, at) => {
      const number = this.kept + at;
      if (hash === null) neededNumber(this.#disk, this, number);
      assert(hash !== null, 'blocks leave once the tree has all their hashes');
      return { number, hash };
    });
    const old = this.tree.old.add(hashes);
    // Older releases can rebuild their index only from blocks that are still on this disk.
    const isInLegacyIndex = next <= this.#durable.legacyIndex.mark + 1;
    const format = isInLegacyIndex ? FORMAT_VERSION_CUT : FORMAT_VERSION_RUNS;
    const more = [...old.operations, ...this.#ports.requireFormat(format)];
    this.#writeKept({ ...this.#issuedKept, kept: next }, more, () => {
      old.written();
      this.#keep(next);
      this.removeOld();
      done();
    });
  }

  /** Removes records of old blocks, one small transaction after the other. */
  removeOld(): void {
    const { removed: from } = this.#issuedKept;
    if (this.#isRemoving || from === this.kept || !this.#ports.isCurrent(this)) return;
    this.#isRemoving = true;
    const removed = from + REMOVED_TOGETHER;
    this.#writeKept({ ...this.#issuedKept, removed }, this.#removals(from, removed), () => {
      this.#isRemoving = false;
      this.removeOld();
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
      if (!this.isElsewhere(number)) continue;
      keys.push(numberedKey(this.slot, TABLES.number, number));
      keys.push(numberedKey(this.slot, TABLES.block, number));
    }
    return keys.map((key) => ({ type: 'remove', key }));
  }

  #writeKept(record: KeptRecord, more: readonly DiskOperation[], done: () => void): void {
    this.#issuedKept = record;
    const operation = put(soleKey(this.slot, TABLES.kept), FORMS.kept, record);
    this.#disk.commit([...more, operation], done);
  }

  indexOfBlock(number: number): Index | null {
    if (!this.#isReadable(number)) return null;
    if (number < this.kept) return indexOfNumber(this.#durable.terms, number);
    return neededNumber(this.#disk, this, number).index;
  }

  /** Newest block number at or below a log index; null where the log does not reach. */
  numberAtIndex(index: Index): number | null {
    if (index < 1 || index > this.#readableLast()) return null;
    return this.#entryAt(index).newestNumber;
  }

  #entryAt(index: Index): LogRecord {
    if (index < this.firstEntry) return entryFrom(this.#durable, index);
    return neededLogRecord(this.#disk, this, index);
  }

  /** Finds a transaction by its id, in the blocks up to `load().indexMark`. */
  lookup(id: string): IndexedTransaction | null {
    const bytes = utf8(id);
    return this.index.find(bytes, 0, bytes.length);
  }

  /**
   * An older block that an archive did not have whole; null: no such block is known. 0 if the record
   * is damaged: looking for block 0 clears the doubt, or writes the record again.
   */
  get doubted(): number | null {
    const key = soleKey(this.slot, TABLES.doubted);
    const record = this.#disk.get(key);
    return record === undefined ? null : (openRecord(key, record, FORMS.doubted) ?? 0);
  }

  markDoubted(number: number | null, done: () => void): void {
    const key = soleKey(this.slot, TABLES.doubted);
    const operation: DiskOperation =
      number === null ? { type: 'remove', key } : put(key, FORMS.doubted, number);
    this.#disk.commit([operation], done);
  }

  /** The number that was last given to `markForked`; null if there is none. */
  forkedAt(): number | null {
    const key = numberedKey(this.slot, TABLES.fork, 0);
    return readRecord(this.#disk, this, key, FORMS.fork, 'fork');
  }

  /** Records durably that the channel has forked on this orderer from this block number on. */
  markForked(number: number, done: () => void): void {
    const key = numberedKey(this.slot, TABLES.fork, 0);
    this.#disk.commit([put(key, FORMS.fork, number)], done);
  }

  /**
   * Writes a damaged committed block again. The caller has proved that these are its bytes. Of a
   * block that is elsewhere, only the hash is written.
   */
  repairBlock(block: StoredBlock, done: () => void): void {
    const { hard, terms } = this.#durable;
    const { number, hash } = block;
    const index = indexOfNumber(terms, number);
    assert(index <= hard.commit, 'only a committed block is repaired');
    const isOld = number < this.kept && hash !== undefined;
    const old = this.tree.old.add(isOld ? [{ number, hash }] : []);
    const puts = this.isElsewhere(number) ? [] : putsForBlock(this.slot, block, index);
    this.#disk.commit([...old.operations, ...puts], () => {
      old.written();
      done();
    });
  }

  /** Writes the record of a committed entry again, which follows from terms and config blocks. */
  repairEntry(index: Index, done: () => void): void {
    assert(index <= this.#durable.hard.commit, 'only a committed entry is repaired');
    if (index < this.firstEntry) return done();
    const key = numberedKey(this.slot, TABLES.log, index);
    this.#disk.commit([put(key, FORMS.log, entryFrom(this.#durable, index))], done);
  }

  /**
   * Reads every committed record once, one in each step, so that damage is found while other members still
   * have the data. A page of the transaction index may change meanwhile, so only its checksum is checked.
   */
  *scrub(): Generator<ScrubStep, void> {
    const { committed } = this;
    const { commit } = this.#durable.hard;
    for (let index = 1 as Index; index <= commit; index = (index + 1) as Index) {
      yield stepOf(() => {
        this.#entryAt(index);
        return RECORD_BYTES;
      });
    }
    for (let number = 0; number <= committed; number += 1) {
      yield stepOf(() => this.#checkBlock(number));
    }
    for (const read of this.index.scrub()) yield stepOf(read);
  }

  /** Returns how many bytes it has read. */
  #checkBlock(number: number): number {
    const [hash] = number < this.kept ? this.tree.hashes(number, number + 1) : [];
    if (hash === null) throw damagedRecord(this, 'block', number, 'missing');
    return this.isElsewhere(number) ? 0 : neededBlock(this.#disk, this, number).length;
  }

  /** Number of the newest committed block on disk. */
  get committed(): number {
    const { hard, terms } = this.#durable;
    return numberOfIndex(terms, hard.commit);
  }

  /** Checks an update against all rules and returns its effects. Changes nothing. */
  prepare(update: ChannelUpdate): Prepared {
    const before = this.#issued;
    const after = advance(before, update, this.#numberAt);
    const removed = removedFrom(before, update);
    const stayingNumber =
      removed > before.last ? before.newestNumber : this.#issuedNumberAt((removed - 1) as Index);
    let operations = operationsFor(this.slot, before, after, update, stayingNumber);
    let index: IndexUpdate | null = null;
    if (update.index !== null) {
      const { roots = [], mark } = update.index;
      index = this.index.prepare(update.index);
      operations = operations.concat(index.operations, operationsForRoots(this.slot, roots, mark));
    }
    const readableLast = removed - 1;
    return { after, operations, readableLast, readableNumber: stayingNumber, update, index };
  }

  /** Called when the prepared update has been handed to the disk. */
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
      const number = numberIn(this.#pending[at]!, index);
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
    return (
      number >= 0 &&
      number <= this.#durable.newestNumber &&
      this.#pending.every(({ readableNumber }) => number <= readableNumber)
    );
  }

  #placeAt(index: Index): EntryPlace {
    const { term, kind, newestNumber } = this.#entryAt(index);
    return { index, term, kind, number: kind === 'noop' ? null : newestNumber };
  }
}

function stepOf(read: () => number): ScrubStep {
  try {
    return { bytes: read(), damage: null };
  } catch (error) {
    if (error instanceof StoreError) return { bytes: 0, damage: error };
    throw error;
  }
}

/** The newest block number at an entry of the update; null: the entry is not in it. */
function numberIn({ update, readableNumber }: Prepared, wanted: Index): number | null {
  let newest = readableNumber;
  for (const { index, block } of update.entries) {
    newest = block?.number ?? newest;
    if (index === wanted) return newest;
  }
  return null;
}
