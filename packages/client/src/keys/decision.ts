/** Checks the arguments of `update`, and converts a decision to the items of an atomic batch. */
import { BATCH_TRANSACTIONS_MAX, cairnError, type Receipt } from '@cairn/transport';
import {
  checkOptions,
  createCheck,
  describeType,
  malformed,
  readChecks,
  writeChecks,
} from '../checks.ts';
import type { SubmitOptions } from '../options.ts';
import { snapshotOf } from '../payload-input.ts';
import { type CheckedItem, checkItem } from '../submit/atomic.ts';
import { checkKeyName } from '../submit/versions.ts';

/** The options of `ChannelClient.update`. */
export interface UpdateOptions extends Pick<SubmitOptions, 'author' | 'signal' | 'timeoutMs'> {
  /** The id under which the decision is committed, at most once. It must not contain `@`. */
  readonly id: string;
  /** The keys that the decision reads, and may append to. A call takes up to 1,999 keys. */
  readonly keys: readonly string[];
  /**
   * The timeout for the entire call. Defaults to 10,000. A timeout always has the code
   * `OUTCOME_UNKNOWN`, and `error.cause` gives the reason, such as `FROZEN`, or `BATCH_CONFLICT` if
   * another client changed a key first.
   */
  readonly timeoutMs?: number | undefined;
}

/** The newest version of a key. It may come from an earlier decision of the same batch. */
export interface KeyVersion {
  readonly version: number;
  readonly payload: Uint8Array;
}

/**
 * The result of a `Decide` function: a record to commit, and optionally the next version of each
 * key.
 *
 * A decision must fit in one atomic batch. With `append`, it commits only if every version that it
 * saw is still the newest. Without `append`, it rests on versions that were read during the call,
 * which are not a snapshot.
 */
export interface Decision {
  /** The record of the decision, which is committed under the call's id even for a rejection. */
  readonly payload: Uint8Array | string;
  /**
   * The next version of every key, in the order of `keys`. To change no key, omit it or return
   * `[]`. To depend on a key without changing its value, append the same payload again.
   */
  readonly append?: readonly (Uint8Array | string)[] | undefined;
}

/**
 * The callback of `ChannelClient.update`, which returns the decision to commit. It receives the
 * newest version of each key, in the order of `keys`, or null for a new key.
 *
 * The function must be synchronous and free of side effects. It runs again after a conflict, may
 * run for an id that is already committed, and may see versions of its batch that are never
 * committed. Act only on the receipt. It runs in its caller's async context, so it can read an
 * `AsyncLocalStorage`.
 */
export type Decide = (newest: (KeyVersion | null)[]) => Decision;

/** The result of `ChannelClient.update`. */
export interface UpdateReceipt extends Receipt {
  /** The payload that is committed under the id. With `duplicate`, an earlier call decided it. */
  readonly payload: Uint8Array;
}

const list = createCheck(Array.isArray, 'an array');
const updateChecks = { id: () => null, keys: list, author: writeChecks.author, ...readChecks };
const decisionChecks = { payload: () => null, append: list };

export function checkUpdate(channel: string, options: UpdateOptions, decide: Decide): void {
  checkOptions<UpdateOptions>('update', options, updateChecks);
  const { id, keys } = options;
  if (id === undefined || keys === undefined || typeof decide !== 'function') {
    throw malformed('update takes the options id and keys, and then a function that decides.');
  }
  checkItem(channel, { id, payload: '-' }, false);
  if (id.includes('@')) {
    const message = `The id ${id} could collide with a version of a key. Use an id without @.`;
    throw cairnError('BAD_ID', { channel, id, message });
  }
  // One item of the atomic batch records the decision.
  if (keys.length >= BATCH_TRANSACTIONS_MAX) {
    throw malformed(`update takes at most ${BATCH_TRANSACTIONS_MAX - 1} keys, not ${keys.length}.`);
  }
  for (const key of keys) checkKeyName(channel, key);
  const repeated = keys.find((key, at) => keys.indexOf(key) < at);
  if (repeated !== undefined) throw malformed(`The key ${repeated} is listed twice. List it once.`);
}

/**
 * Returns the record of the decision, followed by its versions. All payloads are copied in both
 * directions, because `decide` may modify or reuse a buffer while the batch still needs its bytes.
 */
export function decideItems(
  channel: string,
  { id, keys, decide }: UpdateOptions & { readonly decide: Decide },
  newest: ReadonlyMap<string, KeyVersion | null>,
  isSigned: boolean,
): CheckedItem[] {
  const versions = keys.map((key) => newest.get(key) ?? null);
  const decision = decide(
    versions.map((each) => each && { version: each.version, payload: Buffer.from(each.payload) }),
  );
  if (describeType(decision) !== 'an object') {
    // The rejection of an async function would otherwise end the process.
    Promise.resolve(decision).catch(() => {});
    throw malformed(
      `decide must return { payload, append? } directly, not ${describeType(decision)}.`,
    );
  }
  checkOptions<Decision>('A decision', decision, decisionChecks);
  const { payload, append = [] } = decision;
  // A leader checks only the keys that a batch writes, so any other key could have changed.
  if (append.length > 0 && append.length !== keys.length) {
    const counts = `${append.length} payloads for ${keys.length} keys`;
    throw malformed(`The decision for ${id} has ${counts}. Append to every key, or to none.`);
  }
  const changes = Array.from(append, (each, at) => ({
    key: keys[at]!,
    after: versions[at]?.version ?? 0,
    payload: snapshotOf(each),
  }));
  const items = [{ id, payload: snapshotOf(payload) }, ...changes];
  return items.map((item) => checkItem(channel, item, isSigned));
}
