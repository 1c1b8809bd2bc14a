/**
 * What a command is: a zod schema of its options, from which its flags, its `CAIRN_*` variables, its help and its checks are
 * made, and a function that does the work and returns what it found.
 */
import { type ClusterDirectory, clusterDirectoryAt, type Observer } from '@cairn/cluster';
import { unwrapSchema, variableName } from '@cairn/orderer/settings';
import { variableIn } from '@cairn/platform';
import { usageError } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';
import { ZodBoolean, ZodEnum, ZodNumber, type z } from 'zod';
import { paint, type Terminal } from './terminal.ts';

export interface Session {
  readonly terminal: Terminal;
  /** Aborted by the first Ctrl-C. */
  readonly signal: AbortSignal;
  /** The command may run until it is stopped, as a service does. */
  readonly mayLast?: boolean | undefined;
}

/** Prints the progress of a cluster operation on standard error. */
export const observerOf = ({ terminal, signal }: Session): Observer => ({
  signal,
  onProgress: (message) => terminal.note(`  ${message}`),
  onWarning: (message) => terminal.note(paint('yellow', `! ${message}`)),
});

export interface CommandSession extends Session {
  /** The local cluster in --dir, if there is one. */
  readonly clusterDir: ClusterDirectory;
}

/**
 * What a command found. `show` prints it: `json` with --json, otherwise the rest. A command that prints
 * while it runs does that through its terminal, and leaves both out.
 */
export interface Result {
  readonly json?: unknown;
  /** For people, on standard output: one text, or its lines. */
  readonly text?: string | readonly string[];
  /** For people, on standard error, behind the text. */
  readonly notes?: readonly string[];
  /** 0 if left out. */
  readonly exitCode?: number;
  /** The command fails with it once the result is printed. */
  readonly failure?: Error;
}

export function show(terminal: Terminal, result: Result, asJson: boolean): number {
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
  readonly alias?: string;
  /** Given by its place on the command line, not by a flag. */
  readonly positional?: boolean;
  /** Variables that are read instead of CAIRN_<NAME>; the first that is set wins. */
  readonly variables?: readonly string[];
  /** Words that a shell offers for the value, or what they are names of. Left out: those of the schema. */
  readonly words?: OfferedWords;
  /** They are offered only after this argument. */
  readonly after?: string;
}

/** What the local cluster has names of. */
export type Named = 'channels' | 'orderers';

type OfferedWords = readonly string[] | Named;

export interface Option extends OptionMeta {
  /** Name in the schema. */
  readonly key: string;
  /** Name on the command line, without the dashes. */
  readonly flag: string;
  readonly kind: 'boolean' | 'number' | 'text';
  readonly isOptional: boolean;
  readonly variables: readonly string[];
  /**
   * Default value as text; undefined if there is none, for switches, and if the description names
   * it.
   */
  readonly byDefault: string | undefined;
  readonly words: OfferedWords;
}

export type RawValues = Readonly<Record<string, unknown>>;

interface About {
  /** One word, or two if several commands act on the same thing: `orderer stop`. */
  readonly name: string;
  /** The name that releases up to 0.4 know. It goes on working. */
  readonly formerly?: string;
  readonly summary: string;
  readonly examples: readonly (readonly [command: string, meaning: string])[];
  readonly hidden?: boolean;
  /** It ends a process or removes something, so it is never suggested for a mistyped word. */
  readonly stopsSomething?: boolean;
  /** It ends by itself when the signal is aborted; any other is ended at once with exit code 130. */
  readonly handlesInterrupt?: boolean;
}

export interface Command extends About {
  /** The arguments without flags in the usage line: `<block>`, `[payload]`. */
  readonly positionals: string;
  readonly options: readonly Option[];
  /** Checks the values and runs. A number is an exit code. */
  execute(values: RawValues, session: Session): Promise<Result | number>;
}

export interface CommandDefinition<Schema extends z.ZodObject> extends About {
  readonly schema: Schema;
  run(input: z.output<Schema>, session: CommandSession): Promise<Result | number>;
}

function optionOf(key: string, schema: z.ZodType): Option {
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
  if (issue.code === 'too_small') return `must be at least ${issue.minimum}`;
  if (issue.code === 'too_big') return `must be at most ${issue.maximum}`;
  if (issue.code !== 'invalid_type') return issue.message.replace(/^[A-Z]/, (c) => c.toLowerCase());
  if (issue.message.endsWith('received undefined')) return 'is missing';
  return issue.expected === 'number' || issue.expected === 'int'
    ? 'must be a whole number'
    : `must be a ${issue.expected}`;
}

function describeIssue(options: readonly Option[], issue: z.core.$ZodIssue): string {
  const option = options.find(({ key }) => key === issue.path[0]);
  const name = option?.positional ? `<${option.key}>` : `--${option?.flag ?? issue.path.join('.')}`;
  return `${name} ${describeFault(issue)}`;
}

export function defineCommand<Schema extends z.ZodObject>(
  definition: CommandDefinition<Schema>,
): Command {
  const { schema, run, ...about } = definition;
  const shape = schema.shape as Record<string, z.ZodType>;
  let made: readonly Option[] | null = null;
  return {
    ...about,
    /** Made when they are first needed: a process needs those of one command out of forty. */
    get options() {
      made ??= Object.entries(shape).map(([key, value]) => optionOf(key, value));
      return made;
    },
    get positionals() {
      const places = this.options.filter(({ positional }) => positional);
      return places.map(({ key, isOptional }) => (isOptional ? `[${key}]` : `<${key}>`)).join(' ');
    },
    execute(values, session) {
      const parsed = schema.safeParse(values);
      if (parsed.success) {
        const { dir = '' } = parsed.data as { readonly dir?: string };
        return run(parsed.data, { ...session, clusterDir: clusterDirectoryAt(dir) });
      }
      const faults = parsed.error.issues.map((issue) => describeIssue(this.options, issue));
      throw usageError(`${faults.join('; ')}. See "cairn ${about.name} --help".`);
    },
  };
}

/** A word as a shell reads it. */
export const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

/** The flags that reproduce these values, quoted for a shell; defaults are left out. */
export function flagsFor(options: readonly Option[], values: RawValues): string {
  const flags = options.flatMap(({ key, flag, kind, byDefault, positional }) => {
    const value = values[key];
    if (positional || value === undefined || value === false || String(value) === byDefault) {
      return [];
    }
    return kind === 'boolean' ? [`--${flag}`] : [`--${flag} ${shellWord(String(value))}`];
  });
  return flags.join(' ');
}

/**
 * Converts the text of a flag or variable to the kind of its option. Text that does not convert is
 * returned unchanged, and the schema refuses it.
 */
export function readOptionText(kind: Option['kind'], text: string): unknown {
  switch (kind) {
    case 'text':
      return text;
    case 'number':
      return /^-?\d+$/.test(text) ? Number(text) : text;
    case 'boolean':
      return booleanWords.get(text.toLowerCase()) ?? text;
  }
}

const booleanWords = new Map([
  ...['1', 'true', 'yes', 'on'].map((word) => [word, true] as const),
  ...['0', 'false', 'no', 'off'].map((word) => [word, false] as const),
]);

/** Values for the schema: the command line wins over variables. */
export function valuesOf(
  options: readonly Option[],
  typed: Readonly<Record<string, unknown>>,
  environment: Readonly<Record<string, string | undefined>>,
): RawValues {
  const entries = options.map(({ key, flag, kind, variables, positional }) => {
    const value = typed[positional ? key : flag];
    const text =
      value ??
      variables.map((name) => variableIn(environment, name)).find((found) => found !== undefined);
    return [key, typeof text === 'string' ? readOptionText(kind, text) : text] as const;
  });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
