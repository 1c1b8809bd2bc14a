/** Parameters shared by several routes, and their parsers, which throw `CairnError`. */
import type { ChannelClient } from '@cairn/client';
import { checkTxId } from '@cairn/ledger';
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
import type { ChannelSelector } from './channels.ts';
import { resolveQuotedId } from './quoted-ids.ts';
import type { RouteParameter, RouteRequest } from './route.ts';
import { nameSchema } from './settings.ts';

export const badHeader = (message: string): CairnError => cairnError('BAD_HEADER', { message });

export const parameter = (
  place: RouteParameter['in'],
  name: string,
  description: string,
  schema: z.ZodType = z.string().optional(),
): RouteParameter => ({ name, in: place, description, schema });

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

const idDescriptions = {
  path: 'The transaction id, percent-encoded. It can be quoted, as in Idempotency-Key: `%22..%22` is the id `..`, which clients would otherwise treat as a parent directory. If a proxy rewrites paths, pass the id in the `id` query parameter instead.',
  query: 'The transaction id, percent-encoded. Use this form if a proxy rewrites paths.',
};

/**
 * The transaction id parameter, either in the path or in the query, which proxies do not rewrite.
 */
export const idParameter = (place: 'path' | 'query'): RouteParameter =>
  parameter(place, 'id', idDescriptions[place], z.string().min(1).max(64));

/**
 * Validates the requested id, and returns a function that resolves any quoting in a given channel.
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
  const inPath = request.path('channelId');
  const elsewhere = request.query('channelId') ?? request.header(headerNames.channelId) ?? null;
  const channelId = inPath === '' ? elsewhere : inPath;
  if (channelId !== null && !channelIdPattern.test(channelId)) {
    const message =
      'A channel id must be the hash of the genesis block: 64 lowercase hexadecimal characters.';
    throw cairnError('MALFORMED_REQUEST', { message });
  }
  return { name: request.path('channel'), channelId };
}

/** When the URL contains the channel id, a mismatch is reported as "not found". */
export function mismatchAsNotFound(error: unknown): never {
  if (!(error instanceof CairnError) || error.code !== 'CHANNEL_MISMATCH') throw error;
  const { channel, channelId } = error.refusal;
  throw cairnError('CHANNEL_NOT_FOUND', { channel, channelId, message: error.message });
}
