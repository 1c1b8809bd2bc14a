/**
 * Chooses how much address space LMDB may map. LMDB crashes with SIGSEGV if the mapping fails.
 *
 * Address space is limited by `ulimit -v`, by systemd's `LimitAS=`, and on many small ARM machines
 * by a kernel that uses only 39 address bits.
 */
import { readFileSync } from 'node:fs';
import { isLinux } from '@cairn/platform/system';
import { StoreError } from '../errors.ts';

/** Returns the largest possible size of a new mapping, given the files in `/proc/self`. */
export function mappableBytes(files: Record<'limits' | 'status' | 'maps', string>): number {
  const { limits, status, maps } = files;
  const limit = Number(/^Max address space +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  const usedBytes = Number(/^VmSize:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
  return Math.min(limit - usedBytes, largestGapIn(maps));
}

/** Higher addresses belong to the kernel. */
const ADDRESS_MAX = 2 ** 56;

/** Returns the largest gap between adjacent mappings, which `maps` lists in ascending order. */
function largestGapIn(maps: string): number {
  let largest = 0;
  let end = 0;
  for (const [, from = '', to = ''] of maps.matchAll(/^([0-9a-f]+)-([0-9a-f]+) /gm)) {
    const start = Number.parseInt(from, 16);
    if (start >= ADDRESS_MAX) break;
    largest = Math.max(largest, start - end);
    end = Number.parseInt(to, 16);
  }
  return largest;
}

/** The address space assumed on systems that do not report it. 64-bit systems have 128 TiB. */
const ASSUMED_ADDRESS_SPACE_BYTES = 32 * 1024 ** 4;

function availableAddressSpace(): number {
  if (!isLinux()) return ASSUMED_ADDRESS_SPACE_BYTES;
  const read = (name: string): string => readFileSync(`/proc/self/${name}`, 'utf8');
  try {
    return mappableBytes({ limits: read('limits'), status: read('status'), maps: read('maps') });
  } catch {
    // A container may hide `/proc/self`.
    return ASSUMED_ADDRESS_SPACE_BYTES;
  }
}

const MEBIBYTE = 1024 ** 2;
/** The minimum room for the file to grow within its map. */
const GROWTH_BYTES_MIN = 64 * MEBIBYTE;

/**
 * Returns `wantedBytes` if it fits in half of the available address space, since the rest of the
 * process needs address space too. Otherwise returns half of the available space, or more if that
 * is too small for the existing file, whose size is `fileBytes`. Throws `DATA_FILE_UNUSABLE` if the
 * file cannot be mapped.
 */
export function fittingMapBytes(
  wantedBytes: number,
  fileBytes: number,
  availableBytes = availableAddressSpace(),
): number {
  if (wantedBytes <= availableBytes / 2) return wantedBytes;
  const mostBytes = Math.floor((availableBytes * 3) / 4 / MEBIBYTE) * MEBIBYTE;
  const neededBytes = fileBytes + GROWTH_BYTES_MIN;
  if (neededBytes <= mostBytes) {
    const half = Math.floor(availableBytes / 2 / MEBIBYTE) * MEBIBYTE;
    return Math.min(wantedBytes, Math.max(half, neededBytes));
  }
  const inMebibytes = (bytes: number): string => `${Math.ceil(bytes / MEBIBYTE)} MiB`;
  const message = `The data file needs ${inMebibytes(neededBytes)} of address space, and this process may map ${inMebibytes(mostBytes)}: raise the limit (ulimit -v, or LimitAS= of the systemd unit).`;
  throw new StoreError('DATA_FILE_UNUSABLE', message);
}
