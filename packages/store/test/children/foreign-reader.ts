/**
 * Reads and restores another user's data. Arguments: the data directory and the target directory.
 */
import { writeSync } from 'node:fs';
import 'lmdb';
import { openLmdbDisk, restoreData, verifyStore } from '../../src/index.ts';

const NOBODY = 65_534;
const [from = '', to = ''] = process.argv.slice(2);
const fatal = (error: Error): never => {
  throw error;
};
// Root can write anywhere, so drop privileges. Modules are already loaded, because other users may
// not be able to read them.
if (process.getuid?.() === 0) process.setuid?.(NOBODY);
const disk = await openLmdbDisk({ directory: from, mapBytes: 2 ** 32, fatal, readOnly: true });
const blocks = [...verifyStore(disk)].filter(({ type }) => type === 'block');
await disk.close();
await restoreData({ from, to, directoryId: 7, replacedName: null });
writeSync(1, `${blocks.length}\n`);
