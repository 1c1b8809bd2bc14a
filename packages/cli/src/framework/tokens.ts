/** Splits a command line into its command and options. Validates nothing, so the line may be incomplete. */
import { parseArgs } from 'node:util';
import type { Command, Option, RawValues } from './command.ts';

interface CommandMatch {
  readonly command: Command;
  /** The remaining words, without the command name. */
  readonly rest: readonly string[];
}

/** Finds the command, whose name can come before or after options. */
export function findCommand(
  commands: readonly Command[],
  words: readonly string[],
): CommandMatch | null {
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

export interface Token {
  /** Undefined for an unknown flag or a surplus positional argument. */
  readonly option: Option | undefined;
  readonly name: string;
  /** Undefined if the value is missing. */
  value: string | boolean | undefined;
}

/** A prefix that stops the parser from treating a negative number as flags. */
const NEGATIVE_NUMBER_PREFIX = '\u0000';

export function tokenize({ options }: Command, args: readonly string[]): Token[] {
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
      else {
        const [next] = positionalArguments;
        if (!next?.variadic) positionalArguments.shift();
        words.push({ option: next, name: value!, value });
      }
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

/** Returns the last value of each known option, by key. */
export const valuesIn = (tokens: readonly Token[]): RawValues =>
  Object.fromEntries(tokens.flatMap(({ option, value }) => (option ? [[option.key, value]] : [])));
