/**
 * Parses the command line into a command and its values, or into help or completion output.
 * Environment variables, defaults and validation come from each command's schema.
 */

import { parseArgs } from 'node:util';
import { nearestOf } from '@cairn/platform/nearest';
import { usageError } from '@cairn/toolkit';
import { OVERRIDABLE_SETTINGS } from '../compat/released-flags.ts';
import { columns } from '../terminal/present.ts';
import type { Terminal } from '../terminal/terminal.ts';
import {
  type Command,
  type NameKind,
  type Option,
  type RawValues,
  readOptionText,
  valuesOf,
} from './command.ts';
import { labelOf, modeOf, modesUsing } from './modes.ts';
import { connectionOptionNames } from './options.ts';
import { quotedCommand, typedCommand, withTypedCommands } from './typed-commands.ts';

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
  /** Returns channel or orderer names from the local cluster, for completion. */
  readonly names: (kind: NameKind, directory: string | undefined) => readonly string[];
}

/** Throws a usage error (exit code 2) if the command line is invalid. */
export function parseCommandLine(line: CommandLine, words: readonly string[]): ParseResult {
  const print = (text: string): ParseResult => ({ kind: 'print', text });
  const [first, ...others] = words;
  if (first === '--get-yargs-completions') return print(completionsFor(line, others).join('\n'));
  if (first === 'completion' || (first === 'help' && others[0] === 'completion')) {
    return print(completionScript);
  }
  const flags = words.includes('--') ? words.slice(0, words.indexOf('--')) : words;
  if (flags.includes('--version')) return print(line.version);
  const typed = first === 'help' ? others : words;
  const found = findCommand(line, typed);
  const isHelpWanted = first === 'help' || flags.includes('--help') || flags.includes('-h');
  if (found === null) {
    rejectUnknownCommand(line, typed);
    if (isHelpWanted) return print(overview(line));
    throw usageError('Missing command. Run "cairn --help" to list the commands.');
  }
  const { command } = found;
  const given = tokenize(command, found.rest);
  const last = given.at(-1);
  const endsWithHelp =
    last?.value === 'help' && last.name === 'help' && !TEXT_COMMANDS.includes(command.name);
  if (isHelpWanted || endsWithHelp) return print(helpOf(line, command));
  const collected = collectValues(command, given);
  const values = valuesOf(command.options, collected, line.terminal.environment);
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

interface CommandMatch {
  readonly command: Command;
  /** The remaining words, without the command name. */
  readonly rest: readonly string[];
}

/** Finds the command, whose name can come before or after options. */
function findCommand({ commands }: CommandLine, words: readonly string[]): CommandMatch | null {
  // In `--dir down status`, "down" is a value and not a command.
  const isValue = (flag = ''): boolean => {
    if (!flag.startsWith('-')) return false;
    const kinds = commands
      .flatMap(({ options }) => options)
      .filter((each) => [`--${each.flag}`, `--${each.formerly}`, `-${each.alias}`].includes(flag))
      .map(({ kind }) => kind);
    return kinds.length > 0 && !kinds.includes('boolean');
  };
  const indexes = [...words.keys()].filter(
    (at) => !words[at]?.startsWith('-') && !isValue(words[at - 1]),
  );
  const commandAt = (at: number) =>
    commands.find(({ name, formerly = name }) => name === words[at] || formerly === words[at]);
  const first = indexes.find(commandAt);
  if (first === undefined || (first !== 0 && !words[0]?.startsWith('-'))) return null;
  const second = indexes.find((at) => at > first);
  const long = commands.find(({ name }) => name === `${words[first]} ${words[second ?? -1]}`);
  if (long !== undefined) {
    return { command: long, rest: words.filter((_, at) => at !== first && at !== second) };
  }
  return { command: commandAt(first)!, rest: words.toSpliced(first, 1) };
}

function rejectUnknownCommand({ commands }: CommandLine, [first = '-']: readonly string[]): void {
  if (first.startsWith('-')) return;
  // Never suggest a destructive command, because users often run suggestions without reading them.
  const harmless = commands.filter(({ hidden, isDestructive }) => !hidden && !isDestructive);
  const names = harmless.map(({ name, formerly }) => formerly ?? name);
  const guess = nearestOf(first, names);
  if (guess !== null) throw usageError(`Unknown command ${first}; did you mean ${guess}?`);
  throw usageError(`Unknown command ${first}. Run "cairn --help" to list the commands.`);
}

interface Token {
  /** Undefined for an unknown flag or a surplus positional argument. */
  readonly option: Option | undefined;
  readonly name: string;
  /** Undefined if the value is missing. */
  value: string | boolean | undefined;
}

/** A prefix that stops the parser from treating a negative number as flags. */
const NEGATIVE_NUMBER_PREFIX = '\u0000';

function tokenize({ options }: Command, args: readonly string[]): Token[] {
  const flags = options.filter(({ positional }) => !positional);
  const positionalArguments = options.filter(({ positional }) => positional);
  const config = flags.flatMap(({ flag, formerly, alias, kind }) => {
    const type = kind === 'boolean' ? ('boolean' as const) : ('string' as const);
    const current = [flag, { type, ...(alias && { short: alias }) }] as const;
    return formerly === undefined ? [current] : [current, [formerly, { type }] as const];
  });
  const { tokens } = parseArgs({
    args: args.map((word) => (/^-\d/.test(word) ? NEGATIVE_NUMBER_PREFIX + word : word)),
    options: Object.fromEntries(config),
    strict: false,
    allowPositionals: true,
    tokens: true,
  });
  const words: Token[] = [];
  let isBehindSeparator = false;
  for (const token of tokens) {
    if (token.kind === 'option-terminator') {
      isBehindSeparator = true;
      continue;
    }
    const value = token.value?.replace(NEGATIVE_NUMBER_PREFIX, '');
    if (token.kind === 'positional') {
      const before = words.at(-1);
      // `--json true` means the same as `--json=true`.
      const isOfFlag = before?.value === true && !isBehindSeparator;
      if (isOfFlag && /^(true|false)$/.test(token.value)) before.value = token.value;
      else words.push({ option: positionalArguments.shift(), name: value!, value });
      continue;
    }
    const { name, rawName, inlineValue } = token;
    const option = flags.find(({ flag, formerly }) => flag === name || formerly === name);
    const negated = flags.find(({ flag, kind }) => kind === 'boolean' && name === `no-${flag}`);
    if (negated !== undefined) words.push({ option: negated, name, value: false });
    else if (option?.kind === 'boolean') words.push({ option, name, value: value ?? true });
    else {
      // A flag where a value is expected means that the value is missing.
      const isMissing = !inlineValue && /^-./.test(token.value ?? '');
      // `-c=x` means the same as `-c x`.
      const text = rawName.startsWith('--') ? value : value?.replace(/^=/, '');
      words.push({ option, name, value: isMissing ? undefined : text });
    }
  }
  return words;
}

/** Returns the typed values by key. Throws if one of them would silently replace another. */
function collectValues(command: Command, words: readonly Token[]): RawValues {
  const typed: Record<string, unknown> = {};
  const fault = (text: string) => usageError(`${text}. See "cairn ${command.name} --help".`);
  for (const { option, name, value } of words) {
    if (option === undefined) throw fault(`Unknown argument: ${name}`);
    const { key, flag, kind, once } = option;
    if (value === undefined) throw fault(`--${flag} needs a value`);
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

const globalOptionRows = [
  ['      --version', 'Print the version'],
  ['  -h, --help', 'Print help'],
];

function table({ terminal }: CommandLine, title: string, rows: readonly (readonly string[])[]) {
  return `${title}:\n${columns(rows, Math.min(terminal.columns, 110))}\n`;
}

/** Lists the top-level commands on one screen. Subcommands appear in their parent's help. */
function overview(line: CommandLine): string {
  const rows = Object.entries(line.topics).flatMap(([topic, commands]) => [
    [topic],
    ...commands
      .filter(({ name }) => !name.includes(' '))
      .map(({ name, summary }) => [`  cairn ${name}`, summary]),
  ]);
  return [
    'cairn <command>: an ordering service for append-only block ledgers\n',
    `${columns(rows, Math.min(line.terminal.columns, 110))}\n`,
    `Run "cairn COMMAND --help" for details, or ${quotedCommand(line.terminal, 'cairn cheat')} for the most common commands.`,
    '"cairn completion" prints a completion script for bash or zsh. --version prints the version,',
    'and --no-color or NO_COLOR=1 turns off colors.',
    'Exit codes: 0 success, 1 rejected, 2 usage, 3 not found, 4 unavailable, 5 verification failed, 130 interrupted.',
  ].join('\n');
}

function optionRow({ flag, alias, key, positional, ...option }: Option): string[] {
  const { description = '', variables, byDefault } = option;
  const short = alias === undefined ? '    ' : `-${alias}, `;
  const text = byDefault === undefined ? description : `${description}; default ${byDefault}`;
  return [
    positional ? `  ${key}` : `  ${short}--${flag}`,
    variables.length === 0 ? text : `${text} [${variables.join(', ')}]`,
  ];
}

function helpOf(line: CommandLine, { name, positionals, summary, options, examples }: Command) {
  const below = line.commands.filter((command) => command.name.startsWith(`${name} `));
  const others = below.map((each) => [`  cairn ${each.name} ${each.positionals}`, each.summary]);
  const positionalArguments = options.filter(({ positional }) => positional).map(optionRow);
  const flags = options.filter(({ positional }) => !positional).map(optionRow);
  // Print each example on its own line, because a command wrapped in a column cannot be copied.
  const shown = Object.entries(examples).map(
    ([text, meaning]) => `  ${typedCommand(line.terminal, text)}\n      ${meaning}`,
  );
  return [
    `${`cairn ${name} ${positionals}`.trimEnd()}\n\n${summary}\n`,
    ...(others.length === 0 ? [] : [table(line, 'Commands', others)]),
    ...(positionalArguments.length === 0 ? [] : [table(line, 'Arguments', positionalArguments)]),
    table(line, 'Options', [...flags, ...globalOptionRows]),
    withTypedCommands(line.terminal, `Examples:\n${shown.join('\n')}`),
  ].join('\n');
}

/**
 * Returns the shell completions at the cursor: command names, values for the next positional
 * argument or for the preceding flag, or flag names.
 */
function completionsFor(line: CommandLine, typed: readonly string[]): string[] {
  const { commands, names } = line;
  const current = typed.at(-1) ?? '';
  const found = findCommand(line, typed.slice(1, -1));
  const offered = (): readonly string[] => {
    if (found === null) {
      const shown = commands.filter(({ hidden, name }) => !hidden && !name.includes(' '));
      return shown.map(({ name }) => name);
    }
    const { command, rest } = found;
    const words = tokenize(command, rest);
    const { options } = command;
    const positionalArguments = words.filter(({ option }) => option?.positional);
    const last = words.at(-1);
    const nextPositional = options.filter(({ positional }) => positional)[
      positionalArguments.length
    ];
    const option = last?.value === undefined ? last?.option : undefined;
    const next = option ?? (current.startsWith('-') ? undefined : nextPositional);
    if (
      next === undefined ||
      (next.after !== undefined && positionalArguments.at(-1)?.value !== next.after)
    ) {
      return options.filter(({ positional }) => !positional).map(({ flag }) => `--${flag}`);
    }
    const directory = words.findLast(({ name }) => name === 'dir')?.value;
    // If there are no candidates, the shell falls back to file names.
    if (typeof next.words === 'string') return names(next.words, directory?.toString());
    const start = `${command.name} `;
    const below = commands.filter(({ name }) => next === nextPositional && name.startsWith(start));
    return [...next.words, ...below.map(({ name }) => name.slice(start.length))];
  };
  return offered().filter((word) => word.startsWith(current));
}

/**
 * Returns the shell completion script. The flag that the script passes to the CLI must not be
 * renamed, because scripts installed by earlier releases use it.
 */
const completionScript = `# Shell completion for cairn. Add this to ~/.bashrc or ~/.zshrc.
if [ -n "$ZSH_VERSION" ]; then
  _cairn() {
    local offered="$(cairn --get-yargs-completions "\${words[@]}")"
    if [ -n "$offered" ]; then compadd -- \${(f)offered}; else _default; fi
  }
  compdef _cairn cairn
else
  _cairn() {
    local IFS=$'\\n'
    COMPREPLY=($(cairn --get-yargs-completions "\${COMP_WORDS[@]:0:COMP_CWORD+1}"))
  }
  complete -o default -F _cairn cairn
fi`;
