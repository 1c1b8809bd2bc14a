/** Shell completion for bash and zsh. It offers only the flags that apply to the words before the cursor. */
import { usageError } from '@cairn/toolkit';
import { isIgnoredSinceRelease } from '../compat/released-flags.ts';
import {
  areExclusive,
  type Command,
  type NameKind,
  type Option,
  type RawValues,
} from './command.ts';
import { actionOf, isSet, modesUsing } from './modes.ts';
import { findCommand, tokenize, valuesIn } from './tokens.ts';
import { modesOfAction, optionsOfModes, subcommandsOf } from './usage.ts';

/** Returns channel or orderer names from the local cluster. `directory` is a word that the shell has not expanded. */
export type NameSource = (kind: NameKind, directory: string | undefined) => readonly string[];

/** Returns the options that can be combined with the typed values. */
function applicableOptions(command: Command, values: RawValues): Option[] {
  const { name, options } = command;
  const modes = modesOfAction(command, actionOf(command, values));
  if (modes.length === 0) {
    // The action is still missing, so only the options that all actions share are certain to apply.
    const modeCount = Object.keys(command.modes).length;
    return options.filter(({ key }) => modesUsing(command, key).length === modeCount);
  }
  const typed = options.filter(({ key }) => isSet(values[key]));
  const possible = modes.filter((mode) =>
    typed.every(
      ({ key }) =>
        modesUsing(command, key).includes(mode) || isIgnoredSinceRelease(name, mode, key),
    ),
  );
  return optionsOfModes(command, possible).filter(
    (option) => !typed.some((other) => areExclusive(option, other)),
  );
}

/** Bash splits `--dir=there` and `nats://host:4222` into several words, which look like arguments. */
const joinSplitWords = (words: readonly string[]): string[] =>
  words.length === 0
    ? []
    : words
        .join('\0')
        .replace(/\0=$/, '')
        .replace(/\0([=:@]+)(?:\0(?!-)|(?=\0|$))/g, '$1')
        .split('\0');

function candidatesAfter(
  commands: readonly Command[],
  names: NameSource,
  words: readonly string[],
  expected: 'flag' | 'value' | 'any',
): readonly string[] {
  const isFlag = expected === 'flag';
  if (words[0] === 'completion') return words.length === 1 ? [...SCRIPTS.keys()] : [];
  const isHelp = words[0] === 'help';
  const found = findCommand(commands, isHelp ? words.slice(1) : words);
  if (found === null) {
    if (expected === 'value') return [];
    const shown = commands.filter(({ hidden, name }) => !hidden && !name.includes(' '));
    return [...shown.map(({ name }) => name), isHelp ? 'connection' : 'help'];
  }
  const { command, rest } = found;
  const tokens = tokenize(command, rest);
  const values = valuesIn(tokens);
  // If there are no candidates, the shell falls back to file names.
  const choicesOf = (option: Option) =>
    typeof option.words === 'string' ? names(option.words, values.dir?.toString()) : option.words;
  const last = tokens.at(-1);
  if (last?.option !== undefined && last.value === undefined) return choicesOf(last.option);
  if (expected === 'value') return [];
  const subcommands = subcommandsOf(commands, command, actionOf(command, values));
  if (isHelp || (!isFlag && subcommands.length > 0)) return subcommands.map(({ word }) => word);
  const options = applicableOptions(command, values);
  const next = options.find(({ positional, key }) => positional && !(key in values));
  if (!isFlag && next !== undefined) return choicesOf(next);
  return options.filter(({ positional }) => !positional).map(({ flag }) => `--${flag}`);
}

/** Completes the last of `words`, which start with the name of the executable. */
export function completionsFor(
  commands: readonly Command[],
  names: NameSource,
  words: readonly string[],
): string[] {
  const typed = words.at(-1) === '=' ? [...words, ''] : words;
  const current = typed.at(-1) ?? '';
  const before = joinSplitWords(typed.slice(1, -1));
  // Unlike bash, zsh passes `--channel=my` as one word, and replaces all of it.
  const flag = /^--[^=]+(?==)/.exec(current)?.[0];
  const candidates =
    flag === undefined
      ? candidatesAfter(commands, names, before, current.startsWith('-') ? 'flag' : 'any')
      : candidatesAfter(commands, names, [...before, flag], 'value').map((it) => `${flag}=${it}`);
  return candidates.filter((word) => word.startsWith(current));
}

/** Matches a single-quoted or double-quoted string, an escaped character, or a variable. */
const UNQUOTED_SYNTAX = /'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)|\$(\w+)|\$\{(\w+)\}/gs;
const DOUBLE_QUOTED_SYNTAX = /\\([$`"\\])|\$(\w+)|\$\{(\w+)\}/g;

/**
 * Expands `~` and environment variables, and removes quotes, because shells pass the words to a
 * completion as they were typed. Asking the shell to expand them would run any `$(...)` on each Tab.
 */
export function expandShellWord(
  word: string,
  environment: Readonly<Record<string, string | undefined>>,
): string {
  type Group = string | undefined;
  const expandSimple = (_match: string, escaped: Group, name: Group, braced: Group): string =>
    escaped ?? environment[name ?? braced ?? ''] ?? '';
  const home = /^~(\/|$)/.test(word) ? environment.HOME : undefined;
  const rest = (home === undefined ? word : word.slice(1)).replace(
    UNQUOTED_SYNTAX,
    (match, single: Group, double: Group, escaped: Group, name: Group, braced: Group) =>
      single ??
      double?.replace(DOUBLE_QUOTED_SYNTAX, expandSimple) ??
      expandSimple(match, escaped, name, braced),
  );
  return (home ?? '') + rest;
}

// The flag that the scripts pass to the CLI must not be renamed, because scripts installed by earlier
// releases use it.
const BASH_SCRIPT = `_cairn() {
  local IFS=$'\\n'
  COMPREPLY=($(cairn --get-yargs-completions "\${COMP_WORDS[@]:0:COMP_CWORD+1}"))
}
complete -o default -F _cairn cairn`;

/** In `fpath`, the file is itself the body of `_cairn`, so it must also handle the first Tab. */
const ZSH_SCRIPT = `_cairn() {
  local offered="$(cairn --get-yargs-completions "\${(@)words[1,CURRENT]}")"
  if [ -n "$offered" ]; then compadd -- \${(f)offered}; return; fi
  if [[ $PREFIX = --*=* ]]; then compset -P 1 '*='; fi
  _default
}
if [ "\${funcstack[1]}" = _cairn ]; then _cairn "$@"; else compdef _cairn cairn; fi`;

/** `compinit` ignores a file that does not start with this line. */
const ZSH_HEADER = '#compdef cairn';

const SCRIPTS = new Map([
  ['bash', BASH_SCRIPT],
  ['zsh', `${ZSH_HEADER}\n${ZSH_SCRIPT}`],
]);

const indent = (script: string): string => script.replace(/^/gm, '  ');

export const completionHelp = `Usage: cairn completion [bash|zsh]

Print a script that completes commands, options, and the names of local channels and orderers.
Without an argument, the script works in both shells.

Examples:
  eval "$(cairn completion bash)"          in ~/.bashrc
  eval "$(cairn completion zsh)"           in ~/.zshrc, after compinit
  cairn completion zsh > ~/.zfunc/_cairn   or install it in a directory of $fpath`;

/**
 * Takes the words after `cairn completion`. Throws a usage error for an unsupported shell. Options are
 * ignored, because an alias may add `--dir` to every command.
 */
export function completionScript(words: readonly string[]): string {
  const firstOption = words.findIndex((word) => word.startsWith('-'));
  const [shell, extra] = firstOption < 0 ? words : words.slice(0, firstOption);
  if (shell === undefined) {
    return `${ZSH_HEADER}\nif [ -n "$ZSH_VERSION" ]; then\n${indent(ZSH_SCRIPT)}\nelse\n${indent(BASH_SCRIPT)}\nfi`;
  }
  const script = SCRIPTS.get(shell);
  if (script !== undefined && extra === undefined) return script;
  const fault =
    script === undefined
      ? `Completion supports bash and zsh, but not ${shell}`
      : `Unknown argument: ${extra}`;
  throw usageError(`${fault}. See "cairn completion --help".`);
}
