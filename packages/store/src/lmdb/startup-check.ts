/**
 * Decides how much of a data file is checked before LMDB opens it.
 *
 * A damaged page can crash the process inside LMDB on every start. A crash leaves the marker file
 * behind, and each consecutive crash makes the next check more thorough, so a crash loop always
 * ends with the damage being found:
 *
 *   previous run (see open-marker.ts)   | checked
 *   ----------------------------------- | -----------------------------------------------
 *   closed cleanly                      | the meta pages
 *   killed, so that no write was lost   | also the free list and the newest tree pages
 *   ended in any other way              | also every tree page
 *   crashed soon after an earlier crash | also the page header of every large value
 *
 * Checks that are cheap because the file is small run on every start. A copy of a cleanly closed
 * directory has no marker, so it counts as closed cleanly. `fullCheck` checks everything.
 */

import { join } from 'node:path';
import { checkDataFile, damagedFile } from './data-file.ts';
import { type ByteProgress, findDamagedPage } from './data-pages.ts';
import { DATA_FILE } from './lmdb-file.ts';
import { readPreviousRun } from './open-marker.ts';

/** Trees up to this size are checked on every start. */
export const ALWAYS_CHECKED_TREE_BYTES = 64 * 1024 * 1024;
/** Large values up to this total size are checked whenever the whole trees are. */
export const ALWAYS_CHECKED_VALUE_BYTES = 256 * 1024 * 1024;
/** The bounded check reads about this many pages of the data tree, however large the tree is. */
export const BOUNDED_CHECK_PAGES = 4_096;

export interface StartupCheckOptions {
  readonly directory: string;
  /** Whether to check everything, regardless of the file's size and of how it was closed. */
  readonly fullCheck?: boolean;
  /** Whether the disk never loses a synced write, so that a power cut is no worse than a kill. */
  readonly trustDiskSync?: boolean | undefined;
  readonly onCheckProgress?: ByteProgress | undefined;
  /** Called if the file passed the bounded check, which skips its older pages. */
  readonly onBoundedCheck?: () => void;
  /** Cancels the check. The promise then rejects with the signal's reason. */
  readonly signal?: AbortSignal | undefined;
}

/** Rejects with `DATA_FILE_DAMAGED` or `DATA_FILE_UNUSABLE`. It never modifies the directory. */
export async function checkBeforeOpening(options: StartupCheckOptions): Promise<void> {
  const { directory, fullCheck = false, onCheckProgress: onProgress, signal } = options;
  const path = join(directory, DATA_FILE);
  const { treeBytes, valueBytes } = checkDataFile(path);
  if (treeBytes === 0) return;
  const previous = readPreviousRun(directory);
  const isAlwaysChecked = fullCheck || treeBytes <= ALWAYS_CHECKED_TREE_BYTES;
  if (previous === 'closed' && !isAlwaysChecked) return;
  const hasAllWrites =
    previous === 'killed' || (previous === 'interrupted' && options.trustDiskSync);
  const includeValues =
    fullCheck || valueBytes <= ALWAYS_CHECKED_VALUE_BYTES || previous === 'crashedAgain';
  const isBounded = hasAllWrites && !isAlwaysChecked;
  const scope = isBounded
    ? { includeValues: false, newestPages: BOUNDED_CHECK_PAGES }
    : { includeValues };
  const damage = await findDamagedPage(path, { ...scope, onProgress, signal });
  if (damage !== null) throw damagedFile(path, damage);
  if (isBounded) options.onBoundedCheck?.();
}
