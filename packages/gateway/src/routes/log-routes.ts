/** Serves a channel as a transparency log (C2SP `tlog-tiles`). Clients verify every response. */

import { isPersonal, notModifiedResponse, respond, revalidationHeaders } from '@cairn/http';
import { toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { cairnError, contentTypes, formatFetchRequest } from '@cairn/transport';
import { z } from 'zod';
import {
  channelParameter,
  channelParameters,
  idParameter,
  mismatchAsNotFound,
  parameter,
  parseChannel,
  parseId,
  parseWaitMs,
  waitParameter,
} from '../requests/parameters.ts';
import type { Route, RouteContext, RouteParameter, RouteRequest } from '../route.ts';

const textType = 'text/plain';

const logPath = '/v1/channels/{channel}/log/{channelId}';

const idText =
  'The hash of the genesis block. If the name belongs to a different ledger, the response is 404.';
const tileText = 'A C2SP tlog-tiles path, such as 0/x001/234 or entries/000.p/17.';
const logParameters = [channelParameter, parameter('path', 'channelId', idText, z.string())];

interface TextResource extends Pick<Route, 'operationId' | 'summary' | 'returns'> {
  readonly name: string;
  /** The numeric parameter that ends the path. */
  readonly last?: RouteParameter;
}

const numberParameter = (name: string, description: string): RouteParameter =>
  parameter('path', name, description, z.int().min(0));

const textRoute = ({ name, last, ...described }: TextResource): Route => ({
  method: 'GET',
  path: last ? `${logPath}/${name}/{${last.name}}` : `${logPath}/${name}`,
  ...described,
  parameters: last ? [...logParameters, last] : logParameters,
  content: { [textType]: null },
  errorStatuses: [404, 410, 503],
  handle: async (context, request) =>
    respond(await readLog(context, request, last ? `${name} ${request.path(last.name)}` : name), {
      'Content-Type': `${textType}; charset=utf-8`,
      'Cache-Control': `${isPersonal(request) ? 'private' : 'public'}, max-age=1`,
    }),
});

export const logRoutes: readonly Route[] = [
  textRoute({
    name: 'checkpoint',
    operationId: 'getCheckpoint',
    summary: 'Get the latest checkpoint signed by a majority of the voters.',
    returns: 'A checkpoint in C2SP tlog-checkpoint format.',
  }),
  textRoute({
    name: 'update',
    last: numberParameter('size', 'The number of blocks in the older checkpoint.'),
    operationId: 'getUpdate',
    summary: 'Get the latest checkpoint with a consistency proof from an older one.',
    returns: 'The request body for add-checkpoint in C2SP tlog-witness.',
  }),
  textRoute({
    name: 'handover',
    last: numberParameter(
      'block',
      'A block number. The response covers the first membership change at or after this block.',
    ),
    operationId: 'getHandover',
    summary: 'Get the proof that the voters of a block handed over to their successors.',
    returns: 'The proof of a config block, signed by a majority of the previous voters.',
  }),
  textRoute({
    name: 'proof',
    last: numberParameter('block', 'The block number.'),
    operationId: 'getBlockProof',
    summary: 'Get the proof that a checkpoint includes a block.',
    returns:
      'A .tlog-proof file that contains the block header, or the entire block for a config block.',
  }),
  {
    method: 'GET',
    path: `${logPath}/tile/{tile}`,
    operationId: 'getTile',
    summary: 'Get a tile of Merkle tree hashes or block hashes.',
    parameters: [...logParameters, parameter('path', 'tile', tileText, z.string())],
    returns: 'Up to 256 hashes.',
    content: { [contentTypes.bytes]: null },
    hasEtag: true,
    errorStatuses: [400, 404, 410, 503],
    async handle(context, request) {
      const bytes = await readLog(context, request, `tile/${request.path('tile')}`);
      const tag = `"${toHex(nodeCrypto.sha256(bytes))}"`;
      const fields = { 'Content-Type': contentTypes.bytes, ...revalidationHeaders(tag) };
      return notModifiedResponse(request, tag) ?? respond(bytes, fields);
    },
  },
];

function readLog(context: RouteContext, request: RouteRequest, name: string): Promise<Uint8Array> {
  return context.channels
    .use(parseChannel(request), (channel) => channel.readTree(name, request.reading))
    .catch(mismatchAsNotFound);
}

export const proofRoutes: readonly Route[] = [
  proofRoute('/v1/channels/{channel}/transactions/{id}/proof', 'proveTransaction', 'path'),
  proofRoute('/v1/channels/{channel}/proof', 'proveTransactionById', 'query'),
];

function proofRoute(path: string, operationId: string, location: 'path' | 'query'): Route {
  return {
    method: 'GET',
    path,
    operationId,
    summary: 'Get a file that proves offline that a transaction is in the channel.',
    parameters: [...channelParameters, waitParameter, idParameter(location)],
    returns: 'A .tlog-proof file, which `cairn verify --proof` checks.',
    content: { [textType]: null },
    errorStatuses: [400, 404, 409, 410, 503],
    handle: getProof,
  };
}

async function getProof({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  // An id can contain slashes, so the router captures the rest of the path, including "/proof".
  const idOn = parseId(request, request.path('id').replace(/\/proof$/, ''));
  const waitMs = parseWaitMs(request);
  const { reading } = request;
  const proving = { ...reading, waitMs, timeoutMs: reading.timeoutMs + 2 * waitMs };
  return await channels.use(parseChannel(request), async (channel) => {
    const id = await idOn(channel);
    const location = await channel.transaction(id, reading);
    if (location.state !== 'committed') {
      const message = `Transaction ${id} is not in any block of ${channel.name}.`;
      throw cairnError('BLOCK_NOT_FOUND', { channel: channel.name, id, message });
    }
    const { block, index } = location;
    const proofRequest = formatFetchRequest({ kind: 'proof', block: block!, position: index! });
    const proof = await channel.readTree(proofRequest, proving);
    return respond(proof, {
      'Content-Type': `${textType}; charset=utf-8`,
      'Content-Disposition': `attachment; filename="${channel.name}-${block}-${index}.tlog-proof"`,
      'Cache-Control': 'no-store',
    });
  });
}
