/**
 * Converts the items of `submitAtomic` to transactions, and one receipt back to a receipt per item.
 *
 * The submitter handles a batch as a single submission under the id of its first item. The code
 * that splits frames and retries individual submissions therefore cannot separate the items.
 */
import { AUTHORSHIP_BYTES, type Authorship, type Transaction, versionId } from '@cairn/ledger';
import {
  CairnError,
  cairnError,
  type Receipt,
  rejection,
  requiredIdsBytes,
  withItemPrefix,
} from '@cairn/transport';
import { type Checks, checkOptions, describeType, malformed, submitChecks } from '../checks.ts';
import type { AtomicOptions } from '../options.ts';
import { bodyBytesOf } from './pending.ts';
import type { FrameLimits } from './request.ts';
import { withBlockTime } from './timed-receipt.ts';
import { isTransaction, transactionOf } from './transactions.ts';
import { checkKeyName, requireEventId, versionCheck } from './versions.ts';

interface ItemContent {
  /** At least one byte. Strings are sent as UTF-8. */
  readonly payload: Uint8Array | string;
  /** The author and signature, if this item was signed elsewhere for this channel and id. */
  readonly authorship?: Authorship | undefined;
}

/** A transaction with an id that the application chose, such as a payment id. */
export interface IdItem extends ItemContent {
  /** Of all batches that contain this id, at most one is committed. */
  readonly id: string;
  readonly key?: undefined;
  readonly after?: undefined;
}

/** The next version of a key, provided that its newest version is `after` (0 for a new key). */
export interface KeyItem extends ItemContent {
  readonly key: string;
  /** The version that this item follows. To append twice to one key, use consecutive values. */
  readonly after: number;
  readonly id?: undefined;
}

/** One transaction of an atomic batch. */
export type AtomicItem = IdItem | KeyItem;

/** The receipt for one item of an atomic batch. */
export interface AtomicReceipt extends Receipt {
  /** For an item with a key, the version that was appended: `after` plus one. */
  readonly version?: number;
}

export interface CheckedItem {
  readonly transaction: Transaction;
  /** The id that must be committed before this item, or null. */
  readonly requiredId: string | null;
  readonly version: number | undefined;
}

const { id: _, authorship, ...callChecks } = submitChecks;
export const atomicChecks: Checks<AtomicOptions> = callChecks;

// The remaining fields are checked with the transaction, because they have specific error codes.
const checkedLater = () => null;
const itemChecks = {
  id: checkedLater,
  key: checkedLater,
  after: versionCheck,
  payload: checkedLater,
  authorship,
};

/** Throws the error of the first invalid item. `isSigned` is true if the call has an author. */
export function checkItems(
  channel: string,
  items: readonly AtomicItem[],
  isSigned: boolean,
): CheckedItem[] {
  if (!Array.isArray(items) || items.length === 0) {
    const found = Array.isArray(items) ? 'an empty array' : describeType(items);
    throw malformed(`submitAtomic takes an array of one or more items, not ${found}.`);
  }
  const hasOwnId = items.some((item) => item?.id !== undefined);
  const ids = new Set<string>();
  return Array.from(items, (item: AtomicItem, at) => {
    try {
      const checked = checkItem(channel, item, isSigned);
      // Without a unique id or eventId, two writers could send identical batches. Only one batch
      // would be ordered, but both writers would get receipts.
      if (!hasOwnId) requireEventId(item.payload);
      const { id } = checked.transaction;
      if (ids.has(id)) {
        const message =
          item.key === undefined
            ? `The id ${id} appears twice. Give each item its own id.`
            : `The version ${id} appears twice. To append to a key again, use consecutive values of after: ${item.after}, then ${item.after + 1}.`;
        throw cairnError('MALFORMED_BATCH', { message });
      }
      ids.add(id);
      return checked;
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      const message = withItemPrefix(at, error.message);
      throw new CairnError(rejection(error.code, { channel, item: at, message }));
    }
  });
}

export function checkItem(channel: string, item: AtomicItem, isSigned: boolean): CheckedItem {
  if (describeType(item) !== 'an object')
    throw malformed(`${ITEM_SHAPES} This is ${describeType(item)}.`);
  checkOptions('An item', item, itemChecks);
  const { id, key, after, payload, authorship } = item;
  const isKeyed = key !== undefined;
  if (isKeyed === (id !== undefined) || isKeyed !== (after !== undefined)) {
    throw malformed(ITEM_SHAPES);
  }
  if (isKeyed) checkKeyName(channel, key);
  const submission = { id: isKeyed ? versionId(key, after + 1) : id, payload, authorship };
  const plain = transactionOf(channel, submission, noFreshId, isSigned);
  if (!isTransaction(plain)) throw new CairnError(plain);
  return {
    transaction: plain,
    requiredId: isKeyed && after > 0 ? versionId(key, after) : null,
    version: isKeyed ? after + 1 : undefined,
  };
}

const ITEM_SHAPES = 'An item must be either { id, payload } or { key, after, payload }.';

function noFreshId(): never {
  throw malformed(ITEM_SHAPES);
}

export function frameBytesOf(items: readonly CheckedItem[], isSigned: boolean): number {
  let bytes = requiredIdsBytes(items.map(({ requiredId }) => requiredId));
  for (const { transaction } of items) {
    const willBeSigned = isSigned && transaction.signature === undefined;
    bytes += bodyBytesOf(transaction) + (willBeSigned ? AUTHORSHIP_BYTES : 0);
  }
  return bytes;
}

/** A batch cannot be split, so it must fit in one frame. */
export function checkFrameSize(
  items: readonly CheckedItem[],
  isSigned: boolean,
  { transactionsMax, bodyBytesMax }: FrameLimits,
): void {
  const count = items.length;
  const bodyBytes = frameBytesOf(items, isSigned);
  if (count <= transactionsMax && bodyBytes <= bodyBytesMax) return;
  const message = `The atomic batch has ${count} items and ${bodyBytes} bytes; at most ${transactionsMax} items and ${bodyBytesMax} bytes are allowed. Submit fewer items, or hashes instead of large payloads.`;
  throw cairnError('BATCH_TOO_LARGE', { message });
}

/**
 * Derives a receipt for each item from the first item's receipt. The items are consecutive in one
 * block.
 */
export function receiptsOf(first: Receipt, items: readonly CheckedItem[]): AtomicReceipt[] {
  const { timestampMs } = first;
  return items.map(({ transaction: { id }, version }, at) => {
    const dated = timestampMs !== undefined && { timestampMs };
    const receipt = withBlockTime({ ...first, id, index: first.index + at, ...dated });
    return version === undefined ? receipt : Object.assign(receipt, { version });
  });
}
