/**
 * Reads the file of a write-ahead log. A read error says nothing about the content, so the result
 * lists the sectors that could not be read.
 */
import { fstatSync, readSync } from 'node:fs';
import { errnoOf, openFile, withDescriptor } from '@cairn/platform/files';
import { type LogContent, SECTOR_BYTES } from './log-format.ts';

/** Node.js has this global, but only the DOM's types declare it. */
declare const WebAssembly: { Memory: new (pages: { initial: number }) => { buffer: ArrayBuffer } };

/** With direct I/O, Linux reports a medium error as ENODATA, and a failed integrity check as EILSEQ. */
const IO_ERRORS: readonly unknown[] = ['EIO', 'ENODATA', 'EILSEQ'];

/** Returns false after an I/O error. */
function tryRead(descriptor: number, target: Uint8Array, position: number): boolean {
  try {
    for (let at = 0, count = 1; at < target.length && count > 0; at += count)
      count = readSync(descriptor, target, at, target.length - at, position + at);
    return true;
  } catch (error) {
    if (!IO_ERRORS.includes(errnoOf(error))) throw error;
    return false;
  }
}

/** Fills `bytes` one sector at a time through `buffer`, and returns the unreadable sectors. */
function readSectors(descriptor: number, bytes: Buffer, buffer: Uint8Array): Set<number> {
  const unreadable = new Set<number>();
  for (let at = 0; at < bytes.length; at += SECTOR_BYTES) {
    if (!tryRead(descriptor, buffer.fill(0), at)) {
      unreadable.add(at / SECTOR_BYTES);
      buffer.fill(0);
    }
    bytes.set(buffer.subarray(0, bytes.length - at), at);
  }
  return unreadable;
}

/**
 * The page cache fails in units of up to several MiB, which hold both copies of a record, so only
 * direct I/O confines an error to its sector. Returns the reason if direct I/O is unavailable.
 */
function readSectorsDirectly(path: string, bytes: Buffer): Set<number> | string {
  try {
    // Direct I/O needs an aligned buffer, and Node.js aligns only WebAssembly's memory to a page.
    const aligned = new Uint8Array(new WebAssembly.Memory({ initial: 1 }).buffer, 0, SECTOR_BYTES);
    return withDescriptor(openFile(path, 'r-direct'), (it) => readSectors(it, bytes, aligned));
  } catch (error) {
    return String(error);
  }
}

/** Reads at most `bytesMax` bytes. Calls `warn` after an I/O error, and throws any other error. */
export function readLog(
  path: string,
  bytesMax: number,
  warn: (message: string) => void,
): LogContent {
  return withDescriptor(openFile(path, 'r'), (descriptor) => {
    const bytes = Buffer.alloc(Math.min(fstatSync(descriptor).size, bytesMax));
    if (tryRead(descriptor, bytes, 0)) return { bytes };
    const direct = readSectorsDirectly(path, bytes);
    const isDirect = typeof direct !== 'string';
    const unreadable = isDirect
      ? direct
      : readSectors(descriptor, bytes, Buffer.alloc(SECTOR_BYTES));
    const [first = 0] = unreadable;
    const outcome =
      unreadable.size === 0
        ? 'A second attempt succeeded'
        : `${unreadable.size * SECTOR_BYTES} bytes are unreadable, starting at offset ${first * SECTOR_BYTES}`;
    const caveat =
      isDirect || unreadable.size === 0
        ? ''
        : ` Direct I/O is unavailable (${direct}), so that range may include intact sectors. Before you give up the log, remove any "ulimit -v", or copy the file with "ddrescue -d".`;
    warn(
      `Reading the write-ahead log ${path} failed with EIO. ${outcome}. Check the disk.${caveat}`,
    );
    return { bytes, unreadable };
  });
}
