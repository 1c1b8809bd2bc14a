/**
 * Chooses how much address space LMDB may map, because LMDB ends the process with SIGSEGV if the
 * system refuses it.
 *
 * It is limited by `ulimit -v`, by `LimitAS=` of systemd, and on many small ARM machines by the
 * kernel, which has 39 address bits.
 */
import { readFileSync } from 'node:fs';
import { StoreError } from './errors.ts';

/** The largest size that one more mapping can have, from the texts in `/proc/self`. */
export function mappableBytes({
  limits,
  status,
  maps,
}: Readonly<Record<'limits' | 'status' | 'maps', string>>): number {
  const limit = Number(/^Max address space +(\d+)/m.exec(limits)?.[1] ?? Number.POSITIVE_INFINITY);
  const usedBytes = Number(/^VmSize:\s+(\d+) kB/m.exec(status)?.[1] ?? 0) * 1024;
  return Math.min(limit - usedBytes, largestGapIn(maps));
}

/** Addresses above belong to the kernel. */
const ADDRESS_MAX = 2 ** 56;

/** Between neighbouring mappings; they are in ascending order. */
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
const ASSUMED_BYTES = 32 * 1024 ** 4;

function mappableHere(): number {
  if (process.platform !== 'linux') return ASSUMED_BYTES;
  const read = (name: string): string => readFileSync(`/proc/self/${name}`, 'utf8');
  try {
    return mappableBytes({ limits: read('limits'), status: read('status'), maps: read('maps') });
  } catch {
    // A container may hide them.
    return ASSUMED_BYTES;
  }
}

const MEBIBYTE = 1024 ** 2;
/** Room to write, beside what the file has. */
const GROWTH_BYTES_MIN = 64 * MEBIBYTE;

/**
 * `wantedBytes`, or less if there is no room for so much: half of what is left, because the rest of
 * the process needs address space, too. `fileBytes`: what the data file has already. Throws
 * `DATA_FILE_UNUSABLE` if that does not fit.
 */
export function fittingMapBytes(
  wantedBytes: number,
  fileBytes: number,
  availableBytes = mappableHere(),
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
