/**
 * A log file that can be switched while it is in use: it is reopened on SIGHUP after an external
 * rotation, and renamed to FILE.1 when it reaches its size limit.
 *
 * Writes do not block the event loop. No line is lost or split during a switch, because each file
 * descriptor is closed only after its pending lines have been written.
 */

import { fstatSync } from 'node:fs';
import { dirname } from 'node:path';
import { isStream, makeDirectory, movePath, openFile } from '@cairn/platform/files';
import pino from 'pino';

/** The buffer limit for lines that the file or pipe has not accepted. Further lines are dropped. */
const WAITING_BYTES_MAX = 8 * 1024 * 1024;

const STANDARD_OUTPUT = 1;

type Destination = ReturnType<typeof pino.destination>;

export interface LogFile {
  /** Writes one or more complete lines. */
  write(lines: string): void;
  /** Throws if the file cannot be opened, in which case the old file stays in use. */
  reopen(): void;
  /**
   * Writes pending lines before the process exits. Lines already in flight may appear out of order.
   */
  flush(): void;
}

/** Creates a destination that closes `descriptor` when it ends, unless that is standard output. */
function destinationOn(descriptor: number): Destination {
  const options = { dest: descriptor, sync: false, maxLength: WAITING_BYTES_MAX };
  const destination = pino.destination(options);
  // A full log disk drops lines, but must not stop the orderer.
  destination.on('error', () => {});
  return destination;
}

/** Standard output is never reopened, because its reader handles rotation. */
export function standardOutput(): LogFile {
  const destination = destinationOn(STANDARD_OUTPUT);
  const flush = () => destination.flushSync();
  return { write: (lines) => void destination.write(lines), reopen: () => {}, flush };
}

function flushUnlessClosed(destination: Destination): void {
  try {
    destination.flushSync();
  } catch {
    // The destination is being closed, which happens only after its last line.
  }
}

export function openLogFile(file: string, bytesMax: number): LogFile {
  let size = 0;
  /** Old destinations that are still writing their last lines. */
  const closing = new Set<Destination>();
  const begin = (): Destination => {
    // Open the file synchronously, unlike pino, because the process may exit after its first line.
    makeDirectory(dirname(file));
    const descriptor = openFile(file, 'a');
    size = fstatSync(descriptor).size;
    const destination = destinationOn(descriptor);
    destination.on('write', (bytes: number) => {
      size += bytes;
      if (size >= bytesMax && destination === current) rotate();
    });
    return destination;
  };
  const reopen = (): void => {
    const old = current;
    current = begin();
    closing.add(old);
    old.once('close', () => closing.delete(old));
    old.end();
  };
  const rotate = (): void => {
    try {
      // A stream such as /dev/stdout is not this process's file to rename.
      if (isStream(file)) size = 0;
      else {
        movePath(file, `${file}.1`, { unsyncedBecause: 'logging must not wait for the disk' });
        reopen();
      }
    } catch {
      // Keep logging to the same file, and try again after another `bytesMax` bytes.
      size = 0;
    }
  };
  let current = begin();
  return {
    write: (lines) => void current.write(lines),
    reopen,
    flush: () => {
      for (const old of closing) flushUnlessClosed(old);
      current.flushSync();
    },
  };
}
