/**
 * Writes archive files sequentially, because mounted object storage supports nothing else.
 *
 * Another archiver may write the same files, so each file is written under a unique name, synced
 * and then renamed. Readers never see a partial file. Mounts that cannot rename expose a file only
 * after it is closed, so there the file is written under its final name.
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

  /** Tests can pass a replacement for `fs.rename`. */
  constructor(into = rename) {
    this.#rename = into;
  }

  /**
   * Writes a file. `gather` returns the content in chunks, and is called only once the file can be
   * written.
   */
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
    const message = `Cannot overwrite ${path}. An archive requires files to be replaceable: mount the bucket with overwriting enabled, for example with --allow-overwrite.`;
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
    // If root repairs the archive, the owner's archiver must still be able to continue.
    giveTo(dirname(path), path);
  } catch (error) {
    // Errors from a file handle do not include the path.
    if (error instanceof Error && 'syscall' in error) throw Object.assign(error, { path });
    throw error;
  }
}

/** Ignores errors, because directories on mounted object storage cannot be synced. */
async function syncFolder(path: string): Promise<void> {
  const folder = await open(path, 'r').catch(() => null);
  await folder?.sync().catch(() => {});
  await folder?.close();
}
