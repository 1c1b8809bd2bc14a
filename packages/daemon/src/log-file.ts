/**
 * A log file that can be switched while it is in use: it is reopened on SIGHUP after an external
 * rotation, and renamed to FILE.1 when it reaches its size limit.
 *
 * Writes do not block the event loop. No line is lost or split during a switch, because each file
 * descriptor is closed only after its pending lines have been written.
 */

import { fstatSync } from 'node:fs';
import { dirname } from 'node:path';
import { isStream, makeDirectory, movePath, openFile, withDescriptor } from '@cairn/platform/files';
import { flushLogs, LogWriter } from './log-writer.ts';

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

/** Standard output is never reopened, because its reader handles rotation. */
export function standardOutput(): LogFile {
  // The first use of `process.stdout` makes a pipe nonblocking.
  const writer = new LogWriter(process.stdout.fd);
  return { write: (lines) => writer.write(lines), reopen: () => {}, flush: flushLogs };
}

/** Waits for the reader of a named pipe, but returns a descriptor whose writes never wait for it. */
function openForAppending(file: string): number {
  makeDirectory(dirname(file));
  const descriptor = openFile(file, 'a');
  if (!fstatSync(descriptor).isFIFO()) return descriptor;
  return withDescriptor(descriptor, () => openFile(file, 'a-nonblocking'));
}

export function openLogFile(file: string, bytesMax: number): LogFile {
  let size = 0;
  const begin = (): LogWriter => {
    const descriptor = openForAppending(file);
    size = fstatSync(descriptor).size;
    const writer = new LogWriter(descriptor, (bytes) => {
      if (writer !== current) return;
      size += bytes;
      if (size >= bytesMax) rotate();
    });
    return writer;
  };
  const reopen = (): void => {
    const old = current;
    current = begin();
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
  return { write: (lines) => current.write(lines), reopen, flush: flushLogs };
}
