/**
 * The body of a block or batch frame: a sequence of { length u32 | 0x00 | transaction }.
 *
 * A body is scanned once into offsets, without copying. All later reads are slices of the same
 * buffer.
 *
 * Invariant: The ranges of a `BodyIndex` cover [offset, end) exactly and in order, and each of its
 * transactions has passed `checkTransaction`.
 */
import { compareSlices, readAscii, readU32, utf8 } from '../encoding/bytes.ts';
import { assert, LedgerError } from '../errors.ts';
import { TRANSACTION_BYTES_MIN, TRANSACTION_PREFIX_BYTES, TRANSACTIONS_MAX } from '../limits.ts';
import { CONFIG_ID_PREFIX, type TxId } from '../names.ts';
import {
  checkTransaction,
  LEAF_PREFIX,
  readTransaction,
  TRANSACTION_FIXED_BYTES,
  type Transaction,
} from './transaction.ts';

const RESERVED_ID_PREFIX = utf8(CONFIG_ID_PREFIX);

/** Offsets into the scanned buffer. The leaf slice of transaction i is [starts[i] - 1, ends[i]). */
export interface BodyIndex extends PackedIds {
  readonly starts: Uint32Array;
  readonly ends: Uint32Array;
  ids?: readonly TxId[] | undefined;
}

/**
 * Scans exactly `count` transactions, which must fill [offset, end) of `bytes`. Enforces only the
 * limits of the format, not the stricter limits of a channel.
 */
export function scanBody(
  bytes: Uint8Array,
  offset: number,
  end: number,
  count: number,
): BodyIndex | LedgerError {
  assert(offset >= 0 && offset <= end && end <= bytes.length, 'a body must be within its buffer');
  const error = checkCount(count, end - offset);
  if (error !== null) return error;
  const body: BodyIndex = {
    bytes,
    count,
    starts: new Uint32Array(count),
    ends: new Uint32Array(count),
    idStarts: new Uint32Array(count),
    idLengths: new Uint8Array(count),
    ids: undefined,
  };
  let position = offset;
  for (let i = 0; i < count; i++) {
    const start = position + TRANSACTION_PREFIX_BYTES;
    if (start > end) return truncated();
    const transactionEnd = start + readU32(bytes, position);
    if (transactionEnd > end) return truncated();
    if (bytes[start - 1] !== LEAF_PREFIX) {
      return new LedgerError('TX_PREFIX', 'a transaction in a body must be preceded by 0x00');
    }
    const problem = checkTransaction(bytes, start, transactionEnd);
    if (problem !== null) return problem;
    body.starts[i] = start;
    body.ends[i] = transactionEnd;
    body.idStarts[i] = start + TRANSACTION_FIXED_BYTES;
    body.idLengths[i] = bytes[start + 2]!;
    position = transactionEnd;
  }
  if (position === end) return body;
  return new LedgerError('BODY_TRAILING_BYTES', 'unexpected bytes follow the last transaction');
}

/** Checked before any allocation, because the count is untrusted input. */
function checkCount(count: number, bodyBytes: number): LedgerError | null {
  if (!Number.isInteger(count) || count < 1 || count > TRANSACTIONS_MAX) {
    const allowed = `1 to ${TRANSACTIONS_MAX}`;
    return new LedgerError('BODY_COUNT', `a body must have ${allowed} transactions, not ${count}`);
  }
  const bytesMin = count * (TRANSACTION_PREFIX_BYTES + TRANSACTION_BYTES_MIN);
  return bodyBytes < bytesMin ? truncated() : null;
}

/**
 * Counts transactions by their length fields, and stops at `countMax` + 1. Does not validate the
 * transactions.
 */
export function countTransactions(
  bytes: Uint8Array,
  offset: number,
  end: number,
  countMax: number,
): number {
  let count = 0;
  for (let position = offset; position < end && count <= countMax; count++) {
    position += TRANSACTION_PREFIX_BYTES;
    if (position <= end) position += readU32(bytes, position - TRANSACTION_PREFIX_BYTES);
  }
  return count;
}

export function idAt(body: BodyIndex, index: number): TxId {
  assert(index >= 0 && index < body.count, 'a transaction index must be within its body');
  return readAscii(body.bytes, body.idStarts[index]!, body.idLengths[index]!) as TxId;
}

export function idsOf(body: BodyIndex): readonly TxId[] {
  body.ids ??= Array.from({ length: body.count }, (_, index) => idAt(body, index));
  return body.ids;
}

/** Returns the transaction at `index`. Its byte fields are views of the body, not copies. */
export function transactionAt(body: BodyIndex, index: number): Transaction {
  assert(index >= 0 && index < body.count, 'a transaction index must be within its body');
  return readTransaction(body.bytes, body.starts[index]!, body.ends[index]!);
}

export function hasReservedId({ bytes, count, idStarts, idLengths }: BodyIndex): boolean {
  const { length } = RESERVED_ID_PREFIX;
  for (let i = 0; i < count; i++) {
    if (idLengths[i]! < length) continue;
    if (compareSlices(bytes, idStarts[i]!, length, RESERVED_ID_PREFIX, 0, length) === 0)
      return true;
  }
  return false;
}

export function duplicateId(body: BodyIndex): TxId | null {
  if (areIdsDistinct(body)) return null;
  const seen = new Set<TxId>();
  for (const id of idsOf(body)) {
    if (seen.has(id)) return id;
    seen.add(id);
  }
  return null;
}

function truncated(): LedgerError {
  return new LedgerError('TX_TRUNCATED', 'the transaction is truncated');
}

/** Ids stored in a buffer. Id i is the `idLengths[i]` nonzero bytes at `idStarts[i]`. */
export interface PackedIds {
  readonly bytes: Uint8Array;
  readonly count: number;
  readonly idStarts: Uint32Array;
  readonly idLengths: Uint8Array;
}

/**
 * Detects duplicates while sorting. Every sorting algorithm must compare each pair of ids that end
 * up adjacent, so the comparator sees every duplicate.
 */
export function areIdsDistinct(ids: PackedIds): boolean {
  if (areIdsAscending(ids)) return true;
  const positions = new Uint32Array(ids.count);
  for (let position = 0; position < ids.count; position++) positions[position] = position;
  let isDistinct = true;
  positions.sort((one, other) => {
    const order = compareAt(ids, one, other);
    if (order === 0) isDistinct = false;
    return order;
  });
  return isDistinct;
}

function areIdsAscending(ids: PackedIds): boolean {
  for (let i = 1; i < ids.count; i++) if (compareAt(ids, i - 1, i) >= 0) return false;
  return true;
}

function compareAt({ bytes, idStarts, idLengths }: PackedIds, i: number, j: number): number {
  return compareSlices(bytes, idStarts[i]!, idLengths[i]!, bytes, idStarts[j]!, idLengths[j]!);
}
