/** Parses request headers strictly. A malformed value is rejected rather than guessed at. */
import {
  type Authorship,
  attempt,
  decodeKey,
  fromHex,
  LedgerError,
  SIGNATURE_BYTES,
} from '@cairn/ledger';
import type { BusMessage } from '../bus.ts';
import { isConditionHeader, isIdHeader } from '../compat/conditions.ts';
import type { SubmissionCode } from './error-table.ts';
import { headerNames } from './subjects.ts';

export const TIMEOUT_MS_DEFAULT = 10_000;
export const TIMEOUT_MS_MAX = 600_000;
export const WAIT_MS_DEFAULT = 1_000;
export const WAIT_MS_MAX = 10_000;

export type HeaderSource = Pick<BusMessage, 'header'>;

/** Parses milliseconds, capped at `maxMs`. Returns the default if absent, or null if malformed. */
function millisecondsIn(text: string | undefined, defaultMs: number, maxMs: number): number | null {
  if (text === undefined || text === '') return defaultMs;
  if (!/^[0-9]+$/.test(text)) return null;
  return Math.min(Number(text), maxMs);
}

export const timeoutMsOf = (source: HeaderSource): number | null =>
  millisecondsIn(source.header(headerNames.timeoutMs), TIMEOUT_MS_DEFAULT, TIMEOUT_MS_MAX);

/**
 * Returns how long ago a retried request was first sent. Returns undefined for a first attempt, and
 * also for an invalid value, which is ignored rather than rejected.
 */
export function sentWithinMsOf(source: HeaderSource): number | undefined {
  const text = source.header(headerNames.sentWithinMs) ?? '';
  return /^[0-9]{1,12}$/.test(text) ? Number(text) : undefined;
}

export const waitMsOf = (source: HeaderSource): number | null =>
  millisecondsIn(source.header(headerNames.waitMs), WAIT_MS_DEFAULT, WAIT_MS_MAX);

export interface RequestProblem {
  readonly code: SubmissionCode;
  readonly message: string;
}

/** Returns the author and signature headers of a bare submission, or null if both are absent. */
export function authorshipOf(source: HeaderSource): Authorship | null | RequestProblem {
  const author = source.header(headerNames.author) ?? '';
  const signature = source.header(headerNames.signature) ?? '';
  if (author === '' && signature === '') return null;
  if (author === '' || signature === '') {
    return badHeader('Cairn-Author and Cairn-Signature must both be present or both be absent.');
  }
  const key = decodeKey(author);
  if (key instanceof LedgerError) return badHeader(`Cairn-Author: ${key.message}`);
  const signatureBytes = attempt(() => fromHex(signature));
  if (signatureBytes instanceof LedgerError || signatureBytes.length !== SIGNATURE_BYTES) {
    return badHeader('Cairn-Signature must be 64 bytes in hexadecimal.');
  }
  return { author: key, signature: signatureBytes };
}

const knownHeaders: ReadonlySet<string> = new Set(Object.values(headerNames));

/**
 * Returns a problem if a NATS request has a header with a condition, filter or id that orderers
 * would silently ignore.
 */
export function findIgnoredHeader(request: BusMessage): RequestProblem | null {
  const isIgnored = (name: string): boolean =>
    isConditionHeader(name) ||
    /^if-(none-)?match$/i.test(name) ||
    (isIdHeader(name) && !request.header(headerNames.transactionId));
  const found = request.listHeaders?.().find((name) => !knownHeaders.has(name) && isIgnored(name));
  if (found === undefined) return null;
  return badHeader(
    `The header ${JSON.stringify(found.slice(0, 64))} is not supported, and ignoring it could change the result. Requests can specify Nats-Msg-Id and Cairn-Channel-Id, which are case-sensitive. For conditional appends and filters, use the client library or the REST API.`,
  );
}

function badHeader(message: string): RequestProblem {
  return { code: 'BAD_HEADER', message };
}

/** Bounds the time for which a client that never retries delays the other writers of a key. */
const RESERVATION_MS_MAX = 5_000;

export interface Reservation {
  /** The height of the ledger at the batch's first attempt. The lowest height has priority. */
  readonly height: number;
  readonly durationMs: number;
}

export const reservationHeaders = ({ height, durationMs }: Reservation) => ({
  [headerNames.reserve]: `${height} ${Math.ceil(durationMs)}`,
});

/** The header is only a hint, so a malformed value counts as absent. */
export function reservationOf(source: HeaderSource): Reservation | undefined {
  const match = /^(\d{1,15}) (\d{1,15})$/.exec(source.header(headerNames.reserve) ?? '');
  if (match === null) return undefined;
  return { height: Number(match[1]), durationMs: Math.min(RESERVATION_MS_MAX, Number(match[2])) };
}
