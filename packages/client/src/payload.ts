/**
 * Decodes payloads as text or JSON. Any client can submit arbitrary bytes, so these functions
 * return undefined for bytes that they cannot decode, which lets a consumer skip the transaction.
 */
import { type Transaction, utf8Decode } from '@cairn/ledger';
import { parseJson } from '@cairn/transport';
import { requireBytes } from './require-bytes.ts';

export type WithPayload = Pick<Transaction, 'payload'>;

/**
 * Returns the payload as a string, or undefined if it is not valid UTF-8. Throws
 * `MALFORMED_REQUEST` if `payload` is not bytes, as after a JSON round trip. To cache a payload as
 * JSON, decode it first.
 */
export const textOf = ({ payload }: WithPayload): string | undefined => {
  requireBytes('transaction.payload', payload);
  return utf8Decode(payload) ?? undefined;
};

/**
 * Returns the parsed payload, or undefined if it is not valid JSON. Does not check its shape. Like
 * `textOf`, throws if `payload` is not bytes.
 */
export const jsonOf = ({ payload }: WithPayload): unknown => parseJson(textOf({ payload }) ?? '');
