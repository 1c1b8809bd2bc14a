/**
 * Decodes payloads as text or JSON. Any client can submit arbitrary bytes, so these functions
 * return undefined instead of throwing, which lets a consumer skip the transaction and continue.
 */
import { type Transaction, utf8Decode } from '@cairn/ledger';
import { parseJson } from '@cairn/transport';

export type WithPayload = Pick<Transaction, 'payload'>;

/** Returns the payload as a string, or undefined if it is not valid UTF-8. */
export const textOf = ({ payload }: WithPayload): string | undefined =>
  utf8Decode(payload) ?? undefined;

/** Returns the parsed payload, or undefined if it is not valid JSON. Does not check its shape. */
export const jsonOf = ({ payload }: WithPayload): unknown => parseJson(utf8Decode(payload) ?? '');
