/**
 * An HTTP server with strict limits, so that a slow or endless request costs the client its
 * connection and cannot harm the orderer.
 *
 * Before a request reaches a route, `connections.ts` counts it, `request-turns.ts` schedules it and
 * `request-guard.ts` validates its headers.
 */

import {
  createServer,
  type IncomingMessage,
  type RequestListener,
  type Server,
  type ServerResponse,
} from 'node:http';
import { createServer as createSecureServer, Server as SecureServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { exitCodes, OperationalError, realClock } from '@cairn/platform';
import { contentTypes, type Rejection } from '@cairn/transport';
import { getRequestListener, RequestError } from '@hono/node-server';
import type { Hono } from 'hono';
import { applyIfMatch } from './caching.ts';
import { type Caller, REQUEST_HEADER_BYTES_MAX } from './callers.ts';
import type { Certificate } from './certificate.ts';
import { type ConnectionOptions, Connections, type EarlyRejection } from './connections.ts';
import { forwardedPrefix, stripPrefix } from './forwarded.ts';
import type { AllowedHosts } from './hosts.ts';
import { rejectWith, retryFields } from './replies.ts';
import { isProbe, normalizeHost, rejectionOf } from './request-guard.ts';
import { RequestTurns } from './request-turns.ts';
import { BODY_TIMEOUT_MS, HEADERS_TIMEOUT_MS, IDLE_TIMEOUT_MS } from './settings.ts';

/** Thrown if the server cannot listen on its address. The message names the setting to fix. */
export class ListenError extends OperationalError {
  override readonly name = 'ListenError';
  readonly code = 'PORT_IN_USE';
  readonly exitCode = exitCodes.unavailable;
}

export interface RunningServer {
  readonly port: number;
  close(): Promise<void>;
}

const TIMEOUTS_CHECKED_EVERY_MS = 2_000;

export interface ServerOptions extends Partial<ConnectionOptions> {
  readonly host: string;
  readonly port: number;
  /** The prefix of the `host` and `port` setting names, used in `ListenError` messages. */
  readonly setting: string;
  readonly hosts: AllowedHosts;
  readonly headersTimeoutMs?: number;
  /** Makes the listener serve HTTPS instead of HTTP. */
  readonly certificate?: Certificate | undefined;
}

export interface RenewableServer extends RunningServer {
  /** Serves the certificate's current pair to new connections. Open connections are unaffected. */
  renew(): void;
}

export async function startServer(
  app: ServedApp,
  options: ServerOptions,
): Promise<RenewableServer> {
  const { hosts, certificate, onRejected = () => {}, idleTimeoutMs = IDLE_TIMEOUT_MS } = options;
  const { headersTimeoutMs = HEADERS_TIMEOUT_MS, bodyTimeoutMs = BODY_TIMEOUT_MS } = options;
  const limits = {
    maxHeaderSize: REQUEST_HEADER_BYTES_MAX,
    headersTimeout: headersTimeoutMs,
    requestTimeout: headersTimeoutMs + bodyTimeoutMs,
    keepAliveTimeout: idleTimeoutMs,
    connectionsCheckingInterval: Math.min(TIMEOUTS_CHECKED_EVERY_MS, headersTimeoutMs),
  };
  const server: Server = certificate
    ? createSecureServer({ ...limits, ...certificate.pair, handshakeTimeout: headersTimeoutMs })
    : createServer(limits);
  const timeouts = { idleTimeoutMs, bodyTimeoutMs };
  const connections = new Connections(server, { ...options, ...timeouts, onRejected });
  // Each listener has its own queue, so that probes on the operations listener never wait behind
  // API requests.
  const turns = new RequestTurns(realClock);
  server.on('connection', () => turns.accepted());
  server.on('request', createGuardedListener(app, hosts, connections, turns, onRejected));
  await listen(server, options);
  return {
    port: (server.address() as AddressInfo).port,
    close: () => connections.close(),
    renew: () => {
      if (certificate && server instanceof SecureServer) server.setSecureContext(certificate.pair);
    },
  };
}

export interface ServerEnvironment {
  Bindings: { readonly caller: Caller; readonly incoming: IncomingMessage };
}

type ServedApp = Pick<Hono<ServerEnvironment>, 'fetch'>;

/**
 * The caller is not kept in a `WeakMap`, because it refers to the request. V8 frees such an entry only
 * in a full collection, so every request would be copied to the old generation.
 */
interface AdmittedRequest extends IncomingMessage {
  caller: Caller;
}

function createGuardedListener(
  app: ServedApp,
  hosts: AllowedHosts,
  connections: Connections,
  turns: RequestTurns,
  onRejected: (rejection: EarlyRejection) => void,
): RequestListener {
  const reject = (
    request: IncomingMessage,
    response: ServerResponse,
    rejection: Rejection,
  ): void => {
    const address = request.socket.remoteAddress ?? '';
    onRejected({ address, status: rejection.status, request, rejection });
    rejectEarly(response, rejection);
  };
  const fetch: Parameters<typeof getRequestListener>[0] = (request, env) => {
    const incoming = env.incoming as AdmittedRequest;
    const response = Promise.resolve(app.fetch(request, { caller: incoming.caller, incoming }));
    const ifMatch = incoming.headers['if-match'];
    return ifMatch === undefined ? response : response.then((it) => applyIfMatch(ifMatch, it));
  };
  const handle = getRequestListener(fetch, {
    // The default host for HTTP/1.0 requests without a Host header.
    hostname: 'localhost',
    // Replaces the global `Response` with a compatible class that creates no web stream for a body
    // that is already in memory. The results of `fetch` are then not `instanceof Response`.
    overrideGlobalObjects: true,
    // The adapter allows only 500 ms for the rest of a body, so `unread-body.ts` discards it instead.
    autoCleanupIncoming: false,
    errorHandler: rejectMalformed,
  });
  const reply = (caller: Caller, request: IncomingMessage, response: ServerResponse): void => {
    // The connection was closed while the request was queued.
    if (request.socket.destroyed) return;
    const rejection = rejectionOf(request, hosts);
    if (rejection?.error.code === 'HOST_NOT_ALLOWED' && isProbe(request)) {
      // Respond to a health check with an unknown host name, but without a body. Load balancers
      // send arbitrary host names and need only the status code.
      request.method = 'HEAD';
      response.setHeader('Content-Length', 0);
    } else if (rejection !== null) return reject(request, response, rejection);
    // The Hono adapter accepts IPv6 addresses only in their canonical form.
    request.headers.host = normalizeHost(request.headers.host) ?? request.headers.host;
    const prefix = forwardedPrefix(request.headersDistinct['x-forwarded-prefix']?.join());
    request.url = stripPrefix(request.url ?? '/', prefix);
    (request as AdmittedRequest).caller = caller;
    void handle(request, response).then(() => connections.finished(caller, request, response));
  };
  return (request, response) => {
    const caller = connections.begin(request, response);
    if (caller === null) return;
    // These headers disable content sniffing and cross-origin embedding in browsers.
    response.setHeader('X-Content-Type-Options', 'nosniff');
    response.setHeader('Cross-Origin-Resource-Policy', 'same-origin');
    if ('error' in caller) return reject(request, response, caller);
    const options = { isFirst: caller.isFirst, isWrite: request.method === 'POST' };
    turns.run(caller.name, () => reply(caller, request, response), options);
  };
}

/** The adapter rejects a URL that it cannot parse, or that would resolve to another path. */
function rejectMalformed(error: unknown): Response {
  if (!(error instanceof RequestError)) return rejectWith('MALFORMED_REQUEST');
  const message = `The request is malformed: ${error.message}. In a path, write a backslash as %5C, and the id .. as %22..%22.`;
  return rejectWith('MALFORMED_REQUEST', { message });
}

function rejectEarly(response: ServerResponse, rejection: Rejection): void {
  const body = Buffer.from(JSON.stringify(rejection));
  response.writeHead(rejection.status, {
    'Content-Type': contentTypes.json,
    'Content-Length': body.length,
    'Cache-Control': 'no-store',
    ...retryFields(rejection),
  });
  response.end(body);
}

function listen(server: Server, { host, port, setting }: ServerOptions): Promise<void> {
  return new Promise((resolve, reject) => {
    server.once('error', (error: NodeJS.ErrnoException) => {
      const message =
        error.code === 'EADDRINUSE'
          ? `Port ${port} on ${host} is in use by another process: stop that process or change "${setting}port".`
          : `Cannot listen on ${host}:${port} (${error.code ?? error.message}): check "${setting}host" and "${setting}port".`;
      reject(new ListenError(message, { cause: error }));
    });
    server.listen(port, host, resolve);
  });
}
