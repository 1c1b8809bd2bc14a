/**
 * Migrates store format 1, which release 0.1 wrote, to the current format. This module is pure.
 *
 * Blocks, the log, terms and the id index are encoded identically in both. These records change:
 *
 *   store          the directory's eight random bytes are replaced by a directory number
 *   channel        gains the directory number
 *   channel state  loses the snapshot fields, which were never used
 *   table I        is deleted; it identified other members' directories by their random bytes
 *
 * I1  The migration is one disk transaction, and keeps each old record under `preMigrationKey`.
 * I2  A channel's data gets the directory number that its configuration implies (`directoryOfKey`),
 *     and thus keeps its vote, only if it has a log. A last index of 1 means that the data was
 *     lost, including earlier votes and acknowledgements, so the channel gets a number that appears
 *     in no configuration.
 * I3  A damaged record is left unchanged, and is detected when it is read.
 */
import { HASH_BYTES } from '@cairn/ledger';
import { type Disk, type DiskOperation, remove } from '../disk.ts';
import { assert, StoreError } from '../errors.ts';
import {
  channelKey,
  preMigrationKey,
  singletonKey,
  storeKey,
  TABLES,
  tableRange,
} from '../format/keys.ts';
import { readAllIn } from '../format/reading.ts';
import {
  bytes,
  CODECS,
  type Codec,
  FORMAT_VERSION,
  fields,
  put,
  readIntact,
  type StateRecord,
  stateRest,
  stateStart,
  text,
  u32,
  u64,
} from '../format/records.ts';

export const FIRST_FORMAT = 1;

/** Table `I` of format 1. */
const MEMBER_DIRECTORIES_TABLE = 0x49;
const GENESIS_INDEX = 1;

/** The channel state record of format 1, including its snapshot fields. */
export const firstState = fields({
  ...stateStart,
  snapshotIndex: u64(),
  snapshotTerm: u64(),
  ...stateRest,
  adoptedBlocks: u32,
});

const firstStore = fields({ formatVersion: u32, directory: bytes(8), channelCount: u32 });
const firstChannel = fields({ channelId: bytes(HASH_BYTES), name: text });

export const isFirstFormat = (disk: Disk): boolean =>
  readIntact(disk, storeKey(), u32) === FIRST_FORMAT;

export interface DirectoryNumbers {
  /** The number by which existing channel configurations identify this orderer's data directory. */
  readonly known: number;
  /** A data directory number that no configuration lists, for channels whose data was lost. */
  readonly fresh: number;
}

/**
 * Returns the operations that migrate the store. Throws `STORE_TOO_OLD` if a channel has blocks
 * from a snapshot, which no release could create.
 */
export function migrationOf(disk: Disk, { known, fresh }: DirectoryNumbers): DiskOperation[] {
  const { channelCount } = readIntact(disk, storeKey(), firstStore)!;
  const operations: DiskOperation[] = [];
  const replace = <T>(key: Uint8Array, form: Codec<T>, value: T): void => {
    const former = { type: 'put', key: preMigrationKey(key), value: disk.get(key)! } as const;
    operations.push(former, put(key, form, value));
  };
  const store = { formatVersion: FORMAT_VERSION, directory: known, channelCount, starts: 0 };
  replace(storeKey(), CODECS.store, store);
  for (let slot = 0; slot < channelCount; slot += 1) {
    const stateKey = singletonKey(slot, TABLES.state);
    const state = stateAt(disk, stateKey);
    if (state !== null) replace(stateKey, CODECS.state, state);
    const key = channelKey(slot);
    const channel = readIntact(disk, key, firstChannel);
    if (channel !== null) {
      const directory = state?.last === GENESIS_INDEX ? fresh : known;
      replace(key, CODECS.channel, { ...channel, directory, isLeft: false });
    }
    for (const { key, value } of readAllIn(disk, tableRange(slot, MEMBER_DIRECTORIES_TABLE))) {
      operations.push({ type: 'put', key: preMigrationKey(key), value }, remove(key));
    }
  }
  return operations;
}

function stateAt(disk: Disk, key: Uint8Array): StateRecord | null {
  const state = readIntact(disk, key, firstState);
  if (state === null || state.adoptedBlocks === 0) return state;
  throw new StoreError(
    'STORE_TOO_OLD',
    'A channel of this store has blocks from a snapshot, which no release of Cairn creates. Nothing was changed.',
  );
}

/** Returns a read-only view of a format 1 store as it would be after the migration. */
export function migratedView(disk: Disk): Disk {
  const changed = new Map<string, Uint8Array>();
  for (const operation of migrationOf(disk, { known: 1, fresh: 1 })) {
    if (operation.type === 'put') changed.set(textOf(operation.key), operation.value);
  }
  return {
    get: (key) => changed.get(textOf(key)) ?? disk.get(key),
    range: (range) =>
      disk
        .range(range)
        .map(({ key, value }) => ({ key, value: changed.get(textOf(key)) ?? value })),
    commit: () => assert(false, 'a view of unmigrated data is read-only'),
    diskBytes: () => disk.diskBytes(),
    reusableBytes: () => disk.reusableBytes(),
    freeBytes: () => disk.freeBytes(),
    isOpen: true,
    close: () => disk.close(),
  };
}

const textOf = (key: Uint8Array): string => Buffer.from(key).toString('latin1');
