/** Routes that stream blocks, and optionally elections, as Server-Sent Events. */

import type { ChannelClient } from '@cairn/client';
import { throttled } from '@cairn/http';
import { CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import { READ_TIMEOUT_MS } from '../channels.ts';
import {
  badHeader,
  channelParameters,
  malformed,
  parameter,
  parseChannel,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import { blockEvent, blockFormat } from '../streams/block-events.ts';
import { EventCursor } from '../streams/event-cursor.ts';
import { eventStreamResponse, eventsResponse, type OpenStream } from '../streams/event-stream.ts';
import { StreamAccount } from '../streams/stream-memory.ts';

/** A block number. The id of an `ended` event also has the id of the ledger. */
const EVENT_ID = /^(\d{1,16})(?:@([0-9a-f]{64}))?$/;

const lastEventIdHeader = parameter(
  'header',
  'Last-Event-ID',
  'The id of the last event received, which is a block number. The stream resumes after that block without gaps. If the block does not exist, the response is 404. A number cannot reveal that `cairn recover` replaced the block.',
  z.string().regex(EVENT_ID).optional(),
);

/**
 * EventSource polyfills that cannot set headers resume a stream with this query parameter. It is
 * unlisted, because a generator would give it the same name as the header.
 */
export const lastEventIdQuery = {
  ...parameter(
    'query',
    'lastEventId',
    'An alternative to the Last-Event-ID header. The header takes precedence. The OpenAPI document lists only the header.',
  ),
  isUnlisted: true,
} as const;

const streamParameters = [...channelParameters, lastEventIdHeader, lastEventIdQuery];

const RECENT_BLOCKS_MAX = 50;
const RECENT_TIMEOUT_MS = 2_000;

const onceParameter = parameter(
  'query',
  'once',
  `Return immediately instead of streaming. The response contains up to ${RECENT_BLOCKS_MAX} of the latest blocks after Last-Event-ID, the latest state of each orderer with its age in \`ageMs\`, and the elections of the last few seconds. Polling this way avoids tying up one of the six connections that a browser allows per host.`,
  z.enum(['true']).optional(),
);

export const streamRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/v1/channels/{channel}/events',
    operationId: 'followEvents',
    summary: 'Stream new blocks, without their transactions, as Server-Sent Events.',
    parameters: streamParameters,
    isList: true,
    returns:
      'One `block` event per block, with the block number as its id and the block JSON as its data. A new stream starts with the id of the newest block, without an event, and requires a leader. During an outage, a `waiting` event every 5 seconds has the error as its data. If the channel is removed or re-created with the same name, the last event is `ended`, with the error as its data.',
    content: { 'text/event-stream': null },
    errorStatuses: [400, 404, 409, 410, 429, 503],
    handle: (context, request) => stream(context, request, false),
  },
  {
    method: 'GET',
    path: '/v1/channels/{channel}/live',
    operationId: 'watchChannel',
    summary:
      'Stream new blocks, elections and the progress of the next block as Server-Sent Events.',
    parameters: [...streamParameters, onceParameter],
    isList: true,
    returns:
      'The `block`, `waiting` and `ended` events of `/events`, plus three events per orderer: `role` (role, term, leader and height), `vote` (election steps) and `fill` (transactions waiting for the next block). Without a leader, a new stream starts after the newest block of one orderer.',
    content: { 'text/event-stream': null },
    errorStatuses: [400, 404, 409, 410, 429, 503],
    handle: (context, request) =>
      isOnce(request) ? recentEvents(context, request) : stream(context, request, true),
  },
];

/**
 * Opens an event stream that counts toward the caller's quota, and that ends when the caller loses
 * access.
 */
export async function admitStream(
  { streams, streamShares, streamMemory }: RouteContext,
  request: RouteRequest,
  open: (stream: OpenStream) => Promise<Response>,
): Promise<Response> {
  const { name } = request.caller;
  if (!streamShares.take(name)) throw new CairnError(throttled());
  const gone = new AbortController();
  const end = (): void => {
    if (gone.signal.aborted) return;
    gone.abort();
    streams.delete(end);
    streamShares.giveBack(name);
  };
  streams.set(end, request.header('Authorization'));
  // After `end`, the last events may still be unread.
  const account = new StreamAccount(streamMemory, request.caller, gone.signal);
  const close = (): void => {
    end();
    account.close();
    request.signal.removeEventListener('abort', close);
  };
  // The body of a pipelined request is not canceled when its connection closes.
  request.signal.addEventListener('abort', close);
  try {
    request.signal.throwIfAborted();
    return await open({ signal: gone.signal, account, close });
  } catch (error) {
    close();
    throw error;
  }
}

/** `isLive` adds the events of elections and of the next block. */
function stream(context: RouteContext, request: RouteRequest, isLive: boolean): Promise<Response> {
  const { seen, selector } = parseResumePoint(request);
  return admitStream(context, request, async (opened) => {
    const { reading } = request;
    const { channel, last, height } = await context.channels.use(selector, async (channel) => {
      if (seen === null) {
        // Elections are watched when there is no leader. A stale height repeats blocks, but skips none.
        const height = isLive
          ? (await channel.info(reading)).height
          : await channel.height(reading);
        return { channel, last: height - 1, height };
      }
      // EventSource stops reconnecting after an error status, so resume even without a leader.
      const { leader, height } = await channel.info(reading);
      if (leader !== null && seen >= height) await channel.requireBlock(seen, reading);
      return { channel, last: seen, height };
    });
    const start = { position: { number: last, hash: null }, height };
    const blocks = new EventCursor(channel, blockFormat(channel), start, opened);
    const startId = seen === null ? last : null;
    const explain = () => blocks.explainSilence();
    if (!isLive) return eventStreamResponse(blocks, startId, opened, explain);
    const { raftStatusRelay } = context;
    const events = raftStatusRelay.mergeWithBlocks(channel.name, blocks, opened.signal, explain);
    return eventStreamResponse(events, startId, opened);
  });
}

function isOnce(request: RouteRequest): boolean {
  const text = request.query('once');
  if (text === undefined || text === 'true') return text === 'true';
  throw malformed('The query parameter once must be true.');
}

async function recentEvents(context: RouteContext, request: RouteRequest): Promise<Response> {
  const { channels, raftStatusRelay } = context;
  const { seen, selector } = parseResumePoint(request);
  const blocks = await channels.use(selector, (channel) => recentBlocks(channel, seen, request));
  return eventsResponse(blocks.join('') + (await raftStatusRelay.recentEvents(selector.name)));
}

/** Returns no blocks if no orderer responds. The caller can tell from the orderer states. */
async function recentBlocks(
  channel: ChannelClient,
  seen: number | null,
  { signal }: RouteRequest,
): Promise<readonly string[]> {
  const blocks: string[] = [];
  try {
    const { height } = await channel.info({ timeoutMs: RECENT_TIMEOUT_MS, signal });
    const first = Math.max((seen ?? height - 1) + 1, height - RECENT_BLOCKS_MAX);
    if (first >= height) return blocks;
    const late = AbortSignal.timeout(READ_TIMEOUT_MS);
    for await (const block of channel.followHeaders({ from: first, until: late, signal })) {
      blocks.push(blockEvent(block));
      if (block.number >= height - 1) break;
    }
  } catch (error) {
    const isSilent = error instanceof CairnError && error.code === 'NO_ANSWER';
    if (!isSilent) throw error;
  }
  return blocks;
}

function parseResumePoint(request: RouteRequest) {
  const text = request.header('Last-Event-ID') ?? request.query('lastEventId') ?? '';
  const [, digits, channelOfId] = EVENT_ID.exec(text) ?? [];
  /** The number of the last block that the client has received. */
  const seen = text === '' ? null : Number(digits);
  if (seen !== null && !Number.isSafeInteger(seen)) {
    throw badHeader('Last-Event-ID must be a block number.');
  }
  const { name, channelId } = parseChannel(request);
  const resumed = channelOfId ?? channelId;
  if (resumed === (channelId ?? resumed)) return { seen, selector: { name, channelId: resumed } };
  const message = `Last-Event-ID belongs to the ledger ${resumed}, but the request is for ${channelId}. Start again without Last-Event-ID.`;
  throw cairnError('CHANNEL_MISMATCH', { channel: name, message });
}
