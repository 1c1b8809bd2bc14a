/** Shares expensive work between the files of a run. */
import { existsSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { once } from '../../support/once.ts';
import { until } from '../../support/until.ts';

const BUILD_TIMEOUT_MS = 900_000;

/** `npm test` provides one directory for all files. Without it, each file builds for itself. */
const findBuildDirectory = once(
  async () => process.env.TEST_BUILDS ?? makeGuardedDirectory('cairn-builds-').path,
);

/**
 * Calls `build` in the first test file that asks for `name`. The other files wait for that build, and
 * share its failure. Returns the directory that `build` has filled.
 */
export async function buildOnce(
  name: string,
  build: (directory: string) => Promise<unknown>,
): Promise<string> {
  const directory = join(await findBuildDirectory(), name);
  const outcome = `${directory}.outcome`;
  if (claim(directory)) {
    const failure = await build(directory).then(() => '', String);
    writeFileSync(`${outcome}.part`, failure);
    renameSync(`${outcome}.part`, outcome);
  }
  await until(`another file has built ${name}`, () => existsSync(outcome), BUILD_TIMEOUT_MS);
  const failure = readFileSync(outcome, 'utf8');
  if (failure !== '') throw new Error(`The build of ${name} failed: ${failure}`);
  return directory;
}

/** Only one process can create a directory. */
function claim(directory: string): boolean {
  try {
    mkdirSync(directory);
    return true;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EEXIST') return false;
    throw error;
  }
}
