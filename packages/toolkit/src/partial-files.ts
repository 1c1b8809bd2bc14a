/** Half copies that a killed command has left in a folder to which others may write, too. */
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';

/** The end of the name of a file or folder until it is whole. */
export const PARTIAL_SUFFIX = '.part';
/** A part that nobody has written to for so long belongs to no running command. */
const LEFT_AFTER_MS = 3_600_000;

export async function removeStalePartials(folder: string): Promise<void> {
  for (const name of await readdir(folder)) {
    const path = join(folder, name);
    if (!name.endsWith(PARTIAL_SUFFIX) || Date.now() - (await writtenAtMs(path)) <= LEFT_AFTER_MS)
      continue;
    await rm(path, { recursive: true, force: true }).catch(() => {});
  }
}

/** Of a folder, the newest time of its files: its own does not change while they grow. */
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
