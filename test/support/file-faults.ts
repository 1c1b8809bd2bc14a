/** The ways in which a power failure or a full disk damages a file. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';

export const damages = Object.entries({
  emptied: (path: string) => fs.truncateSync(path),
  'zero-filled': (path: string) => fs.writeFileSync(path, Buffer.alloc(fs.statSync(path).size)),
  deleted: (path: string) => fs.rmSync(path),
});

/**
 * Runs `work` in this process on a disk that fills up during its `at`th write: half of that write
 * succeeds, and every later write fails. Returns null if `work` has fewer writes.
 */
export async function withFullDisk<Result>(at: number, work: () => Promise<Result>) {
  const { writeFileSync, writeFile } = fs;
  let writes = 0;
  const write = (file: fs.PathOrFileDescriptor, content: string | Uint8Array): void => {
    if (++writes < at) return writeFileSync(file, content);
    if (writes === at) writeFileSync(file, content.slice(0, content.length / 2));
    throw Object.assign(new Error('ENOSPC'), { code: 'ENOSPC', syscall: 'write' });
  };
  const writeLater = (file: number, content: Uint8Array, done: (error: unknown) => void) =>
    void (async () => write(file, content))().then(() => done(null), done);
  Object.assign(fs, { writeFileSync: write, writeFile: writeLater });
  syncBuiltinESMExports();
  try {
    const result = await work();
    return writes < at ? null : result;
  } finally {
    Object.assign(fs, { writeFileSync, writeFile });
    syncBuiltinESMExports();
  }
}
