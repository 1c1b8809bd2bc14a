/** Fabric's channel participation API, which `osnadmin` uses to list, join and remove channels. */

import type { IncomingMessage } from 'node:http';
import { createServer, type Server } from 'node:https';
import { CairnError } from '@cairn/client';
import { readAtMost } from '@cairn/toolkit';
import { isChannelId } from '../configuration/channel.ts';
import { Rejected } from '../errors.ts';
import { type Adapter, ChannelExists } from './adapter.ts';
import type { FollowedChannel } from './followed-channel.ts';
import type { TlsCredentials } from './grpc.ts';

const BASE_PATH = '/participation/v1/channels';
const BODY_BYTES_MAX = 2 ** 20;

interface Reply {
  readonly status: number;
  readonly body?: object;
  readonly headers?: Readonly<Record<string, string>>;
}

const failed = (status: number, error: string, allow?: string): Reply => ({
  status,
  body: { error },
  ...(allow !== undefined && { headers: { Allow: allow } }),
});

const infoOf = (name: string, { height, failure, isServing }: FollowedChannel): object => ({
  name,
  url: `${BASE_PATH}/${name}`,
  consensusRelation: 'consenter',
  status: failure !== null ? 'failed' : isServing ? 'active' : 'onboarding',
  height,
});

async function join(adapter: Adapter, request: IncomingMessage): Promise<Reply> {
  const body = await readAtMost(request, BODY_BYTES_MAX);
  if (body === null) return failed(400, 'The request is too large.');
  const type = { 'content-type': request.headers['content-type'] ?? '' };
  const form = await new Response(body, { headers: type }).formData().catch(() => null);
  const part = form?.get('config-block');
  if (!(part instanceof Blob)) return failed(400, 'The form has no config-block part.');
  try {
    const name = await adapter.join(Buffer.from(await part.arrayBuffer()));
    const headers = { Location: `${BASE_PATH}/${name}` };
    return { status: 201, body: infoOf(name, adapter.channels.get(name)!), headers };
  } catch (error) {
    if (error instanceof ChannelExists) {
      return failed(405, 'cannot join: channel already exists', 'GET, DELETE');
    }
    const isKnown = error instanceof Rejected || error instanceof CairnError;
    if (!isKnown) throw error;
    const isUnavailable = error instanceof CairnError && (error.retryable || error.status >= 500);
    return failed(isUnavailable ? 503 : 400, `cannot join: ${error.message}`);
  }
}

async function handle(adapter: Adapter, request: IncomingMessage): Promise<Reply> {
  const { method } = request;
  const [url = ''] = (request.url ?? '').split('?');
  if (url === BASE_PATH) {
    if (method === 'POST') return join(adapter, request);
    if (method !== 'GET') return failed(405, `invalid request method: ${method}`, 'GET, POST');
    const channels = [...adapter.channels.keys()].map((name) => ({
      name,
      url: `${BASE_PATH}/${name}`,
    }));
    const body = { systemChannel: null, channels: channels.length ? channels : null };
    return { status: 200, body };
  }
  const [, name] =
    /^\/([^/]+)$/.exec(url.startsWith(BASE_PATH) ? url.slice(BASE_PATH.length) : '') ?? [];
  if (name === undefined) return failed(404, 'Not found.');
  const channel = adapter.channels.get(name);
  if (method !== 'GET' && method !== 'DELETE') {
    return failed(405, `invalid request method: ${method}`, 'GET, DELETE');
  }
  if (!isChannelId(name)) {
    return failed(400, `invalid channel ID: '${name}' contains illegal characters`);
  }
  if (channel === undefined) {
    return failed(404, `${method === 'DELETE' ? 'cannot remove: ' : ''}channel does not exist`);
  }
  if (method === 'GET') return { status: 200, body: infoOf(name, channel) };
  adapter.remove(name);
  return { status: 204 };
}

/** Creates the admin server, which requires a TLS client certificate. */
export function createParticipationServer(
  { cert, key, clientAuthorities }: Required<TlsCredentials>,
  adapter: Adapter,
  onError: (error: unknown) => void,
): Server {
  const ca = clientAuthorities && [...clientAuthorities];
  const tls = { cert, key, ca, requestCert: true, rejectUnauthorized: true };
  return createServer(tls, async (request, response) => {
    const { status, body, headers } = await handle(adapter, request).catch((error: unknown) => {
      onError(error);
      return failed(500, 'The request failed.');
    });
    const standard = { 'Content-Type': 'application/json', 'Cache-Control': 'no-store' };
    response.writeHead(status, { ...standard, ...headers });
    response.end(body && `${JSON.stringify(body)}\n`);
  });
}
