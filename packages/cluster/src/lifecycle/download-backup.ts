/**
 * Downloads an orderer's backup to this machine.
 *
 * Invariant: the directory gets its final name, and the orderer records a backup, only after the copy
 * is on disk and verified.
 */
import { closeSync, statfsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { writeManifest } from '@cairn/daemon/backup-manifest';
import { CHUNK_BYTES_MAX, downloadStatusSchema } from '@cairn/daemon/download-protocol';
import {
  errnoOf,
  FileError,
  isRenameUnsupported,
  makeDirectory,
  movePath,
  openFile,
  PARTIAL_SUFFIX,
  removeFile,
  removeTree,
  streamToFile,
} from '@cairn/platform/files';
import { freeBytesAt } from '@cairn/platform/free-space';
import {
  asBackupWriter,
  DATA_FILE,
  listStoredChannels,
  newBackupName,
  removeAbandonedBackups,
} from '@cairn/store';
import { nullOnCairnError, pause, unlessInterrupted } from '@cairn/toolkit';
import { type BackupContents, countsAsBackup, jsonIn, prunedBefore } from '@cairn/transport';
import type { Administration } from '../channels/administration.ts';
import { publishDirectory } from '../directory/move-directory.ts';
import { readDisk } from '../directory/stored-data.ts';
import { type Backup, describeUnrecorded } from './backup.ts';
import { findGaps } from './backup-gaps.ts';
import { type DownloadClient, invalidReplyError, startDownload } from './download-client.ts';

const STATUS_INTERVAL_MS = 100;
/** Reserves the unfinished directory, and shows other commands that it is still in use. */
const LEASE_FILE = `${DATA_FILE}.lease`;
const LEASE_RENEWAL_MS = 60_000;

type OnProgress = (doneBytes: number, totalBytes: number) => void;

export interface BackupDownload {
  readonly orderer: string;
  /** The backup becomes a new subdirectory of this folder. */
  readonly folder: string;
  /** Runs one stage of the download, and displays its progress. */
  readonly runStage: <T>(label: string, work: (report: OnProgress) => Promise<T>) => Promise<T>;
  /** Rejects unless the directory holds an intact backup. */
  readonly verify: (directory: string) => Promise<void>;
}

export async function downloadBackup(
  request: BackupDownload,
  context: Administration,
): Promise<Backup> {
  const { orderer, folder } = request;
  // An unusable target must fail before the orderer spends time and space on a copy.
  makeDirectory(folder);
  await removeAbandonedBackups(folder);
  const path = reserveName(folder);
  const unfinished = `${path}${PARTIAL_SUFFIX}`;
  const { signal } = context.observer;
  const renewal = setInterval(() => renewLease(unfinished), LEASE_RENEWAL_MS);
  try {
    return await asBackupWriter(unfinished, async () => {
      const { client, warnings } = await unlessInterrupted(signal, startDownload(orderer, context));
      try {
        const reported = await receive(client, unfinished, request, context);
        await unlessInterrupted(signal, request.verify(unfinished));
        const stored = await withStoredRanges(reported, unfinished);
        const contents = await unlessInterrupted(signal, findGaps(orderer, stored, context));
        writeManifest(unfinished, contents);
        clearInterval(renewal);
        removeFile(join(unfinished, LEASE_FILE));
        await unlessInterrupted(signal, publishDirectory(unfinished, path, context.observer));
        const unrecorded = countsAsBackup(contents) ? await confirm(client, orderer) : [];
        return { ...contents, orderer, path, warnings: [...warnings, ...unrecorded] };
      } catch (error) {
        await client.cancel();
        throw error;
      }
    });
  } finally {
    clearInterval(renewal);
    await removeTree(unfinished);
  }
}

/** Returns the backup's final path. Scheduled downloads can start in the same millisecond. */
function reserveName(folder: string): string {
  for (;;) {
    const path = resolve(folder, newBackupName());
    makeDirectory(`${path}${PARTIAL_SUFFIX}`, 0o700);
    try {
      closeSync(openFile(join(`${path}${PARTIAL_SUFFIX}`, LEASE_FILE), 'wx'));
      return path;
    } catch (error) {
      if (errnoOf(error) !== 'EEXIST') throw error;
    }
  }
}

/** Other commands delete a copy that is unchanged for an hour, and verification can take longer. */
function renewLease(directory: string): void {
  try {
    closeSync(openFile(join(directory, LEASE_FILE), 'w'));
  } catch {
    // The directory has its final name, or the download itself is about to report the error.
  }
}

async function receive(
  client: DownloadClient,
  directory: string,
  { orderer, folder, runStage }: BackupDownload,
  context: Administration,
): Promise<BackupContents> {
  const status = await runStage('backing up', (report) =>
    waitForCopy(client, orderer, report, context),
  );
  const { contentsBytes, dataBytes, paddingBytes, payloadBytesMax } = status;
  const fileBytes = dataBytes + paddingBytes;
  // Some mounted buckets report a size of zero.
  if (statfsSync(folder).blocks > 0 && freeBytesAt(folder) < fileBytes) {
    throw new FileError(
      `There is no room for the backup: ${folder} needs ${Math.ceil(fileBytes / 1024 ** 2)} MiB of free space. Free some space, or download to another volume.`,
    );
  }
  const payload = await buffer(client.read('contents', contentsBytes, payloadBytesMax));
  const contents = Object(jsonIn({ payload }));
  if (!Array.isArray(contents.channels)) throw invalidReplyError(orderer);
  async function* readData(report: OnProgress) {
    let doneBytes = 0;
    for await (const chunk of client.read('data', dataBytes, payloadBytesMax)) {
      doneBytes += chunk.length;
      report(doneBytes, dataBytes);
      yield chunk;
    }
    // Every byte has arrived, so the backup no longer depends on the orderer.
    await client.request({ step: 'release' }).catch(nullOnCairnError());
    const zeros = new Uint8Array(CHUNK_BYTES_MAX);
    for (let rest = paddingBytes; rest > 0; rest -= zeros.length) yield zeros.subarray(0, rest);
  }
  // If this process is killed, no command can mistake the truncated file for a damaged backup.
  const target = join(directory, DATA_FILE);
  const partial = canRename(directory) ? `${target}${PARTIAL_SUFFIX}` : target;
  await runStage('downloading', (report) => streamToFile(partial, readData(report)));
  if (partial !== target) movePath(partial, target);
  return contents;
}

/** On a bucket that cannot rename, a file appears only when it is closed. */
function canRename(directory: string): boolean {
  const lease = join(directory, LEASE_FILE);
  try {
    movePath(lease, `${lease}${PARTIAL_SUFFIX}`);
  } catch (error) {
    if (isRenameUnsupported(error)) return false;
    throw error;
  }
  movePath(`${lease}${PARTIAL_SUFFIX}`, lease);
  return true;
}

/** The orderer may have pruned more blocks since the snapshot, so the file itself is more exact. */
async function withStoredRanges(contents: BackupContents, directory: string) {
  const stored = await readDisk(directory, listStoredChannels, { fullCheck: false });
  const keptOf = new Map(stored.map(({ channelId, kept }) => [channelId, kept]));
  const channels = (contents.channels ?? []).map((copy) => {
    const kept = keptOf.get(copy.channelId) ?? null;
    return kept === null ? copy : { ...copy, pruned: prunedBefore(kept) };
  });
  return { ...contents, channels };
}

async function waitForCopy(
  client: DownloadClient,
  orderer: string,
  report: OnProgress,
  { observer }: Administration,
) {
  for (;;) {
    const payload = await client.request({ step: 'status' });
    const { data: status } = downloadStatusSchema.safeParse(jsonIn({ payload }));
    if (status === undefined) throw invalidReplyError(orderer);
    if (status.state === 'ready') return status;
    if (status.state === 'queued') report(0, 0);
    else if (status.totalBytes > 0) report(status.doneBytes, status.totalBytes);
    await pause(STATUS_INTERVAL_MS, observer.signal);
  }
}

/** Returns a warning if the orderer has not confirmed that it recorded the backup. */
async function confirm(client: DownloadClient, orderer: string): Promise<string[]> {
  const reply = await client.request({ step: 'confirm' }).catch(nullOnCairnError());
  return reply === null ? [describeUnrecorded(orderer)] : [];
}
