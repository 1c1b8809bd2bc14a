/**
 * Cleans up partial files that a killed command left in a directory that other commands may also be
 * writing to.
 */
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';

/** The suffix of a file or directory that is still being written. */
export const PARTIAL_SUFFIX = '.part';
/** A partial file that has not been modified for this long is considered abandoned. */
const STALE_AFTER_MS = 3_600_000;

export async function removeStalePartials(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const path = join(folder, name);
    if (!name.endsWith(PARTIAL_SUFFIX) || Date.now() - (await writtenAtMs(path)) <= STALE_AFTER_MS)
      continue;
    await rm(path, { recursive: true, force: true }).catch(() => {});
  }
}

/**
 * For a directory, returns the latest modification time of its files, because its own does not
 * change while they grow.
 */
async function writtenAtMs(path: string): Promise<number> {
  const inside = await readdir(path).catch(() => []);
  const all = [path, ...inside.map((name) => join(path, name))];
  const times = all.map((each) =>
    stat(each).then(
      ({ mtimeMs }) => mtimeMs,
      () => Number.POSITIVE_INFINITY,
    ),
  );
  return Math.max(...(await Promise.all(times)));
}
