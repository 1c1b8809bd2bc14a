/** Reads what a data directory holds, while no orderer uses it. */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Disk, Store } from '@cairn/store';

/** Reserves only address space, not memory. */
const MAP_BYTES = 1024 ** 4;

/** Null if there is no data. */
export async function readStore<Result>(
  directory: string,
  read: (store: Store) => Result,
): Promise<Result | null> {
  if (!existsSync(join(directory, 'data.mdb'))) return null;
  const { Store } = await import('@cairn/store');
  return await readDisk(directory, (disk) => read(Store.open(disk, { directory: null })));
}

/** Nothing in the directory is changed. Throws a `StoreError`, for example because an orderer uses it. */
export async function readDisk<Result>(
  directory: string,
  read: (disk: Disk) => Result,
): Promise<Result> {
  // Loaded only here: most commands do not need the database.
  const { openLmdbDisk } = await import('@cairn/store');
  const fatal = (error: Error): never => {
    throw error;
  };
  const disk = await openLmdbDisk({ directory, mapBytes: MAP_BYTES, readOnly: true, fatal });
  try {
    return read(disk);
  } finally {
    await disk.close();
  }
}
