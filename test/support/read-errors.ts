/** Makes synchronous reads of a part of a file fail, as a bad sector does. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { onTestFinished } from 'vitest';

const SECTOR_BYTES = 4_096;
const { O_DIRECT = 0 } = fs.constants;

export interface BadRange {
  readonly from: number;
  readonly to: number;
  /** The page cache reads aligned units of this size, and a bad sector fails its whole unit. */
  readonly cacheUnitBytes?: number;
  /** If false, the file system rejects direct I/O. */
  readonly isDirect?: boolean;
}

const systemError = (code: string): Error => Object.assign(new Error(code), { code });

/** Returns a function that ends the fault. The end of the test does so too. */
export function failReads(path: string, bad: BadRange): () => void {
  const { from, to, cacheUnitBytes = SECTOR_BYTES, isDirect = true } = bad;
  const { openSync, readSync } = fs;
  const { ino, dev } = fs.statSync(path);
  const flagsOf = new Map<number, number>();
  fs.openSync = (file, flags, mode) => {
    const descriptor = openSync(file, flags, mode);
    flagsOf.set(descriptor, typeof flags === 'number' ? flags : 0);
    return descriptor;
  };
  fs.readSync = ((file: number, bytes: Buffer, start: number, length: number, at: number) => {
    const stats = fs.fstatSync(file);
    if (stats.ino === ino && stats.dev === dev) {
      const bypassesCache = ((flagsOf.get(file) ?? 0) & O_DIRECT) !== 0;
      if (bypassesCache && !isDirect) throw systemError('EINVAL');
      const unit = bypassesCache ? 1 : cacheUnitBytes;
      const isHit = at - (at % unit) < to && Math.ceil((at + length) / unit) * unit > from;
      // Linux reports a medium error as EIO only through the page cache.
      if (isHit) throw systemError(bypassesCache ? 'ENODATA' : 'EIO');
    }
    return readSync(file, bytes, start, length, at);
  }) as typeof readSync;
  syncBuiltinESMExports();
  const restore = (): void => {
    Object.assign(fs, { openSync, readSync });
    syncBuiltinESMExports();
  };
  onTestFinished(restore);
  return restore;
}

export function canReadDirectly(path: string): boolean {
  try {
    fs.closeSync(fs.openSync(path, O_DIRECT));
    return O_DIRECT !== 0;
  } catch {
    return false;
  }
}

/** Returns the range of both copies of the latest record in a write-ahead log. */
export function lastRecordIn(path: string): BadRange {
  const log = fs.readFileSync(path);
  const sequences = Array.from({ length: log.length / SECTOR_BYTES }, (_, at) =>
    log.readUIntBE(at * SECTOR_BYTES + 20, 6),
  );
  const last = Math.max(...sequences);
  const [first, end] = [sequences.indexOf(last), sequences.lastIndexOf(last) + 1];
  return { from: first * SECTOR_BYTES, to: end * SECTOR_BYTES };
}
