/**
 * Checks that a reply belongs to its request. Another client can make a service send an unrelated
 * reply to this client's inbox, so a receipt or rejection is accepted only if it matches the
 * request's channel and transaction.
 */
import { utf8Decode } from '@cairn/ledger';
import type { BusMessage } from '../bus.ts';
import { rejection } from './rejections.ts';
import { type Receipt, type Rejection, receiptShape, rejectionShape } from './replies.ts';
import { headerNames } from './subjects.ts';

export interface RequestTarget {
  readonly channel: string;
  /** The channel id in hex, or null if it is not known yet. */
  readonly channelId: string | null;
  readonly id?: string;
}

type TargetFields = { readonly [field in keyof RequestTarget]?: unknown };

/** Returns false if the reply is for another channel or transaction. Missing fields match. */
export function matchesRequest(
  { channel, channelId, id }: TargetFields,
  target: RequestTarget,
): boolean {
  return (
    (channel === undefined || channel === target.channel) &&
    (channelId === undefined || target.channelId === null || channelId === target.channelId) &&
    (id === undefined || target.id === undefined || id === target.id)
  );
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

export function jsonIn({ payload }: Pick<BusMessage, 'payload'>): unknown {
  return parseJson(utf8Decode(payload) ?? '');
}

export const isReceipt: (value: unknown) => value is Receipt = receiptShape.accepts;

export const isRejection = rejectionShape.accepts;

/** Returns a message's rejection, `BAD_REPLY` for another service's error, or null for no error. */
export function rejectionIn(message: BusMessage): Rejection | null {
  const code = message.header(headerNames.errorCode);
  if (code === undefined) return null;
  const value = jsonIn(message);
  if (isRejection(value)) return value;
  const sentence = message.header(headerNames.error) ?? 'no reason given';
  return rejection('BAD_REPLY', {
    message: `The reply is not from a Cairn orderer: status ${code}, ${sentence}.`,
  });
}
