/** Writes, copies and deletes large files without blocking the event loop. */
import { randomUUID } from 'node:crypto';
import * as fs from 'node:fs';
import {
  copyFile,
  type FileHandle,
  lstat,
  open,
  readdir,
  rename,
  rmdir,
  stat,
  unlink,
} from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { isWindows } from '../system.ts';
import {
  errnoOf,
  FileError,
  ignoreUnsupported,
  isRenameUnsupported,
  toFileError,
} from './errors.ts';
import { needsPinning, pathOfDescriptor, pinEntry, resolveLinks } from './links.ts';
import { copyAttributes, createEntry, openFile } from './open.ts';
import { makeDirectory, namesIn, syncPath } from './write.ts';

type Chunks = Iterable<Uint8Array> | AsyncIterable<Uint8Array>;

/** The suffix of a large file or a directory that is still being written. */
export const PARTIAL_SUFFIX = '.part';
/** The name under which `writeLargeFile` writes a file. */
const PARTIAL_FILE = /\.[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}\.part$/;
/** A partial file that has not been modified for this long is considered abandoned. */
const STALE_AFTER_MS = 3_600_000;
const SYNC_INTERVAL_MS = 100;

async function withEntry(verb: string, path: string, work: (pinned: string) => Promise<void>) {
  try {
    const entry = pinEntry(path);
    await work(entry.path).finally(entry.release);
  } catch (error) {
    throw toFileError(verb, path, error);
  }
}

async function writeChunks(descriptor: number, gather: () => Promise<Chunks>): Promise<void> {
  try {
    for await (const chunk of await gather()) await promisify(fs.writeFile)(descriptor, chunk);
    await promisify(fs.fsync)(descriptor).catch(ignoreUnsupported);
  } finally {
    await promisify(fs.close)(descriptor);
  }
}

const directoriesWithoutRename = new Set<string>();

/**
 * Like `writeFile`, for a file that processes on other machines may also write. Writes
 * sequentially, because mounted object storage supports nothing else. `gather` returns the content.
 * It is called only once the directory is known to be writable, and again if renaming fails.
 */
export async function writeLargeFile(
  path: string,
  gather: () => Promise<Chunks>,
  mode = 0o666,
): Promise<void> {
  makeDirectory(dirname(path));
  const target = resolveLinks(path);
  const directory = dirname(target);
  await removeStalePartials(directory, (each) => PARTIAL_FILE.test(each));
  await withEntry('write', target, async (pinned) => {
    if (directoriesWithoutRename.has(directory)) return await overwrite(path, gather, mode);
    const partial = `${pinned}.${randomUUID()}${PARTIAL_SUFFIX}`;
    try {
      await writeChunks(
        createEntry(partial, mode, await stat(target).catch(() => undefined)),
        gather,
      );
      await rename(partial, pinned);
    } catch (error) {
      await unlink(partial).catch(() => {});
      if (!isRenameUnsupported(error)) throw error;
      await overwrite(path, gather, mode);
      directoriesWithoutRename.add(directory);
    }
  });
  await syncDirectory(directory);
}

/** Gathers the content first, because the old file may be the last copy if that fails. */
async function overwrite(path: string, gather: () => Promise<Chunks>, mode: number): Promise<void> {
  const chunks = await gather();
  await writeChunks(truncate(path, mode), async () => chunks);
}

function truncate(path: string, mode: number): number {
  try {
    return openFile(path, 'w', mode);
  } catch (cause) {
    if (!fs.existsSync(path)) throw cause;
    const message = `Cannot overwrite ${path}. An archive requires files to be replaceable: mount the bucket with overwriting enabled, for example with --allow-overwrite.`;
    throw new FileError(message, { cause });
  }
}

async function syncDirectory(path: string): Promise<void> {
  if (isWindows()) return;
  await withEntry('sync', path, async (pinned) => {
    const directory = await open(pinned, 'r');
    const synced = directory.sync().catch(ignoreUnsupported);
    await synced.finally(() => directory.close());
  });
}

/** Deletes a file, or a directory and its contents, if it exists. Never follows a link. */
export async function removeTree(path: string): Promise<void> {
  const remove = async (each: string): Promise<void> => {
    await withEntry('delete', each, async (pinned) => {
      if (!(await lstat(pinned)).isDirectory()) return await unlink(pinned);
      for (const name of await readdir(pinned)) await remove(join(each, name));
      await rmdir(pinned);
    }).catch((error: unknown) => {
      if (errnoOf(error) !== 'ENOENT') throw error;
    });
  };
  if ((await lstat(path).catch(() => null)) === null) return;
  await remove(path);
  await syncDirectory(resolveLinks(dirname(path)));
}

/**
 * Deletes partial files that a killed process left, but not those that are still being written.
 * Other programs use the same suffix, so `isOwn` must recognize the whole name.
 */
export async function removeStalePartials(directory: string, isOwn: (path: string) => boolean) {
  for (const name of await readdir(directory).catch(() => [])) {
    const path = join(directory, name);
    if (!isOwn(path)) continue;
    // A directory's own modification time does not change while its files grow.
    const isStale = [path, ...namesIn(path).map((inside) => join(path, inside))].every((each) => {
      const modifiedMs = fs.lstatSync(each, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
      return Date.now() - modifiedMs > STALE_AFTER_MS;
    });
    if (isStale) await removeTree(path).catch(() => {});
  }
}

/** Copies a file to a new, private file. Shares its blocks where the file system can. */
export async function cloneFile(from: string, to: string, onSynced: (bytes: number) => void) {
  const descriptors: number[] = [];
  const pin = (path: string, flags: 'r' | 'wx'): string => {
    descriptors.unshift(openFile(path, flags, 0o600));
    return needsPinning(resolveLinks(dirname(path))) ? pathOfDescriptor(descriptors[0]!) : path;
  };
  try {
    const [source, target] = [pin(from, 'r'), pin(to, 'wx')];
    const created = fs.fstatSync(descriptors[0]!);
    await syncWhileCopying(to, copyFile(source, target, fs.constants.COPYFILE_FICLONE), onSynced);
    // `copyFile` also copies the mode, which may be read-only, and in some versions the owner.
    copyAttributes(descriptors[0]!, created);
    syncPath(dirname(to));
  } catch (error) {
    throw toFileError('write', to, error);
  } finally {
    for (const descriptor of descriptors) fs.closeSync(descriptor);
  }
}

/** Writes a new, private file in place. The caller must delete the file after a failure. */
export async function streamToFile(path: string, chunks: Chunks): Promise<void> {
  try {
    const writing = writeChunks(openFile(path, 'wx', 0o600), async () => chunks);
    await syncWhileCopying(path, writing, () => {});
    syncPath(dirname(path));
  } catch (error) {
    throw toFileError('write', path, error);
  }
}

/** Opens a file for reading and deletes its name, so that closing the file frees its space. */
export async function openUnlinked(path: string): Promise<FileHandle> {
  let file: FileHandle | undefined;
  await withEntry('read', path, async (pinned) => {
    file = await open(pinned, fs.constants.O_RDONLY | fs.constants.O_NOFOLLOW);
    await unlink(pinned);
  }).catch(async (error: unknown) => {
    await file?.close();
    throw error;
  });
  return file!;
}

/** A copy may be read-only, but Windows syncs only files that are open for writing. */
const SYNC_FLAGS = isWindows() ? 'r+' : 'r';

/**
 * Resolves when `copying` has finished and the file at `path` is on disk. A single sync at the end
 * would flush gigabytes in one burst, and would stall every other commit on the same file system.
 */
export async function syncWhileCopying(
  path: string,
  copying: Promise<void>,
  onSynced: (bytes: number) => void,
): Promise<void> {
  const finished = copying.then(() => true);
  try {
    for (let isFinished = false; !isFinished;) {
      isFinished = await Promise.race([finished, sleep(SYNC_INTERVAL_MS, false)]);
      const file = await open(path, SYNC_FLAGS).catch((error: NodeJS.ErrnoException) => {
        // The copy may not have created the file yet.
        if (error.code === 'ENOENT' && !isFinished) return null;
        throw error;
      });
      if (file === null) continue;
      try {
        const { size } = await file.stat();
        await file.sync();
        onSynced(size);
      } finally {
        await file.close();
      }
    }
  } finally {
    // After a failed sync, the caller must not delete the file while it is still being written.
    await finished.catch(() => {});
  }
}
