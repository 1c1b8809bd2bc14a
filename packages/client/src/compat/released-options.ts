/**
 * Decides what the calls of release 0.7 do with a name that they do not declare. Applications pass
 * their own options to these calls, so such a name only causes a warning, unless it looks like a
 * typo, a condition or a filter. Ignoring one of those would commit a write that the caller did not
 * want, or return data that the caller believes to be filtered or verified.
 *
 * Everything here is frozen: a change would break released applications, or let a mistake through.
 * A call that is not listed rejects every unknown option, and needs no guessing.
 */

import { editDistance } from '@cairn/platform/nearest';
import { cairnError, isListOptionName, isVersionName } from '@cairn/transport/errors';

const PIN_OPTIONS = ['channelid', 'genesis'];
/**
 * The only names that count as conditions in an item of `submitMany`. An item can be an entry that
 * was read earlier, whose ordinary fields would otherwise be mistaken for conditions.
 */
const VERSION_CONDITIONS = ['key', 'after', 'expectedversion', 'ifversion', 'ifmatch', 'dryrun'];
const CONDITIONS = [
  ...[...PIN_OPTIONS, ...VERSION_CONDITIONS, 'version', 'ifnonematch', 'settledby'],
  ...['certified', 'author', 'signatures', 'witnesses', 'witness', 'since', 'until', 'before'],
];
/** Calls that write accept most of these names: `from` and `to` may describe a payment. */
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

interface ReleasedCall {
  /** The names that count as conditions or filters. Defaults to `FILTERS`. */
  readonly conditions?: readonly string[];
  /** The options whose typos are rejected, because they change what is written, or where. */
  readonly typos?: readonly string[];
  /** True if callers may try to sort or page the result. */
  readonly isList?: true;
  /** True if the call has always rejected unknown options. */
  readonly isClosed?: true;
}

const splitWords = (text: string): readonly string[] => text.split(' ');
const WRITE_OPTIONS = 'timeoutMs signal author authorship certified trace';

export const releasedCalls: Readonly<Record<string, ReleasedCall>> = {
  connect: {
    conditions: PIN_OPTIONS,
    typos: splitWords(
      'servers credentials context user inboxPrefix prefix name crypto tls connectTimeoutMs',
    ),
  },
  channel: { typos: splitWords('channelId genesis state verify author') },
  submit: { conditions: CONDITIONS, typos: splitWords(`id ${WRITE_OPTIONS}`) },
  submitMany: { conditions: CONDITIONS, typos: splitWords('timeoutMs concurrency untilCommitted') },
  submitAtomic: { isClosed: true, typos: splitWords('timeoutMs signal author certified trace') },
  append: { conditions: CONDITIONS, typos: splitWords(`after ${WRITE_OPTIONS}`) },
  history: {
    isClosed: true,
    typos: splitWords('after before since until reverse limit timeoutMs signal'),
  },
  configure: {
    conditions: CONDITIONS,
    typos: splitWords('timeoutMs signal settledBy approvals dryRun force'),
  },
  blocks: { isList: true },
  follow: { isList: true },
  followHeaders: { isList: true },
  firstBlockSince: { isList: true },
  newest: { isList: true },
  block: {},
  configuration: {},
  info: {},
  lookup: {},
  prove: {},
  readTree: {},
  requireBlock: {},
  transaction: {},
};

/** The rules for an item of `submitMany`. */
export const releasedItem: ReleasedCall = { conditions: VERSION_CONDITIONS };

const UNIT_SUFFIX = /(?:ms|millis|milliseconds|s|secs?|seconds)$/;

/** Synonyms for the transaction id. `userId` or `orderId` could be the caller's own data. */
const ID_SYNONYMS =
  /^(?:(?:transaction|tx|txn|message|msg|submission|idempotency|idem|deduplication|dedup)(?:id|key)|i+d+s?|[gu]u?id|identifier)$/;

const lettersOf = (name: string): string => name.toLowerCase().replace(/[^a-z\d]/g, '');

function isNear(letters: string, known: string): boolean {
  const editsMax = known.length > 8 ? 2 : 1;
  const isShort = known.length <= 4 || Math.abs(letters.length - known.length) > editsMax;
  return !isShort && editDistance(letters, known) <= editsMax;
}

/**
 * Returns the option that `name` is a misspelling of, or null. Only these clear typos count:
 * - The same letters: `ID`, `time_out_ms`, `until-committed`.
 * - A duration with a missing or different unit: `timeout`, `timeoutMillis`.
 * - One wrong letter, or two in a long name: `timoutMs`, `certifed`. This does not apply to names
 *   of up to four letters.
 * - A synonym for the id: `transactionId`, `message_id`, `txid`, `idempotencyKey`, `uuid`, `ids`.
 */
export function findIntendedOption(name: string, known: readonly string[]): string | null {
  const letters = lettersOf(name);
  const isMeant = (option: string): boolean => {
    const wanted = lettersOf(option);
    if (letters === wanted || isNear(letters, wanted)) return true;
    if (option === 'id') return ID_SYNONYMS.test(letters);
    return (
      option.endsWith('Ms') && letters.replace(UNIT_SUFFIX, '') === wanted.replace(UNIT_SUFFIX, '')
    );
  };
  return known.find(isMeant) ?? null;
}

/** These match other spellings, such as `expectedKey`, `fromBlock` and `startTime`. */
const CONDITION_PREFIX = /^(?:if|only|expected|expect|previous|prev|last|current|min|max)/;
const CONDITION_SUFFIX =
  /(?:ms|time|timestamp|date|at|block|blocknumber|number|height|version|name|s)$/;

/**
 * Returns the condition or filter that `name` refers to, allowing for variant spellings, or null.
 */
function findCondition(name: string, conditions: readonly string[]): string | null {
  const letters = lettersOf(name);
  const stems = [letters, letters.replace(CONDITION_PREFIX, '')];
  const spellings = [...stems, ...stems.map((stem) => stem.replace(CONDITION_SUFFIX, ''))];
  const spelled = conditions.find((condition) => spellings.includes(condition));
  // `version` would otherwise count as a typo of `ifVersion`.
  const plain = conditions.filter((condition) => !condition.startsWith('if'));
  return spelled ?? findIntendedOption(name, plain);
}

/**
 * These names are common in an application's own settings, but would be taken for typos of
 * `channelId` and `from`.
 */
const APPLICATION_SETTING_NAMES = ['channel', 'channels', 'format'];

/**
 * Returns whether the REST API treats `name` as a condition. Names that are likely to be the
 * application's own data are excluded.
 */
function isRestCondition({ isList }: ReleasedCall, name: string, value: unknown): boolean {
  if (!isList) return /^(?:if|expect)/i.test(name) && isVersionName(name);
  const isAscending = typeof value === 'string' && /^asc/i.test(value);
  return isListOptionName(name) && !isAscending;
}

/** Throws `MALFORMED_REQUEST` if `name`, which is not among `known`, is a condition or filter. */
export function rejectCondition(
  call: string,
  name: string,
  options: object,
  known: readonly string[],
  rules: ReleasedCall = releasedCalls[call] ?? {},
): void {
  const value: unknown = Reflect.get(options, name);
  if (
    value === undefined ||
    value === null ||
    value === false ||
    APPLICATION_SETTING_NAMES.includes(name)
  )
    return;
  const condition = findCondition(name, rules.conditions ?? FILTERS);
  if (condition === null && !isRestCondition(rules, name, value)) return;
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

/** Throws if `name` is a condition, or a typo of an option that the caller has not also passed. */
export function rejectConditionOrTypo(
  call: string,
  name: string,
  options: object,
  known: readonly string[],
): void {
  const { typos = [] } = releasedCalls[call] ?? {};
  const missing = typos.filter((each) => Reflect.get(options, each) === undefined);
  const meant = findIntendedOption(name, missing);
  if (meant === null) return rejectCondition(call, name, options, known);
  const message = `${call} has no option ${JSON.stringify(name)}. Did you mean ${meant}?`;
  throw cairnError('MALFORMED_REQUEST', { message });
}

/** Applies `rejectCondition` to every option that is not among `known`. */
export function rejectConditions(call: string, options: object, known: readonly string[]): void {
  for (const name in options) {
    if (!known.includes(name)) rejectCondition(call, name, options, known);
  }
}
