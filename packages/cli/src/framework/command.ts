/**
 * Defines commands. A command consists of a zod schema, which generates its flags, `CAIRN_*`
 * variables, help and validation, and a function that does the work and returns a result.
 */
import { type ClusterDirectory, clusterDirectoryAt, type Observer } from '@cairn/cluster';
import { unwrapSchema, variableName } from '@cairn/daemon/config';
import { exitCodes, variableIn } from '@cairn/platform';
import { usageError } from '@cairn/toolkit';
import { ZodBoolean, ZodEnum, ZodNumber, type z } from 'zod';
import { type Terminal, warningLine } from '../terminal/terminal.ts';
import type { Effects } from './effects.ts';
import { checkMode, helpHint, isSet, labelOf, type Modes } from './modes.ts';

export interface Session {
  readonly terminal: Terminal;
  /** Aborted by the first Ctrl-C. */
  readonly signal: AbortSignal;
  /** Records what the command may have changed, for the report after Ctrl-C. */
  readonly effects?: Effects;
  /** True if the command can run indefinitely, like a service. */
  readonly isLongRunning?: boolean | undefined;
  /** The value of --timeout-ms, if it is on the command line. */
  readonly waitLimitMs?: number | undefined;
  /** The keys of the options that are on the command line, as opposed to the environment. */
  readonly typed?: readonly string[];
}

/** Prints the progress of a cluster operation on standard error. */
export const observerOf = ({ terminal, signal, waitLimitMs }: Session): Observer => ({
  signal,
  waitLimitMs,
  onProgress: (message) => terminal.note(`  ${message}`),
  onWarning: (message) => terminal.note(warningLine(message)),
});

export interface CommandSession extends Session {
  /** The local cluster in --dir, if there is one. */
  readonly clusterDir: ClusterDirectory;
}

/**
 * The result of a command. `show` prints `json` with --json, and `text` and `notes` otherwise. A
 * command that prints while it runs writes to its terminal directly and omits these fields.
 */
export interface Result {
  readonly json?: unknown;
  /** Human-readable text for standard output, as one string or as lines. */
  readonly text?: string | readonly string[];
  /** Human-readable notes for standard error, printed after the text. */
  readonly notes?: readonly string[];
  /** Defaults to 0. */
  readonly exitCode?: number;
  /** An error to throw after the result has been printed. */
  readonly failure?: Error;
}

export function printResult(terminal: Terminal, result: Result, asJson: boolean): number {
  const { json, text = [], notes = [], exitCode = exitCodes.done, failure } = result;
  if (asJson && json !== undefined) terminal.print(JSON.stringify(json));
  if (!asJson) {
    const lines = [text].flat();
    if (lines.length > 0) terminal.print(lines.join('\n'));
    for (const note of notes) terminal.note(note);
  }
  if (failure !== undefined) throw failure;
  return exitCode;
}

export interface OptionMeta {
  readonly description?: string;
  /** Replaces the description for the actions in which the option means something else. */
  readonly descriptionByAction?: Readonly<Record<string, string>>;
  readonly alias?: string;
  /** An earlier name of the flag, which is still accepted but not shown in the help. */
  readonly formerly?: string;
  /** True for a positional argument rather than a flag. */
  readonly positional?: boolean;
  /** True for a last argument that takes all remaining words, as an array. */
  readonly variadic?: boolean;
  /** True if the flag cannot be overridden, although flags of this name usually can. */
  readonly once?: boolean;
  /** The key of an option that cannot be combined with this one. */
  readonly excludes?: string;
  /** The placeholder for the value, such as FILE. See `syntaxOf` for the default. */
  readonly valueName?: string;
  /** Environment variables to read instead of CAIRN_<NAME>. The first one that is set wins. */
  readonly variables?: readonly string[];
  /**
   * Shell completions for the value: a word list or a kind of name. Defaults to the schema's enum.
   */
  readonly words?: Completions;
}

/** The kinds of names that can be completed from the local cluster. */
export type NameKind = 'channels' | 'orderers';

type Completions = readonly string[] | NameKind;

export interface Option extends OptionMeta {
  /** The key in the schema. */
  readonly key: string;
  /** The flag name, without the leading dashes. */
  readonly flag: string;
  readonly kind: 'boolean' | 'number' | 'text';
  readonly isOptional: boolean;
  readonly variables: readonly string[];
  /**
   * The default value to show in the help. Undefined if there is none, if the option is a switch,
   * or if the description already mentions the default.
   */
  readonly byDefault: string | undefined;
  readonly words: Completions;
}

export type RawValues = Readonly<Record<string, unknown>>;

interface CommandInfo {
  /** One word, or two for a subcommand such as `orderer stop`. */
  readonly name: string;
  /** The command's name in releases up to 0.4, which is still accepted. */
  readonly formerly?: string;
  readonly summary: string;
  /**
   * Maps the usage of each action, such as `add <name>`, to its summary. Each action has its own help
   * page, with the options of its modes.
   */
  readonly actions?: Readonly<Record<string, string>>;
  /** Maps a mode to the heading under which the help lists the options that only this mode uses. */
  readonly optionGroups?: Readonly<Record<string, string>>;
  /**
   * Maps each example command line to its meaning, in display order. An example of another command
   * is shown with the example before it.
   */
  readonly examples: Readonly<Record<string, string>>;
  readonly hidden?: boolean;
  /** True for a destructive command, which is never suggested as the correction of a typo. */
  readonly isDestructive?: boolean;
  /** True if the command shuts down gracefully on Ctrl-C. Others exit immediately with code 130. */
  readonly handlesInterrupt?: boolean;
}

export interface Command extends CommandInfo {
  /** The positional arguments as shown in the usage line, such as `<block>` or `[payload]`. */
  readonly positionals: string;
  readonly options: readonly Option[];
  readonly modes: Modes;
  /** Throws a usage error for invalid or unused options. Returns the parsed values and warnings. */
  check(values: RawValues, typed: readonly string[]): { input: RawValues; warnings: string[] };
  /** Validates the values and runs the command. A numeric result is an exit code. */
  execute(values: RawValues, session: Session, typed?: readonly string[]): Promise<Result | number>;
}

export interface CommandDefinition<Schema extends z.ZodObject> extends CommandInfo {
  readonly schema: Schema;
  /** The options that each mode uses, see `modes.ts`. Omit this if the command has one mode. */
  readonly modes?: Modes<keyof z.output<Schema> & string>;
  run(input: z.output<Schema>, session: CommandSession): Promise<Result | number>;
}

export function optionOf(key: string, schema: z.ZodType): Option {
  const meta = (schema.meta() ?? {}) as OptionMeta;
  const inner = unwrapSchema(schema);
  const { success: isOptional, data } = schema.safeParse(undefined);
  const isShown = data !== undefined && data !== false && !meta.description?.includes('default');
  const other = inner instanceof ZodNumber ? 'number' : 'text';
  return {
    ...meta,
    key,
    flag: key.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`),
    kind: inner instanceof ZodBoolean ? 'boolean' : other,
    isOptional,
    variables: meta.positional ? [] : (meta.variables ?? [variableName([key])]),
    byDefault: isShown ? String(data) : undefined,
    words: meta.words ?? (inner instanceof ZodEnum ? inner.options.map(String) : []),
  };
}

function describeFault(issue: z.core.$ZodIssue): string {
  if (issue.code === 'too_small' && issue.origin === 'string') return 'must not be empty';
  if (issue.code === 'too_small') return `must be at least ${issue.minimum}`;
  if (issue.code === 'too_big') return `must be at most ${issue.maximum}`;
  if (issue.code !== 'invalid_type') return issue.message.replace(/^[A-Z]/, (c) => c.toLowerCase());
  if (issue.message.endsWith('received undefined')) return 'is missing';
  return issue.expected === 'number' || issue.expected === 'int'
    ? 'must be a whole number'
    : `must be a ${issue.expected}`;
}

export function defineCommand<Schema extends z.ZodObject>(
  definition: CommandDefinition<Schema>,
): Command {
  const { schema, run, modes = { '': [] }, ...about } = definition;
  const shape = schema.shape as Record<string, z.ZodType>;
  let made: readonly Option[] | null = null;
  return {
    ...about,
    modes,
    /** Built lazily, because a process needs the options of only one command. */
    get options() {
      made ??= Object.entries(shape).map(([key, value]) => optionOf(key, value));
      return made;
    },
    get positionals() {
      const positionals = this.options.filter(({ positional }) => positional);
      return positionals
        .map(({ key, isOptional }) => (isOptional ? `[${key}]` : `<${key}>`))
        .join(' ');
    },
    check(values, typed) {
      const parsed = schema.safeParse(values);
      if (parsed.success)
        return { input: parsed.data, warnings: checkMode(this, parsed.data, typed) };
      const faults = parsed.error.issues.map((issue) => {
        const option = this.options.find(({ key }) => key === issue.path[0]);
        return `${option ? labelOf(option) : `--${issue.path.join('.')}`} ${describeFault(issue)}`;
      });
      throw usageError(`${faults.join('; ')}. ${helpHint(this, values)}`);
    },
    execute(values, session, typed = []) {
      const { input, warnings } = this.check(values, typed);
      for (const warning of warnings) session.terminal.note(warningLine(warning));
      const clusterDir = clusterDirectoryAt(String(input.dir ?? ''));
      const waitLimitMs = typed.includes('timeoutMs') ? Number(input.timeoutMs) : undefined;
      return run(input as z.output<Schema>, { ...session, clusterDir, typed, waitLimitMs });
    },
  };
}

/** Quotes text for the shell if necessary. */
export const quoteForShell = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** Returns the shell-quoted flags that reproduce these values, omitting defaults. */
export function flagsFor(options: readonly Option[], values: RawValues): string {
  const flags = options.flatMap(({ key, flag, kind, byDefault, positional }) => {
    const value = values[key];
    if (positional || !isSet(value) || String(value) === byDefault) return [];
    return kind === 'boolean' ? [`--${flag}`] : [`--${flag} ${quoteForShell(String(value))}`];
  });
  return flags.join(' ');
}

/**
 * Converts the text of a flag or variable to its option's type. Text that cannot be converted is
 * returned unchanged, so that the schema rejects it.
 */
export function readOptionText(kind: Option['kind'], text: string): unknown {
  switch (kind) {
    case 'text':
      return text;
    case 'number':
      return /^-?\d+$/.test(text) ? Number(text) : text;
    case 'boolean':
      return booleanWords.get(text.toLowerCase()) ?? text;
    default:
      return kind satisfies never;
  }
}

const booleanWords = new Map([
  ...['1', 'true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['0', 'false', 'no', 'off'].map((word) => [word, false] as const),
]);

export const areExclusive = (one: Option, other: Option): boolean =>
  one.excludes === other.key || other.excludes === one.key;

/** Collects the values for the schema. The command line overrides environment variables. */
export function valuesOf(
  options: readonly Option[],
  typed: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
): RawValues {
  const entries = options.map((option) => {
    const { key, kind } = option;
    const isReplaced = options.some((other) => areExclusive(option, other) && typed[other.key]);
    const variables = isReplaced ? [] : option.variables;
    const text =
      typed[key] ??
      variables.map((name) => variableIn(environment, name)).find((found) => found !== undefined);
    return [key, typeof text === 'string' ? readOptionText(kind, text) : text] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
