/**
 * Recognizes JetStream publish acknowledgements. If a stream captures Cairn's request subjects, for
 * example with `cairn.>`, the NATS server acknowledges each request before the service replies. The
 * acknowledgement says nothing about the request's outcome.
 *
 *   {"stream":"ARCHIVE","seq":17}
 *   {"error":{"code":503,"err_code":10077,"description":"..."},"stream":"ARCHIVE","seq":0}
 */
import { utf8 } from '@cairn/ledger';
import type { BusMessage } from '../bus.ts';
import { parseJson } from '../protocol/reply-checks.ts';

const ACKNOWLEDGEMENT_BYTES_MAX = 1024;

/** Checked first, to avoid parsing every reply. */
const prefixes = ['{"stream":', '{"error":{'].map(utf8);

export function isPublishAcknowledgement({ payload }: BusMessage): boolean {
  if (payload.length > ACKNOWLEDGEMENT_BYTES_MAX) return false;
  if (!prefixes.some((prefix) => prefix.every((byte, at) => payload[at] === byte))) return false;
  const value = parseJson(new TextDecoder().decode(payload));
  const { stream, seq, status } = Object(value) as Record<string, unknown>;
  return typeof stream === 'string' && Number.isInteger(seq) && status === undefined;
}
