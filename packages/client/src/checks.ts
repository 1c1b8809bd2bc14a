/**
 * Validates the options of API calls at run time, because JavaScript callers and casts bypass the
 * types.
 *
 * Each call declares its options in one table. A new option does not compile without its check, and
 * `test/inputs.long.test.ts` fails until a probe shows its effect.
 */
import { asBytes, isPlausibleUnixMs, PUBLIC_KEY_BYTES, SIGNATURE_BYTES } from '@cairn/ledger';
import { nearestOf } from '@cairn/platform/nearest';
import { type CairnError, cairnError, isCount } from '@cairn/transport';
import { rejectConditionOrTypo, releasedCalls } from './compat/released-options.ts';
import type {
  BlockOptions,
  BlocksOptions,
  ChannelChoice,
  ConfigureOptions,
  FollowOptions,
  Place,
  ProveOptions,
  ReadOptions,
  SearchOptions,
  SubmitManyOptions,
  SubmitOptions,
  TraceHeaders,
  TreeOptions,
} from './options.ts';

/** Returns null for a valid value, or a description of valid values that follows "must be". */
export type Check = (value: unknown) => string | null;

export type Checks<Options> = Readonly<Record<keyof Options, Check>>;

export const createCheck =
  (holds: (value: unknown) => boolean, what: string): Check =>
  (value) =>
    holds(value) ? null : what;

export const text = createCheck((value) => typeof value === 'string' && value !== '', 'text');
export const boolean = createCheck((value) => typeof value === 'boolean', 'true or false');
const bytes = createCheck((value) => asBytes(value) !== null, 'bytes (a Uint8Array)');
export const duration = createCheck(
  (value) => typeof value === 'number' && value >= 0 && value < Number.POSITIVE_INFINITY,
  'a number of milliseconds',
);
const signal = createCheck(isSignal, 'an AbortSignal');
const fieldOf = (value: unknown, name: string): unknown => Reflect.get(Object(value), name);

const hasMethod = (value: unknown, name: string): boolean =>
  typeof fieldOf(value, name) === 'function';

export const createMethodCheck = (method: string, what: string): Check =>
  createCheck((value) => hasMethod(value, method), what);

const author = createCheck(
  (value) => (typeof value === 'string' && value !== '') || hasMethod(value, 'sign'),
  'a user of the local cluster, the path of a file with a signing seed, or a signer',
);

export const channelChecks: Checks<ChannelChoice> = {
  channelId: text,
  genesis: bytes,
  state: text,
  verify: boolean,
  author,
};

export const isBytes = (value: unknown, length: number): boolean =>
  asBytes(value)?.length === length;

export const isTrace = (value: unknown): value is TraceHeaders =>
  typeof (value as Partial<TraceHeaders> | null | undefined)?.traceparent === 'string';

/** OpenTelemetry injects no headers if there is no active span. */
const isEmptyTrace = (value: unknown): boolean =>
  describeType(value) === 'an object' &&
  isPlain(value as object) &&
  Object.keys(value as object).length === 0;

const listener = createCheck((value) => typeof value === 'function', 'a function');

export const writeChecks: Checks<
  Omit<SubmitOptions, 'id' | 'untilCommitted' | 'onConnectionChange'>
> = {
  timeoutMs: duration,
  signal,
  author,
  authorship: createCheck(
    (value) =>
      isBytes(fieldOf(value, 'author'), PUBLIC_KEY_BYTES) &&
      isBytes(fieldOf(value, 'signature'), SIGNATURE_BYTES),
    '{ author, signature }: Uint8Arrays of 32 and 64 bytes',
  ),
  certified: boolean,
  trace: createCheck(
    (value) => isTrace(value) || isEmptyTrace(value),
    'headers of W3C Trace Context: { traceparent, tracestate? }',
  ),
};

// The id is checked with the transaction, because there are specific error codes for it.
export const submitChecks: Checks<SubmitOptions> = {
  id: () => null,
  ...writeChecks,
  untilCommitted: boolean,
  onConnectionChange: listener,
};

export const submitManyChecks: Checks<SubmitManyOptions> = {
  timeoutMs: duration,
  concurrency: createCheck(
    (value) => typeof value === 'number' && !Number.isNaN(value),
    'a whole number, or Infinity',
  ),
  untilCommitted: boolean,
  onConnectionChange: listener,
  ordered: boolean,
  // Before 0.8, an application could pass its own option with this name, so an invalid value causes
  // only a warning.
  trace: (value) => {
    const wanted = writeChecks.trace(value);
    if (wanted !== null) warnOnce(`submitMany ignores the option trace, unless it is ${wanted}.`);
    return null;
  },
};

export const readChecks: Checks<ReadOptions> = { timeoutMs: duration, signal };

export const proveChecks: Checks<ProveOptions> = { ...readChecks, state: text };

export const treeChecks: Checks<TreeOptions> = { ...readChecks, waitMs: duration };

export const blockChecks: Checks<BlockOptions> = { ...treeChecks, certified: boolean };

export const configureChecks: Checks<ConfigureOptions> = {
  ...readChecks,
  settledBy: text,
  approvals: createCheck(Array.isArray, 'a list of approvals'),
  dryRun: boolean,
  force: boolean,
};

const createEndCheck = (...names: readonly string[]): Check =>
  createCheck(
    (value) => typeof value === 'number' || names.includes(value as string),
    `a block number or one of ${names.join(', ')}`,
  );

const createStartCheck = (...names: readonly string[]): Check =>
  createCheck(
    (value) => isBlockPosition(value) || createEndCheck(...names)(value) === null,
    `a block number or one of ${names.join(', ')}, or { number, hash } of the last block processed`,
  );

function isBlockPosition(value: unknown): boolean {
  const { number, hash, channelId } = Object(value) as Partial<Record<keyof Place, unknown>>;
  const isHash = (text: unknown) => typeof text === 'string' && /^[0-9a-f]{64}$/.test(text);
  return isCount(number) && isHash(hash) && (channelId === undefined || isHash(channelId));
}

const kind = createCheck((value) => value === 'data' || value === 'config', 'data or config');

/** Also recognizes a `Date` from another realm, such as Jest's, unlike `instanceof`. */
const isDate = (value: unknown) => Object.prototype.toString.call(value) === '[object Date]';

/**
 * Applications pass these numbers to mean "no end". The first number is the time of the latest
 * valid `Date`.
 */
const NO_END_VALUES: readonly unknown[] = [8.64e15, Number.MAX_SAFE_INTEGER, Number.MAX_VALUE];

export const time = createCheck(
  (value) =>
    typeof value === 'number'
      ? isPlausibleUnixMs(value) || NO_END_VALUES.includes(value)
      : isDate(value) && !Number.isNaN(Number(value)),
  'a valid Date, or a Unix time in milliseconds such as 1766599200000 (not seconds, microseconds or the digits of a date)',
);

const blockNumber = createCheck(isCount, 'a block number');

export const searchChecks: Checks<SearchOptions> = {
  ...readChecks,
  from: blockNumber,
  to: blockNumber,
};

export const blocksChecks: Checks<BlocksOptions> = {
  from: createStartCheck('oldest', 'newest'),
  to: createEndCheck('newest'),
  since: time,
  // Applications written for earlier releases may pass the same options to `follow` and `blocks`.
  until: (value) => (isSignal(value) ? null : time(value)),
  stallTimeoutMs: duration,
  kind,
  signal,
};

export const followChecks: Checks<FollowOptions> = {
  from: createStartCheck('oldest', 'newest', 'next'),
  since: time,
  kind,
  until: signal,
  signal,
  onConnectionChange: listener,
  waitForOrderers: boolean,
};

/**
 * Validates options. A call rejects every option that `checks` does not declare, unless
 * `released-options.ts` lists it, because released applications may pass it unknown options.
 */
export function checkOptions<Options extends object>(
  call: string,
  options: Options,
  checks: Checks<Options>,
): void {
  const released = releasedCalls[call];
  const isStrict = released === undefined || released.typos !== undefined;
  if (options === null || typeof options !== 'object' || (isStrict && isWrongContainer(options))) {
    throw malformed(`${call} takes its options as an object, not ${describeType(options)}.`);
  }
  // This runs for every submission, so avoid allocating an array of names.
  for (const name in options) {
    if (Object.hasOwn(checks, name)) checkOption(call, name, options, checks);
    else if (options[name] !== undefined) unknownOption(call, name, options, checks);
  }
  // `for...in` skips the getters and methods that a class defines.
  for (const name of inheritedPropertyNames(options)) {
    if (Object.hasOwn(checks, name)) checkOption(call, name as keyof Options, options, checks);
    else rejectConditionOrTypo(call, name, options, Object.keys(checks));
  }
}

/**
 * Rejects bounds that are swapped, because an empty result would hide the mistake. A range that
 * starts just after its end is valid: a reader that has caught up requests it.
 */
export function checkRange(
  range: Partial<Record<'from' | 'to' | 'after' | 'before' | 'since' | 'until', unknown>>,
): void {
  const { from, to, after, before, since, until } = range;
  if (boundOf(until) < boundOf(since)) throw malformed('until must not be earlier than since.');
  if (boundOf(to) + 1 < boundOf(from)) throw malformed('to must not be less than from.');
  if (boundOf(before) < boundOf(after)) throw malformed('before must not be less than after.');
}

/**
 * Returns NaN for a name, position or signal, so that every comparison with it is false. `Number`
 * throws for an object without a prototype, so the type is checked first.
 */
const boundOf = (value: unknown): number =>
  typeof value === 'number' || isDate(value) ? Number(value) : Number.NaN;

function checkOption<Options extends object>(
  call: string,
  name: keyof Options,
  options: Options,
  checks: Checks<Options>,
): void {
  const value = options[name];
  const wanted = value === undefined ? null : checks[name](value);
  if (wanted === null) return;
  // The name of an item, such as "An item", is capitalized because it starts other messages.
  const owner = call.replace(/^An? /, (article) => article.toLowerCase());
  const kind = owner === call ? 'option' : 'field';
  throw malformed(`The ${kind} ${String(name)} of ${owner} must be ${wanted}.`);
}

function unknownOption(call: string, name: string, options: object, checks: object): void {
  const { isClosed } = releasedCalls[call] ?? { isClosed: true };
  const known = Object.keys(checks);
  if (!isClosed) rejectConditionOrTypo(call, name, options, known);
  const nearest = nearestOf(name, known);
  const advice =
    nearest === null ? `Valid options are ${known.join(', ')}.` : `Did you mean ${nearest}?`;
  const message = `${call} has no option ${JSON.stringify(name)}. ${advice}`;
  if (isClosed) throw malformed(message);
  warnOnce(message);
}

/** Also recognizes plain objects from another realm, which has its own `Object.prototype`. */
function isPlain(options: object): boolean {
  const type = Object.getPrototypeOf(options);
  return type === null || Object.getPrototypeOf(type) === null;
}

/** Returns the property names in the prototype chain, excluding those of `Object.prototype`. */
function inheritedPropertyNames(options: object): string[] {
  const type = Object.getPrototypeOf(options);
  if (isPlain(options)) return [];
  const own = Object.getOwnPropertyNames(type).filter(
    (name) => !(name in Object.getPrototypeOf(type)),
  );
  return [...own, ...inheritedPropertyNames(type)];
}

/** Detects an array, Map, signal or promise passed as options, which would be silently ignored. */
function isWrongContainer(options: object): boolean {
  if (isPlain(options)) return false;
  return Symbol.iterator in options || isSignal(options) || hasMethod(options, 'then');
}

/** Bounds the memory used if option names are generated at run time. */
const WARNINGS_MAX = 100;
const warnings = new Set<string>();

type WarningCode = 'UNKNOWN_OPTION' | 'LISTENER_FAILED';

export function warnOnce(message: string, code: WarningCode = 'UNKNOWN_OPTION'): void {
  if (warnings.has(message) || warnings.size >= WARNINGS_MAX) return;
  warnings.add(message);
  process.emitWarning(message, { code });
}

export const malformed = (message: string): CairnError =>
  cairnError('MALFORMED_REQUEST', { message });

/** Describes a value by its type, because the value may be large, secret or not printable. */
export function describeType(value: unknown): string {
  if (value === null || value === undefined) return String(value);
  if (Array.isArray(value)) return 'an array';
  if (asBytes(value) !== null) return 'bytes';
  if (isSignal(value)) return 'an AbortSignal';
  if (hasMethod(value, 'then')) return 'a promise';
  if (typeof value !== 'object') return `a ${typeof value}`;
  return Symbol.iterator in value ? 'a collection' : 'an object';
}

/** Also recognizes signals from another realm or library, such as jsdom, unlike `instanceof`. */
export function isSignal(value: unknown): value is AbortSignal {
  const { aborted, addEventListener } = Object(value) as Partial<AbortSignal>;
  return typeof aborted === 'boolean' && typeof addEventListener === 'function';
}
