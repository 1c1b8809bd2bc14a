/** Status routes for the channel list, a single channel, the cluster and a transaction. */
import { jsonOfCommitted } from '@cairn/client/internal';
import { json } from '@cairn/http';
import { BLOCK_BYTES_MAX, isName } from '@cairn/ledger';
import { CairnError, cairnError, contentTypes, readableChannels } from '@cairn/transport';
import { mayRead } from '../access/identity.ts';
import {
  channelParameters,
  flagParameter,
  idParameter,
  parseChannel,
  parseFlag,
  parseId,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteRequest } from '../route.ts';
import {
  channelStatusSchema,
  channelsSchema,
  clusterSchema,
  infoSchema,
  transactionReplySchema,
} from '../schemas.ts';

/** If the leader does not respond within this time, the response omits its view of the members. */
const LEADER_TIMEOUT_MS = 2_000;

/** A lookup holds one block, and the response with its payload. */
const LOOKUP_BYTES = 2 * BLOCK_BYTES_MAX;

const payloadParameter = flagParameter(
  'payload',
  'If true, the response for a committed transaction includes its payload, author and time, read from a verified block.',
);

export const infoRoutes: readonly Route[] = [
  {
    method: 'GET',
    path: '/v1/channels',
    operationId: 'listChannels',
    summary: 'List all channels in the cluster.',
    isList: true,
    returns: 'The state of each channel, as reported by one of its orderers.',
    content: { [contentTypes.json]: channelsSchema },
    errorStatuses: [503],
    handle: getChannels,
  },
  {
    method: 'GET',
    path: '/v1/channels/{channel}',
    operationId: 'getChannel',
    summary: 'Get the height, leader and members of a channel.',
    parameters: channelParameters,
    returns:
      'The channel state, from the orderer at this address, or from another orderer if this one does not serve the channel. `members` comes from the leader, if it responds.',
    content: { [contentTypes.json]: infoSchema },
    errorStatuses: [400, 404, 409, 410, 503],
    handle: getChannel,
  },
  {
    method: 'GET',
    path: '/v1/channels/{channel}/status',
    operationId: 'getChannelStatus',
    summary: 'Get the health verdict and problems of a channel.',
    parameters: channelParameters,
    returns: 'One channel of `cairn status --json`, with status 200 whatever the verdict.',
    content: { [contentTypes.json]: channelStatusSchema },
    errorStatuses: [400, 404, 409, 410, 503],
    handle: getChannelStatus,
  },
  {
    method: 'GET',
    path: '/v1/cluster',
    operationId: 'getCluster',
    summary: 'Get the leaders, terms, heights, lag and problems of all channels.',
    isList: true,
    returns: 'The same as `cairn status --json`.',
    content: { [contentTypes.json]: clusterSchema },
    errorStatuses: [503],
    handle: getCluster,
  },
  transactionRoute('/v1/channels/{channel}/transactions/{id}', 'getTransaction', 'path'),
  transactionRoute('/v1/channels/{channel}/transactions', 'getTransactionById', 'query'),
];

function transactionRoute(path: string, operationId: string, location: 'path' | 'query'): Route {
  return {
    method: 'GET',
    path,
    operationId,
    summary: 'Get the state and position of a transaction, and optionally its payload.',
    parameters: [...channelParameters, idParameter(location), payloadParameter],
    returns: 'The state of the transaction, and its position if it is committed.',
    content: { [contentTypes.json]: transactionReplySchema },
    errorStatuses: [400, 404, 409, 410, 503],
    handle: getTransaction,
  };
}

async function getChannels(context: RouteContext, { identity }: RouteRequest): Promise<Response> {
  const channels = (await context.listChannels())
    .filter(({ channel }) => mayRead(identity.access, channel))
    .map(({ channel, channelId, height, leader, term }) => ({
      channel,
      channelId,
      height,
      leader,
      term,
    }));
  return json(200, { status: 200, channels });
}

function getChannel({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  return channels.use(parseChannel(request), async (channel) => {
    const info = await channel.info(request.reading);
    if (info.leader === null || info.state === 'leader') return json(200, info);
    // Only the leader tracks the progress of the members.
    const options = { timeoutMs: LEADER_TIMEOUT_MS, signal: request.signal };
    const { members } = await channel.infoOf(info.leader, options).catch(() => info);
    return json(200, { ...info, members });
  });
}

async function getChannelStatus(context: RouteContext, request: RouteRequest): Promise<Response> {
  const selector = parseChannel(request);
  try {
    return json(200, await context.channels.use(selector, context.surveyChannel));
  } catch (error) {
    const { name } = selector;
    const isMissing = error instanceof CairnError && error.code === 'CHANNEL_NOT_FOUND';
    if (!isMissing || !isName(name)) throw error;
    if ((await context.surveyCluster()).orderers.every(({ up }) => up)) throw error;
    // The message omits the orderer's name, because this user may not read the cluster status.
    const message = `The state of ${name} is unknown: an orderer that may have this channel does not respond. Try again, or see \`cairn status\`.`;
    throw cairnError('NO_ANSWER', { channel: name, message });
  }
}

async function getCluster(context: RouteContext, { identity }: RouteRequest): Promise<Response> {
  if (readableChannels(identity.access) === null) return json(200, await context.surveyCluster());
  throw cairnError('NOT_ALLOWED', {
    message: 'Cluster status requires a user with access to all channels.',
  });
}

async function getTransaction(context: RouteContext, request: RouteRequest): Promise<Response> {
  const idOn = parseId(request);
  const { caller, reading } = request;
  // The payload is optional because its block may be large, or in an archive that is down.
  const withPayload = parseFlag(request, 'payload');
  if (withPayload) await caller.reserveInTurn(LOOKUP_BYTES);
  const found = await context.channels.use(parseChannel(request), async (channel) => {
    const reply = await channel.transaction(await idOn(channel), reading);
    const isWanted = withPayload && reply.state === 'committed';
    const committed = isWanted ? await channel.lookup(reply.id, reading) : null;
    return committed === null ? reply : { ...reply, ...jsonOfCommitted(committed) };
  });
  return json(200, found);
}
