/**
 * Commands in messages are there to be copied, so each begins as the reader starts this program.
 *
 * It is never `npx cairn`: where ours is not installed, that runs a package of somebody else.
 */
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, dirname, join, relative, sep } from 'node:path';
import { cairnProgram } from '@cairn/cluster';
import { shellWord } from './command.ts';
import type { Terminal } from './terminal.ts';

const PACKAGE = join('node_modules', '@cairn', 'cli');

const realPath = (path: string): string | null => (existsSync(path) ? realpathSync(path) : null);

/** npm adds directories to the PATH of what it starts, which the shell of the reader does not have. */
function isOnPath({ PATH = '', npm_command }: Terminal['environment']): boolean {
  const isOfNpm = (directory: string): boolean =>
    Boolean(npm_command) && directory.endsWith(join('node_modules', '.bin'));
  return PATH.split(delimiter)
    .filter((directory) => !isOfNpm(directory))
    .some((directory) => realPath(join(directory, 'cairn')) === cairnProgram);
}

/** npx looks in the nearest project first, then in the packages that it has downloaded. */
function isFoundByNpx(directory: string): boolean {
  if (cairnProgram.includes(`${sep}_npx${sep}`)) return cairnProgram.includes(PACKAGE);
  const isProject = ['package.json', 'node_modules'].some((each) =>
    existsSync(join(directory, each)),
  );
  if (!isProject && dirname(directory) !== directory) return isFoundByNpx(dirname(directory));
  const found = realPath(join(directory, PACKAGE));
  return found !== null && cairnProgram.startsWith(found + sep);
}

/** What stands for `cairn` in a command that is run in this directory. */
export function startOf(environment: Terminal['environment'], directory = process.cwd()): string {
  // Without a PATH, nobody types commands.
  if (environment.PATH === undefined || isOnPath(environment)) return 'cairn';
  if (isFoundByNpx(directory)) return 'npx @cairn/cli';
  const near = relative(directory, cairnProgram);
  return `node ${shellWord(near.startsWith('..') ? cairnProgram : near)}`;
}

/** In quotes, or to the end of the line or of its colour. */
const COMMAND =
  /(?<=")cairn (?=-*[a-z])[^"\p{Cc}]+|(?<=`)cairn (?=-*[a-z])[^`\p{Cc}]+|(?<=^ +| {2}|: )cairn (?=-*[a-z])\P{Cc}+/gmu;
/** What follows a command on its line. */
const COMMAND_END = / {2}| [>|#] |[.,;]?$/;

/** Files that were given are verified without a cluster. */
const needsNoCluster = (command: string): boolean =>
  /^cairn (-|explain|cheat|version|completion|help)|--help\b/.test(command) ||
  (/^cairn verify .*--(proof|evidence|genesis|data)\b/.test(command) &&
    !/ (-c|--receipt) /.test(command));

/** The text with its commands as the reader can run them. Not for results, which may contain anything. */
export function asTyped(
  { environment, directory }: Pick<Terminal, 'environment' | 'directory'>,
  text: string,
): string {
  return text.replace(COMMAND, (command) => {
    const start = startOf(environment);
    const typed = command.replace(/^cairn/, () => start);
    // Without the reader's --dir, a command would work on another cluster.
    if (directory === undefined || / --dir\b/.test(command) || needsNoCluster(command))
      return typed;
    return typed.replace(COMMAND_END, (end) => ` --dir ${shellWord(directory)}${end}`);
  });
}
