/** Parses benchmark flags: integers with defaults, and paths. */
import { parseArgs } from 'node:util';

export class UsageError extends Error {}

export interface NumberFlag {
  readonly value: number;
  readonly meaning: string;
}

export interface TextFlag {
  readonly value: string;
  readonly meaning: string;
}

export interface SwitchFlag {
  readonly value: false;
  readonly meaning: string;
}

export type Flags = Readonly<Record<string, NumberFlag | TextFlag | SwitchFlag>>;

export type Values<Of extends Flags> = {
  readonly [Name in keyof Of]: Of[Name] extends SwitchFlag
    ? boolean
    : Of[Name] extends NumberFlag
      ? number
      : string;
};

export const dataFolder = {
  value: 'test/dist/bench-data',
  meaning: 'where data is written; a disk, not memory',
} as const satisfies TextFlag;

/** Throws a `UsageError` for invalid flags. */
export function readFlags<Of extends Flags>(flags: Of, words: readonly string[]): Values<Of> {
  const given = parse(flags, words);
  const values = Object.entries(flags).map(([name, { value }]) => {
    const text = given[name];
    if (text === undefined || typeof text === 'boolean') return [name, text ?? value];
    return [name, value === false ? true : parseValue(name, text, value)];
  });
  return Object.fromEntries(values) as Values<Of>;
}

function parse(
  flags: Flags,
  words: readonly string[],
): Record<string, string | boolean | undefined> {
  const options = Object.fromEntries(
    Object.entries(flags).map(([name, { value }]) => {
      const type = value === false ? ('boolean' as const) : ('string' as const);
      return [name, { type }];
    }),
  );
  try {
    return parseArgs({ args: [...words], options, allowPositionals: false }).values;
  } catch (error) {
    throw new UsageError((error as Error).message);
  }
}

function parseValue(name: string, text: string, standard: number | string): number | string {
  if (typeof standard === 'string') return text;
  const value = Number(text);
  if (Number.isInteger(value) && value >= 0 && text !== '') return value;
  throw new UsageError(`--${name} takes a whole number, not "${text}"`);
}

export function describeFlags(flags: Flags): string[] {
  return Object.entries(flags).map(
    ([name, { value, meaning }]) =>
      `  --${name.padEnd(20)} ${meaning}${value === false ? '' : ` [${value}]`}`,
  );
}

/** Returns `name` if it is one of `choices`, and otherwise throws a `UsageError`. */
export function parseChoice<Choice extends string>(
  flag: string,
  name: string,
  choices: readonly Choice[],
): Choice {
  const choice = choices.find((each) => each === name);
  if (choice !== undefined) return choice;
  throw new UsageError(`--${flag} does not accept "${name}". Choose from ${choices.join(', ')}.`);
}

export function parseCounts(flag: string, text: string): number[] {
  if (/^[1-9]\d*(,[1-9]\d*)*$/.test(text)) return [...new Set(text.split(',').map(Number))];
  throw new UsageError(`--${flag} takes positive integers separated by commas, not "${text}".`);
}
