/** The route that streams verified transactions as Server-Sent Events. */
import { type ChannelClient, type FollowOptions, KEY_PATTERN, type Place } from '@cairn/client';
import { BLOCK_BYTES_MAX } from '@cairn/ledger';
import { CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import {
  badHeader,
  channelParameters,
  malformed,
  parameter,
  parseBlockNumber,
  parseChannel,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { EventCursor, type StreamStart } from '../streams/event-cursor.ts';
import { eventStreamResponse } from '../streams/event-stream.ts';
import { transactionFormat } from '../streams/transaction-events.ts';
import { admitStream, lastEventIdQuery } from './stream-routes.ts';

/** The hash lets the gateway reject a position of a re-created channel, or of a lost block. */
const POSITION_PATTERN = /^(0|[1-9]\d{0,14}):([0-9a-f]{64})$/;

export const transactionEventsRoute: Route = {
  method: 'GET',
  path: '/v1/channels/{channel}/transaction-events',
  operationId: 'followTransactions',
  summary: 'Stream transactions with their payloads as Server-Sent Events.',
  parameters: [
    ...channelParameters,
    parameter(
      'query',
      'keyPrefix',
      'Return only versions of the keys that start with this text. An empty value selects all keys. By default, transactions with a plain id are returned too.',
    ),
    parameter(
      'query',
      'from',
      'Where to start without Last-Event-ID: a block number, `oldest`, or `next` (the default, which requires a leader).',
    ),
    parameter(
      'header',
      'Last-Event-ID',
      'The id of the last event processed, as `NUMBER:HASH`. The stream resumes after that block without gaps. If the channel does not contain that block, the response is 409.',
      z.string().regex(POSITION_PATTERN).optional(),
    ),
    lastEventIdQuery,
  ],
  isList: true,
  returns:
    'One `transactions` event per block with matches, with a `TransactionEvent` as its data. The first event has no transactions, and neither do the events that report progress. During an outage, a `waiting` event every 5 seconds has the `error`. After a permanent error, the last event is `ended`, with the error as its data.',
  content: { 'text/event-stream': null },
  errorStatuses: [400, 404, 409, 410, 429, 503],
  handle: streamTransactions,
};

function parseStart({ header, query }: RouteRequest) {
  const text = query('from') ?? 'next';
  const fault = 'from must be oldest, next or a non-negative integer.';
  const from = text === 'next' || text === 'oldest' ? text : parseBlockNumber(text, fault);
  const eventId = header('Last-Event-ID') ?? query('lastEventId') ?? '';
  // EventSource reconnects with the original URL, so the position overrides `from`.
  if (eventId === '') return from;
  const [, number, hash] = POSITION_PATTERN.exec(eventId) ?? [];
  if (hash !== undefined) return { number: Number(number), hash };
  throw badHeader('Last-Event-ID must be the id of an event of this route, as NUMBER:HASH.');
}

function streamTransactions(context: RouteContext, request: RouteRequest): Promise<Response> {
  const start = parseStart(request);
  const keyPrefix = request.query('keyPrefix');
  if (keyPrefix && !KEY_PATTERN.test(keyPrefix)) {
    throw malformed('keyPrefix must be the beginning of a key, without wildcards or a version.');
  }
  return admitStream(context, request, (stream) =>
    context.channels.use(parseChannel(request), async (channel) => {
      const located = await findStartPosition(channel, start, request).catch((error: unknown) => {
        // EventSource stops after an error status, so a consumer that resumes waits in the stream.
        if (typeof start !== 'object' || !hasCode(error, 'NO_LEADER')) throw error;
        return startUnchecked(channel, start, error, request);
      });
      const events = new EventCursor(
        channel,
        transactionFormat(channel, keyPrefix),
        located,
        stream,
      );
      return eventStreamResponse(events, null, stream, () => events.explainSilence());
    }),
  );
}

const hasCode = (error: unknown, code: CairnError['code']): error is CairnError =>
  error instanceof CairnError && error.code === code;

/** Finds the block after which a stream starts. Opens no stream of blocks for a valid start. */
async function findStartPosition(
  channel: ChannelClient,
  start: ReturnType<typeof parseStart>,
  { caller, reading }: RouteRequest,
): Promise<StreamStart> {
  const info = start === 'next' ? null : await channel.info(reading);
  const known = info?.height ?? (await channel.height(reading));
  const first = typeof start === 'object' ? start.number + 1 : start === 'next' ? known : start;
  // No position precedes the genesis block, which has no transactions of applications.
  const number = first === 'oldest' ? 0 : Math.max(first - 1, 0);
  if (number >= known && info?.leader === null) {
    throw cairnError('NO_LEADER', { channel: channel.name });
  }
  const height = Math.max(known, number + 1);
  const readHash = async (): Promise<string> => {
    if (number >= known) await channel.requireBlock(number, reading);
    await caller.reserveInTurn(2 * BLOCK_BYTES_MAX);
    try {
      return (await channel.block(number, { signal: reading.signal })).hash;
    } finally {
      caller.release(2 * BLOCK_BYTES_MAX);
    }
  };
  if (typeof start !== 'object') return { position: { number, hash: await readHash() }, height };
  const hash = await readHash().catch((error: unknown) => {
    if (!hasCode(error, 'BLOCK_NOT_FOUND')) throw error;
  });
  if (hash !== start.hash) await requirePosition(channel, { from: start, signal: reading.signal });
  return { position: start, height };
}

/** Other streams may share the height, so it never comes from the unchecked position. */
async function startUnchecked(
  channel: ChannelClient,
  position: Place,
  outage: CairnError,
  { reading }: RouteRequest,
): Promise<StreamStart> {
  const { height } = await channel.info(reading);
  const run = (options: FollowOptions) => requirePosition(channel, { ...options, from: position });
  return { position, height, pendingCheck: { outage, run } };
}

/** The library's error tells a re-created channel from blocks that a recovery discarded. */
async function requirePosition(channel: ChannelClient, options: FollowOptions): Promise<void> {
  for await (const _ of channel.followTransactions(options)) break;
}
