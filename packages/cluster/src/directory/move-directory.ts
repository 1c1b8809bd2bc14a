/**
 * Moves a backup directory, even across file systems. The target appears complete or not at all,
 * and the source is removed only afterwards.
 */

import { closeSync, createReadStream, readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import {
  errnoOf,
  FileError,
  isRenameUnsupported,
  makeDirectory,
  movePath,
  openFile,
  PARTIAL_SUFFIX,
  removeTree,
  writeLargeFile,
} from '@cairn/platform/files';
import { asBackupWriter, DATA_FILE, removeAbandonedBackups } from '@cairn/store';
import { until } from '@cairn/toolkit';

const CHUNK_BYTES = 4 * 1024 * 1024;
/** A mount shows no progress of its upload, so the wait allows for a delay and for a slow link. */
const UPLOAD_DELAY_MS = 300_000;
const UPLOAD_BYTES_PER_MS_MIN = 100;

interface MoveObserver {
  readonly signal?: AbortSignal;
  onProgress?(message: string): void;
}

/** Moves `from` into `folder` and returns the new path. */
export async function moveDirectory(
  from: string,
  folder: string,
  observer: MoveObserver = {},
): Promise<string> {
  makeDirectory(folder);
  await removeAbandonedBackups(folder);
  const target = resolve(folder, basename(from));
  try {
    movePath(from, target);
  } catch (error) {
    if (errnoOf(error) !== 'EXDEV') throw error;
    const unfinished = `${target}${PARTIAL_SUFFIX}`;
    await removeTree(unfinished);
    try {
      await asBackupWriter(unfinished, async () => {
        await copyDurably(from, unfinished);
        await publishDirectory(unfinished, target, observer);
      });
    } finally {
      await removeTree(unfinished);
    }
    await removeTree(from);
  }
  return target;
}

/**
 * Gives a complete backup its final name. Some mounted buckets cannot rename, so the backup is copied
 * there, and the caller must delete `unfinished`.
 */
export async function publishDirectory(
  unfinished: string,
  target: string,
  observer: MoveObserver,
): Promise<void> {
  try {
    movePath(unfinished, target);
  } catch (error) {
    if (!isRenameUnsupported(error)) throw error;
    await copyDurably(unfinished, target).catch(async (failure: unknown) => {
      await removeTree(target);
      throw failure;
    });
  }
  await waitUntilReadable(join(target, DATA_FILE), observer);
}

/** With a write cache, rclone cannot open a file in a renamed directory until it has uploaded it. */
async function waitUntilReadable(path: string, observer: MoveObserver): Promise<void> {
  const tryToOpen = async (): Promise<true | null> => {
    try {
      closeSync(openFile(path, 'r'));
      return true;
    } catch (error) {
      if (errnoOf(error) === 'EIO') return null;
      throw error;
    }
  };
  if (await tryToOpen()) return;
  observer.onProgress?.(`Waiting for the mount to upload ${path}.`);
  const timeoutMs = UPLOAD_DELAY_MS + statSync(path).size / UPLOAD_BYTES_PER_MS_MIN;
  const { signal } = observer;
  if (await until(timeoutMs, tryToOpen, { everyMs: 1_000, ...(signal && { signal }) })) return;
  throw new FileError(
    `${path} was written, but cannot be read (I/O error). Check the log of the mount, and run the backup again.`,
  );
}

async function copyDurably(from: string, to: string): Promise<void> {
  makeDirectory(to, 0o700);
  for (const entry of readdirSync(from, { withFileTypes: true })) {
    const [source, target] = [join(from, entry.name), join(to, entry.name)];
    const read = async () =>
      createReadStream('', { fd: openFile(source, 'r'), highWaterMark: CHUNK_BYTES });
    if (entry.isDirectory()) await copyDurably(source, target);
    else await writeLargeFile(target, read, statSync(source).mode & 0o777);
  }
}
