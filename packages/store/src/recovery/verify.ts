/**
 * Reads and verifies all records in a stopped orderer's store, continuing past any damage. The
 * caller verifies the hash chain, roots and signatures of the blocks that it receives.
 */

import { readU64 } from '@cairn/ledger';
import type { Index } from '@cairn/raft';
import { deriveLogRecord } from '../channel/block-log-index.ts';
import { NO_WRITES, StoredChannel } from '../channel/channel-store.ts';
import { PRUNE_BATCH_BLOCKS } from '../channel/stored-tree.ts';
import { FIRST_FORMAT } from '../compat/first-release-format.ts';
import type { Disk, DiskRecord } from '../disk.ts';
import { damagedRecord, StoreError } from '../errors.ts';
import { currentFormatView, readCatalog, requireStoreRecord } from '../format/catalog.ts';
import { KEY_SUFFIX_OFFSET, SUBTREE_WIDTH, subtreeOf, TABLES } from '../format/keys.ts';
import { readChannelState, recordsIn, requireLogRecord } from '../format/reading.ts';
import { CODECS, hasValidChecksum, type LogRecord, open } from '../format/records.ts';
import { verifyIndex } from '../id-index/verify.ts';
import type { CatalogEntry, ChannelState, ChannelView, SubtreeRoot } from '../types.ts';

export type StoreFinding =
  | { readonly type: 'store'; readonly formatVersion: number; readonly directory: number }
  | ({ readonly channel: CatalogEntry } & ChannelFinding)
  | { readonly type: 'damage'; readonly error: StoreError };

type ChannelFinding =
  | { readonly type: 'channel'; readonly view: ChannelView }
  | {
      readonly type: 'block';
      readonly number: number;
      readonly index: Index;
      readonly bytes: Uint8Array;
      /** The hash stored for the Merkle tree, or null if an older release wrote the block. */
      readonly hash: Uint8Array | null;
    }
  /** The block has been pruned. */
  | { readonly type: 'elsewhere'; readonly number: number; readonly hash: Uint8Array }
  | { readonly type: 'log' | 'index'; readonly records: number }
  | ({ readonly type: 'subtree' } & SubtreeRoot)
  | { readonly type: 'handover'; readonly number: number; readonly text: Uint8Array };

/**
 * Throws the same errors as `Store.open`, because no channel can be found without the store's
 * metadata.
 */
export function* verifyStore(
  given: Disk,
  { skipsIndexes = false } = {},
): Generator<StoreFinding, void> {
  const disk = currentFormatView(given);
  const store = requireStoreRecord(disk);
  const { directory } = store;
  const formatVersion = disk === given ? store.formatVersion : FIRST_FORMAT;
  yield { type: 'store', formatVersion, directory };
  const { catalogEntries, unreadable } = readCatalog(disk, store);
  for (const error of unreadable) yield { type: 'damage', error };
  for (const channel of catalogEntries) yield* verifyChannel(disk, channel, skipsIndexes);
}

function* verifyChannel(
  disk: Disk,
  channel: CatalogEntry,
  skipsIndex: boolean,
): Generator<StoreFinding, void> {
  const opened = attempt(() => {
    const state = readChannelState(disk, channel);
    return { state, stored: new StoredChannel(disk, channel, state, NO_WRITES) };
  });
  if (opened instanceof StoreError) {
    yield { type: 'damage', error: opened };
    return;
  }
  const { state, stored } = opened;
  yield { type: 'channel', channel, view: stored.load() };
  for (let first = 0; first < stored.kept; first += PRUNE_BATCH_BLOCKS) {
    const hashes = attempt(() => stored.tree.hashes(first, first + PRUNE_BATCH_BLOCKS));
    for (let number = first; number < first + PRUNE_BATCH_BLOCKS; number += 1) {
      const hash = hashes instanceof StoreError ? null : hashes[number - first];
      if (hash && stored.isPruned(number)) yield { type: 'elsewhere', channel, number, hash };
      else yield runCheck(() => verifiedBlock(stored, channel, number));
    }
  }
  for (let number = stored.kept; number <= state.newestNumber; number += 1) {
    yield runCheck(() => verifiedBlock(stored, channel, number));
  }
  yield runCheck(() => {
    verifyLog(disk, channel, state, stored.firstEntry);
    return { type: 'log', channel, records: state.last - state.first + 1 };
  });
  const countIds = () => verifyIndex(disk, channel, stored.index);
  if (!skipsIndex) yield runCheck(() => ({ type: 'index', channel, records: countIds() }));
  for (const record of recordsIn(disk, channel, TABLES.subtree)) {
    yield runCheck(() => readIntactSubtree(channel, record));
  }
  // The orderer verifies inner nodes whenever it uses them, so only their checksums matter here.
  for (const { key, value } of recordsIn(disk, channel, TABLES.innerNodes)) {
    if (hasValidChecksum(key, value)) continue;
    const error = recoverableDamageError(channel, `record of inner nodes for ${blocksUnder(key)}`);
    yield { type: 'damage', error };
  }
  for (const record of recordsIn(disk, channel, TABLES.handover)) {
    yield runCheck(() => readIntactHandover(channel, record));
  }
}

function runCheck(check: () => StoreFinding): StoreFinding {
  const result = attempt(check);
  return result instanceof StoreError ? { type: 'damage', error: result } : result;
}

export function attempt<Result>(read: () => Result): Result | StoreError {
  try {
    return read();
  } catch (error) {
    if (error instanceof StoreError) return error;
    return new StoreError('DATA_FILE_DAMAGED', `LMDB: ${(error as Error).message}.`, {}, error);
  }
}

function verifiedBlock(stored: StoredChannel, channel: CatalogEntry, number: number): StoreFinding {
  const [hash = null] = stored.tree.hashes(number, number + 1);
  if (hash === null && number < stored.kept) {
    throw damagedRecord(channel, 'block', number, 'missing');
  }
  if (stored.isPruned(number)) return { type: 'elsewhere', channel, number, hash: hash! };
  const index = stored.indexOfBlock(number)!;
  const bytes = stored.block(number)!;
  const isOwn = stored.numberAtIndex(index) === number;
  if (!isOwn || (number > 0 && stored.entryAt(index)?.number !== number)) {
    throw damagedRecord(channel, 'block', number, 'contradiction');
  }
  return { type: 'block', channel, number, index, bytes, hash };
}

/** Entries before `firstEntry` have no record. The genesis entry was read with its block. */
function verifyLog(
  disk: Disk,
  channel: CatalogEntry,
  state: ChannelState,
  firstEntry: Index,
): void {
  const from = Math.max(firstEntry, state.first) as Index;
  let before = deriveLogRecord(state, (from - 1) as Index);
  for (let index = from; index <= state.last; index = (index + 1) as Index) {
    const entry = requireLogRecord(disk, channel, index);
    if (!follows(before, entry)) throw damagedRecord(channel, 'entry', index, 'contradiction');
    before = entry;
  }
}

function follows(before: LogRecord, entry: LogRecord): boolean {
  const step = entry.kind === 'noop' ? 0 : 1;
  return entry.term >= before.term && entry.newestNumber === before.newestNumber + step;
}

function blocksUnder(subtreeKey: Uint8Array): string {
  const { level, index } = subtreeOf(subtreeKey);
  const width = SUBTREE_WIDTH ** level;
  return `blocks ${index * width} to ${(index + 1) * width - 1}`;
}

function readIntactSubtree(channel: CatalogEntry, { key, value }: DiskRecord): StoreFinding {
  const root = open(key, value, CODECS.subtree);
  if (root === null) throw recoverableDamageError(channel, `root of ${blocksUnder(key)}`);
  return { type: 'subtree', channel, ...subtreeOf(key), root };
}

function readIntactHandover(channel: CatalogEntry, { key, value }: DiskRecord): StoreFinding {
  const number = readU64(key, KEY_SUFFIX_OFFSET);
  const text = open(key, value, CODECS.handover);
  if (text === null) throw recoverableDamageError(channel, `handover of block ${number}`);
  return { type: 'handover', channel, number, text };
}

/**
 * Returns the error for a damaged record that can be derived from the blocks or fetched from peers.
 */
const recoverableDamageError = ({ name }: CatalogEntry, record: string): StoreError =>
  new StoreError(
    'RECORD_DAMAGED',
    `Stored data of channel ${name} is damaged: the ${record} does not match its checksum. ` +
      'The orderer replaces it while it runs.',
    { channel: name, record },
  );
