/** Helpers for endpoint replies: JSON, and errors with the two NATS service headers. */
import { utf8 } from '@cairn/ledger';
import {
  type ErrorCode,
  type HeaderRecord,
  type RejectionDetails,
  rejection,
  type ServiceRequest,
} from '@cairn/transport';
import type { ChannelIdentity } from '../order/submissions/reply-writer.ts';

export function respondRejection(
  request: ServiceRequest,
  identity: Partial<ChannelIdentity>,
  code: ErrorCode,
  details: RejectionDetails = {},
  headers?: HeaderRecord,
): void {
  const body = rejection(code, { ...identity, ...details });
  request.respondError(body.status, body.error.message, utf8(JSON.stringify(body)), headers);
}

export const TOO_MANY_WAITING_MESSAGE =
  'Too many requests are waiting for new blocks. Retry, or follow the channel.';

/** Responds with JSON, or with 413 if it is too large for NATS. */
export function respondJson(
  request: ServiceRequest,
  identity: ChannelIdentity,
  value: unknown,
  headers?: HeaderRecord,
): void {
  const isSent = request.respond(utf8(JSON.stringify(value)), headers);
  if (!isSent) respondRejection(request, identity, 'REPLY_TOO_LARGE');
}

export const FENCED_MESSAGE =
  'This orderer may lack a recovery of the channel, so it cannot answer for it. Try another orderer.';
