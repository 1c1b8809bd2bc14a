/**
 * Ensures that every option on the command line is used or rejected.
 *
 * A command that does several things declares its modes. A mode's name is the command line that
 * selects it: the values of its leading arguments, and any `<argument>` or `--flag` that must be
 * present. The first mode that matches applies, and the empty name always matches. Each mode lists
 * the other options that it uses. An option that no mode mentions is used by all of them.
 */
import { usageError } from '@cairn/toolkit';
import { isIgnoredSinceRelease } from '../compat/released-flags.ts';

export type Modes<Key = string> = Readonly<Record<string, readonly Key[]>>;

type RawValues = Readonly<Record<string, unknown>>;

interface Option {
  readonly key: string;
  readonly flag: string;
  readonly positional?: boolean;
}

interface DeclaredCommand {
  readonly name: string;
  readonly options: readonly Option[];
  readonly modes: Modes;
  readonly actions?: Readonly<Record<string, string>>;
}

export const labelOf = ({ positional, key, flag }: Option): string =>
  positional ? `<${key}>` : `--${flag}`;

export const isSet = (value: unknown): boolean => value !== undefined && value !== false;

/** Returns the options that select a mode, each with the value that it must have, if any. */
export function selectorsOf({ options }: DeclaredCommand, mode: string) {
  const positionals = options.filter(({ positional }) => positional);
  return (mode.match(/\S+/g) ?? []).map((word, at) => {
    const named = options.find((option) => labelOf(option) === word);
    return { key: (named ?? positionals[at]!).key, value: named === undefined ? word : null };
  });
}

export const modeOf = (command: DeclaredCommand, input: RawValues): string | undefined =>
  Object.keys(command.modes).find((mode) =>
    selectorsOf(command, mode).every(({ key, value }) =>
      value === null ? isSet(input[key]) : input[key] === value,
    ),
  );

/** Returns the modes that use an option. */
export function modesUsing(command: DeclaredCommand, key: string): string[] {
  const all = Object.keys(command.modes);
  const using = all.filter(
    (mode) =>
      command.modes[mode]!.includes(key) ||
      selectorsOf(command, mode).some((selector) => selector.key === key),
  );
  return using.length === 0 ? all : using;
}

/** Returns the action in a mode or a usage: `add` for both `add --all` and `add <name>`. */
export const actionIn = (text: string): string => text.replace(/(^| )[-<[].*/, '');

/** Returns the longest action that the words start with, or '' if there is none. */
export function actionAt({ actions = {} }: DeclaredCommand, words: string): string {
  const matches = Object.keys(actions)
    .map(actionIn)
    .filter((action) => `${words} `.startsWith(`${action} `));
  return matches.sort().at(-1) ?? '';
}

/** Returns the action that the positional arguments select, or '' if there is none. */
export function actionOf(command: DeclaredCommand, input: RawValues): string {
  const positionals = command.options.filter(({ positional }) => positional);
  return actionAt(command, positionals.map(({ key }) => input[key]).join(' '));
}

/** Returns the last sentence of a usage error, which refers to the help of the selected action. */
export function helpHint(command: DeclaredCommand, input: RawValues): string {
  const name = `${command.name} ${actionOf(command, input)}`.trim();
  return `See "cairn ${name} --help".`;
}

/**
 * Throws a usage error for a typed option that the selected mode does not use, or returns a warning
 * for it if scripts may rely on it being accepted. Environment variables are not checked, because
 * they are set for all commands. If no mode matches, the command reports what is missing.
 */
export function checkMode(
  command: DeclaredCommand,
  input: RawValues,
  typed: readonly string[],
): string[] {
  const mode = modeOf(command, input);
  if (mode === undefined) return [];
  const name = `${command.name} ${mode}`.trim();
  return command.options.flatMap((option) => {
    const { key } = option;
    if (!typed.includes(key) || !isSet(input[key])) return [];
    const using = modesUsing(command, key);
    if (using.includes(mode)) return [];
    const label = labelOf(option);
    if (isIgnoredSinceRelease(command.name, mode, key))
      return [`${label} has no effect on ${name}.`];
    const isSelector = using.some((other) => other === '' || other.split(' ').includes(label));
    const advice = isSelector ? '' : `, which is for ${using.join(', ')}`;
    throw usageError(`${name} does not support ${label}${advice}. ${helpHint(command, input)}`);
  });
}
