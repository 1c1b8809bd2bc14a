/**
 * Derives the options and examples of each action from a command's modes. The help, the shell
 * completion and the CLI reference all use this module, so they agree with the parser.
 */
import { type Command, type Option, optionOf } from './command.ts';
import { actionAt, actionIn, modesUsing } from './modes.ts';
import { connectionOptionNames, connectionOptions } from './options.ts';

export interface Action {
  /** The words after the command's name, such as `config set`. */
  readonly name: string;
  /** The name and the arguments, such as `config set <numbers>`. */
  readonly usage: string;
  readonly summary: string;
}

/** Returns `config` for `config set`, and '' for `config`. */
const parentOf = (action: string): string => action.replace(/ ?\S+$/, '');

const defaultActionOf = ({ options }: Command): string =>
  options.find(({ positional }) => positional)?.byDefault ?? '';

/** Returns the modes of an action. For '', returns the modes that need no action. */
export function modesOfAction(command: Command, action: string): string[] {
  const all = Object.keys(command.modes);
  if (command.actions === undefined) return all;
  const own = all.filter((mode) => actionIn(mode) === (action || defaultActionOf(command)));
  return own.length > 0 || action === '' ? own : modesOfAction(command, parentOf(action));
}

export const optionsOfModes = (command: Command, modes: readonly string[]): Option[] =>
  command.options.filter(({ key }) =>
    modesUsing(command, key).some((mode) => modes.includes(mode)),
  );

/** Returns the options of an action, without the arguments that select the action. */
export function optionsOfAction(command: Command, action: string, usage: string): Option[] {
  const argumentKeys: readonly string[] = usage.match(/(?<=[<[])\w+/g) ?? [];
  return optionsOfModes(command, modesOfAction(command, action)).filter(
    ({ positional, key }) => !positional || argumentKeys.includes(key),
  );
}

export const actionsOf = (command: Command): Action[] =>
  Object.entries(command.actions ?? {}).map(([usage, summary]) => ({
    name: actionIn(usage),
    usage,
    summary,
  }));

/** Returns the words that can follow an action or, for '', the command's name. */
export function subcommandsOf(
  commands: readonly Command[],
  command: Command,
  action: string,
): { word: string; summary: string }[] {
  const actions = actionsOf(command).filter(({ name }) => parentOf(name) === action);
  const separate = commands.filter(({ name }) => action === '' && parentOf(name) === command.name);
  return [...actions, ...separate].map(({ name, summary }) => ({
    word: name.split(' ').at(-1)!,
    summary,
  }));
}

/** An action such as `config` includes the examples of its own actions, which form one workflow. */
export function examplesOf(command: Command, action: string): [line: string, meaning: string][] {
  const defaultAction = defaultActionOf(command);
  let owner = '';
  return Object.entries(command.examples).filter(([line]) => {
    const [, rest] = `${line} `.split(`cairn ${command.name} `);
    if (rest !== undefined) owner = actionAt(command, rest);
    if (action !== '' && parentOf(owner) === action) return true;
    return (owner || defaultAction) === (action || defaultAction);
  });
}

export const listConnectionOptions = (): Option[] =>
  connectionOptionNames.map((key) => optionOf(key, connectionOptions[key]));

export interface GroupedOptions {
  /** True if the options included all connection options. The other fields then omit them. */
  readonly connects: boolean;
  readonly general: readonly Option[];
  readonly groups: readonly { readonly title: string; readonly options: readonly Option[] }[];
}

export function groupOptions(command: Command, options: readonly Option[]): GroupedOptions {
  const connectionKeys: readonly string[] = connectionOptionNames;
  const connects = connectionKeys.every((key) => options.some((option) => option.key === key));
  const listed = options.filter(({ key }) => !connects || !connectionKeys.includes(key));
  const groups = Object.entries(command.optionGroups ?? {}).map(([mode, title]) => ({
    title,
    options: listed.filter(({ key }) => modesUsing(command, key).every((each) => each === mode)),
  }));
  const general = listed.filter(
    (option) => !groups.some((group) => group.options.includes(option)),
  );
  return { connects, general, groups };
}

/**
 * Returns a flag with the placeholder for its value. The default placeholder is N for a count, and
 * otherwise the last word of the flag, as in `--token-file FILE`.
 */
export function syntaxOf({ flag, kind, valueName }: Option): string {
  if (kind === 'boolean') return `--${flag}`;
  const lastWord = flag.split('-').at(-1)!.toUpperCase();
  const isCount = kind === 'number' && !['PORT', 'MS'].includes(lastWord);
  return `--${flag} ${valueName ?? (isCount ? 'N' : lastWord)}`;
}

/** Returns the description with the default value, and with a flag's choices if it omits them. */
export function describeOption(option: Option, action = ''): string {
  const { descriptionByAction, description = '', byDefault, positional, words } = option;
  const text = descriptionByAction?.[action] ?? description;
  const choices = positional || typeof words === 'string' ? [] : words;
  const complete = choices.every((word) => text.includes(word))
    ? text
    : `${text}: ${choices.join(', ')}`;
  return byDefault === undefined ? complete : `${complete}; default ${byDefault}`;
}
