/**
 * One HTTP server with tight limits: slow or endless requests cost their sender a connection, never the orderer.
 *
 * No request reaches a route before `connections.ts` has counted it, `request-turns.ts` has given it a turn and
 * `request-guard.ts` has judged its head.
 */
import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import type { AddressInfo } from 'node:net';
import { realClock } from '@cairn/platform';
import { contentTypes, exitCodes, type Refusal } from '@cairn/transport';
import { getRequestListener } from '@hono/node-server';
import type { Hono } from 'hono';
import { type Caller, type CallerLimits, limitsDefault } from './callers.ts';
import { Connections } from './connections.ts';
import { forwardedPrefix, ownTarget } from './forwarded.ts';
import type { AllowedHosts } from './hosts.ts';
import { refuseWith, retryFields } from './replies.ts';
import { comparable, isProbe, refusalOf } from './request-guard.ts';
import { RequestTurns } from './request-turns.ts';
import { BODY_TIMEOUT_MS, HEADERS_TIMEOUT_MS, IDLE_TIMEOUT_MS } from './settings.ts';

/** Thrown if the server cannot listen at the address. The message names the setting to correct. */
export class ListenError extends Error {
  override readonly name = 'ListenError';
  readonly code = 'PORT_IN_USE';
  readonly exitCode = exitCodes.unavailable;
}

export interface RunningServer {
  readonly port: number;
  close(): Promise<void>;
}

const HEADER_BYTES_MAX = 16 * 1024;
const TIMEOUTS_CHECKED_EVERY_MS = 2_000;

/** For browsers: the type of content is binding, and no page of another origin may embed it. */
const headersOfAll = new Map([
  ['X-Content-Type-Options', 'nosniff'],
  ['Cross-Origin-Resource-Policy', 'same-origin'],
]);

export interface ServerOptions {
  readonly host: string;
  readonly port: number;
  /** The text before `host` and `port` in the names of the settings, for `ListenError`. */
  readonly setting: string;
  readonly hosts: AllowedHosts;
  readonly callerLimits?: CallerLimits;
  readonly headersTimeoutMs?: number;
  readonly bodyTimeoutMs?: number;
  readonly idleTimeoutMs?: number;
  /** While true, answers ask clients to close their connections and to open new ones elsewhere. */
  readonly isStopping?: () => boolean;
}

export async function startServer(app: ServedApp, options: ServerOptions): Promise<RunningServer> {
  const {
    hosts,
    callerLimits = limitsDefault,
    headersTimeoutMs = HEADERS_TIMEOUT_MS,
    bodyTimeoutMs = BODY_TIMEOUT_MS,
    idleTimeoutMs = IDLE_TIMEOUT_MS,
    isStopping = () => false,
  } = options;
  const server = createServer({
    maxHeaderSize: HEADER_BYTES_MAX,
    headersTimeout: headersTimeoutMs,
    requestTimeout: headersTimeoutMs + bodyTimeoutMs,
    keepAliveTimeout: idleTimeoutMs,
    connectionsCheckingInterval: Math.min(TIMEOUTS_CHECKED_EVERY_MS, headersTimeoutMs),
  });
  const connections = new Connections(server, { callerLimits, idleTimeoutMs, isStopping });
  server.on('request', guarded(app, hosts, connections));
  await listening(server, options);
  return { port: (server.address() as AddressInfo).port, close: () => connections.close() };
}

export interface ServerEnvironment {
  Bindings: { readonly caller: Caller };
}

type ServedApp = Pick<Hono<ServerEnvironment>, 'fetch'>;

function guarded(app: ServedApp, hosts: AllowedHosts, connections: Connections): RequestListener {
  const callerOf = new WeakMap<object, Caller>();
  const fetch: Parameters<typeof getRequestListener>[0] = (request, { outgoing }) =>
    app.fetch(request, { caller: callerOf.get(outgoing)! });
  const handle = getRequestListener(fetch, {
    // Replaces a Host header that is missing in HTTP/1.0.
    hostname: 'localhost',
    overrideGlobalObjects: false,
    errorHandler: () => refuseWith('MALFORMED_REQUEST'),
  });
  const answer = async (caller: Caller, request: IncomingMessage, response: ServerResponse) => {
    // The connection was closed while the request waited.
    if (request.socket.destroyed) return;
    const refusal = refusalOf(request, hosts);
    if (refusal?.error.code === 'HOST_NOT_ALLOWED' && isProbe(request)) {
      // Load balancers send names that nobody configured. They need the status alone.
      request.method = 'HEAD';
      response.setHeader('Content-Length', 0);
    } else if (refusal !== null) {
      refuseAtOnce(response, refusal);
      return;
    }
    // The adapter refuses an IPv6 address in any other form.
    request.headers.host = comparable(request.headers.host) ?? request.headers.host;
    const prefix = forwardedPrefix(request.headersDistinct['x-forwarded-prefix']?.join());
    request.url = ownTarget(request.url ?? '/', prefix);
    callerOf.set(response, caller);
    await handle(request, response);
    connections.answered(caller, request, response);
  };
  // One for each listener, so that probes of the operations listener do not wait for requests to
  // the other one.
  const turns = new RequestTurns(realClock);
  return (request, response) => {
    const caller = connections.begin(request, response);
    if (caller === null) return;
    response.setHeaders(headersOfAll);
    if ('error' in caller) refuseAtOnce(response, caller);
    else turns.run(caller.name, () => void answer(caller, request, response));
  };
}

/**
 * Node.js reads and drops the rest of the body: a connection that is closed while bytes arrive is
 * reset, and the client may lose the answer (RFC 9112, section 9.6).
 */
function refuseAtOnce(response: ServerResponse, refusal: Refusal): void {
  const body = Buffer.from(JSON.stringify(refusal));
  response.writeHead(refusal.status, {
    'Content-Type': contentTypes.json,
    'Content-Length': body.length,
    'Cache-Control': 'no-store',
    ...retryFields(refusal),
  });
  response.end(body);
}

function listening(server: Server, { host, port, setting }: ServerOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const message =
        error.code === 'EADDRINUSE'
          ? `Port ${port} on ${host} is in use by another process: end that process or give another "${setting}port".`
          : `Nothing can listen on ${host}:${port} (${error.code ?? error.message}): correct "${setting}host" and "${setting}port".`;
      reject(new ListenError(message, { cause: error }));
    });
    server.listen(port, host, resolve);
  });
}
