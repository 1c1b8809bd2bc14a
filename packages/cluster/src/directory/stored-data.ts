/** Reads the data directory of a stopped orderer. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { asHash, type ChannelConfig, configOf, decodeBlock, orThrow, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Disk, DiskOptions, Store } from '@cairn/store';

export const hasDataFile = (directory: string): boolean => existsSync(join(directory, 'data.mdb'));

/** Calls `read` with the directory's store. Returns null if the directory has no data. */
export async function readStore<Result>(
  directory: string,
  read: (store: Store) => Result,
): Promise<Result | null> {
  if (!hasDataFile(directory)) return null;
  const { Store } = await import('@cairn/store');
  // Only a few records are read, so skip the full integrity check. The data file is still checked
  // as it is when an orderer starts.
  const options = { fullCheck: false };
  return await readDisk(directory, (disk) => read(Store.open(disk, { directory: null })), options);
}

export interface StoredConfig {
  readonly channelId: string;
  /** The number of the config block, which may be uncommitted. */
  readonly number: number;
  readonly config: ChannelConfig;
  readonly isWithdrawn: boolean;
  /** True if the configuration belongs to an abandoned history. */
  readonly isForked: boolean;
}

/**
 * Returns the newest configuration of each stored channel, or null if the directory has no data.
 * Rejects if a channel's record is damaged, because the list would omit that channel.
 */
export const readStoredConfigs = (directory: string) =>
  readStore(directory, (store) => {
    if (store.unreadable.length > 0) throw store.unreadable[0];
    return store.channels().map((catalogEntry): StoredConfig => {
      const ledger = store.channel(asHash(catalogEntry.channelId));
      const { number } = ledger.load().configBlocks.at(-1)!;
      const block = orThrow(decodeBlock(nodeCrypto, ledger.block(number)!));
      const [channelId, isWithdrawn] = [
        toHex(catalogEntry.channelId),
        store.isWithdrawn(catalogEntry),
      ];
      const isForked = ledger.forkedAt() !== null;
      return { channelId, number, config: orThrow(configOf(block)), isWithdrawn, isForked };
    });
  });

/**
 * Opens the data directory read-only and calls `read`. Throws a `StoreError` if it cannot be
 * opened, for example because an orderer is using it.
 */
export async function readDisk<Result>(
  directory: string,
  read: (disk: Disk) => Result | Promise<Result>,
  options: Pick<DiskOptions, 'fullCheck' | 'onCheckProgress' | 'acceptLostLog'> = {},
): Promise<Result> {
  // Imported lazily, because most commands do not need the database.
  const { withLmdbDisk } = await import('@cairn/store');
  const fatal = (error: Error): never => {
    throw error;
  };
  return await withLmdbDisk({ ...options, directory, readOnly: true, fatal }, read);
}
