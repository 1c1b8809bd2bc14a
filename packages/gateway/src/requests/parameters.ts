/** Parameters shared by several routes, and their parsers, which throw `CairnError`. */
import type { ChannelClient } from '@cairn/client';
import {
  checkTxId,
  numberIn,
  parseBlockNumberText,
  parseUrlTime,
  URL_TIME_RULE,
} from '@cairn/ledger';
import { nameSchema } from '@cairn/toolkit';
import {
  CairnError,
  cairnError,
  headerNames,
  TIMEOUT_MS_DEFAULT,
  timeoutMsOf,
  WAIT_MS_DEFAULT,
  waitMsOf,
} from '@cairn/transport';
import { z } from 'zod';
import type { ChannelSelector } from '../channels.ts';
import type { RouteParameter, RouteRequest } from '../route.ts';
import { resolveQuotedId } from './quoted-ids.ts';

export const badHeader = (message: string): CairnError => cairnError('BAD_HEADER', { message });

export const malformed = (message: string): CairnError =>
  cairnError('MALFORMED_REQUEST', { message });

export const parameter = (
  location: RouteParameter['in'],
  name: string,
  description: string,
  schema: z.ZodType = z.string().optional(),
): RouteParameter => ({ name, in: location, description, schema });

const milliseconds = z.int().min(0).optional();

const waitText = `How long to wait for a new block, in milliseconds. Defaults to ${WAIT_MS_DEFAULT}.`;
export const waitParameter = parameter('header', headerNames.waitMs, waitText, milliseconds);

export const parseWaitMs = (request: RouteRequest): number =>
  wholeNumber(waitMsOf(request), headerNames.waitMs);

function wholeNumber(value: number | null, header: string): number {
  if (value === null) throw badHeader(`${header} must be a whole number of milliseconds.`);
  return value;
}

const timeoutText = `The request timeout in milliseconds. Defaults to ${TIMEOUT_MS_DEFAULT}.`;
export const timeoutParameter = parameter(
  'header',
  headerNames.timeoutMs,
  timeoutText,
  milliseconds,
);

export const parseTimeoutMs = (request: RouteRequest): number =>
  wholeNumber(timeoutMsOf(request), headerNames.timeoutMs);

/** Returns a query parameter's value. Throws if it is ambiguous, as in `?id=a&id=b`. */
export function soleValueOf(name: string, values: readonly string[] = []): string | undefined {
  if (new Set(values).size <= 1) return values[0];
  throw malformed(`The query parameter ${name} has conflicting values. Pass it only once.`);
}

export const flagParameter = (name: string, description: string): RouteParameter =>
  parameter('query', name, description, z.boolean().optional());

/** Parses a boolean query parameter, for which `?name` is short for `?name=true`. */
export function parseFlag({ query }: RouteRequest, name: string): boolean {
  const text = query(name) ?? 'false';
  if (text === '' || text === 'true' || text === 'false') return text !== 'false';
  throw malformed(`The query parameter ${name} must be true or false.`);
}

export function parseBlockNumber(text: string, message: string): number {
  try {
    return parseBlockNumberText(text);
  } catch (error) {
    throw cairnError('BAD_NUMBER', { message }, error);
  }
}

export const PAGE_ITEMS_MAX = 100;
export const PAGE_BYTES_MAX = 8 * 1024 * 1024;

export const limitParameter = parameter(
  'query',
  'limit',
  `The maximum number of items on the page. A page never has more than ${PAGE_ITEMS_MAX}.`,
  z.int().min(1).optional(),
);

export function parseLimit({ query }: RouteRequest): number {
  const limit = numberIn(query('limit') ?? String(PAGE_ITEMS_MAX));
  if (limit >= 1) return Math.min(limit, PAGE_ITEMS_MAX);
  throw malformed('The query parameter limit must be a positive integer.');
}

const sinceText = `Return only items with a block time at or after this time: ${URL_TIME_RULE}.`;
export const timeParameters = [
  parameter('query', 'since', sinceText),
  parameter('query', 'until', 'Like `since`, but return only items before this time.'),
];

/** Returns a `Date`, because the library takes a small number for a time in seconds. */
export function parseTime({ query }: RouteRequest, name: string): Date | undefined {
  const text = query(name);
  if (text === undefined) return undefined;
  const timeMs = parseUrlTime(text);
  if (timeMs !== null) return new Date(timeMs);
  throw malformed(`${name} is ${JSON.stringify(text.slice(0, 64))}, but must be ${URL_TIME_RULE}.`);
}

const idDescriptions = {
  path: 'The transaction id, percent-encoded. It can be quoted, as in Idempotency-Key: `%22..%22` is the id `..`, which clients would otherwise treat as a parent directory. If a proxy rewrites paths, pass the id in the `id` query parameter instead.',
  query: 'The transaction id, percent-encoded. Use this form if a proxy rewrites paths.',
};

/**
 * The transaction id parameter. It can be in the path, or in the query string for ids that a proxy
 * would rewrite in a path.
 */
export const idParameter = (location: 'path' | 'query'): RouteParameter =>
  parameter(location, 'id', idDescriptions[location], z.string().min(1).max(64));

/**
 * Validates the requested id. Returns a function that takes a channel and determines whether any
 * quotes are part of the id (see `quoted-ids.ts`).
 */
export function parseId({ path, query, reading }: RouteRequest, inPath = path('id')) {
  const checked = checkTxId(inPath || (query('id') ?? ''));
  if (checked instanceof Error) throw cairnError('BAD_ID', { message: checked.message });
  return async (channel: ChannelClient): Promise<string> =>
    (await resolveQuotedId(checked, channel, reading)) || checked;
}

const channelText = 'The channel name. Any orderer can serve any channel.';
export const channelParameter = parameter('path', 'channel', channelText, nameSchema);

const channelIdPattern = /^[0-9a-f]{64}$/;
const channelIdSchema = z.string().regex(channelIdPattern).optional();

/** Lets a caller pin one ledger and exclude any later ledger with the same name. */
export const channelIdHeader = parameter(
  'header',
  headerNames.channelId,
  'The hash of the genesis block. If the channel was removed and re-created with the same name, the response is 409 CHANNEL_MISMATCH and nothing is ordered. If omitted, the request goes to the channel that currently has the name.',
  channelIdSchema,
);

/**
 * The channel id as a query parameter, for clients that cannot send headers, such as EventSource.
 */
const asHeaderText = `Equivalent to the ${headerNames.channelId} header.`;
export const channelIdQuery = parameter('query', 'channelId', asHeaderText, channelIdSchema);

export const channelParameters = [channelParameter, channelIdQuery, channelIdHeader] as const;

export function parseChannel(request: RouteRequest): ChannelSelector {
  const inQuery = request.query('channelId');
  const inHeader = request.header(headerNames.channelId);
  const channelId = request.path('channelId') || (inQuery ?? inHeader ?? null);
  if ((inQuery ?? channelId) !== channelId || (inHeader ?? channelId) !== channelId) {
    throw malformed('The request has conflicting channel ids. Pass the channel id only once.');
  }
  if (channelId !== null && !channelIdPattern.test(channelId)) {
    throw malformed(
      'A channel id must be the hash of the genesis block: 64 lowercase hexadecimal characters.',
    );
  }
  return { name: request.path('channel'), channelId, arrivedAtMs: request.caller.arrivedAtMs };
}

/** When the URL contains the channel id, a mismatch is reported as "not found". */
export function mismatchAsNotFound(error: unknown): never {
  if (!(error instanceof CairnError) || error.code !== 'CHANNEL_MISMATCH') throw error;
  const { channel, channelId } = error.refusal;
  throw cairnError('CHANNEL_NOT_FOUND', { channel, channelId, message: error.message });
}
