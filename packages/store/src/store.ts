/**
 * The store of one orderer, which keeps all of its channels on one disk.
 *
 * The store has no clock, promises or source of randomness of its own. The disk invokes callbacks
 * in the order of the calls. Invariants:
 *
 * I1  Each call to `commit` (a *turn*) is one disk transaction, so the writes of several channels
 *     become durable together.
 * I2  Nothing is submitted to the disk until the whole turn has been validated.
 * I3  The directory number, which identifies this data in channel configurations, is generated when
 *     the store is created and never changes. An emptied directory gets a new number.
 * I4  A channel is either prepared or created, never both. One transaction changes its state.
 * I5  A channel that the orderer leaves and rejoins gets a new directory number, because its votes
 *     are lost. A channel whose record was damaged also gets a new number, because the old one is
 *     lost.
 * I6  Only `leaveChannel` discards blocks that the store has no other copy of. A damaged copy is
 *     deleted block by block as it is replaced (`replaced-copy.ts`).
 */

import { type Crypto, equalBytes, HASH_BYTES, readU32, toHex } from '@cairn/ledger';
import type { HardState, Index, MemberId, Term } from '@cairn/raft';
import { Announcements } from './announcements.ts';
import { type ChannelStore, StoredChannel } from './channel/channel-store.ts';
import { removalsIn } from './channel/clearing.ts';
import { IndexMaintenance } from './channel/index-maintenance.ts';
import { buildDiskOperations } from './channel/operations.ts';
import { NO_LEGACY_INDEX } from './compat/id-table.ts';
import { type Disk, type DiskOperation, operationsOf, remove } from './disk.ts';
import { assert, isDamage, StoreError, storeMissing } from './errors.ts';
import {
  currentFormatView,
  putChannel,
  putStore,
  readCatalog,
  readStoreRecord,
} from './format/catalog.ts';
import {
  growthKey,
  preparedKey,
  preparedNameOf,
  preparedRange,
  removedKey,
  scrubKey,
  slotRange,
  TABLES,
  withdrawnKey,
  withdrawnRange,
} from './format/keys.ts';
import {
  hasRecords,
  lastIntactNumber,
  readAllIn,
  readChannelState,
  readFork,
  requireBlock,
} from './format/reading.ts';
import {
  CODECS,
  FORMAT_VERSION,
  open,
  put,
  readIntact,
  type StoreRecord,
} from './format/records.ts';
import { type ScrubPosition, scrubPositionCodec } from './format/scrub-position.ts';
import { FILTER_CACHE_BYTES, FilterBudget } from './id-index/filters.ts';
import { HASH_KEY_BYTES } from './id-index/hash.ts';
import type { IndexResources } from './id-index/id-index.ts';
import { PeerStarts } from './peer-starts.ts';
import { type KeepBlocks, ReplacedCopy } from './recovery/replaced-copy.ts';
import { rebuiltState } from './recovery/state-rebuild.ts';
import type {
  CatalogEntry,
  ChannelIdentity,
  ChannelState,
  ChannelToCreate,
  ChannelUpdate,
  GrowthRecord,
} from './types.ts';

/**
 * A placeholder for the id of a channel that the orderer has left, if the channel's record was
 * damaged. The real id is unknown, so the placeholder could stand for any channel.
 */
const UNKNOWN_ID = new Uint8Array(HASH_BYTES);

const KEEP_DAMAGED_COPY = 'a damaged copy must be kept until all of its blocks are replaced';

export interface StoreOptions {
  /**
   * Generates the number that identifies a new data directory (see `deriveDirectoryId`). If null,
   * opening a missing store throws `STORE_MISSING`.
   */
  readonly directory: (() => number) | null;
  /**
   * Returns random bytes for the secret hash key of an id index. Defaults to zeros, which is
   * sufficient for read-only use.
   */
  readonly randomBytes?: (length: number) => Uint8Array;
  /** The memory for the Bloom filters of all channels. */
  readonly filterCacheBytes?: number;
  /** While this returns true, large merges and migrations of the id indexes are paused. */
  readonly isSpaceLow?: () => boolean;
}

export interface ChannelWrite extends ChannelUpdate {
  readonly channel: ChannelStore;
}

export class Store {
  readonly peerStarts: PeerStarts;
  readonly announcements: Announcements;
  readonly #disk: Disk;
  readonly #catalogEntries: CatalogEntry[];
  readonly #channels: StoredChannel[] = [];
  /** Channels that this process is creating and that are not durable yet. */
  readonly #creating = new Set<CatalogEntry>();
  /** Channels whose genesis block is durable but that have not been created yet, by name. */
  readonly #prepared: Map<string, ChannelToCreate>;
  readonly #preparing = new Set<string>();
  readonly #withdrawnSlots: Set<number>;
  readonly #left: CatalogEntry[] = [];
  /** The damaged copies that still have records, keyed by their entry in `#left`. */
  readonly #replaced = new Map<CatalogEntry, ReplacedCopy>();
  readonly #indexResources: IndexResources;
  readonly #maintenance: IndexMaintenance;
  /**
   * The new identity (directory number) shared by the channels that this orderer has rejoined, or
   * null if none has been generated yet.
   */
  #rejoinDirectory: number | null = null;
  readonly #newDirectory: () => number;
  #isClosed = false;
  /**
   * Whether this store deletes obsolete records. True in a running orderer, and false when the data
   * is only being read.
   */
  #isClearing = false;
  #record: StoreRecord;
  /** True if the disk was empty when opened. The new store is durable before any later write. */
  readonly created: boolean;

  /**
   * One error for each channel whose name and id cannot be read. The number in the error's details
   * is the channel's slot (its key prefix).
   */
  #unreadable: readonly StoreError[];

  private constructor(disk: Disk, options: StoreOptions) {
    this.#disk = disk;
    this.#newDirectory = () => generateDirectory(options);
    const found = readStoreRecord(disk);
    this.created = found === null;
    this.#record = found ?? newStoreRecord(this.#newDirectory());
    if (this.created) disk.commit([putStore(this.#record)], () => {});
    const { randomBytes = (length) => new Uint8Array(length) } = options;
    this.#indexResources = {
      filterBudget: new FilterBudget(options.filterCacheBytes ?? FILTER_CACHE_BYTES),
      isSpaceLow: options.isSpaceLow ?? (() => false),
      newHashKey: () => randomBytes(HASH_KEY_BYTES),
    };
    this.#maintenance = new IndexMaintenance(this.#indexResources.filterBudget, (version) => {
      const operations = this.#requireFormat(version);
      if (operations.length > 0) disk.commit(operations, () => {});
    });
    this.peerStarts = new PeerStarts(disk);
    this.announcements = new Announcements(disk);
    const { catalogEntries, left, unreadable } = readCatalog(disk, this.#record);
    this.#catalogEntries = catalogEntries;
    for (const catalogEntry of left) this.#addLeft(catalogEntry);
    this.#unreadable = unreadable;
    this.#prepared = readAllPrepared(disk);
    this.#withdrawnSlots = new Set(
      readAllIn(disk, withdrawnRange()).map(({ key }) => readU32(key, 1)),
    );
  }

  /** Throws a `StoreError` if the store is unusable. A damaged channel is reported by `channel`. */
  static open(disk: Disk, options: StoreOptions): Store {
    return new Store(options.directory === null ? currentFormatView(disk) : disk, options);
  }

  get directory(): number {
    return this.#record.directory;
  }

  get unreadable(): readonly StoreError[] {
    return this.#unreadable;
  }

  /**
   * Rewrites damaged channel records. `identify` returns the name and id in a genesis block. A
   * channel whose genesis block is damaged too stays unreadable, and its records are kept.
   */
  repairChannelRecords(identify: (genesis: Uint8Array) => ChannelIdentity): void {
    this.#unreadable = this.#unreadable.filter(({ details }) => {
      const slot = details.number!;
      const unknown = { slot, directory: this.#newDirectory(), name: '', channelId: UNKNOWN_ID };
      try {
        const isEmpty = !hasRecords(this.#disk, slotRange(slot));
        const identity = isEmpty ? {} : identify(requireBlock(this.#disk, unknown, 0));
        const catalogEntry = { ...unknown, ...identity };
        const isLeft =
          isEmpty || this.#catalogEntries.some(({ name }) => name === catalogEntry.name);
        const isReplaced = isLeft && !isEmpty;
        if (isLeft) this.#addLeft({ ...catalogEntry, isReplaced });
        else this.#catalogEntries.push(catalogEntry);
        this.#disk.commit([putChannel({ ...catalogEntry, isReplaced }, isLeft)], () => {});
        return false;
      } catch (error) {
        if (isDamage(error)) return true;
        throw error;
      }
    });
  }

  /** Increases the start counter, and passes the new value to `done` once it is durable. */
  countStarts(by: number, done: (starts: number) => void): void {
    const record = { ...this.#record, starts: this.#record.starts + by };
    this.#record = record;
    this.#disk.commit([putStore(record)], () => done(record.starts));
  }

  channels(): readonly CatalogEntry[] {
    return this.#catalogEntries.filter((catalogEntry) => !this.#creating.has(catalogEntry));
  }

  #catalogEntryOf(channelId: Uint8Array): CatalogEntry | undefined {
    return this.channels().find((catalogEntry) => equalBytes(catalogEntry.channelId, channelId));
  }

  left(): readonly CatalogEntry[] {
    return this.#left;
  }

  hasLeft(channelId: Uint8Array): boolean {
    return this.#left.some((catalogEntry) => equalBytes(catalogEntry.channelId, channelId));
  }

  /** Unlike `hasLeft`, which is also true for a former member, this proves that the ledger ended. */
  isRemoved(channelId: Uint8Array): boolean {
    return readIntact(this.#disk, removedKey(channelId), CODECS.removed) !== null;
  }

  /** Returns whether an old copy of the channel is waiting to be replaced by a new one. */
  isReplacing(channelId: Uint8Array): boolean {
    return [...this.#replaced.keys()].some((catalogEntry) =>
      equalBytes(catalogEntry.channelId, channelId),
    );
  }

  /** Returns whether a forked copy of the channel still has blocks that are not saved elsewhere. */
  isReplacingFork(name: string): boolean {
    return [...this.#replaced.keys()].some((each) => each.name === name && this.isForked(each));
  }

  /** Returns whether a fork is recorded for the channel, even if it is too damaged to open. */
  isForked({ slot }: CatalogEntry): boolean {
    return readFork(this.#disk, slot) !== null;
  }

  isWithdrawn({ slot }: CatalogEntry): boolean {
    return this.#withdrawnSlots.has(slot);
  }

  /** Records whether a closed channel must stay closed. Its blocks and votes are kept. */
  setWithdrawn({ slot }: CatalogEntry, isWithdrawn: boolean, done: () => void): void {
    const key = withdrawnKey(slot);
    this.#maintenance.closeIndexOf(this.#channels[slot]);
    this.#disk.commit([isWithdrawn ? put(key, CODECS.withdrawn, {}) : remove(key)], () => {
      delete this.#channels[slot];
      if (isWithdrawn) this.#withdrawnSlots.add(slot);
      else this.#withdrawnSlots.delete(slot);
      done();
    });
  }

  /** Returns the height of the longest copy of a channel in this store, even if it is damaged. */
  storedHeight(name: string): number {
    const copies = [...this.channels(), ...this.#replaced.keys()].filter((it) => it.name === name);
    const newest = copies.map(({ slot }) => lastIntactNumber(this.#disk, slot, TABLES.number));
    return 1 + Math.max(-1, ...newest);
  }

  /**
   * Marks a channel as left at an administrator's request, and calls `done` once that is durable.
   * The records of all its copies are deleted in the background. The caller must stop using the
   * channel. `isRemoved` records that this copy held the committed block that removes the channel.
   */
  leaveChannel(channelId: Uint8Array, done: () => void, { isRemoved = false } = {}): void {
    for (const catalogEntry of [...this.#replaced.keys()]) {
      if (equalBytes(catalogEntry.channelId, channelId)) this.#discard(catalogEntry);
    }
    const tombstone = isRemoved ? [put(removedKey(channelId), CODECS.removed, {})] : [];
    this.#leave(channelId, false, done, tombstone);
  }

  /** Like `leaveChannel`, but keeps every block until `clearReplaced` finds it in a new copy. */
  replaceChannel(channelId: Uint8Array, done: () => void): void {
    this.#leave(channelId, true, done);
  }

  #leave(
    channelId: Uint8Array,
    isReplaced: boolean,
    done: () => void,
    more: DiskOperation[] = [],
  ): void {
    const catalogEntry = this.#catalogEntryOf(channelId);
    assert(catalogEntry !== undefined, 'a channel must be durable before it is left');
    this.#maintenance.closeIndexOf(this.#channels[catalogEntry.slot]);
    this.#disk.commit([putChannel({ ...catalogEntry, isReplaced }, true), ...more], () => {
      this.#catalogEntries.splice(this.#catalogEntries.indexOf(catalogEntry), 1);
      delete this.#channels[catalogEntry.slot];
      this.#addLeft(isReplaced ? { ...catalogEntry, isReplaced } : catalogEntry);
      if (!isReplaced) this.#clear(catalogEntry.slot);
      done();
    });
  }

  #addLeft(catalogEntry: CatalogEntry): void {
    this.#left.push(catalogEntry);
    if (catalogEntry.isReplaced)
      this.#replaced.set(catalogEntry, new ReplacedCopy(this.#disk, catalogEntry.slot));
  }

  #discard(catalogEntry: CatalogEntry): void {
    this.#replaced.delete(catalogEntry);
    const record = { ...catalogEntry, isReplaced: false };
    this.#left[this.#left.indexOf(catalogEntry)] = record;
    this.#disk.commit([putChannel(record, true)], () => this.#clear(catalogEntry.slot));
  }

  /**
   * Deletes the blocks of old copies that open channels have replaced by now. If `keep` throws,
   * `failed` receives the error, and that copy stays until the next start.
   */
  clearReplaced(keep: KeepBlocks, failed: (channel: string, error: unknown) => void): void {
    for (const [catalogEntry, old] of this.#replaced) {
      const copy = this.#channels[this.#catalogEntryOf(catalogEntry.channelId)?.slot ?? -1];
      if (this.#isClosed || old.isBusy || copy === undefined) continue;
      try {
        const removals = old.nextRemovals(copy, keep);
        if (removals === null) {
          assert(!old.hasBlocks, KEEP_DAMAGED_COPY);
          this.#discard(catalogEntry);
        } else if (removals.length > 0) {
          old.isBusy = true;
          this.#disk.commit(removals, () => {
            old.isBusy = false;
            this.clearReplaced(keep, failed);
          });
        }
      } catch (error) {
        // A damaged block in the new copy may still be repaired.
        if (isDamage(error)) continue;
        old.isBusy = true;
        failed(catalogEntry.name, error);
      }
    }
  }

  /**
   * Rebuilds the damaged Raft state of a channel from its blocks, under a new identity. Returns
   * false, and never calls `done`, if the state is intact or cannot be derived.
   */
  rebuildState(channelId: Uint8Array, crypto: Crypto, done: () => void): boolean {
    const operations = rebuiltState(this.#disk, this.#catalogEntryOf(channelId)!, crypto);
    if (operations !== null) this.renumberChannel(channelId, done, operations);
    return operations !== null;
  }

  /**
   * Gives a channel's data a new identity (directory number), because the data is missing votes or
   * acknowledgements that were sent under the current one. The blocks are kept. The caller must not
   * read or write the channel until `done` is called. `more` is written in the same transaction.
   */
  renumberChannel(channelId: Uint8Array, done: () => void, more: DiskOperation[] = []): void {
    const catalogEntry = this.#catalogEntryOf(channelId);
    assert(catalogEntry !== undefined, 'a channel must be durable before it is renumbered');
    const renumbered = {
      ...catalogEntry,
      directory: this.#directoryFor(channelId, [catalogEntry]),
    };
    this.#maintenance.closeIndexOf(this.#channels[catalogEntry.slot]);
    this.#disk.commit([putChannel(renumbered, false), ...more], () => {
      this.#catalogEntries[this.#catalogEntries.indexOf(catalogEntry)] = renumbered;
      delete this.#channels[catalogEntry.slot];
      done();
    });
  }

  /**
   * Resumes deletions that a restart interrupted: the records of channels that the orderer has
   * left, and the pruned blocks of any channel that is opened after this call.
   */
  resumeDeletions(): void {
    this.#isClearing = true;
    for (const { slot, isReplaced } of this.#left) if (!isReplaced) this.#clear(slot);
  }

  /**
   * Deletes in a series of small transactions, so that other channels' writes are barely delayed.
   * Damaged pages can make a record impossible to read or delete. The deletion then stops until the
   * next start: nothing reads these records, so they only occupy space.
   */
  #clear(slot: number, deletedKey: Uint8Array = new Uint8Array(0)): void {
    if (this.#isClosed) return;
    const isKept = [...this.#replaced.keys()].some((catalogEntry) => catalogEntry.slot === slot);
    assert(!isKept, KEEP_DAMAGED_COPY);
    try {
      const operations = removalsIn(this.#disk, slot);
      const key = operations[0]?.key;
      if (key === undefined || equalBytes(key, deletedKey)) return;
      this.#disk.commit(operations, () => this.#clear(slot, key));
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
    }
  }

  /** Stops background deletion, so that the disk can be closed. */
  close(): void {
    this.#isClosed = true;
  }

  prepared(): ReadonlyMap<string, ChannelToCreate> {
    return this.#prepared;
  }

  /**
   * Stores the genesis block of a channel that will be created later, replacing any prepared
   * channel of the same name.
   */
  prepareChannel(channel: ChannelToCreate, done: () => void): void {
    // A channel whose name is unreadable might be the one being created. Creating it again would
    // start a second history.
    if (this.#unreadable.length > 0) throw this.#unreadable[0];
    this.#checkNew(channel);
    const { name } = channel;
    this.#preparing.add(name);
    this.#disk.commit([put(preparedKey(name), CODECS.prepared, channel)], () => {
      this.#preparing.delete(name);
      this.#prepared.set(name, channel);
      done();
    });
  }

  /** Deletes the genesis block of a channel that was prepared but not created. */
  discardPrepared(name: string, done: () => void): void {
    this.#disk.commit([{ type: 'remove', key: preparedKey(name) }], () => {
      this.#prepared.delete(name);
      done();
    });
  }

  /**
   * Opens a channel. Throws `CHANNEL_UNKNOWN`, or `RECORD_DAMAGED` if a required record is damaged.
   */
  channel(channelId: Uint8Array): ChannelStore {
    const catalogEntry = this.#catalogEntryOf(channelId);
    if (catalogEntry === undefined) {
      if (this.#unreadable.length > 0) throw this.#unreadable[0];
      const message = `The store has no channel with the id ${toHex(channelId)}.`;
      throw new StoreError('CHANNEL_UNKNOWN', message);
    }
    return (
      this.#channels[catalogEntry.slot] ??
      this.#open(catalogEntry, readChannelState(this.#disk, catalogEntry))
    );
  }

  /** Commits the genesis block, which the caller must have verified, at log index 1 in term 1. */
  createChannel(channel: ChannelToCreate, done: (created: ChannelStore) => void): void {
    this.#checkNew(channel);
    const { name, channelId, genesis } = channel;
    const catalogEntry = {
      name,
      channelId: Uint8Array.from(channelId),
      slot: this.#record.channelCount,
      directory: this.#mayHaveHeld(name) ? this.#newDirectory() : this.#directoryFor(channelId),
    };
    const record = { ...this.#record, channelCount: catalogEntry.slot + 1 };
    const state = stateAfterGenesis();
    this.#catalogEntries.push(catalogEntry);
    this.#creating.add(catalogEntry);
    this.#record = record;
    const operations = [
      putStore(record),
      putChannel(catalogEntry, false),
      ...buildDiskOperations(catalogEntry.slot, null, state, genesisUpdate(genesis), -1),
      ...(this.#prepared.has(name) ? [remove(preparedKey(name))] : []),
      ...this.announcements.removalsFor(channelId),
    ];
    this.#disk.commit(operations, () => {
      this.#creating.delete(catalogEntry);
      this.#prepared.delete(name);
      done(this.#open(catalogEntry, state));
    });
  }

  /**
   * Returns whether this directory might have held a channel before without that being known,
   * because a record is damaged.
   */
  #mayHaveHeld(name: string): boolean {
    if (this.#prepared.has(name)) return false;
    return this.#unreadable.length > 0 || this.hasLeft(UNKNOWN_ID);
  }

  /**
   * Chooses the directory number for a channel according to invariant I5. Rejoined channels share
   * one new number if possible.
   */
  #directoryFor(channelId: Uint8Array, held: readonly CatalogEntry[] = []): number {
    const used = [
      ...held,
      ...this.#left.filter((catalogEntry) => equalBytes(catalogEntry.channelId, channelId)),
    ];
    if (used.length === 0) return this.#record.directory;
    const isTaken = used.some(({ directory }) => directory === this.#rejoinDirectory);
    if (this.#rejoinDirectory === null || isTaken) this.#rejoinDirectory = this.#newDirectory();
    return this.#rejoinDirectory;
  }

  /**
   * Writes a set of updates, at most one per channel, in one disk transaction. Calls `done` when
   * the transaction is durable, after the `done` of every earlier call. If an update violates an
   * invariant, throws `RULE_BROKEN` before anything is written.
   */
  commit(turn: readonly ChannelWrite[], done: () => void): void {
    const channels = turn.map(({ channel }) => this.#requireOpen(channel));
    assert(new Set(channels).size === turn.length, 'a channel may be written only once per turn');
    const prepared = turn.map((update, at) => channels[at]!.prepare(update));
    prepared.forEach((update, at) => void channels[at]!.issue(update));
    const persisted = (): void => {
      channels.forEach((channel, at) => {
        channel.persisted();
        if (prepared[at]!.index !== null) this.#maintenance.schedule(channel);
      });
      done();
    };
    const changesVote = prepared.some((update) => update.changesVote);
    this.#disk.commit(operationsOf(prepared), persisted, { changesVote });
  }

  /**
   * Does one bounded step of background work on one id index. The caller sets the pace. `report`
   * receives any error or damage that the work encounters.
   */
  maintainIndexes(report: (channel: ChannelStore, error: unknown) => void): void {
    if (!this.#isClosed) this.#maintenance.step(report);
  }

  /** Validates a write without applying it, and throws the error that `commit` would throw. */
  check(write: ChannelWrite): void {
    this.#requireOpen(write.channel).prepare(write);
  }

  /**
   * Returns null if the record is missing or damaged. The record is only an estimate, so counting
   * simply restarts.
   */
  growth(): GrowthRecord | null {
    return readIntact(this.#disk, growthKey(), CODECS.growth);
  }

  storeGrowth(record: GrowthRecord): void {
    this.#disk.commit([put(growthKey(), CODECS.growth, record)], () => {});
  }

  /** Returns null if the record is missing or damaged, in which case the scrub starts over. */
  scrubPosition(): (ScrubPosition & { readonly channel: string }) | null {
    return readIntact(this.#disk, scrubKey(), scrubPositionCodec);
  }

  storeScrubPosition(channel: string, position: ScrubPosition): void {
    this.#disk.commit(
      [put(scrubKey(), scrubPositionCodec, { id: '', ...position, channel })],
      () => {},
    );
  }

  #requireOpen(channel: ChannelStore): StoredChannel {
    const own = this.#channels[channel.slot];
    assert(own === channel, 'a write must be for an open channel of this store');
    return own;
  }

  #open(catalogEntry: CatalogEntry, state: ChannelState): StoredChannel {
    const channel = new StoredChannel(this.#disk, catalogEntry, state, {
      ...this.#indexResources,
      requireFormat: (version) => this.#requireFormat(version),
      isCurrent: (own) => !this.#isClosed && this.#channels[catalogEntry.slot] === own,
      maintainIndex: (own) => this.#maintenance.schedule(own),
    });
    this.#channels[catalogEntry.slot] = channel;
    this.#maintenance.schedule(channel);
    if (this.#isClearing) channel.deletePruned();
    return channel;
  }

  #requireFormat(formatVersion: number): DiskOperation[] {
    if (this.#record.formatVersion >= formatVersion) return [];
    this.#record = { ...this.#record, formatVersion };
    return [putStore(this.#record)];
  }

  #checkNew({ name, channelId }: ChannelToCreate): void {
    const isPreparing = this.#preparing.has(name);
    assert(!isPreparing, 'a channel must not be prepared or created while it is being prepared');
    assert(channelId.length === HASH_BYTES, 'a channel id has 32 bytes');
    assert(/^[\x21-\x7e]{1,255}$/.test(name), 'a channel name is 1 to 255 printable characters');
    const existing = this.#catalogEntries.find(
      (catalogEntry) => catalogEntry.name === name || equalBytes(catalogEntry.channelId, channelId),
    );
    if (existing === undefined) return;
    throw new StoreError(
      'CHANNEL_EXISTS',
      `The store already has channel ${existing.name} with the id ${toHex(existing.channelId)}.`,
      { channel: existing.name },
    );
  }
}

/** Skips damaged records. That is safe, because a prepared channel has neither votes nor a log. */
function readAllPrepared(disk: Disk): Map<string, ChannelToCreate> {
  const prepared = new Map<string, ChannelToCreate>();
  for (const { key, value } of readAllIn(disk, preparedRange())) {
    const name = preparedNameOf(key);
    const channel = open(key, value, CODECS.prepared);
    if (channel !== null) prepared.set(name, { name, ...channel });
  }
  return prepared;
}

function newStoreRecord(directory: number): StoreRecord {
  return { formatVersion: FORMAT_VERSION, directory, channelCount: 0, starts: 0 };
}

function generateDirectory({ directory }: StoreOptions): number {
  if (directory === null) throw storeMissing();
  const number = directory();
  assert(Number.isSafeInteger(number) && number > 0, 'a directory number is a positive integer');
  return number;
}

/**
 * Derives the number that identifies a data directory from eight random bytes. The number is below
 * 2^53, so it is safe in JSON.
 */
export function deriveDirectoryId(random: Uint8Array): number {
  return (readU32(random, 0) % 2 ** 21) * 2 ** 32 + readU32(random, 4) || 1;
}

const GENESIS_INDEX = 1 as Index;
const GENESIS_TERM = 1 as Term;
const GENESIS_HARD_STATE: HardState = {
  term: GENESIS_TERM,
  vote: 0 as MemberId,
  commit: GENESIS_INDEX,
};

/**
 * Every member starts with the genesis block committed at index 1, term 1. The log begins after it.
 */
function stateAfterGenesis(): ChannelState {
  return {
    hard: GENESIS_HARD_STATE,
    terms: [{ first: GENESIS_INDEX, term: GENESIS_TERM }],
    first: (GENESIS_INDEX + 1) as Index,
    last: GENESIS_INDEX,
    newestNumber: 0,
    configBlocks: [{ number: 0, index: GENESIS_INDEX }],
    legacyIndex: NO_LEGACY_INDEX,
  };
}

function genesisUpdate(genesis: Uint8Array): ChannelUpdate {
  const position = { index: GENESIS_INDEX, term: GENESIS_TERM };
  const entry = { ...position, kind: 'config', block: { number: 0, bytes: genesis } } as const;
  return { hard: GENESIS_HARD_STATE, truncateFrom: 0 as Index, entries: [entry], index: null };
}
