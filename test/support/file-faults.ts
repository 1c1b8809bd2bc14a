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
 * succeeds, and every later write fails. Returns null if `work` has fewer writes. With
 * `canOverwrite`, a write that needs no new space succeeds, as it does without copy-on-write.
 */
export async function withFullDisk<Result>(
  at: number,
  work: () => Promise<Result>,
  { canOverwrite = false } = {},
) {
  const { writeFileSync, writeFile } = fs;
  let writes = 0;
  const write = (file: fs.PathOrFileDescriptor, content: string | Uint8Array): void => {
    const fits = canOverwrite && fs.fstatSync(file as number).size >= content.length;
    if (fits || ++writes < at) return writeFileSync(file, content);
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

/** Runs `work` in this process while syncs fail with EIO, for files or for directories. */
export async function withFailingSync<Result>(
  kind: 'file' | 'directory',
  work: () => Promise<Result>,
) {
  const { fsyncSync } = fs;
  fs.fsyncSync = (descriptor) => {
    if (fs.fstatSync(descriptor).isDirectory() !== (kind === 'directory'))
      return fsyncSync(descriptor);
    throw Object.assign(new Error('EIO: i/o error'), { code: 'EIO', syscall: 'fsync' });
  };
  syncBuiltinESMExports();
  try {
    return await work();
  } finally {
    fs.fsyncSync = fsyncSync;
    syncBuiltinESMExports();
  }
}
