/**
 * Creates online backups, by default in a subdirectory of `backups/` in the data directory.
 *
 * A backup uses space in two ways: for the copy, and for the growth of the data file, which reuses
 * no pages while it is being copied. Invariant: a backup runs only while the data volume can hold
 * both and still keep the reserve, below which the orderer stops accepting transactions.
 */
import { existsSync, statSync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import {
  type BackupCopy,
  type BackupOutcome,
  type Backups,
  type Logger,
  silentLogger,
} from '@cairn/orderer';
import {
  makeDirectory,
  namesIn,
  openUnlinked,
  PARTIAL_SUFFIX,
  removeTree,
} from '@cairn/platform/files';
import { freeBytesAt } from '@cairn/platform/free-space';
import {
  asBackupWriter,
  BACKUPS_DIRECTORY,
  DATA_FILE,
  DOWNLOAD_DIRECTORY,
  type FileDisk,
  isUnfinishedBackup,
  lastBackupMs,
  newBackupName,
  recordBackup,
  removeAbandonedBackups,
} from '@cairn/store';
import { writeManifest } from './backup-manifest.ts';
import { DownloadServer } from './downloads.ts';
import { Progress } from './progress.ts';

type CopiedDisk = Pick<FileDisk, 'copyTo' | 'freeBytes' | 'diskBytes' | 'reusableBytes'>;

const SPACE_CHECK_INTERVAL_MS = 100;
/** Ordering stops at the reserve, so a download must free its copy while there is still room. */
const DOWNLOAD_MARGIN_BYTES = 64 * 1024 ** 2;
/** The growth is extrapolated only once this share is copied, so that a burst cancels nothing. */
const EXTRAPOLATE_FROM_SHARE = 0.25;

const formatMiB = (bytes: number): string => `${Math.ceil(bytes / 1024 ** 2)} MiB`;

function sizeOf(path: string): number {
  try {
    return statSync(path).size;
  } catch {
    return 0;
  }
}

export class OnlineBackups implements Backups {
  readonly downloads: DownloadServer;
  readonly #directory: string;
  readonly #reserveBytes: number;
  readonly #disk: CopiedDisk;
  readonly #log: Logger;
  #progress: Progress | null = null;

  constructor(directory: string, reserveBytes: number, disk: CopiedDisk, log = silentLogger) {
    this.#directory = directory;
    this.#reserveBytes = reserveBytes;
    this.#disk = disk;
    this.#log = log;
    const source = {
      openCopy: (signal: AbortSignal) => this.#openCopy(signal),
      progress: () => this.#progress,
      isOutOfSpace: () => disk.freeBytes() < reserveBytes + DOWNLOAD_MARGIN_BYTES,
      recordBackup: (atMs: number) => this.#record(atMs),
    };
    this.downloads = new DownloadServer(source, log);
  }

  get progress(): Backups['progress'] {
    return this.#progress;
  }

  create(offered: string | null, done: (outcome: BackupOutcome) => void): void {
    this.#progress = new Progress('Writing the backup', this.#log);
    void this.#write(offered, this.#progress).then((outcome) => {
      this.#progress = null;
      done(outcome);
    });
  }

  /** A slow download or move can finish after a newer backup. */
  #record(atMs: number): void {
    const lastMs = lastBackupMs(this.#directory) ?? 0;
    if (lastMs < atMs || lastMs > Date.now()) recordBackup(this.#directory, atMs);
  }

  #copyAt(path: string, startedMs: number): BackupCopy {
    return {
      path,
      describe: (contents) => {
        try {
          if (existsSync(path)) writeManifest(path, contents);
        } catch (error) {
          // The blocks are intact, and a restore reports that the manifest is missing.
          this.#log.warn({}, `The backup ${path} has no manifest. ${(error as Error).message}`);
        }
      },
      record: () => this.#record(startedMs),
      discard: (done) =>
        void removeTree(path).then(
          () => done(null),
          ({ message }: Error) => done(message),
        ),
    };
  }

  async #write(offered: string | null, progress: Progress): Promise<BackupOutcome> {
    const startedMs = Date.now();
    const path =
      offered?.slice(0, -PARTIAL_SUFFIX.length) ??
      join(this.#directory, BACKUPS_DIRECTORY, newBackupName());
    try {
      if (offered !== null && !isPrepared(offered)) {
        return { fault: `${offered} is not an empty backup directory on the orderer's machine.` };
      }
      if (offered === null) await removeAbandonedBackups(dirname(path), { isOwn: true });
      const shortage = await this.#copy(path, progress, this.#reserveBytes);
      if (shortage !== null) {
        const remedy = 'Move or delete older backups, or pass --to with another volume.';
        return { fault: `There is no room for a backup: ${shortage}. ${remedy}` };
      }
      return this.#copyAt(path, startedMs);
    } catch (error) {
      const fault = `The backup to ${path} failed: ${(error as Error).message}.`;
      this.#log.warn({ code: 'BACKUP_FAILED' }, fault);
      return { fault };
    }
  }

  /** If the process dies during the copy, its next start deletes the directory. */
  async #openCopy(signal: AbortSignal): Promise<FileHandle> {
    const folder = join(this.#directory, DOWNLOAD_DIRECTORY);
    const path = join(folder, newBackupName());
    this.#progress = new Progress('Writing the backup', this.#log);
    try {
      const reserveBytes = this.#reserveBytes + DOWNLOAD_MARGIN_BYTES;
      const shortage = await this.#copy(path, this.#progress, reserveBytes, signal);
      if (shortage === null) return await openUnlinked(join(path, DATA_FILE));
      throw new Error(`${shortage}. Free some space there, or back up another member`);
    } catch (cause) {
      const message = `The orderer could not copy its data: ${(cause as Error).message}.`;
      throw new Error(message, { cause });
    } finally {
      this.#progress = null;
      // NFS keeps a hidden name for an open file. The next download or start deletes the directory.
      await removeTree(folder).catch(() => {});
    }
  }

  /** Returns null after the copy, or describes the lack of space that prevented it from starting. */
  async #copy(
    path: string,
    progress: Progress,
    reserveBytes: number,
    signal?: AbortSignal,
  ): Promise<string | null> {
    const findShortage = this.#watchSpace(path, progress, reserveBytes);
    const shortage = findShortage();
    if (shortage !== null) return shortage;
    const cancel = new AbortController();
    signal?.addEventListener('abort', () => cancel.abort(signal.reason));
    const timer = setInterval(() => {
      const shortage = findShortage();
      if (shortage === null) return;
      const remedy = 'Free some space, or back up when fewer blocks are written';
      cancel.abort(new Error(`it was cancelled, because ${shortage}. ${remedy}`));
    }, SPACE_CHECK_INTERVAL_MS);
    await asBackupWriter(`${path}${PARTIAL_SUFFIX}`, () =>
      this.#disk.copyTo(path, progress.update, cancel.signal),
    ).finally(() => clearInterval(timer));
    progress.finish();
    return null;
  }

  /** Returns a function that describes why the rest of the backup does not fit, if it does not. */
  #watchSpace(path: string, progress: Progress, reserveBytes: number): () => string | null {
    const disk = this.#disk;
    const [folder, copy] = [dirname(path), join(`${path}${PARTIAL_SUFFIX}`, DATA_FILE)];
    makeDirectory(folder, 0o700);
    const startBytes = disk.diskBytes();
    // A backup omits the data file's free pages.
    const copyBytes = startBytes - disk.reusableBytes();
    const isSameVolume = statSync(folder).dev === statSync(this.#directory).dev;
    if (!isSameVolume && freeBytesAt(folder) < copyBytes) {
      return () => `${folder} needs ${formatMiB(copyBytes)} of free space`;
    }
    return () => {
      const freeBytes = disk.freeBytes();
      const share = progress.doneBytes / Math.max(1, progress.totalBytes);
      const isMeasured = share >= EXTRAPOLATE_FROM_SHARE && freeBytes > 0;
      const growthBytes = isMeasured ? ((disk.diskBytes() - startBytes) * (1 - share)) / share : 0;
      // Progress counts only synced bytes, but the free space already lacks all written bytes.
      const restBytes = isSameVolume
        ? Math.max(0, copyBytes - Math.max(progress.doneBytes, sizeOf(copy)))
        : 0;
      if (freeBytes >= restBytes + growthBytes + reserveBytes) return null;
      const needs = [
        ...(restBytes > 0 ? [`${formatMiB(restBytes)} for the copy`] : []),
        ...(growthBytes > 0 ? [`${formatMiB(growthBytes)} for the data file's growth`] : []),
        `a reserve of ${formatMiB(reserveBytes)}`,
      ];
      return `${this.#directory} has ${formatMiB(freeBytes)} free, and needs ${needs.join(' plus ')}`;
    };
  }
}

/**
 * A request cannot choose an arbitrary path. The sender must have created an empty directory with
 * the name of an unfinished backup, which takes write access to that location on this machine.
 */
const isPrepared = (path: string): boolean =>
  isAbsolute(path) && isUnfinishedBackup(path) && namesIn(path).length === 0;
