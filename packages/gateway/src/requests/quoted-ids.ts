/**
 * Transaction ids in HTTP requests can be quoted:
 *
 *   payment-17        the id payment-17
 *   "payment-17"      the same id as a Structured Fields string (RFC 9651), which the
 *                     Idempotency-Key draft standard requires
 *   "say \"hi\""      quotes and backslashes in such a string are escaped with a backslash
 *   say"hi"           an unquoted id can contain quotes, except as its first character
 *   "  and  "\        neither can start a valid string, so both are literal ids
 *
 * Cairn 0.1.0 treated a leading quote as part of the id. An application that retries such a
 * submission must get the original receipt, so the literal text is looked up as an id first.
 */
import type { ChannelClient, ReadOptions } from '@cairn/client';
import { checkTxId, LedgerError } from '@cairn/ledger';

/** Matches a quoted string followed by optional parameters, which are ignored. */
const stringPattern =
  /^"((?:[\x20-\x21\x23-\x5b\x5d-\x7e]|\\["\\])*)"(?: *; *[a-z*][a-z0-9_.*-]*(?:=(?:"(?:[^"\\]|\\["\\])*"|[^\s";]+))?)*$/;

export const isQuoted = (text: string): boolean => /^"(?!\\?$)/.test(text);

export function unquoted(text: string): string | null {
  const content = stringPattern.exec(text)?.[1];
  return content === undefined ? null : content.replaceAll(/\\(.)/g, '$1');
}

/**
 * Resolves possibly quoted text to an id in this channel. Returns null if the text is malformed.
 */
export async function resolveQuotedId(
  text: string,
  channel: ChannelClient,
  reading: ReadOptions,
): Promise<string | null> {
  if (!isQuoted(text)) return text;
  if (checkTxId(text) instanceof LedgerError) return unquoted(text);
  const { state } = await channel.transaction(text, reading);
  return state === 'unknown' ? unquoted(text) : text;
}
