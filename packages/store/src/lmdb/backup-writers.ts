/**
 * Tells an abandoned backup from one that is being written. Several orderers and commands can share a
 * directory, so each writer keeps an empty marker file, named after its process, next to its copy.
 */
import { statSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import {
  errnoOf,
  namesIn,
  removeFile,
  removeStalePartials,
  removeTree,
  writeFile,
} from '@cairn/platform/files';
import { isUnfinishedBackup, WRITER_MARKER } from './partial-copies.ts';

/** Containers can share a host name without seeing each other's processes, as in a Kubernetes pod. */
function ownHost(): string {
  const host = encodeURIComponent(hostname());
  try {
    return `${host}+${statSync('/proc/self/ns/pid').ino}`;
  } catch {
    // Only Linux has PID namespaces.
    return host;
  }
}

/** Marks this process as the writer of the unfinished backup at `path` while `write` runs. */
export async function asBackupWriter<T>(path: string, write: () => Promise<T>): Promise<T> {
  const marker = `${path}.${process.pid}@${ownHost()}.writer`;
  writeFile(marker, '', { unsyncedBecause: 'a copy without a marker is deleted once it is old' });
  try {
    return await write();
  } finally {
    removeFile(marker);
  }
}

/**
 * Deletes the unfinished backups whose writer has exited. If the writer is unknown or on another
 * machine, the copy is deleted only after an hour without changes. In an orderer's own directory
 * (`isOwn`), every live copy has a marker.
 */
export async function removeAbandonedBackups(
  folder: string,
  { isOwn = false } = {},
): Promise<void> {
  await removeStalePartials(folder, isUnfinishedBackup);
  const names = namesIn(folder);
  const abandoned = new Set(isOwn ? names : []);
  const obsolete: string[] = [];
  for (const marker of names) {
    const [, copy, pid, host] = WRITER_MARKER.exec(marker) ?? [];
    if (copy === undefined) continue;
    if (host === ownHost() && hasExited(Number(pid))) {
      abandoned.add(copy);
      obsolete.push(join(folder, marker));
    } else abandoned.delete(copy);
  }
  const copies = [...abandoned].map((name) => join(folder, name)).filter(isUnfinishedBackup);
  // Another user's leftovers must not prevent this backup.
  for (const path of [...copies, ...obsolete]) await removeTree(path).catch(() => {});
}

function hasExited(pid: number): boolean {
  try {
    return !process.kill(pid, 0);
  } catch (error) {
    return errnoOf(error) === 'ESRCH';
  }
}
