/**
 * Rejects a condition or filter that a call does not support. Ignoring it would commit a write that
 * the caller did not want, or return data that the caller believes to be filtered or verified.
 *
 * Other unknown options are allowed, because applications pass their own. For the same reason,
 * calls that write accept most names that would be filters on a read: `from` and `to` may describe
 * a payment.
 */
import { cairnError, isListOptionName, isVersionName } from '@cairn/transport/errors';
import { findIntendedOption, lettersOf } from './typos.ts';

const PINS = ['channelid', 'genesis'];
/**
 * The only names that count as conditions in an item of `submitMany`. An item can be an entry that
 * was read earlier, whose ordinary fields would otherwise be mistaken for conditions.
 */
const VERSION_CONDITIONS = ['key', 'after', 'expectedversion', 'ifversion', 'ifmatch', 'dryrun'];
const CONDITIONS = [
  ...[...PINS, ...VERSION_CONDITIONS, 'version', 'ifnonematch', 'settledby'],
  ...['certified', 'author', 'signatures', 'witnesses', 'witness', 'since', 'until', 'before'],
];
const FILTERS = [
  ...[...CONDITIONS, 'from', 'form', 'to', 'start', 'stop', 'end', 'date', 'offset', 'limit'],
  ...[
    'count',
    'kind',
    'id',
    'prefix',
    'idprefix',
    'filter',
    'newest',
    'state',
    'transaction',
    'maxage',
  ],
];

const namesByCall: Readonly<Record<string, readonly string[]>> = {
  connect: PINS,
  'A submission': VERSION_CONDITIONS,
  submit: CONDITIONS,
  submitMany: CONDITIONS,
  append: CONDITIONS,
  configure: CONDITIONS,
};

/** These match other spellings, such as `expectedKey`, `fromBlock` and `startTime`. */
const PREFIX = /^(?:if|only|expected|expect|previous|prev|last|current|min|max)/;
const SUFFIX = /(?:ms|time|timestamp|date|at|block|blocknumber|number|height|version|name|s)$/;

/**
 * Returns the condition or filter that `name` refers to, allowing for variant spellings, or null.
 */
function findCondition(name: string, conditions: readonly string[]): string | null {
  const letters = lettersOf(name);
  const stems = [letters, letters.replace(PREFIX, '')];
  const spellings = [...stems, ...stems.map((stem) => stem.replace(SUFFIX, ''))];
  const spelled = conditions.find((condition) => spellings.includes(condition));
  // `version` would otherwise count as a typo of `ifVersion`.
  const words = conditions.filter((condition) => !condition.startsWith('if'));
  return spelled ?? findIntendedOption(name, words);
}

/**
 * These names are common in an application's own settings, but would be taken for typos of
 * `channelId` and `from`.
 */
const OWN_NAMES = ['channel', 'channels', 'format'];
const LIST_CALLS = ['blocks', 'follow', 'followHeaders', 'firstBlockSince', 'newest'];

/**
 * Returns whether the REST API treats `name` as a condition. Names that are likely to be the
 * application's own data are excluded.
 */
function isRestCondition(call: string, name: string, value: unknown): boolean {
  if (!LIST_CALLS.includes(call)) return /^(?:if|expect)/i.test(name) && isVersionName(name);
  const isAscending = typeof value === 'string' && /^asc/i.test(value);
  return isListOptionName(name) && !isAscending;
}

/** Throws `MALFORMED_REQUEST` if `name`, which is not among `known`, is a condition or filter. */
export function rejectCondition(
  call: string,
  name: string,
  options: object,
  known: readonly string[],
): void {
  const value: unknown = Reflect.get(options, name);
  if (value === undefined || value === null || value === false || OWN_NAMES.includes(name)) return;
  const condition = findCondition(name, namesByCall[call] ?? FILTERS);
  if (condition === null && !isRestCondition(call, name, value)) return;
  // An application might pass an option twice: under an alias and under the supported name.
  const real = known.find((option) => lettersOf(option) === condition);
  if (real !== undefined && Reflect.get(options, real) === value) return;
  const advice =
    known.includes('id') && (condition === null || /key|after|version|match/.test(condition))
      ? 'To write conditionally, use channel.key(name).append(payload, { after }).'
      : `It accepts ${known.join(', ')}.`;
  const message = `${call} does not support ${JSON.stringify(name)}, and will not ignore a condition or filter. ${advice}`;
  throw cairnError('MALFORMED_REQUEST', { message });
}

/** Applies `rejectCondition` to every option that is not among `known`. */
export function rejectConditions(call: string, options: object, known: readonly string[]): void {
  for (const name in options) {
    if (!known.includes(name)) rejectCondition(call, name, options, known);
  }
}
