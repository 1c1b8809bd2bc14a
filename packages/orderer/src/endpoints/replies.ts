/**
 * Helpers for endpoint replies: JSON, canonical bytes, and errors with the two NATS service
 * headers.
 */
import { utf8 } from '@cairn/ledger';
import {
  contentTypes,
  type ErrorCode,
  type HeaderRecord,
  headerNames,
  type RefusalDetails,
  refusal,
  type ServiceRequest,
} from '@cairn/transport';
import { type ChannelIdentity, linesOf, type Part } from '../submissions/reply-writer.ts';

export function respondRefusal(
  request: ServiceRequest,
  identity: Partial<ChannelIdentity>,
  code: ErrorCode,
  details: RefusalDetails = {},
  headers?: HeaderRecord,
): void {
  const answer = refusal(code, { ...identity, ...details });
  request.respondError(answer.status, answer.error.message, utf8(JSON.stringify(answer)), headers);
}

export const TOO_MANY =
  'Too many requests are waiting for new blocks. Retry, or follow the channel.';

/**
 * Responds with the outcome of a single transaction. A rejection is also reported in the headers.
 */
export function respondOutcome(
  request: ServiceRequest,
  identity: ChannelIdentity,
  parts: readonly Part[],
): void {
  const line = utf8(linesOf(identity, parts));
  const { verdict } = parts[0]!;
  if ('place' in verdict) request.respond(line);
  else request.respondError(verdict.refused.status, verdict.refused.message, line);
}

/** Responds with JSON, or with 413 if it is too large for NATS. */
export function respondJson(
  request: ServiceRequest,
  identity: ChannelIdentity,
  value: unknown,
  headers?: HeaderRecord,
): void {
  const isSent = request.respond(utf8(JSON.stringify(value)), headers);
  if (!isSent) respondRefusal(request, identity, 'REPLY_TOO_LARGE');
}

export function respondBytes(
  request: ServiceRequest,
  identity: ChannelIdentity,
  bytes: Uint8Array,
): void {
  const headers = { [headerNames.contentType]: contentTypes.bytes };
  if (request.respond(bytes, headers)) return;
  const message = `The block has ${bytes.length} bytes, which exceeds the max_payload of this NATS server: set it to 1MB.`;
  respondRefusal(request, identity, 'REPLY_TOO_LARGE', { message });
}
