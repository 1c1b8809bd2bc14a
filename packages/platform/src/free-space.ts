/**
 * Measures the free space available in a directory.
 *
 * File systems count blocks of `frsize` bytes, whereas `bsize` is the preferred write size. The two
 * are equal on most disks, but `bsize` can be 256 times larger on a folder shared with a virtual
 * machine. Older versions of Node.js expose only `bsize`, so there the block size is derived from
 * the output of `df`, once per directory.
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

const blockBytesByDirectory = new Map<string, number>();

export function freeBytesAt(directory: string): number {
  const space: FileSystemSpace = statfsSync(directory);
  const options = { encoding: 'utf8', timeout: DF_TIMEOUT_MS } as const;
  const df = () => spawnSync('df', ['-Pk', directory], options).stdout ?? '';
  const measure = () => blockBytesOf(space, df);
  return space.bavail * getOrCreate(blockBytesByDirectory, directory, measure);
}

/** `df` returns the output of `df -Pk`, which counts in units of 1024 bytes. */
export function blockBytesOf(
  { bsize, frsize = 0, blocks }: FileSystemSpace,
  df: () => string,
): number {
  if (frsize > 0) return frsize;
  if (bsize <= PAGE_BYTES || blocks === 0) return bsize;
  const kibibytes = Number(/\s(\d+)\s+\d+\s+-?\d+\s+\d+%\s/.exec(df())?.[1] ?? 0);
  // `df` rounds its output, and a block size is always a power of two.
  return kibibytes === 0 ? bsize : 2 ** Math.round(Math.log2((kibibytes * 1_024) / blocks));
}
