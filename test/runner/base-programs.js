/**
 * Builds the environment of the quick tests, so that their result cannot depend on this machine.
 * A test that needs another program belongs to the long suite (see support/programs.ts).
 */
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import { delimiter, join, resolve } from 'node:path';

/** Both macOS and a minimal Debian have these. Use only the options that both accept. */
const BASE_PROGRAMS = 'cat cp df find gzip mkdir mkfifo rm sed sh sleep tail tar true wc';
/** The tests also pass without these. */
const OPTIONAL_PROGRAMS = 'git ps';

/** Fills a new directory with links to Node.js and the permitted programs. */
function linkBasePrograms(directory) {
  mkdirSync(directory);
  symlinkSync(process.execPath, join(directory, 'node'));
  const searched = (process.env.PATH ?? '').split(delimiter);
  for (const name of `${BASE_PROGRAMS} ${OPTIONAL_PROGRAMS}`.split(' ')) {
    const path = searched.map((each) => resolve(each, name)).find(existsSync);
    if (path !== undefined) symlinkSync(path, join(directory, name));
  }
  return directory;
}

/** Returns the environment without proxies and git's settings. Its PATH is a new `directory`. */
export function baseEnvironment(directory) {
  const kept = Object.entries(process.env).filter(([name]) => !/^GIT_|_proxy$/i.test(name));
  const git = { GIT_CONFIG_GLOBAL: '/dev/null', GIT_CONFIG_NOSYSTEM: '1' };
  return { ...Object.fromEntries(kept), ...git, PATH: linkBasePrograms(directory) };
}
