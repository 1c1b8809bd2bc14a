/** Routes that read a single block or a page of blocks. */

import { setImmediate } from 'node:timers/promises';
import type { BlockName, ChannelClient } from '@cairn/client';
import { jsonText, notModifiedResponse, respond, revalidationHeaders } from '@cairn/http';
import { BLOCK_BYTES_MAX } from '@cairn/ledger';
import { CairnError, contentTypes } from '@cairn/transport';
import { parseAccept } from 'hono/utils/accept';
import { z } from 'zod';
import {
  channelIdHeader,
  channelIdQuery,
  channelParameter,
  channelParameters,
  limitParameter,
  malformed,
  mismatchAsNotFound,
  PAGE_BYTES_MAX,
  PAGE_ITEMS_MAX,
  parameter,
  parseBlockNumber,
  parseChannel,
  parseLimit,
  parseTime,
  parseWaitMs,
  timeParameters,
  waitParameter,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { blockReplySchema, pageSchema } from '../schemas.ts';

const IN_FLIGHT_BYTES = 4 * BLOCK_BYTES_MAX;

/** The suggested delay before a client polls again for a block that does not exist yet. */
const RETRY_AFTER_MS = 1_000;

const blockNumber = z.int().min(0);

const blockRoute: Route = {
  method: 'GET',
  path: '/v1/channels/{channel}/blocks/{block}',
  operationId: 'getBlock',
  summary: 'Get one block as JSON, or as canonical bytes with `Accept: application/octet-stream`.',
  parameters: [
    channelParameter,
    waitParameter,
    parameter(
      'path',
      'block',
      'A block number, `newest`, `oldest`, or `config` (the latest config block).',
      // Code generators use the first alternative for languages that have no union types.
      z.xor([z.string().regex(/^(newest|oldest|config|\d+)$/), blockNumber]),
    ),
    {
      ...channelIdQuery,
      description:
        'The hash of the genesis block. If the name belongs to a different ledger, the response is 404.',
    },
    channelIdHeader,
  ],
  returns: 'The block. Its ETag begins with its hash.',
  content: { [contentTypes.json]: blockReplySchema },
  hasEtag: true,
  errorStatuses: [400, 404, 409, 410, 503],
  handle: (context, request) => getBlock(context, request, prefersBytes(request.header('Accept'))),
};

export const blockRoutes: readonly Route[] = [
  blockRoute,
  // Generated clients cannot choose between two media types of one route.
  {
    ...blockRoute,
    path: '/v1/channels/{channel}/raw-blocks/{block}',
    operationId: 'getRawBlock',
    summary: 'Get one block as canonical bytes, without an Accept header.',
    content: { [contentTypes.bytes]: null },
    handle: (context, request) => getBlock(context, request, true),
  },
  {
    method: 'GET',
    path: '/v1/channels/{channel}/blocks',
    operationId: 'getBlocks',
    summary: `Get a range of blocks by number or time, up to ${PAGE_ITEMS_MAX} blocks or 8 MiB.`,
    parameters: [
      ...channelParameters,
      parameter('query', 'from', 'The first block number. Defaults to 0.', blockNumber.optional()),
      parameter(
        'query',
        'to',
        'The last block number. Defaults to the latest block.',
        blockNumber.optional(),
      ),
      ...timeParameters,
      limitParameter,
      waitParameter,
    ],
    isList: true,
    returns:
      'The blocks, the value of `from` for the next page, and whether the range is complete. The page is empty if no block is in the time range. If block `from` does not exist after the wait, the response is a retryable 404.',
    content: { [contentTypes.json]: pageSchema },
    errorStatuses: [400, 404, 409, 410, 429, 503],
    handle: getBlocks,
  },
];

let turn: Promise<void> | null = null;

/**
 * Resumes all callers together in the next turn of the event loop. Their NATS requests then share
 * one write, and the orderers receive and process them in batches.
 */
function nextTurn(): Promise<void> {
  turn ??= setImmediate().then(() => {
    turn = null;
  });
  return turn;
}

function parseWaiting(request: RouteRequest) {
  const { signal, timeoutMs } = request.reading;
  const waitMs = parseWaitMs(request);
  return { signal, waitMs, timeoutMs: timeoutMs + waitMs };
}

async function getBlock(
  { channels }: RouteContext,
  request: RouteRequest,
  isBytes: boolean,
): Promise<Response> {
  const options = parseWaiting(request);
  const selector = parseChannel(request);
  const name = parseBlockName(request.path('block'));
  await nextTurn();
  const found = channels.use(selector, (channel) =>
    channel.block(name, options).catch(retryIfMissing),
  );
  const isInAddress = request.query('channelId') !== undefined;
  const block = await (isInAddress ? found.catch(mismatchAsNotFound) : found);
  const tag = isBytes ? `"${block.hash}"` : `"${block.hash}.json"`;
  const known = notModifiedResponse(request, tag);
  if (known !== null) return known;
  const fields = revalidationHeaders(tag);
  return isBytes
    ? respond(block.bytes, { 'Content-Type': contentTypes.bytes, ...fields })
    : jsonText(200, `{"status":200,"block":${JSON.stringify(block)}}`, fields);
}

/** A block beyond the end of the chain may be created at any moment, so polling is expected. */
function retryIfMissing(error: unknown): never {
  if (!(error instanceof CairnError) || error.code !== 'BLOCK_NOT_FOUND') throw error;
  const rejection = error.refusal;
  const retry = { retryable: true, retryAfterMs: RETRY_AFTER_MS };
  throw new CairnError({ ...rejection, error: { ...rejection.error, ...retry } });
}

function parseBlockName(text: string): BlockName {
  if (text === 'newest' || text === 'oldest' || text === 'config') return text;
  const shown = JSON.stringify(text.slice(0, 64));
  const message = `${shown} is not a valid block. Use newest, oldest, config or a non-negative integer.`;
  return parseBlockNumber(text, message);
}

/** Returns true if the first supported type in the Accept header is the binary one. */
function prefersBytes(accept: string | undefined): boolean {
  if (accept === undefined) return false;
  const accepted = parseAccept(accept).filter(({ q }) => q > 0);
  const known = accepted.find(({ type }) => types.has(type.toLowerCase()));
  return known?.type.toLowerCase() === contentTypes.bytes;
}

const types: ReadonlySet<string> = new Set(Object.values(contentTypes));

async function getBlocks({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  const range = parseRange(request);
  const selector = parseChannel(request);
  if (request.header(waitParameter.name) !== undefined) {
    // A long poll must not hold the memory that the caller's other reads need.
    const options = parseWaiting(request);
    await channels.use(selector, (channel) =>
      channel.block(range.from, options).catch(retryIfMissing),
    );
  }
  await request.caller.reserveInTurn(IN_FLIGHT_BYTES);
  const { texts, next, complete } = await channels.use(selector, (channel) =>
    readPageSince(channel, request, range),
  );
  const blocks = texts.join(',');
  return jsonText(200, `{"status":200,"blocks":[${blocks}],"next":${next},"complete":${complete}}`);
}

interface Page {
  /** The JSON of each block. */
  readonly texts: readonly string[];
  readonly next: number | null;
  /** True if the range ends on this page, and no block can be added to it. */
  readonly complete: boolean;
}

interface PageRange {
  readonly from: number;
  /** Infinite if the range ends at the latest block. */
  readonly to: number;
  readonly since: Date | undefined;
  readonly untilMs: number;
  readonly limit: number;
}

function parseRange(request: RouteRequest): PageRange {
  const fault = 'from and to must be non-negative integers.';
  const from = parseBlockNumber(request.query('from') ?? '0', fault);
  const toText = request.query('to');
  const to = toText === undefined ? Number.POSITIVE_INFINITY : parseBlockNumber(toText, fault);
  if (to < from) throw malformed('to must not be less than from.');
  const since = parseTime(request, 'since');
  const untilMs = Number(parseTime(request, 'until') ?? Number.POSITIVE_INFINITY);
  if (untilMs < Number(since)) throw malformed('until must not be earlier than since.');
  return { from, to, since, untilMs, limit: parseLimit(request) };
}

/** Reads a page that starts at the first block of the range at or after `since`. */
async function readPageSince(channel: ChannelClient, request: RouteRequest, range: PageRange) {
  const { from, to, since } = range;
  if (since === undefined) return readPage(channel, request, range);
  const { height } = await channel.info(request.reading);
  // The search always includes the latest block, so that `readPage` can report an error if block
  // `from` does not exist.
  const bounds = { from: Math.min(from, height - 1), to: Number.isFinite(to) ? to : undefined };
  const first = await channel.firstBlockSince(since, { ...request.reading, ...bounds });
  if (first === null) return { texts: [], next: null, complete: to < height };
  return readPage(channel, request, { ...range, from: Math.max(from, first) });
}

/**
 * Reads a page, which ends early if the caller's memory quota runs out. Throws `BLOCK_NOT_FOUND` if
 * the first block does not exist.
 *
 * Each block is serialized separately, because serializing megabytes in one call would block the
 * event loop of the orderer in the same process.
 */
async function readPage(
  channel: ChannelClient,
  { caller, reading }: RouteRequest,
  { from, to, untilMs, limit }: PageRange,
): Promise<Page> {
  const first = await channel.block(from, reading).catch(retryIfMissing);
  if (first.timestampMs >= untilMs) return { texts: [], next: null, complete: true };
  const texts = [JSON.stringify(first)];
  let bytes = texts[0]!.length;
  caller.reserve(bytes);
  const { height, leader } = await channel.info(reading);
  const last = Math.min(to, height - 1);
  const next = () => from + texts.length;
  if (next() <= last && limit > 1) {
    const range = { from: next(), to: Math.min(last, from + limit - 1) };
    const options = { ...range, stallTimeoutMs: reading.timeoutMs, signal: reading.signal };
    for await (const block of channel.blocks(options)) {
      if (block.timestampMs >= untilMs) return { texts, next: null, complete: true };
      const text = JSON.stringify(block);
      if (bytes + text.length > PAGE_BYTES_MAX || !caller.reserve(text.length)) break;
      texts.push(text);
      bytes += text.length;
    }
  }
  const complete = next() > to;
  // Without a leader, there may be blocks beyond the height that this orderer knows.
  const isLast = complete || (next() > last && leader !== null);
  return { texts, next: isLast ? null : next(), complete };
}
