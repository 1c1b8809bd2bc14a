/**
 * Records in the data directory how a run ended, for the check at the next start.
 *
 * The marker file exists while the directory is open, so it remains after a crash. The stamp file
 * next to it is the evidence that the crash lost no write. It identifies the mount, the data file
 * and the marker, and is emptied at the first disk error. A stamp that is missing, incomplete or
 * different proves nothing, so it needs no sync.
 *
 * Releases up to 0.12 ignore the stamp. They replace the marker when they open the directory, which
 * invalidates the stamp.
 */
import {
  closeSync,
  existsSync,
  ftruncate,
  ftruncateSync,
  readFileSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { openFile, removeFile, withDescriptor, writeFile } from '@cairn/platform/files';
import { DATA_FILE } from './lmdb-file.ts';
import { type MountState, readMountState } from './mount-state.ts';

/** A crash within this time after recovering from a crash counts as a repeated crash. */
export const REPEATED_CRASH_WINDOW_MS = 600_000;

const MARKER_FILE = 'open';
/**
 * The marker file contains this text for `REPEATED_CRASH_WINDOW_MS` after a restart that follows a
 * crash. At other times, the file is empty.
 */
const RECOVERING_MARKER = 'recovering\n';
const STAMP_FILE = 'open.stamp';
const STAMP_BYTES_MAX = 1_024;

interface Stamp {
  readonly files: string;
  readonly mount: MountState | null;
}

export type PreviousRun =
  | 'closed'
  /** The process died, but its file system has stayed mounted and has reported no error. */
  | 'killed'
  /** No error was recorded, but the volume may have lost power or been detached. */
  | 'interrupted'
  /** The disk failed or stalled, the files were copied while marked open, or there is no stamp. */
  | 'suspect'
  | 'crashedAgain';

/** Returns whether an orderer has the directory open, or did not close it. */
export const isMarkedOpen = (directory: string): boolean =>
  existsSync(join(directory, MARKER_FILE));

export function readPreviousRun(
  directory: string,
  mount = readMountState(join(directory, DATA_FILE)),
): PreviousRun {
  const marker = statSync(join(directory, MARKER_FILE), { throwIfNoEntry: false });
  if (marker === undefined) return 'closed';
  if (marker.size > 0) return 'crashedAgain';
  const stamp = readStamp(join(directory, STAMP_FILE));
  if (stamp?.files !== identifyFiles(directory)) return 'suspect';
  if (mount === null || mount.id !== stamp.mount?.id) return 'interrupted';
  return mount.errors === stamp.mount.errors ? 'killed' : 'suspect';
}

function readStamp(path: string): Partial<Stamp> | null {
  try {
    const { size } = statSync(path);
    if (size === 0 || size > STAMP_BYTES_MAX) return null;
    return withDescriptor(openFile(path, 'r'), (file) => JSON.parse(readFileSync(file, 'utf8')));
  } catch {
    return null;
  }
}

/** No tool can preserve a change time, so even a copy over the original files is recognized. */
function identifyFiles(directory: string): string {
  const data = statSync(join(directory, DATA_FILE), { bigint: true });
  const marker = statSync(join(directory, MARKER_FILE), { bigint: true });
  return `${data.ino} ${marker.ino} ${marker.ctimeNs}`;
}

export class OpenMarker {
  readonly #directory: string;
  readonly #isRecovering: boolean;
  #timer: NodeJS.Timeout | undefined;
  /** The stamp stays open, so that revoking it takes one system call and no free space. */
  #stampFile: number | null = null;
  #isSuspect = false;

  constructor(directory: string) {
    this.#directory = directory;
    this.#isRecovering = isMarkedOpen(directory);
    this.#writeMarker(this.#isRecovering ? RECOVERING_MARKER : '');
  }

  /** Call this method once the data file is open and synced. */
  opened(mount = readMountState(join(this.#directory, DATA_FILE))): void {
    const stamp = (): void => {
      try {
        if (this.#isRecovering) this.#writeMarker('');
        if (this.#isSuspect) return;
        const content: Stamp = { files: identifyFiles(this.#directory), mount };
        this.#stampFile = openFile(join(this.#directory, STAMP_FILE), 'w', 0o600);
        writeFileSync(this.#stampFile, JSON.stringify(content));
      } catch {
        // The check after the next crash is then merely more thorough.
      }
    };
    if (this.#isRecovering) this.#timer = setTimeout(stamp, REPEATED_CRASH_WINDOW_MS).unref();
    else stamp();
  }

  /**
   * Makes the next start check the whole file, however this run ends. A stalled disk must not block
   * the event loop, so another thread then empties the stamp when the disk responds.
   */
  markSuspect({ isStalled = false } = {}): void {
    const file = this.#stampFile;
    this.#isSuspect = true;
    this.#stampFile = null;
    if (file === null) return;
    try {
      // The process exits after a stall, which closes the file.
      if (isStalled) ftruncate(file, () => {});
      else withDescriptor(file, () => ftruncateSync(file));
    } catch {
      // A file system that cannot truncate a file has counted an error or must be mounted again.
      // Both invalidate the stamp.
    }
  }

  /** Removes the marker, unless the data file is suspect. */
  close(): void {
    clearTimeout(this.#timer);
    if (this.#isSuspect) return;
    if (this.#stampFile !== null) closeSync(this.#stampFile);
    this.#stampFile = null;
    const unsyncedBecause = 'a leftover marker only causes a check';
    for (const name of [MARKER_FILE, STAMP_FILE])
      removeFile(join(this.#directory, name), { unsyncedBecause });
  }

  #writeMarker(content: string): void {
    writeFile(join(this.#directory, MARKER_FILE), content, { mode: 0o600 });
  }
}
