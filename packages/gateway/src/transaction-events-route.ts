/**
 * The route that streams verified transactions as Server-Sent Events. An event holds all matches of
 * one block, and clients discard an incomplete event, so they never see part of an atomic batch.
 */
import { setImmediate } from 'node:timers/promises';
import { jsonOfGroup, KEY_PATTERN, type TransactionGroup } from '@cairn/client';
import { getOrCreate } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import { z } from 'zod';
import { eventStreamResponse, eventText } from './event-stream.ts';
import {
  badHeader,
  channelParameters,
  malformed,
  parameter,
  parseBlockNumber,
  parseChannel,
} from './parameters.ts';
import type { Route, RouteContext, RouteRequest } from './route.ts';
import { admitStream, lastEventIdQuery } from './stream-routes.ts';

/** The hash lets the gateway reject a position of a re-created channel, or of a lost block. */
const POSITION = /^(0|[1-9]\d{0,14}):([0-9a-f]{64})$/;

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
      z.string().regex(POSITION).optional(),
    ),
    lastEventIdQuery,
  ],
  isList: true,
  answer:
    'One `transactions` event per block with matches, with a `TransactionEvent` as its data. The first event has no transactions, and neither do the events that report progress. After a permanent error, the last event is `ended`, with the error as its data.',
  content: { 'text/event-stream': null },
  refusals: [400, 404, 409, 429, 503],
  handle: streamTransactions,
};

function parseStart({ header, query }: RouteRequest) {
  const text = query('from') ?? 'next';
  const fault = 'from must be oldest, next or a non-negative integer.';
  const from = text === 'next' || text === 'oldest' ? text : parseBlockNumber(text, fault);
  const eventId = header('Last-Event-ID') ?? query('lastEventId') ?? '';
  // EventSource reconnects with the original URL, so the position overrides `from`.
  if (eventId === '') return from;
  const [, number, hash] = POSITION.exec(eventId) ?? [];
  if (hash !== undefined) return { number: Number(number), hash };
  throw badHeader('Last-Event-ID must be the id of an event of this route, as NUMBER:HASH.');
}

function streamTransactions(context: RouteContext, request: RouteRequest): Promise<Response> {
  const start = parseStart(request);
  const keyPrefix = request.query('keyPrefix');
  if (keyPrefix && !KEY_PATTERN.test(keyPrefix)) {
    throw malformed('keyPrefix must be the beginning of a key, without wildcards or a version.');
  }
  return admitStream(context, request, (signal, end) =>
    context.channels.use(parseChannel(request), async (channel) => {
      // The library would wait for a leader indefinitely.
      const from = start === 'next' ? await channel.height(request.reading) : start;
      const groups = channel.followTransactions({ from, keyPrefix, until: signal });
      // Releases the buffered blocks even if the client has stopped reading.
      signal.addEventListener('abort', () => void groups.return?.());
      // An invalid position is reported with an HTTP status, which stops EventSource.
      const first = await groups.next();
      return eventStreamResponse(transactionEvents(first, groups, keyPrefix), null, end);
    }),
  );
}

/** Streams that are up to date receive a block at nearly the same time, so few events are needed. */
const CACHED_CHARACTERS_MAX = 1024 * 1024;
const cachedEvents = new Map<string, Promise<string>>();
let cachedCharacters = 0;

async function* transactionEvents(
  first: IteratorResult<TransactionGroup>,
  groups: AsyncIterator<TransactionGroup>,
  keyPrefix = '*',
): AsyncGenerator<string> {
  try {
    for (let step = first; step.done !== true; step = await groups.next()) {
      const group = step.value;
      const key = `${group.position.hash} ${group.transactions[0]?.certified} ${keyPrefix}`;
      const event = await getOrCreate(cachedEvents, key, () => encodeEvent(group));
      // Suspended generators refer to the group, which takes several times the memory of its event.
      Object.assign(group.transactions, { length: 0 });
      yield event;
    }
  } catch (error) {
    if (!(error instanceof CairnError) || error.retryable) throw error;
    yield eventText('ended', error.refusal);
  }
}

/** A block can have thousands of signatures, and an orderer may share this event loop. */
const SIGNATURES_PER_TURN = 64;

async function encodeEvent(group: TransactionGroup): Promise<string> {
  if (cachedCharacters > CACHED_CHARACTERS_MAX) {
    cachedEvents.clear();
    cachedCharacters = 0;
  }
  let verified = 0;
  for (const { authorVerified } of group.transactions) {
    if (authorVerified !== undefined && ++verified % SIGNATURES_PER_TURN === 0)
      await setImmediate();
  }
  const { number, hash } = group.position;
  const data = { status: 200, ...jsonOfGroup(group) };
  const event = eventText('transactions', data, `${number}:${hash}`);
  cachedCharacters += event.length;
  return event;
}
