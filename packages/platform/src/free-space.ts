/** Measures the free space available in a directory. */

import { statfsSync } from 'node:fs';

/**
 * File systems count blocks of `frsize` bytes, whereas `bsize` is the preferred write size. The two
 * are equal on most disks, but `bsize` can be 256 times larger on a folder shared with a virtual
 * machine. `frsize` is 0 if the file system does not report it.
 */
export function freeBytesAt(directory: string): number {
  const { bavail, bsize, frsize } = statfsSync(directory);
  return bavail * (frsize > 0 ? frsize : bsize);
}
