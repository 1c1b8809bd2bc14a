/** Detects a directory that is unusable because another user, usually root, created it. */
import { constants, statSync } from 'node:fs';
import { join } from 'node:path';
import { exitCodes } from '@cairn/platform';
import { accessErrorOf, errnoOf } from '@cairn/platform/files';
import { CommandError } from '@cairn/toolkit';

const RUNTIME_FILES = [
  '',
  'lock',
  'lock/data.mdb',
  'lock/lock.mdb',
  'data.mdb',
  'data.wal',
  'lock.mdb',
];

/**
 * Throws unless the directory is accessible. Checks access rather than ownership, because a volume
 * may belong to a group. `top` is the directory that the error suggests passing to chown.
 */
export function requireAccess(directory: string, top = directory): void {
  const denied = RUNTIME_FILES.map((name) => join(directory, name)).find(isDenied);
  if (denied === undefined) return;
  const user = process.getuid?.() ?? 'USER';
  const owner = statSync(top).uid;
  const by = owner === 0 ? 'root' : `user ${owner}`;
  const message = `Cannot write ${denied}, because ${by} created the directory or ran Cairn in it. To take over the directory, run "sudo chown -R ${user} ${top}". In a container, give the volume to this user instead, for example with fsGroup.`;
  throw new CommandError('FILE_UNWRITABLE', exitCodes.rejected, message);
}

const isDenied = (path: string): boolean =>
  ['EACCES', 'EPERM'].includes(errnoOf(accessErrorOf(path, constants.R_OK | constants.W_OK)));
