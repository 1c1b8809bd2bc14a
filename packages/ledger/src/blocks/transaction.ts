/**
 * The transaction encoding:
 *
 *   0x01 | flags | id length | id | [author 32 | signature 64] | payload
 *
 * Bit 0 of flags is set if the author and signature are present. All other bits are 0. The payload
 * is opaque and has at least one byte. Each transaction has exactly one encoding.
 */

import type { Crypto, Signer } from '../crypto.ts';
import { concatBytes, readAscii, utf8, writeU32 } from '../encoding/bytes.ts';
import { assert, LedgerError, orThrow } from '../errors.ts';
import {
  HASH_BYTES,
  ID_BYTES_MAX,
  PUBLIC_KEY_BYTES,
  SIGNATURE_BYTES,
  TRANSACTION_BYTES_MAX,
  TRANSACTION_PREFIX_BYTES,
} from '../limits.ts';
import { asHash, type Hash, ID_RULE, type TxId } from '../names.ts';

const TRANSACTION_VERSION = 0x01;
const FLAG_SIGNED = 0x01;
export const LEAF_PREFIX = 0x00;

export const TRANSACTION_FIXED_BYTES = 3;
export const AUTHORSHIP_BYTES = PUBLIC_KEY_BYTES + SIGNATURE_BYTES;
const SIGNING_DOMAIN = utf8('cairn-transaction-v1\0');

export interface Authorship {
  readonly author: Uint8Array;
  readonly signature: Uint8Array;
}

/** A transaction, as it is stored in a block. */
export interface Transaction {
  readonly id: TxId;
  /** At least one byte. Decode it with the client library's `textOf` or `jsonOf`. */
  readonly payload: Uint8Array;
  /** The author's public key. Present if and only if `signature` is present. */
  readonly author?: Uint8Array;
  readonly signature?: Uint8Array;
}

export function encodedTransactionBytes(transaction: Transaction): number {
  const authorship = transaction.author === undefined ? 0 : AUTHORSHIP_BYTES;
  return TRANSACTION_FIXED_BYTES + transaction.id.length + authorship + transaction.payload.length;
}

/** Throws `TX_ID`, `TX_PAYLOAD_EMPTY`, `TX_TOO_LARGE` or `TX_SIGNATURE`. */
export function encodeTransaction(transaction: Transaction): Uint8Array {
  const bytes = new Uint8Array(encodedTransactionBytes(transaction));
  writeTransaction(transaction, bytes, 0);
  return bytes;
}

/** Encodes a transaction for a block body or batch frame: length u32 | 0x00 | transaction. */
export function encodeBodyTransaction(transaction: Transaction): Uint8Array {
  const bytes = new Uint8Array(TRANSACTION_PREFIX_BYTES + encodedTransactionBytes(transaction));
  writeBodyTransaction(transaction, bytes, 0);
  return bytes;
}

/** Writes the body encoding into `target`, which must be large enough. Returns the end offset. */
export function writeBodyTransaction(
  transaction: Transaction,
  target: Uint8Array,
  start: number,
): number {
  const length = encodedTransactionBytes(transaction);
  writeU32(target, start, length);
  target[start + 4] = LEAF_PREFIX;
  writeTransaction(transaction, target, start + TRANSACTION_PREFIX_BYTES);
  return start + TRANSACTION_PREFIX_BYTES + length;
}

function writeTransaction(transaction: Transaction, target: Uint8Array, start: number): void {
  checkEncodable(transaction);
  const { id, author, signature, payload } = transaction;
  target[start] = TRANSACTION_VERSION;
  target[start + 1] = author === undefined ? 0 : FLAG_SIGNED;
  target[start + 2] = id.length;
  let offset = start + TRANSACTION_FIXED_BYTES;
  writeId(target, offset, id);
  offset += id.length;
  if (author !== undefined && signature !== undefined) {
    target.set(author, offset);
    target.set(signature, offset + PUBLIC_KEY_BYTES);
    offset += AUTHORSHIP_BYTES;
  }
  target.set(payload, offset);
  const isComplete = offset + payload.length === start + encodedTransactionBytes(transaction);
  assert(isComplete, 'the encoded transaction has an unexpected length');
}

/** Validates and writes the id in one pass, because clients write about 50,000 ids per second. */
function writeId(target: Uint8Array, start: number, id: TxId): void {
  for (let i = 0; i < id.length; i++) {
    const code = id.charCodeAt(i);
    if (code < 0x21 || code > 0x7e) orThrow(faults.badId);
    target[start + i] = code;
  }
}

/** Checks everything but the characters of the id. */
function checkEncodable(transaction: Transaction): void {
  const { id, author, signature, payload } = transaction;
  if (id.length < 1 || id.length > ID_BYTES_MAX) orThrow(faults.badId);
  if (payload.length === 0) orThrow(faults.emptyPayload);
  if (encodedTransactionBytes(transaction) > TRANSACTION_BYTES_MAX) throw tooLarge();
  const authorOk = author === undefined || author.length === PUBLIC_KEY_BYTES;
  const signatureOk = signature === undefined || signature.length === SIGNATURE_BYTES;
  if (!authorOk || !signatureOk || (author === undefined) !== (signature === undefined)) {
    const rule =
      'author (32 bytes) and signature (64 bytes) must both be present or both be absent';
    throw new LedgerError('TX_SIGNATURE', rule);
  }
}

/** Decodes a transaction that has no body prefix. Author, signature and payload are views. */
export function decodeTransaction(bytes: Uint8Array): Transaction | LedgerError {
  return checkTransaction(bytes, 0, bytes.length) ?? readTransaction(bytes, 0, bytes.length);
}

/**
 * Preallocated, because a malicious frame can hold hundreds of invalid transactions and capturing a
 * stack trace for each is expensive.
 */
const faults = {
  truncated: new LedgerError('TX_TRUNCATED', 'the transaction is truncated'),
  version: new LedgerError('TX_VERSION', 'a transaction must start with version 0x01'),
  flags: new LedgerError('TX_FLAGS', "only bit 0 of a transaction's flags may be set"),
  badId: new LedgerError('TX_ID', ID_RULE),
  emptyPayload: new LedgerError('TX_PAYLOAD_EMPTY', 'a payload must have at least one byte'),
} as const;

/** Returns null if the transaction at [start, end) is valid. `scanBody` also uses this check. */
export function checkTransaction(
  bytes: Uint8Array,
  start: number,
  end: number,
): LedgerError | null {
  if (end - start > TRANSACTION_BYTES_MAX) return tooLarge();
  if (end - start < TRANSACTION_FIXED_BYTES) return faults.truncated;
  if (bytes[start] !== TRANSACTION_VERSION) return faults.version;
  const flags = bytes[start + 1]!;
  if ((flags & ~FLAG_SIGNED) !== 0) return faults.flags;
  const idStart = start + TRANSACTION_FIXED_BYTES;
  const idEnd = idStart + bytes[start + 2]!;
  if (idEnd > end) return faults.truncated;
  if (idEnd === idStart || idEnd - idStart > ID_BYTES_MAX) return faults.badId;
  for (let i = idStart; i < idEnd; i++) {
    if (bytes[i]! < 0x21 || bytes[i]! > 0x7e) return faults.badId;
  }
  const payloadStart = idEnd + flags * AUTHORSHIP_BYTES;
  if (payloadStart > end) return faults.truncated;
  return payloadStart === end ? faults.emptyPayload : null;
}

/** Reads a transaction that `checkTransaction` has accepted. Returns views, not copies. */
export function readTransaction(bytes: Uint8Array, start: number, end: number): Transaction {
  const idStart = start + TRANSACTION_FIXED_BYTES;
  const idEnd = idStart + bytes[start + 2]!;
  const id = readAscii(bytes, idStart, idEnd - idStart) as TxId;
  if (bytes[start + 1] !== FLAG_SIGNED) return { id, payload: bytes.subarray(idEnd, end) };
  const authorEnd = idEnd + PUBLIC_KEY_BYTES;
  const signatureEnd = authorEnd + SIGNATURE_BYTES;
  return {
    id,
    author: bytes.subarray(idEnd, authorEnd),
    signature: bytes.subarray(authorEnd, signatureEnd),
    payload: bytes.subarray(signatureEnd, end),
  };
}

/** Returns the author's public key from a validated transaction, or null if it is unsigned. */
export function authorAt(bytes: Uint8Array, start: number): Uint8Array | null {
  if (bytes[start + 1] !== FLAG_SIGNED) return null;
  const authorStart = start + TRANSACTION_FIXED_BYTES + bytes[start + 2]!;
  return bytes.subarray(authorStart, authorStart + PUBLIC_KEY_BYTES);
}

/** RFC 6962 leaf: hash(0x00 | transaction). */
export function leafHash(crypto: Crypto, transactionBytes: Uint8Array): Hash {
  return asHash(crypto.sha256(concatBytes(Uint8Array.of(LEAF_PREFIX), transactionBytes)));
}

/** Returns the bytes that an author signs: domain | channel id | author | unsigned leaf hash. */
export function transactionSigningBytes(
  crypto: Crypto,
  channelId: Hash,
  author: Uint8Array,
  content: { readonly id: TxId; readonly payload: Uint8Array },
): Uint8Array {
  assert(author.length === PUBLIC_KEY_BYTES, 'an author must be a 32-byte public key');
  assert(channelId.length === HASH_BYTES, 'a channel id must be a 32-byte hash');
  const unsigned = encodeTransaction({ id: content.id, payload: content.payload });
  return concatBytes(SIGNING_DOMAIN, channelId, author, leafHash(crypto, unsigned));
}

export function signTransaction(
  crypto: Crypto,
  signer: Signer,
  channelId: Hash,
  content: { readonly id: TxId; readonly payload: Uint8Array },
): Transaction & Authorship {
  const message = transactionSigningBytes(crypto, channelId, signer.publicKey, content);
  return { ...content, author: signer.publicKey, signature: signer.sign(message) };
}

function tooLarge(): LedgerError {
  const message = `an encoded transaction can have at most ${TRANSACTION_BYTES_MAX} bytes`;
  return new LedgerError('TX_TOO_LARGE', message);
}
