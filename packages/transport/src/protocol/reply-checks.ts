/**
 * Checks that a reply belongs to its request. Another client can make a service send an unrelated
 * reply to this client's inbox, so a receipt or rejection is accepted only if it matches the
 * request's channel and transaction.
 */
import { utf8Decode } from '@cairn/ledger';
import type { BusMessage } from '../bus.ts';
import { refusal } from './refusals.ts';
import type { Receipt, Refusal, RefusalError } from './replies.ts';
import { headerNames } from './subjects.ts';

export interface Asked {
  readonly channel: string;
  /** The channel id in hex, or null if it is not known yet. */
  readonly channelId: string | null;
  readonly id?: string;
}

type Named = { readonly [field in keyof Asked]?: unknown };

/** Returns false if the reply is for another channel or transaction. Missing fields match. */
export function isAbout({ channel, channelId, id }: Named, asked: Asked): boolean {
  return (
    (channel === undefined || channel === asked.channel) &&
    (channelId === undefined || asked.channelId === null || channelId === asked.channelId) &&
    (id === undefined || asked.id === undefined || id === asked.id)
  );
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function jsonIn({ payload }: BusMessage): unknown {
  return parseJson(utf8Decode(payload) ?? '');
}

export function isReceipt(value: unknown): value is Receipt {
  if (typeof value !== 'object' || value === null) return false;
  const { status, id, block, index, blockHash, channel, channelId, timestampMs } =
    value as Partial<Receipt>;
  return (
    status === 200 &&
    typeof id === 'string' &&
    isCount(block) &&
    isCount(index) &&
    typeof blockHash === 'string' &&
    (timestampMs === undefined || isCount(timestampMs)) &&
    typeof channel === 'string' &&
    typeof channelId === 'string'
  );
}

export function isRefusal(value: unknown): value is Refusal {
  if (typeof value !== 'object' || value === null) return false;
  const { status, error } = value as { status?: unknown; error?: Partial<RefusalError> | null };
  return (
    isCount(status) &&
    status >= 400 &&
    status < 600 &&
    typeof error === 'object' &&
    error !== null &&
    typeof error.code === 'string' &&
    typeof error.message === 'string' &&
    typeof error.retryable === 'boolean'
  );
}

/** Returns a message's rejection, `BAD_REPLY` for another service's error, or null for no error. */
export function refusalIn(message: BusMessage): Refusal | null {
  const code = message.header(headerNames.errorCode);
  if (code === undefined) return null;
  const value = jsonIn(message);
  if (isRefusal(value)) return value;
  const sentence = message.header(headerNames.error) ?? 'no reason given';
  return refusal('BAD_REPLY', {
    message: `The reply is not from a Cairn orderer: status ${code}, ${sentence}.`,
  });
}

export function isCount(value: unknown): value is number {
  return Number.isSafeInteger(value) && (value as number) >= 0;
}
