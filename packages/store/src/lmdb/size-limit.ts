/**
 * Determines how large a data file can become, apart from the free space on its disk. Two limits
 * apply: the size of LMDB's memory map, and the largest file that the file system supports.
 */
import { fittingMapBytes } from './address-space.ts';

/** The smallest map that is requested. A map takes address space, but neither memory nor disk. */
export const MAP_BYTES_MIN = 1024 ** 4;
/** The map is this many times as large as the file system, so that the disk can be enlarged. */
export const MAP_SIZE_FACTOR = 4;
/** The largest file on ext4 with 4 KiB blocks. */
export const EXT4_FILE_BYTES_MAX = 16 * 1024 ** 4;
/** The file is extended ahead of each write, so writing stops this far below the maximum size. */
const EXTENSION_MARGIN_BYTES = 64 * 1024 ** 2;

const EXT4_MAGIC = 0xef53;
const FAT_MAGIC = 0x4d44;

export interface SizeLimit {
  readonly mapBytes: number;
  readonly limitBytes: number;
  /** Explains the limit and how to raise it, for when the file has reached it. */
  readonly message: string;
}

type FileSystem = Readonly<Record<'type' | 'bsize' | 'blocks', number>>;

export function sizeLimitOn(
  { type, bsize, blocks }: FileSystem,
  fileBytes: number,
  wantedMapBytes = Math.max(MAP_BYTES_MIN, MAP_SIZE_FACTOR * Math.max(bsize * blocks, fileBytes)),
): SizeLimit {
  const mapBytes = fittingMapBytes(wantedMapBytes, fileBytes);
  const fileBytesMax = largestFileBytes(type, bsize) - EXTENSION_MARGIN_BYTES;
  const limitBytes = Math.min(mapBytes, fileBytesMax);
  const cause =
    fileBytesMax < mapBytes
      ? 'the largest file that its file system supports. Move the data directory to a file system such as XFS'
      : mapBytes < wantedMapBytes
        ? 'the address space available to this process. Raise the limit (ulimit -v, or LimitAS= in the systemd unit) and restart the orderer'
        : 'the size of the memory map chosen at startup. Restart the orderer to map a larger file';
  const message = `The data file has reached its size limit of ${Math.floor(limitBytes / 1024 ** 2)} MiB, which is ${cause}, or prune old blocks. Enlarging the disk does not help.`;
  return { mapBytes, limitBytes, message };
}

/** Returns `Infinity` for file systems without a known practical limit. */
function largestFileBytes(type: number, blockBytes: number): number {
  if (type === EXT4_MAGIC) return (EXT4_FILE_BYTES_MAX / 4_096) * blockBytes;
  return type === FAT_MAGIC ? 2 ** 32 : Number.POSITIVE_INFINITY;
}
