/** Routes that append to a key and read its history. The client library implements keys. */
import { type ChannelClient, KEY_PATTERN, type KeyEntry } from '@cairn/client';
import { jsonOfCommitted } from '@cairn/client/internal';
import { json } from '@cairn/http';
import { BLOCK_BYTES_MAX, versionId } from '@cairn/ledger';
import { contentTypes } from '@cairn/transport';
import { z } from 'zod';
import {
  badHeader,
  channelParameters,
  flagParameter,
  limitParameter,
  malformed,
  PAGE_BYTES_MAX,
  PAGE_ITEMS_MAX,
  parameter,
  parseChannel,
  parseFlag,
  parseLimit,
  parseTime,
  timeParameters,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { committedSchema, identity, receiptSchema, registerSchema, reply } from '../schemas.ts';
import {
  idempotencyKeyOf,
  optionsOf,
  readPayload,
  submissionHeaders,
  submissionStatuses,
  submitOnChannel,
} from './submit-route.ts';

const IN_FLIGHT_BYTES = 4 * BLOCK_BYTES_MAX;

const path = '/v1/channels/{channel}/keys/{key}';

const keyParameter = parameter(
  'path',
  'key',
  'The key: 1 to 52 letters, digits or the characters `_.:-`, starting with a letter or digit.',
  z.string().regex(KEY_PATTERN),
);

const afterSchema = z.int().min(0);
const version = z.int().min(1);

const keyEventSchema = registerSchema(
  'KeyEvent',
  z.looseObject({
    eventId: z.string().min(1).describe("Distinguishes a retry from another writer's event."),
  }),
);

export const keyReceiptSchema = registerSchema('KeyReceipt', receiptSchema.extend({ version }));

const entrySchema = registerSchema('KeyEntry', committedSchema.extend({ version }));

export const historySchema = registerSchema(
  'KeyHistory',
  reply({
    ...identity,
    key: z.string(),
    entries: z.array(entrySchema),
    next: version
      .nullable()
      .describe(
        'The value of `after` for the next page (of `before`, with `reverse`), or null on the last page.',
      ),
  }),
);

const appendRoute: Route = {
  method: 'POST',
  path,
  operationId: 'appendToKey',
  summary: 'Append the next version of a key, if no other writer has appended it first.',
  parameters: [
    ...channelParameters,
    keyParameter,
    parameter(
      'query',
      'after',
      'For an append: the newest version that you have read, or 0 for a new key. Repeating the same request is always safe.',
      afterSchema,
    ),
    ...submissionHeaders,
  ],
  body: 'The payload: a JSON object with a non-empty string `eventId`.',
  bodyContent: { [contentTypes.json]: keyEventSchema },
  returns:
    'The receipt, with the new version. If the newest version is not `after`, the response is 409 `VERSION_CONFLICT`.',
  content: { [contentTypes.json]: keyReceiptSchema },
  errorStatuses: submissionStatuses,
  transactionIdOf: appendedIdOf,
  handle: append,
};

const historyRoute: Route = {
  method: 'GET',
  path,
  operationId: 'getKeyHistory',
  summary: `Get the versions of a key in order, up to ${PAGE_ITEMS_MAX} versions or 8 MiB.`,
  parameters: [
    ...channelParameters,
    keyParameter,
    parameter(
      'query',
      'after',
      'For a history: return only versions above this version. Defaults to 0.',
      afterSchema.optional(),
    ),
    parameter('query', 'before', 'Return only versions below this version.', version.optional()),
    ...timeParameters,
    flagParameter('reverse', 'If true, list the newest version first.'),
    flagParameter(
      'newest',
      'If true, return only the newest version that matches the other parameters. `limit` then has no effect.',
    ),
    limitParameter,
  ],
  isList: true,
  returns: 'The entries, and the start of the next page. An unused key has no entries.',
  content: { [contentTypes.json]: historySchema },
  errorStatuses: [400, 404, 409, 410, 429, 503],
  handle: getHistory,
};

export const keyRoutes: readonly Route[] = [appendRoute, historyRoute];

function parseAfter(text = ''): number {
  if (/^(0|[1-9]\d{0,9})$/.test(text)) return Number(text);
  throw malformed(
    'The query parameter after must be the newest version that you have read, or 0 if there is none.',
  );
}

function parseBefore(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  if (/^[1-9]\d{0,10}$/.test(text)) return Number(text);
  throw malformed('The query parameter before must be a version, which is a positive integer.');
}

function appendedIdOf({ path, query }: RouteRequest): string {
  return versionId(path('key'), parseAfter(query('after')) + 1);
}

async function append(context: RouteContext, request: RouteRequest): Promise<Response> {
  const payload = await readPayload(request);
  if (idempotencyKeyOf(request) !== undefined) {
    throw badHeader(
      'An append takes no Idempotency-Key or id, because the key and version determine the id. To apply an event at most once, post it to /v1/channels/{channel}/atomic-batches together with a transaction that has the id.',
    );
  }
  const options = { ...optionsOf(request), after: parseAfter(request.query('after')) };
  const send = (channel: ChannelClient) =>
    channel.key(request.path('key')).append(payload, options);
  return await submitOnChannel(context, request, options, appendedIdOf(request), send);
}

async function getHistory({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  const { caller, reading } = request;
  const isNewest = parseFlag(request, 'newest');
  const limit = parseLimit(request);
  const range = {
    after: parseAfter(request.query('after') ?? '0'),
    before: parseBefore(request.query('before')),
    since: parseTime(request, 'since'),
    until: parseTime(request, 'until'),
    reverse: parseFlag(request, 'reverse') || isNewest,
    // One more entry shows whether there is a next page.
    limit: isNewest ? 1 : limit + 1,
  };
  await caller.reserveInTurn(isNewest ? BLOCK_BYTES_MAX : IN_FLIGHT_BYTES);
  return await channels.use(parseChannel(request), async (channel) => {
    const key = channel.key(request.path('key'));
    const page = await readPage(key.history({ ...reading, ...range }), request, limit);
    const { name, channelId } = channel;
    return json(200, { status: 200, channel: name, channelId, key: key.name, ...page });
  });
}

/** The page ends early if the caller's memory quota runs out, but has at least one entry. */
async function readPage(source: AsyncIterable<KeyEntry>, { caller }: RouteRequest, limit: number) {
  const entries: { readonly version: number }[] = [];
  let bytes = 0;
  for await (const entry of source) {
    const shown = { version: entry.version, ...jsonOfCommitted(entry) };
    const { length } = JSON.stringify(shown);
    bytes += length;
    const fits = entries.length < limit && bytes <= PAGE_BYTES_MAX && caller.reserve(length);
    if (!fits && entries.length > 0) return { entries, next: entries.at(-1)!.version };
    entries.push(shown);
  }
  return { entries, next: null };
}
