/**
 * Writes the files of an archive, each from its beginning to its end, because mounted buckets take nothing else.
 *
 * Another archiver may write the same files. So each is written under a name of its own, synced, and then renamed: readers
 * never see a part of a file. Buckets that refuse to rename show a file once it is closed, and get it under its final name.
 */
import { randomUUID } from 'node:crypto';
import { access, type FileHandle, open, rename, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { giveTo } from '@cairn/store/whole-file';
import {
  isRenameUnsupported,
  makeDirectory,
  PARTIAL_SUFFIX,
  removeStalePartials,
  unavailable,
} from '@cairn/toolkit';

type Pieces = readonly Uint8Array[];

export class ArchiveWriter {
  readonly #rename: typeof rename;
  #canRename = true;

  /** `into`: another one than that of Node.js, for tests. */
  constructor(into = rename) {
    this.#rename = into;
  }

  /** `gather`: the content, in pieces. It is asked for when the file can be written. */
  async write(path: string, gather: () => Promise<Pieces>): Promise<void> {
    const folder = dirname(path);
    makeDirectory(folder);
    await removeStalePartials(folder);
    if (this.#canRename) await this.#writeAndRename(path, gather);
    else await replace(path, await gather());
    await syncFolder(folder);
  }

  async #writeAndRename(path: string, gather: () => Promise<Pieces>): Promise<void> {
    const part = `${path}.${randomUUID()}${PARTIAL_SUFFIX}`;
    const file = await open(part, 'wx');
    let pieces: Pieces = [];
    try {
      await writeAll(part, file, async () => {
        pieces = await gather();
        return pieces;
      });
      await this.#rename(part, path);
    } catch (error) {
      await rm(part, { force: true }).catch(() => {});
      if (!isRenameUnsupported(error)) throw error;
      await replace(path, pieces);
      this.#canRename = false;
    }
  }
}

async function replace(path: string, pieces: Pieces): Promise<void> {
  const file = await open(path, 'w').catch(async (error: unknown) => {
    const isThere = await access(path).then(
      () => true,
      () => false,
    );
    if (!isThere) throw error;
    const message = `${path} cannot be replaced, and files of an archive have to be: mount the bucket so that files may be overwritten, with --allow-overwrite for example.`;
    throw unavailable('FILE_UNWRITABLE', message);
  });
  await writeAll(path, file, async () => pieces);
}

async function writeAll(path: string, file: FileHandle, gather: () => Promise<Pieces>) {
  try {
    try {
      for (const piece of await gather()) await file.writeFile(piece);
      await file.sync();
    } finally {
      await file.close();
    }
    // The archiver of the owner has to go on after root has mended the archive.
    giveTo(dirname(path), path);
  } catch (error) {
    // Errors of an open file do not name it.
    if (error instanceof Error && 'syscall' in error) throw Object.assign(error, { path });
    throw error;
  }
}

/** Mounted buckets have no folders that could be synced. */
async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r').catch(() => null);
  await folder?.sync().catch(() => {});
  await folder?.close();
}
