/**
 * The batch frame, in which a client sends many transactions to an orderer in one request.
 *
 *   0x01 | count u32 | count x { length u32 | 0x00 | transaction }
 *
 * Everything after the count has the format of a block body, so an orderer can copy it directly
 * into blocks.
 *
 * The transactions of an atomic frame commit together or not at all. Each may require an id to be
 * committed before it (length 0 means none), which is how a key's previous version is checked:
 *
 *   0x02 | count u32 | count x { length u8 | id } | count x { length u32 | 0x00 | transaction }
 *
 * Orderers of release 0.6 and earlier reject an atomic frame with `MALFORMED_REQUEST`. Later
 * releases never reject an atomic frame with that code, so a client can tell from the code that the
 * orderer is too old.
 */
import {
  assert,
  checkTxId,
  ID_BYTES_MAX,
  LedgerError,
  readAscii,
  readU32,
  TRANSACTION_PREFIX_BYTES,
  type Transaction,
  utf8,
  writeBodyTransaction,
  writeU32,
} from '@cairn/ledger';
import type { RequestProblem } from './request-headers.ts';

export const BATCH_TRANSACTIONS_MAX = 2_000;
export const BATCH_BYTES_MAX = 512 * 1024;
/**
 * The number of signed transactions that a leader verifies and admits together. It is small so that
 * a frame's first transactions are ordered while the rest wait. Clients rely on it to keep
 * transactions in order, so it must never be lowered.
 */
export const VERIFY_BATCH_SIZE = 64;
export const BATCH_HEAD_BYTES = 5;
const VERSION = 0x01;
const ATOMIC_VERSION = 0x02;

/** For each transaction of an atomic batch, the id that must be committed before it, or null. */
export type RequiredIds = readonly (string | null)[];

export const requiredIdsBytes = (ids: RequiredIds): number =>
  ids.reduce((sum, id) => sum + 1 + (id?.length ?? 0), 0);

/**
 * Encodes a frame, which is atomic if it has `requiredIds`. `bodyBytes` is each transaction's size
 * including its prefix.
 */
export function encodeBatch(
  members: readonly { readonly transaction: Transaction; readonly bodyBytes: number }[],
  requiredIds?: RequiredIds,
): Uint8Array {
  let length = BATCH_HEAD_BYTES + requiredIdsBytes(requiredIds ?? []);
  for (const { bodyBytes } of members) length += bodyBytes;
  const frame = new Uint8Array(length);
  frame[0] = requiredIds === undefined ? VERSION : ATOMIC_VERSION;
  writeU32(frame, 1, members.length);
  let offset = BATCH_HEAD_BYTES;
  for (const id of requiredIds ?? []) {
    const bytes = utf8(id ?? '');
    frame[offset] = bytes.length;
    frame.set(bytes, offset + 1);
    offset += 1 + bytes.length;
  }
  for (const { transaction } of members) {
    offset = writeBodyTransaction(transaction, frame, offset);
  }
  assert(offset === length, 'the transactions must fill the frame exactly');
  return frame;
}

export interface Batch {
  readonly bytes: Uint8Array;
  /** The start of each transaction (at its length prefix), then the end of the last one. */
  readonly bounds: Uint32Array;
  /** Present if the frame is atomic. */
  readonly requiredIds?: RequiredIds;
}

/** Validates the version, count and lengths. The caller validates each transaction separately. */
export function decodeBatch(bytes: Uint8Array): Batch | RequestProblem {
  const frame = decodeFrame(bytes);
  const isMalformed = 'code' in frame && frame.code === 'MALFORMED_REQUEST';
  return isMalformed && bytes[0] === ATOMIC_VERSION ? { ...frame, code: 'MALFORMED_BATCH' } : frame;
}

function decodeFrame(bytes: Uint8Array): Batch | RequestProblem {
  if (bytes.length < BATCH_HEAD_BYTES || (bytes[0] !== VERSION && bytes[0] !== ATOMIC_VERSION)) {
    return malformed('A batch frame must start with 0x01 (0x02 if atomic) and a four-byte count.');
  }
  const count = readU32(bytes, 1);
  if (count > BATCH_TRANSACTIONS_MAX || bytes.length > BATCH_BYTES_MAX) {
    const found = `${count} transactions and ${bytes.length} bytes`;
    return { code: 'BATCH_TOO_LARGE', message: `The frame has ${found}.` };
  }
  if (count === 0) return malformed('The batch frame contains no transactions.');
  if (bytes[0] === VERSION) return decodeBody(bytes, BATCH_HEAD_BYTES, count);
  const requiredIds: (string | null)[] = [];
  let offset = BATCH_HEAD_BYTES;
  while (requiredIds.length < count) {
    const length = bytes[offset++] ?? 0;
    const isReadable = length <= ID_BYTES_MAX && offset + length <= bytes.length;
    const id = isReadable && length > 0 ? checkTxId(readAscii(bytes, offset, length)) : null;
    if (!isReadable || id instanceof LedgerError) {
      return malformed(`The id that item ${requiredIds.length} requires is truncated or invalid.`);
    }
    requiredIds.push(id);
    offset += length;
  }
  const body = decodeBody(bytes, offset, count);
  return 'code' in body ? body : { ...body, requiredIds };
}

function decodeBody(bytes: Uint8Array, start: number, count: number): Batch | RequestProblem {
  const bounds = new Uint32Array(count + 1);
  let end = start;
  for (let seen = 0; ; seen++) {
    bounds[Math.min(seen, count)] = end;
    if (end + TRANSACTION_PREFIX_BYTES > bytes.length) {
      if (end !== bytes.length)
        return malformed('The lengths in the batch frame do not add up to its size.');
      if (seen === count) return { bytes, bounds };
      return malformed(`The frame declares ${count} transactions and contains ${seen}.`);
    }
    if (bytes[end + 4] !== 0)
      return malformed('Each length in a batch frame must be followed by 0x00.');
    end += TRANSACTION_PREFIX_BYTES + readU32(bytes, end);
  }
}

function malformed(message: string): RequestProblem {
  return { code: 'MALFORMED_REQUEST', message };
}

export const withItemPrefix = (item: number, message: string): string =>
  `Item ${item} of the atomic batch: ${message}`;

/** Rewords a rejection for a caller that did not build the batch itself. */
export const withoutItemPrefix = (message: string): string =>
  message.replace(/^Item \d+ of the atomic batch: /, '');
