/** Status routes for the channel list, a single channel, the cluster and a transaction. */
import { type ChannelClient, jsonOfCommitted } from '@cairn/client';
import { json } from '@cairn/http';
import { BLOCK_BYTES_MAX } from '@cairn/ledger';
import { cairnError, contentTypes, type InfoReply, readableChannels } from '@cairn/transport';
import { z } from 'zod';
import { mayRead } from './identity.ts';
import {
  channelParameters,
  idParameter,
  parameter,
  parseChannel,
  parseFlag,
  parseId,
} from './parameters.ts';
import type { Route, RouteContext, RouteRequest } from './route.ts';
import { channelsSchema, clusterSchema, infoSchema, transactionReplySchema } from './schemas.ts';

/** If the leader does not respond within this time, the response omits its view of the members. */
const LEADER_TIMEOUT_MS = 1_000;

/** A lookup holds one block, and the response with its payload. */
const LOOKUP_BYTES = 2 * BLOCK_BYTES_MAX;

const payloadParameter = parameter(
  'query',
  'payload',
  'If true, the response for a committed transaction includes its payload, author and time, read from a verified block.',
  z.boolean().optional(),
);

export const infoRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/v1/channels',
    operationId: 'listChannels',
    summary: 'List all channels in the cluster.',
    isList: true,
    answer: 'The state of each channel, as reported by one of its orderers.',
    content: { [contentTypes.json]: channelsSchema },
    refusals: [503],
    handle: getChannels,
  },
  {
    method: 'GET',
    path: '/v1/channels/{channel}',
    operationId: 'getChannel',
    summary: 'Get the height, leader and members of a channel.',
    parameters: channelParameters,
    answer:
      'The channel state, from the orderer at this address, or from another orderer if this one does not serve the channel. `members` comes from the leader, if it responds.',
    content: { [contentTypes.json]: infoSchema },
    refusals: [400, 404, 409, 503],
    handle: getChannel,
  },
  {
    method: 'GET',
    path: '/v1/cluster',
    operationId: 'getCluster',
    summary: 'Get the leaders, terms, heights, lag and problems of all channels.',
    isList: true,
    answer: 'The same as `cairn status --json`.',
    content: { [contentTypes.json]: clusterSchema },
    refusals: [503],
    handle: getCluster,
  },
  transactionRoute('/v1/channels/{channel}/transactions/{id}', 'getTransaction', 'path'),
  transactionRoute('/v1/channels/{channel}/transactions', 'getTransactionById', 'query'),
];

function transactionRoute(path: string, operationId: string, place: 'path' | 'query'): Route {
  return {
    method: 'GET',
    path,
    operationId,
    summary: 'Get the state and position of a transaction, and optionally its payload.',
    parameters: [...channelParameters, idParameter(place), payloadParameter],
    answer: 'The state of the transaction, and its position if it is committed.',
    content: { [contentTypes.json]: transactionReplySchema },
    refusals: [400, 404, 409, 503],
    handle: getTransaction,
  };
}

async function getChannels(
  { listChannels }: RouteContext,
  { identity }: RouteRequest,
): Promise<Response> {
  const infos = (await listChannels()).filter(({ channel }) => mayRead(identity.access, channel));
  const channels = infos.map(({ channel, channelId, height, leader, term }) => ({
    channel,
    channelId,
    height,
    leader,
    term,
  }));
  return json(200, { status: 200, channels });
}

async function getChannel({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  const selector = parseChannel(request);
  const info = await channels.info(selector, request.reading);
  const members = await channels.use(selector, (channel) =>
    membersOf(channel, info, request.signal),
  );
  return json(200, { ...info, members });
}

/**
 * Returns the leader's view of the members, because followers do not track each other's progress.
 */
async function membersOf(
  channel: ChannelClient,
  { leader, state, members }: InfoReply,
  signal: AbortSignal,
): Promise<InfoReply['members']> {
  if (leader === null || state === 'leader') return members;
  try {
    return (await channel.infoOf(leader, { timeoutMs: LEADER_TIMEOUT_MS, signal })).members;
  } catch {
    return members;
  }
}

async function getCluster(
  { surveyCluster }: RouteContext,
  { identity }: RouteRequest,
): Promise<Response> {
  if (readableChannels(identity.access) === null) return json(200, await surveyCluster());
  throw cairnError('NOT_ALLOWED', {
    message: 'Cluster status requires a user with access to all channels.',
  });
}

async function getTransaction(
  { channels }: RouteContext,
  request: RouteRequest,
): Promise<Response> {
  const idOn = parseId(request);
  const { caller, reading } = request;
  // The payload is optional because its block may be large, or in an archive that is down.
  const withPayload = parseFlag(request, 'payload');
  if (withPayload) await caller.reserveInTurn(LOOKUP_BYTES);
  const found = await channels.use(parseChannel(request), async (channel) => {
    const reply = await channel.transaction(await idOn(channel), reading);
    const isWanted = withPayload && reply.state === 'committed';
    const committed = isWanted ? await channel.lookup(reply.id, reading) : null;
    return committed === null ? reply : { ...reply, ...jsonOfCommitted(committed) };
  });
  return json(200, found);
}
