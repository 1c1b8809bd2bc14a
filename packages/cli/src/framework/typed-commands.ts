/**
 * Rewrites the commands that messages suggest. Users copy these commands, so each one must start
 * the CLI the same way that the user does.
 *
 * The prefix never uses `npx`. In a directory where Cairn is not installed, npx would download and
 * run whichever package has that name in the registry.
 */
import { existsSync, realpathSync } from 'node:fs';
import { delimiter, join, relative } from 'node:path';
import { cairnExecutable } from '@cairn/cluster';
import type { Terminal } from '../terminal/terminal.ts';
import { quoteForShell } from './command.ts';

const realPath = (path: string): string | null => (existsSync(path) ? realpathSync(path) : null);

/**
 * Returns whether `cairn` is on the user's PATH. Ignores the directories that npm adds to the PATH
 * of its child processes, because the user's shell does not have them.
 */
function isOnPath({ PATH = '', npm_command }: Terminal['environment']): boolean {
  const isOfNpm = (directory: string): boolean =>
    Boolean(npm_command) && directory.endsWith(join('node_modules', '.bin'));
  return PATH.split(delimiter)
    .filter((directory) => !isOfNpm(directory))
    .some((directory) => realPath(join(directory, 'cairn')) === cairnExecutable);
}

/** Returns the text that replaces `cairn` in a command that the user runs in `directory`. */
export function commandPrefixOf(
  environment: Terminal['environment'],
  directory = process.cwd(),
): string {
  // Without a PATH, the CLI was not started from a user's shell.
  if (environment.PATH === undefined || isOnPath(environment)) return 'cairn';
  const near = relative(directory, cairnExecutable);
  return `node ${quoteForShell(near.startsWith('..') ? cairnExecutable : near)}`;
}

/** Returns whether the command works without a cluster, as help and file verification do. */
const needsNoCluster = (command: string): boolean =>
  /^cairn (-|explain|cheat|version|completion|help)|--help\b|^cairn fetch --abandoned\b/.test(
    command,
  ) ||
  (/^cairn verify .*--(proof|evidence|genesis|data)\b/.test(command) &&
    !/ (-c|--receipt) /.test(command));

type ShellContext = Pick<Terminal, 'environment' | 'directory'>;

/** Returns one command line, `cairn ...`, in the form in which the user can run it. */
export function typedCommand({ environment, directory }: ShellContext, command: string): string {
  if (!command.startsWith('cairn ')) return command;
  const typed = `${commandPrefixOf(environment)}${command.slice('cairn'.length)}`;
  // Without the user's --dir, the command would operate on another cluster.
  if (directory === undefined || / --dir\b/.test(command) || needsNoCluster(command)) return typed;
  const [invocation, ...redirection] = typed.split(' > ');
  return [`${invocation} --dir ${quoteForShell(directory)}`, ...redirection].join(' > ');
}

/** Returns `typedCommand` in quotation marks, for use within a sentence. */
export const quotedCommand = (reader: ShellContext, command: string): string =>
  `"${typedCommand(reader, command)}"`;

const QUOTED_COMMAND = /(?<=")cairn (?=-*[a-z])[^"\p{Cc}]+|(?<=`)cairn (?=-*[a-z])[^`\p{Cc}]+/gu;

/**
 * Ends the text before a command that someone else runs, as in `its owner runs "cairn ..."` and
 * `Ask globex to run "cairn ..."`. Orderers of earlier releases use the same phrases.
 */
const FOR_SOMEONE_ELSE = /\b(owner (runs|must run)|[Aa]sk [^."`]+ to run) ["`]$/;

/**
 * Applies `typedCommand` to the commands that a message quotes. Errors and remedies come from other
 * packages and from orderers, which cannot know how the user starts the CLI. Do not use this on
 * results, which can contain user data: compose those with `quotedCommand`. A command for someone
 * else stays unchanged, because the reader's paths do not exist on their machine.
 */
export const withTypedCommands = (reader: ShellContext, message: string): string =>
  message.replace(QUOTED_COMMAND, (command, at: number) =>
    FOR_SOMEONE_ELSE.test(message.slice(0, at)) ? command : typedCommand(reader, command),
  );
