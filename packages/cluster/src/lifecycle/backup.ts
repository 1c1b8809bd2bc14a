/**
 * Requests a backup from an orderer, reports its progress, and puts the backup where the user
 * wants.
 */
import { dirname, join, resolve } from 'node:path';
import { makeDirectory, namesIn, PARTIAL_SUFFIX, removeTree } from '@cairn/platform/files';
import { newBackupName } from '@cairn/store';
import { rejected } from '@cairn/toolkit';
import { type BackupProgressReply, type BackupReply, CairnError, jsonIn } from '@cairn/transport';
import type { Administration } from '../channels/administration.ts';
import { requestLong } from '../channels/long-request.ts';
import type { Connection } from '../connection.ts';
import { moveDirectory, removeStaleBackups } from '../directory/move-directory.ts';
import { hasDataFile } from '../directory/stored-data.ts';

const PROGRESS_INTERVAL_MS = 1_000;

export interface BackupRequest {
  readonly orderer: string;
  /** A directory on the orderer's machine. By default, the backup stays in the data directory. */
  readonly to: string | undefined;
  readonly onProgress: (doneBytes: number, totalBytes: number) => void;
}

/**
 * Returns the backup's path. The orderer writes to its own volume if it can, because the data file
 * grows for as long as the copy takes, and `to` may be slow or closed to the orderer's user.
 */
export async function backUp(request: BackupRequest, context: Administration): Promise<string> {
  const { orderer, to } = request;
  const { signal, onWarning } = context.observer;
  // An unusable target must fail before the orderer spends time and space on a copy.
  if (to !== undefined) makeDirectory(to);
  const continuesIn = (place: string) =>
    `Interrupting does not cancel a backup that has started: ${orderer} continues, and leaves it in ${place}. Move or delete it when it is complete.`;
  let leftover = continuesIn('the "backups" folder of its data directory');
  const warn = () => onWarning(leftover);
  signal.addEventListener('abort', warn);
  try {
    const path = await requestBackup(request, context).catch((error: unknown) => {
      const hasFailed = error instanceof CairnError && error.code === 'BACKUP_FAILED';
      if (to === undefined || !hasFailed) throw error;
      leftover = continuesIn(resolve(to));
      return requestBackupIn(resolve(to), request, context);
    });
    if (to === undefined || dirname(path) === resolve(to)) return path;
    leftover = `The backup is complete, but its move from ${path} to ${to} was interrupted. Check both places.`;
    // The orderer chose this path, so make sure that it is a backup before moving it.
    if (hasDataFile(path)) return await moveDirectory(path, to);
    throw rejected(
      `${orderer} wrote the backup to ${path}, which does not exist here. If the orderer runs on another machine, copy the backup with a tool such as rsync. Otherwise, a concurrent command shared this backup and moved it, so run this command again.`,
    );
  } finally {
    signal.removeEventListener('abort', warn);
  }
}

/** An orderer writes outside its data directory only to an empty directory that already exists. */
async function requestBackupIn(folder: string, request: BackupRequest, connection: Connection) {
  const offered = join(folder, `${newBackupName()}${PARTIAL_SUFFIX}`);
  await removeStaleBackups(folder);
  makeDirectory(offered, 0o700);
  try {
    return await requestBackup(request, connection, { to: offered });
  } finally {
    if (namesIn(offered).length === 0) await removeTree(offered);
  }
}

async function requestBackup(
  { orderer, onProgress }: BackupRequest,
  connection: Connection,
  body = {},
): Promise<string> {
  const { bus, subjects, timeoutMs } = connection;
  const subject = subjects.admin(orderer, 'backup-progress');
  let isRunning = true;
  // Orderers before release 0.9 do not respond, and then no progress is shown.
  const poll = () =>
    bus.request(subject, new Uint8Array(0), { timeoutMs }, (outcome) => {
      if (!isRunning || outcome.kind !== 'reply') return;
      const reply = (jsonIn(outcome.message) ?? {}) as Partial<BackupProgressReply>;
      const { doneBytes = 0, totalBytes = 0 } = reply;
      if (totalBytes > 0) onProgress(doneBytes, totalBytes);
    });
  const timer = setInterval(poll, PROGRESS_INTERVAL_MS);
  try {
    return ((await requestLong(orderer, 'backup', connection, body)) as BackupReply).path;
  } finally {
    isRunning = false;
    clearInterval(timer);
  }
}
