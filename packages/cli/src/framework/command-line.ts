/**
 * Parses the command line into a command and its values, or into help or completion output.
 * Environment variables, defaults and validation come from each command's schema.
 */

import { nearestOf } from '@cairn/platform/nearest';
import { usageError } from '@cairn/toolkit';
import { OVERRIDABLE_SETTINGS } from '../compat/released-flags.ts';
import type { Terminal } from '../terminal/terminal.ts';
import { type Command, type RawValues, readOptionText, valuesOf } from './command.ts';
import { completionHelp, completionScript, completionsFor, type NameSource } from './completion.ts';
import { commandHelp, connectionHelp, overview } from './help.ts';
import { actionOf, helpHint, labelOf, modeOf, modesUsing } from './modes.ts';
import { connectionOptionNames } from './options.ts';
import { findCommand, type Token, tokenize, valuesIn } from './tokens.ts';

export type ParseResult =
  | {
      readonly kind: 'run';
      readonly command: Command;
      readonly values: RawValues;
      readonly typed: readonly string[];
    }
  /** Help, version or completion text to print before exiting. */
  | { readonly kind: 'print'; readonly text: string };

export interface CommandLine {
  readonly commands: readonly Command[];
  /** The commands listed in the help, grouped by topic. */
  readonly topics: Readonly<Record<string, readonly Command[]>>;
  readonly version: string;
  readonly terminal: Terminal;
  readonly names: NameSource;
}

/** Throws a usage error (exit code 2) if the command line is invalid. */
export function parseCommandLine(line: CommandLine, words: readonly string[]): ParseResult {
  const print = (text: string): ParseResult => ({ kind: 'print', text });
  const { commands, topics, terminal, names } = line;
  const [first, ...others] = words;
  if (first === '--get-yargs-completions')
    return print(completionsFor(commands, names, others).join('\n'));
  const flags = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  if (flags.includes('--version')) return print(line.version);
  const typed = first === 'help' ? others : words;
  const isHelpWanted = first === 'help' || flags.includes('--help') || flags.includes('-h');
  if (typed[0] === 'completion') {
    return print(isHelpWanted ? completionHelp : completionScript(others));
  }
  const found = findCommand(commands, typed);
  if (found === null) {
    if (isHelpWanted && typed[0] === 'connection') return print(connectionHelp(terminal));
    rejectUnknownCommand(line, typed);
    if (isHelpWanted) return print(overview(terminal, topics));
    throw usageError('Missing command. Run "cairn --help" to list the commands.');
  }
  const { command } = found;
  const given = tokenize(command, found.rest);
  const last = given.at(-1);
  const endsWithHelp =
    last?.value === 'help' && last.name === 'help' && !TEXT_COMMANDS.includes(command.name);
  if (isHelpWanted || endsWithHelp) {
    return print(commandHelp(terminal, commands, command, actionOf(command, valuesIn(given))));
  }
  const collected = collectValues(command, given);
  const values = valuesOf(command.options, collected, terminal.environment);
  const keys = Object.keys(collected);
  return {
    kind: 'run',
    command,
    values: withoutUnusedVariables(command, values, keys),
    typed: keys,
  };
}

/**
 * A mode that does not connect, such as running an orderer, must not fail because of a variable like
 * NATS_URL, which may be meant for another program.
 */
function withoutUnusedVariables(
  command: Command,
  values: RawValues,
  typed: readonly string[],
): RawValues {
  const mode = modeOf(command, values);
  if (mode === undefined) return values;
  const unused: readonly string[] = connectionOptionNames.filter(
    (key) => !typed.includes(key) && !modesUsing(command, key).includes(mode),
  );
  return Object.fromEntries(Object.entries(values).filter(([key]) => !unused.includes(key)));
}

/**
 * Commands whose argument is arbitrary text. For these commands, a trailing "help" is the argument
 * and not a request for help.
 */
const TEXT_COMMANDS = ['submit', 'prove'];

function rejectUnknownCommand({ commands }: CommandLine, [first = '-']: readonly string[]): void {
  if (first.startsWith('-')) return;
  // Never suggest a destructive command, because users often run suggestions without reading them.
  const harmless = commands.filter(({ hidden, isDestructive }) => !hidden && !isDestructive);
  const names = harmless.map(({ name, formerly }) => formerly ?? name);
  const guess = nearestOf(first, names);
  if (guess !== null) throw usageError(`Unknown command ${first}; did you mean ${guess}?`);
  throw usageError(`Unknown command ${first}. Run "cairn --help" to list the commands.`);
}

/** Returns the typed values by key. Throws if one of them would silently replace another. */
function collectValues(command: Command, words: readonly Token[]): RawValues {
  const typed: Record<string, unknown> = {};
  const fault = (text: string) => usageError(`${text}. ${helpHint(command, valuesIn(words))}`);
  for (const { option, name, value } of words) {
    if (option === undefined) throw fault(`Unknown argument: ${name}`);
    const { key, flag, kind, once } = option;
    if (value === undefined) throw fault(`--${flag} needs a value`);
    if (option.variadic) {
      typed[key] = words.filter((word) => word.option === option).map((word) => word.value);
      continue;
    }
    const isOverridable = kind === 'boolean' || (!once && OVERRIDABLE_SETTINGS.includes(key));
    if (!isOverridable && (typed[key] ?? value) !== value) {
      throw fault(`--${flag} can be given only once`);
    }
    typed[key] = kind === 'boolean' ? readOptionText(kind, String(value)) : value;
  }
  const given = command.options.filter(({ key }) => typed[key]);
  for (const option of given) {
    const rival = given.find(({ key }) => key === option.excludes);
    if (rival !== undefined)
      throw fault(`${labelOf(option)} cannot be combined with ${labelOf(rival)}`);
  }
  return typed;
}
