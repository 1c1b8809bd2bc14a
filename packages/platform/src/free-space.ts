/**
 * Measures the free space available in a directory.
 *
 * File systems count blocks of `frsize` bytes, whereas `bsize` is the preferred write size. The two
 * are equal on most disks, but `bsize` can be 256 times larger on a folder shared with a virtual
 * machine. Older versions of Node.js expose only `bsize`, so there the block size is derived from
 * the output of `df`, which is cached for each directory once it succeeds.
 */

import { spawnSync } from 'node:child_process';
import { statfsSync } from 'node:fs';
import { getOrCreate } from './get-or-create.ts';

export interface FileSystemSpace {
  readonly bsize: number;
  /** Missing in older versions of Node.js, and 0 if the file system does not report it. */
  readonly frsize?: number;
  readonly blocks: number;
  readonly bavail: number;
}

/** A `bsize` up to this value is taken as the block size without running `df`. */
const PAGE_BYTES = 4_096;
const DF_TIMEOUT_MS = 2_000;
/** The delay doubles after each failure, because `df` blocks the event loop and may be missing. */
const FIRST_RETRY_MS = 1_000;

interface Measurement {
  blockBytes: number | null;
  attempts: number;
  retryAtMs: number;
}

const measurements = new Map<string, Measurement>();
const unmeasured = (): Measurement => ({ blockBytes: null, attempts: 0, retryAtMs: 0 });

export function freeBytesAt(directory: string): number {
  const space: FileSystemSpace = statfsSync(directory);
  const options = { encoding: 'utf8', timeout: DF_TIMEOUT_MS } as const;
  const df = () => spawnSync('df', ['-Pk', directory], options).stdout ?? '';
  const measurement = getOrCreate(measurements, directory, unmeasured);
  if (measurement.blockBytes === null && performance.now() >= measurement.retryAtMs) {
    measurement.blockBytes = blockBytesOf(space, df);
    measurement.retryAtMs = performance.now() + FIRST_RETRY_MS * 2 ** measurement.attempts;
    measurement.attempts += 1;
  }
  return space.bavail * (measurement.blockBytes ?? space.bsize);
}

/** `df` returns the output of `df -Pk`, in units of 1024 bytes. Returns null if that has no size. */
export function blockBytesOf(
  { bsize, frsize = 0, blocks }: FileSystemSpace,
  df: () => string,
): number | null {
  if (frsize > 0) return frsize;
  if (bsize <= PAGE_BYTES || blocks === 0) return bsize;
  const kibibytes = Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%\s/.exec(df())?.[1] ?? 0);
  // `df` rounds its output, and a block size is always a power of two.
  return kibibytes === 0 ? null : 2 ** Math.round(Math.log2((kibibytes * 1_024) / blocks));
}
