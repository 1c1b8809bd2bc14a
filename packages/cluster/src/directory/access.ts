/** Explains why this user cannot use a directory that another one, mostly root, has started in. */
import { accessSync, constants, statSync } from 'node:fs';
import { join } from 'node:path';
import { CommandError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

const LEFT_BY_A_START = ['', 'lock', 'lock/data.mdb', 'lock/lock.mdb', 'data.mdb', 'lock.mdb'];

/** Asks for access, not for the owner: a volume may belong to a group. `top`: what to chown. */
export function requireAccess(directory: string, top = directory): void {
  const closed = LEFT_BY_A_START.map((name) => join(directory, name)).find(isClosed);
  if (closed === undefined) return;
  const user = process.getuid?.() ?? 'USER';
  const owner = statSync(top).uid;
  const by = owner === 0 ? 'root' : `user ${owner}`;
  throw new CommandError(
    'FILE_UNWRITABLE',
    exitCodes.refused,
    `${closed} cannot be written: ${by} has started Cairn here before. "sudo chown -R ${user} ${top}" lets you go on with it.`,
  );
}

function isClosed(path: string): boolean {
  try {
    accessSync(path, constants.R_OK | constants.W_OK);
    return false;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    return code === 'EACCES' || code === 'EPERM';
  }
}
