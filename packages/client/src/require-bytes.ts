/**
 * Rejects arguments that should be bytes. A result that has passed through JSON keeps its declared
 * type, but its bytes have become a string or an object. Without this check, a decoder or verifier
 * would report that the ledger's data is invalid.
 */
import type { Transaction } from '@cairn/ledger';
import { cairnError } from '@cairn/transport/errors';
import { bytesOf, isBinary, type PayloadInput, readingAdvice } from './payload-input.ts';

export function requireBytes(
  name: string,
  value: unknown,
): asserts value is Exclude<PayloadInput, string> {
  if (isBinary(value)) return;
  const type = value === null ? 'null' : typeof value;
  const advice =
    readingAdvice(value) ?? 'If the value was stored as JSON, convert it back to bytes.';
  const message = `${name} must be bytes (a Uint8Array), but its type is ${type}. ${advice}`;
  throw cairnError('MALFORMED_REQUEST', { message });
}

/** Checks and converts the payload, and the author and signature if the transaction has them. */
export function requireTransactionBytes(
  transaction: Omit<Transaction, 'payload'> & { readonly payload: PayloadInput },
): Transaction {
  const convert = (name: 'payload' | 'author' | 'signature'): Uint8Array => {
    const value = transaction[name];
    requireBytes(`transaction.${name}`, value);
    return bytesOf(value);
  };
  const converted = { ...transaction, id: transaction.id, payload: convert('payload') };
  if (transaction.author === undefined || transaction.signature === undefined) return converted;
  return { ...converted, author: convert('author'), signature: convert('signature') };
}
