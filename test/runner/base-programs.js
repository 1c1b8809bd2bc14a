/**
 * Builds the PATH of the quick tests, so that their result cannot depend on what else is installed.
 * A test that needs another program belongs to the long suite (see support/programs.ts).
 */
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';

/** Both macOS and a minimal Debian have these. Use only the options that both accept. */
const BASE_PROGRAMS = 'bash cat cp df find gzip mkdir mkfifo rm sed sh sleep tail tar true wc';
/** The tests also pass without these. */
const OPTIONAL_PROGRAMS = 'git ps';

/** Fills a new directory with links to Node.js and the permitted programs. */
export function linkBasePrograms(directory) {
  mkdirSync(directory);
  symlinkSync(process.execPath, join(directory, 'node'));
  const searched = (process.env.PATH ?? '').split(delimiter);
  for (const name of `${BASE_PROGRAMS} ${OPTIONAL_PROGRAMS}`.split(' ')) {
    const path = searched.map((each) => resolve(each, name)).find(existsSync);
    if (path !== undefined) symlinkSync(path, join(directory, name));
  }
  return directory;
}
