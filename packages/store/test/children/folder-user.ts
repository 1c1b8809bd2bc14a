/**
 * Locks a folder repeatedly, and fails if another process holds it too. Arguments: the folder, the
 * number of times, and the milliseconds to hold it.
 */
import { closeSync, openSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { lockFolder } from '@cairn/platform/lock';

const [folder = '', times, heldMs] = process.argv.slice(2);
for (let count = 0; count < Number(times); count++) {
  const lock = await lockFolder(`${folder}/lock`, 25_000);
  if ('pid' in lock) throw new Error(`still held by ${lock.pid}`);
  const file = openSync(`${folder}/alone`, 'wx');
  await sleep(Number(heldMs));
  closeSync(file);
  rmSync(`${folder}/alone`);
  await lock.release();
}
