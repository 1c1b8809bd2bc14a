/**
 * The batch frame, in which a client sends many transactions to an orderer in one request.
 *
 *   0x01 | count u32 | count x { length u32 | 0x00 | transaction }
 *
 * Everything after the count has the format of a block body, so an orderer can copy it directly
 * into blocks.
 */
import {
  assert,
  readU32,
  TRANSACTION_PREFIX_BYTES,
  type Transaction,
  writeBodyTransaction,
  writeU32,
} from '@cairn/ledger';
import type { RequestProblem } from './request-headers.ts';

export const BATCH_TRANSACTIONS_MAX = 2_000;
export const BATCH_BYTES_MAX = 512 * 1024;
export const BATCH_HEAD_BYTES = 5;
const VERSION = 0x01;

/** Encodes a frame. `bodyBytes` is each transaction's size including its prefix. */
export function encodeBatch(
  members: readonly { readonly transaction: Transaction; readonly bodyBytes: number }[],
): Uint8Array {
  let length = BATCH_HEAD_BYTES;
  for (const { bodyBytes } of members) length += bodyBytes;
  const frame = new Uint8Array(length);
  frame[0] = VERSION;
  writeU32(frame, 1, members.length);
  let offset = BATCH_HEAD_BYTES;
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
}

/** Validates the version, count and lengths. The caller validates each transaction separately. */
export function decodeBatch(bytes: Uint8Array): Batch | RequestProblem {
  if (bytes.length < BATCH_HEAD_BYTES || bytes[0] !== VERSION) {
    return malformed('A batch frame must start with 0x01 and a four-byte count.');
  }
  const count = readU32(bytes, 1);
  if (count > BATCH_TRANSACTIONS_MAX || bytes.length > BATCH_BYTES_MAX) {
    const found = `${count} transactions and ${bytes.length} bytes`;
    return { code: 'BATCH_TOO_LARGE', message: `The frame has ${found}.` };
  }
  if (count === 0) return malformed('The batch frame contains no transactions.');
  const bounds = new Uint32Array(count + 1);
  let end = BATCH_HEAD_BYTES;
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
