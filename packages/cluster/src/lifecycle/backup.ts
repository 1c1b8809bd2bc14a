/**
 * Requests a backup from an orderer, reports its progress, and puts the backup where the user
 * wants.
 *
 * Invariant: the orderer records a backup only after it has arrived, and keeps no copy of one whose
 * move has failed.
 */
import { basename, dirname, join, resolve } from 'node:path';
import { writeManifest } from '@cairn/daemon/backup-manifest';
import { makeDirectory, namesIn, PARTIAL_SUFFIX, removeTree } from '@cairn/platform/files';
import { BACKUPS_DIRECTORY, newBackupName, removeAbandonedBackups } from '@cairn/store';
import { nullOnCairnError, rejected } from '@cairn/toolkit';
import {
  type BackupContents,
  type BackupProgressReply,
  type BackupReply,
  CairnError,
  cairnError,
  jsonIn,
} from '@cairn/transport';
import { type Administration, requestFrom } from '../channels/administration.ts';
import { requestLong } from '../channels/long-request.ts';
import { moveDirectory } from '../directory/move-directory.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import { findGaps } from './backup-gaps.ts';

const PROGRESS_INTERVAL_MS = 1_000;

export interface BackupRequest {
  readonly orderer: string;
  /** A directory on the orderer's machine. By default, the backup stays in the data directory. */
  readonly to: string | undefined;
  readonly onProgress: (doneBytes: number, totalBytes: number) => void;
}

export interface Backup extends BackupContents {
  readonly orderer: string;
  readonly path: string;
  /** Problems other than the backup's contents. */
  readonly warnings: readonly string[];
}

export const describeUnrecorded = (orderer: string): string =>
  `The backup has arrived, but ${orderer} may not have recorded it, so its metrics may still show the previous backup.`;

/**
 * The orderer writes to its own volume if it can, because the data file
 * grows for as long as the copy takes, and `to` may be slow or closed to the orderer's user.
 */
export async function backUp(request: BackupRequest, context: Administration): Promise<Backup> {
  const { orderer, to } = request;
  const { signal, onWarning } = context.observer;
  // An unusable target must fail before the orderer spends time and space on a copy.
  if (to !== undefined) makeDirectory(to);
  const continuesIn = (location: string) =>
    `Interrupting does not cancel a backup that has started: ${orderer} continues, and leaves it in ${location}. Move or delete it when it is complete.`;
  let leftover = continuesIn('the "backups" folder of its data directory');
  const warn = () => onWarning(leftover);
  signal.addEventListener('abort', warn);
  try {
    const reply = await requestBackup(request, context).catch((error: unknown) => {
      const hasFailed = error instanceof CairnError && error.code === 'BACKUP_FAILED';
      if (to === undefined || !hasFailed) throw error;
      leftover = continuesIn(resolve(to));
      return requestBackupIn(resolve(to), request, context);
    });
    leftover = `The backup is complete, but was not recorded. It is in ${reply.path}.`;
    const described = await findGaps(orderer, reply, context);
    let { path } = reply;
    if (to !== undefined) {
      leftover = `The backup is complete, but its move from ${path} to ${to} was interrupted. Check both places.`;
      path = await deliver(described, to, context).catch(async (error: unknown) => {
        // After an interruption, the warning above has told the user where the copy is.
        if (!signal.aborted && !(await discard(reply, context)))
          onWarning(`${orderer} may still have a copy in ${reply.path}. Delete it there.`);
        throw error;
      });
    }
    const { missing = [] } = described;
    const isConfirmed =
      !reply.awaitsFinish || (await finish(reply, { outcome: 'arrived', missing }, context));
    return { ...described, path, warnings: isConfirmed ? [] : [describeUnrecorded(orderer)] };
  } finally {
    signal.removeEventListener('abort', warn);
  }
}

/** Returns the backup's final path. */
async function deliver(
  backup: BackupReply & BackupContents,
  to: string,
  { observer }: Administration,
): Promise<string> {
  const { orderer, path } = backup;
  // The orderer chose this path, so make sure that it is a backup before moving it.
  if (!hasDataFile(path)) {
    throw rejected(
      `${orderer} wrote the backup to ${path}, which this command cannot access. Use --download instead of --to, or run the command on the orderer's machine as the orderer's user.`,
    );
  }
  if (backup.channels !== undefined) writeManifest(path, backup);
  return dirname(path) === resolve(to) ? path : await moveDirectory(path, to, observer);
}

/** Returns whether the orderer has confirmed the request. */
async function finish({ orderer, path }: BackupReply, body: object, { patient }: Administration) {
  const reply = requestFrom(orderer, 'backup-finish', { path, ...body }, patient);
  return (await reply.catch(nullOnCairnError())) !== null;
}

/** Returns whether the copy was deleted. An orderer up to release 0.13 cannot delete it. */
async function discard(reply: BackupReply, context: Administration): Promise<boolean> {
  if (reply.awaitsFinish && (await finish(reply, { outcome: 'failed' }, context))) return true;
  const { path } = reply;
  if (basename(dirname(path)) !== BACKUPS_DIRECTORY || !hasDataFile(path)) return false;
  return await removeTree(path).then(
    () => true,
    () => false,
  );
}

/** An orderer writes outside its data directory only to an empty directory that already exists. */
async function requestBackupIn(folder: string, request: BackupRequest, context: Administration) {
  const offered = join(folder, `${newBackupName()}${PARTIAL_SUFFIX}`);
  await removeAbandonedBackups(folder);
  makeDirectory(offered, 0o700);
  try {
    return await requestBackup(request, context, { to: offered });
  } finally {
    if (namesIn(offered).length === 0) await removeTree(offered);
  }
}

async function requestBackup(
  request: BackupRequest,
  context: Administration,
  body = {},
): Promise<BackupReply> {
  const watch = (finished: AbortSignal) => watchProgress(request, context, finished);
  const reply = requestLong(request.orderer, 'backup', context, { ...body, finish: true }, watch);
  return (await reply) as BackupReply;
}

/**
 * Reports progress, and rejects if the orderer keeps reporting that it has no backup to write. NATS
 * disconnects a paused orderer, which loses the request or its reply although the process lives on.
 */
function watchProgress(
  { orderer, onProgress }: BackupRequest,
  { bus, subjects, patient: { timeoutMs }, observer }: Administration,
  finished: AbortSignal,
): Promise<never> {
  const subject = subjects.admin(orderer, 'backup-progress');
  let [idleMs, isQueueReported] = [0, false];
  return new Promise((_, reject) => {
    const received = ({ doneBytes = 0, totalBytes = 0, pending }: Partial<BackupProgressReply>) => {
      if (totalBytes > 0) onProgress(doneBytes, totalBytes);
      if (pending === undefined) return;
      if (pending > 1 && !isQueueReported) {
        isQueueReported = true;
        observer.onProgress(`${orderer} has ${pending} backups to write, one after another.`);
      }
      idleMs = pending === 0 ? idleMs + PROGRESS_INTERVAL_MS : 0;
      if (idleMs <= timeoutMs) return;
      const message = `${orderer} is not writing a backup, so the request or its reply was lost. Repeat this command, and check the "backups" folder of its data directory for an extra copy.`;
      reject(cairnError('NO_ANSWER', { message }));
    };
    // Orderers before release 0.9 do not respond, and then no progress is shown.
    const poll = () =>
      bus.request(subject, new Uint8Array(0), { timeoutMs }, (outcome) => {
        if (!finished.aborted && outcome.kind === 'reply')
          received(Object(jsonIn(outcome.message)));
      });
    const timer = setInterval(poll, PROGRESS_INTERVAL_MS);
    finished.addEventListener('abort', () => clearInterval(timer));
  });
}
