/** A channel as a transparency log (C2SP `tlog-tiles`). Readers verify what the gateway sends. */
import { toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { cairnError, contentTypes } from '@cairn/transport';
import { z } from 'zod';
import { isPersonal, keptWithTag, unchanged } from './caching.ts';
import {
  channelIn,
  channelParameter,
  channelParameters,
  idIn,
  idParameter,
  notAtThisAddress,
  parameter,
  waitMsIn,
  waitParameter,
} from './parameters.ts';
import { bytesResponse } from './replies.ts';
import type { Route, RouteContext, RouteRequest } from './route.ts';

const textType = 'text/plain';

const log = '/v1/channels/{channel}/log/{channelId}';

const idText = 'The hash of block 0. If another ledger has the name, the response is 404.';
const logParameters = [channelParameter, parameter('path', 'channelId', idText, z.string())];

/** A route to a text of the log. `number`: name and meaning of the number that its address ends with. */
function textRoute(
  name: string,
  described: Pick<Route, 'operationId' | 'summary' | 'answer'>,
  number?: readonly [name: string, description: string],
): Route {
  const [variable = '', description = ''] = number ?? [];
  const last = parameter('path', variable, description, z.int().min(0));
  return {
    method: 'GET',
    path: number === undefined ? `${log}/${name}` : `${log}/${name}/{${variable}}`,
    ...described,
    parameters: number === undefined ? logParameters : [...logParameters, last],
    content: { [textType]: null },
    refusals: number === undefined ? [404, 503] : [400, 404, 503],
    async handle(context, request) {
      const asked = number === undefined ? name : `${name} ${request.path(variable)}`;
      const bytes = await readLog(context, request, asked);
      return bytesResponse(bytes, {
        'Content-Type': `${textType}; charset=utf-8`,
        'Cache-Control': `${isPersonal(request) ? 'private' : 'public'}, max-age=1`,
      });
    },
  };
}

export const logRoutes: readonly Route[] = [
  textRoute('checkpoint', {
    operationId: 'getCheckpoint',
    summary: 'The newest checkpoint that a majority of the voters has signed.',
    answer: 'A checkpoint as in C2SP tlog-checkpoint.',
  }),
  textRoute(
    'update',
    {
      operationId: 'getUpdate',
      summary: 'The same, and the proof that it continues an older one.',
      answer: 'The body of add-checkpoint in C2SP tlog-witness.',
    },
    ['size', 'Blocks of the older one.'],
  ),
  textRoute(
    'handover',
    {
      operationId: 'getHandover',
      summary: 'How the voters of a block handed over to the next ones.',
      answer: 'The proof of a config block, signed by a majority of the voters before it.',
    },
    ['block', 'A number: the first exchange of voters at or after this block counts.'],
  ),
  textRoute(
    'proof',
    {
      operationId: 'getBlockProof',
      summary: 'The proof that a checkpoint covers this block.',
      answer: 'A .tlog-proof file with the header of the block, or with the whole config block.',
    },
    ['block', 'Number of the block.'],
  ),
  {
    method: 'GET',
    path: `${log}/tile/{tile}`,
    operationId: 'getTile',
    summary: 'Hashes of the tree over the blocks, or of the blocks themselves.',
    parameters: [
      ...logParameters,
      parameter('path', 'tile', 'As in C2SP tlog-tiles: 0/x001/234, entries/000.p/17.', z.string()),
    ],
    answer: 'Up to 256 hashes.',
    content: { [contentTypes.bytes]: null },
    refusals: [400, 404, 503],
    async handle(context, request) {
      const bytes = await readLog(context, request, `tile/${request.path('tile')}`);
      const tag = `"${toHex(nodeCrypto.sha256(bytes))}"`;
      const fields = { 'Content-Type': contentTypes.bytes, ...keptWithTag(tag) };
      return unchanged(request, tag) ?? bytesResponse(bytes, fields);
    },
  },
];

function readLog(
  { channels }: RouteContext,
  request: RouteRequest,
  name: string,
): Promise<Uint8Array> {
  return channels
    .use(channelIn(request), (channel) => channel.readTree(name, request.reading))
    .catch(notAtThisAddress);
}

export const proofRoutes: readonly Route[] = [
  proofRoute('/v1/channels/{channel}/transactions/{id}/proof', 'proveTransaction', 'path'),
  proofRoute('/v1/channels/{channel}/proof', 'proveTransactionById', 'query'),
];

function proofRoute(path: string, operationId: string, place: 'path' | 'query'): Route {
  return {
    method: 'GET',
    path,
    operationId,
    summary: 'A file that proves offline that the transaction is in the channel.',
    parameters: [...channelParameters, waitParameter, idParameter(place)],
    answer: 'A .tlog-proof file, which `cairn verify --proof` checks.',
    content: { [textType]: null },
    refusals: [400, 404, 409, 503],
    handle: getProof,
  };
}

async function getProof({ channels }: RouteContext, request: RouteRequest): Promise<Response> {
  // The router gives the rest of the path, because an id may contain slashes.
  const idOn = idIn(request, request.path('id').replace(/\/proof$/, ''));
  const waitMs = waitMsIn(request);
  const { reading } = request;
  const proving = { ...reading, waitMs, timeoutMs: reading.timeoutMs + 2 * waitMs };
  return await channels.use(channelIn(request), async (channel) => {
    const id = await idOn(channel);
    const place = await channel.transaction(id, reading);
    if (place.state !== 'committed') {
      const message = `No block of ${channel.name} contains the transaction ${id}.`;
      throw cairnError('BLOCK_NOT_FOUND', { channel: channel.name, id, message });
    }
    const { block, index } = place;
    const proof = await channel.readTree(`proof ${block} ${index}`, proving);
    return bytesResponse(proof, {
      'Content-Type': `${textType}; charset=utf-8`,
      'Content-Disposition': `attachment; filename="${channel.name}-${block}-${index}.tlog-proof"`,
      'Cache-Control': 'no-store',
    });
  });
}
