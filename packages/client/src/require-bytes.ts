/**
 * Rejects arguments that should be bytes. A result that has passed through JSON keeps its declared
 * type, but its bytes have become a string or an object. Without this check, a decoder or verifier
 * would report that the ledger's data is invalid.
 */
import type { Transaction } from '@cairn/ledger';
import { cairnError } from '@cairn/transport/errors';

/** Also accepts values from another realm, unlike `instanceof`. */
const isBinary = (value: unknown): boolean =>
  ArrayBuffer.isView(value) || Object.prototype.toString.call(value).endsWith('ArrayBuffer]');

export function requireBytes(name: string, value: unknown): void {
  if (isBinary(value)) return;
  const type = value === null ? 'null' : typeof value;
  const advice = 'If the value was stored as JSON, convert it back to bytes.';
  const message = `${name} must be bytes (a Uint8Array), but its type is ${type}. ${advice}`;
  throw cairnError('MALFORMED_REQUEST', { message });
}

/** Checks the payload, and the author and signature if the transaction has them. */
export function requireTransactionBytes(transaction: Omit<Transaction, 'id'>): void {
  const { payload, author, signature } = transaction;
  requireBytes('transaction.payload', payload);
  if (author === undefined || signature === undefined) return;
  requireBytes('transaction.author', author);
  requireBytes('transaction.signature', signature);
}
