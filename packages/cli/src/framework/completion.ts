/** Shell completion for bash and zsh. It offers only the flags that apply to the words before the cursor. */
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

/** Returns channel or orderer names from the local cluster. */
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
  isFlag: boolean,
): readonly string[] {
  const isHelp = words[0] === 'help';
  const found = findCommand(commands, isHelp ? words.slice(1) : words);
  if (found === null) {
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
  return candidatesAfter(commands, names, before, current.startsWith('-')).filter((word) =>
    word.startsWith(current),
  );
}

/**
 * The shell completion script. The flag that the script passes to the CLI must not be
 * renamed, because scripts installed by earlier releases use it.
 */
export const completionScript = `# Shell completion for cairn. Add this to ~/.bashrc or ~/.zshrc.
if [ -n "$ZSH_VERSION" ]; then
  _cairn() {
    local offered="$(cairn --get-yargs-completions "\${(@)words[1,CURRENT]}")"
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
