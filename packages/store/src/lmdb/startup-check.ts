/**
 * Decides how much of a data file is checked before LMDB opens it.
 *
 * A damaged page can crash the process inside LMDB on every start. A crash leaves the marker file
 * behind, and each consecutive crash makes the next check more thorough, so a crash loop always
 * ends with the damage being found:
 *
 *   previous run                        | checked
 *   ----------------------------------- | -----------------------------------------------
 *   closed cleanly                      | the meta pages
 *   crashed                             | also every tree page and the free list
 *   crashed soon after an earlier crash | also the page header of every large value
 *
 * Checks that are cheap because the file is small run on every start.
 */

import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { removeFile, writeFile } from '@cairn/platform/files';
import { checkDataFile, damagedFile } from './data-file.ts';
import { type ByteProgress, findDamagedPage } from './data-pages.ts';
import { DATA_FILE } from './lmdb-file.ts';

/** Trees up to this size are checked on every start. */
export const ALWAYS_CHECKED_TREE_BYTES = 64 * 1024 * 1024;
/** Large values up to this total size are checked whenever the trees are. */
export const ALWAYS_CHECKED_VALUE_BYTES = 256 * 1024 * 1024;
/** A crash within this time after recovering from a crash counts as a repeated crash. */
export const REPEATED_CRASH_WINDOW_MS = 600_000;

/** This file exists while an orderer has the directory open, and remains after a crash. */
const MARKER_FILE = 'open';
/**
 * The marker file contains this text for `REPEATED_CRASH_WINDOW_MS` after a restart that follows a
 * crash. At other times, the file is empty.
 */
const RECOVERING_MARKER = 'recovering\n';

export interface StartupCheckOptions {
  readonly directory: string;
  /** Whether to check everything, regardless of the file's size and of how it was closed. */
  readonly fullCheck?: boolean;
  readonly onCheckProgress?: ByteProgress | undefined;
  /** Cancels the check. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Rejects with `DATA_FILE_DAMAGED` or `DATA_FILE_UNUSABLE`. It never modifies the directory. */
export async function checkBeforeOpening(options: StartupCheckOptions): Promise<void> {
  const { directory, fullCheck = false, onCheckProgress: onProgress, signal } = options;
  const path = join(directory, DATA_FILE);
  const { treeBytes, valueBytes } = checkDataFile(path);
  const marker = join(directory, MARKER_FILE);
  const hasCrashed = existsSync(marker);
  const needsCheck = fullCheck || hasCrashed || treeBytes <= ALWAYS_CHECKED_TREE_BYTES;
  if (treeBytes === 0 || !needsCheck) return;
  const includeValues =
    fullCheck ||
    valueBytes <= ALWAYS_CHECKED_VALUE_BYTES ||
    (hasCrashed && statSync(marker).size > 0);
  const damage = await findDamagedPage(path, { includeValues, onProgress, signal });
  if (damage !== null) throw damagedFile(path, damage);
}

export interface OpenMarker {
  /** Removes the marker if `isClean`. Otherwise the next start treats this run as a crash. */
  close(isClean: boolean): void;
}

export function createOpenMarker(directory: string): OpenMarker {
  const path = join(directory, MARKER_FILE);
  const isRecovering = existsSync(path);
  writeFile(path, isRecovering ? RECOVERING_MARKER : '', { mode: 0o600 });
  const endRecovery = (): void => {
    try {
      writeFile(path, '', { mode: 0o600 });
    } catch {
      // If the marker cannot be reset, the check after the next crash is merely more thorough.
    }
  };
  const timer = isRecovering
    ? setTimeout(endRecovery, REPEATED_CRASH_WINDOW_MS).unref()
    : undefined;
  return {
    close: (isClean) => {
      clearTimeout(timer);
      if (isClean) removeFile(path, { unsyncedBecause: 'a leftover marker only causes a check' });
    },
  };
}
