/**
 * Tracks open connections and their in-flight requests.
 *
 * Load balancers reuse connections, and lose any request that arrives while the server is closing
 * one. Idle connections therefore have a long timeout and a short grace period at shutdown. During
 * shutdown, every response tells the client to close the connection.
 */
import type { IncomingMessage, Server, ServerResponse } from 'node:http';
import { Server as NetServer, type Socket } from 'node:net';
import { Server as TlsServer } from 'node:tls';
import { CairnError, HardQuota, type Rejection, rejection } from '@cairn/transport';
import {
  type Caller,
  type CallerLimits,
  callerAddressOf,
  limitsDefault,
  PIPELINED_REQUESTS_MAX,
  REQUEST_HEADER_BYTES_MAX,
  throttled,
} from './callers.ts';
import { FileBudget } from './file-budget.ts';
import { MemoryQuota } from './memory-quota.ts';
import { discardUnreadBody, limitDiscarding } from './unread-body.ts';

/** The shutdown deadline for in-flight requests, needed for clients that never read. */
const SHUTDOWN_TIMEOUT_MS = 5_000;
/** The shutdown grace period for requests that are already in transit on an idle connection. */
const IDLE_GRACE_MS = 250;

/** A response is abandoned if the client reads none of it for this long. */
const UNREAD_TIMEOUT_MS = 30_000;

const WARNING_INTERVAL_MS = 60_000;

/** A request that was rejected before it reached the application. */
export interface EarlyRejection {
  readonly address: string;
  readonly status: number;
  /** Absent if the request could not be parsed. */
  readonly request?: IncomingMessage;
  readonly rejection?: Rejection;
}

export interface ConnectionOptions {
  readonly onRejected: (rejection: EarlyRejection) => void;
  /** Receives a warning while the limit on open files causes connections to be refused. */
  readonly onWarning?: (message: string) => void;
  readonly callerLimits?: CallerLimits;
  readonly fileBudget?: FileBudget;
  readonly idleTimeoutMs: number;
  readonly bodyTimeoutMs: number;
  /** While this returns true, responses tell clients to close the connection and go elsewhere. */
  readonly isStopping?: () => boolean;
}

interface Connection {
  readonly name: string;
  readonly address: string;
  readonly closed: AbortController;
  /** The socket that carries the requests. With TLS, it is replaced after the handshake. */
  socket: Socket;
  isFirst: boolean;
  readonly disconnect: () => void;
  /** The in-flight requests, each with a function that releases its resources. */
  readonly requests: Map<ServerResponse, () => void>;
}

export class Connections {
  readonly #server: Server;
  readonly #connections: HardQuota;
  readonly #requests: HardQuota;
  readonly #memory: MemoryQuota;
  readonly #files: FileBudget;
  readonly #options: ConnectionOptions;
  readonly #open = new Map<Socket, Connection>();
  /** Connections before the end of their TLS handshake, by their endpoints. */
  readonly #handshakes = new Map<string, Connection>();
  #isClosing = false;
  #warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(server: Server, options: ConnectionOptions) {
    const { callerLimits = limitsDefault, idleTimeoutMs } = options;
    this.#options = options;
    this.#server = server;
    this.#connections = new HardQuota(callerLimits.connections);
    this.#requests = new HardQuota(callerLimits.requests);
    this.#memory = new MemoryQuota(callerLimits.memoryBytes);
    this.#files = options.fileBudget ?? FileBudget.ofProcess();
    server.on('connection', (socket: Socket) => this.#connected(socket));
    server.prependListener('secureConnection', (socket: Socket) => this.#secured(socket));
    server.on('clientError', (error: NodeJS.ErrnoException, socket: Socket) => {
      const isUnused = error.code === 'ERR_HTTP_REQUEST_TIMEOUT' && socket.bytesRead === 0;
      // A connection whose handshake failed cannot carry a response.
      if (!this.#open.has(socket)) socket.destroy();
      else if (isUnused) closeUnlessUsed(socket, idleTimeoutMs);
      else this.#reject(error, socket);
    });
  }

  #connected(socket: Socket): void {
    const address = socket.remoteAddress ?? '';
    const name = callerAddressOf(address);
    const hasFile = this.#files.admits(this.#open.size + this.#handshakes.size);
    if (!hasFile) this.#warnOfFileLimit();
    if (!hasFile || !this.#connections.take(name)) {
      socket.destroy();
      return;
    }
    this.#files.take();
    const requests = new Map<ServerResponse, () => void>();
    const closed = new AbortController();
    const disconnect = (): void => void connection.socket.destroy();
    const connection = { name, address, socket, closed, requests, disconnect, isFirst: true };
    const endpoints = this.#server instanceof TlsServer ? endpointsOf(socket) : null;
    if (endpoints === null) this.#open.set(socket, connection);
    else this.#handshakes.set(endpoints, connection);
    socket.once('close', () => {
      this.#open.delete(connection.socket);
      if (endpoints !== null && this.#handshakes.get(endpoints) === connection) {
        this.#handshakes.delete(endpoints);
      }
      this.#connections.giveBack(name);
      this.#files.giveBack();
      closed.abort('The client closed the connection.');
      // Pipelined requests that are still pending never get their own `close` event.
      for (const end of requests.values()) end();
    });
  }

  #warnOfFileLimit(): void {
    if (performance.now() - this.#warnedAtMs < WARNING_INTERVAL_MS) return;
    this.#warnedAtMs = performance.now();
    this.#options.onWarning?.(
      `Refusing new connections, because this process is limited to ${this.#files.filesMax} open files. Raise the limit (ulimit -n, or LimitNOFILE= in the systemd unit), and restart the process.`,
    );
  }

  /** Node.js has no public link from a TLS socket to its TCP socket, but they share endpoints. */
  #secured(socket: Socket): void {
    const endpoints = endpointsOf(socket);
    const connection = this.#handshakes.get(endpoints);
    if (connection === undefined) return void socket.destroy();
    this.#handshakes.delete(endpoints);
    connection.socket = socket;
    this.#open.set(socket, connection);
  }

  /**
   * Ends a connection after a malformed or late request. The client takes the error status for the
   * response to its oldest open request, so none is sent if that request may already take effect.
   */
  #reject({ code = '' }: NodeJS.ErrnoException, socket: Socket): void {
    const connection = this.#open.get(socket);
    const responses = [...(connection?.requests.keys() ?? [])];
    const hasStarted = responses.some(({ headersSent, req }) => headersSent || req.readableEnded);
    if (socket.writable && !hasStarted) {
      const status = statusLines[code] ?? '400 Bad Request';
      const rest = code === 'HPE_HEADER_OVERFLOW' ? describeOverflow() : '\r\n';
      socket.write(`HTTP/1.1 ${status}\r\nConnection: close\r\n${rest}`);
      // The application reports the requests that it has received. A reset is not a request.
      if (responses.length === 0 && (code in statusLines || code.startsWith('HPE_'))) {
        const address = connection?.address ?? '';
        this.#options.onRejected({ address, status: Number.parseInt(status, 10) });
      }
    }
    connection?.closed.abort('The client sent a malformed request.');
    if (code !== 'HPE_HEADER_OVERFLOW') socket.destroySoon();
    // A body may follow oversized headers, and closing the socket while it arrives would lose the
    // response. The parser repeats its error for each part of that body, so only the first error,
    // which finds the socket writable, starts the discarding.
    else if (socket.writable) limitDiscarding(socket.end(), this.#options.bodyTimeoutMs);
  }

  /** Admits a request. Returns null if the connection was closed instead. */
  begin(request: IncomingMessage, response: ServerResponse): Caller | Rejection | null {
    const { socket } = request;
    const connection = this.#open.get(socket);
    if (connection === undefined || socket.destroyed) return null;
    const { name, address, requests, isFirst, disconnect } = connection;
    const { signal } = connection.closed;
    connection.isFirst = false;
    if (requests.size >= PIPELINED_REQUESTS_MAX || socket.writableEnded) {
      socket.destroy();
      return null;
    }
    response.prependListener('finish', () => {
      if (!request.complete) discardUnreadBody(request, this.#options.bodyTimeoutMs);
    });
    if (this.#isClosing || this.#options.isStopping?.()) closeAfterResponse(response);
    if (!this.#requests.take(name)) return throttled();
    let reserved = 0;
    let tookTurn = false;
    const end = (): void => {
      if (!requests.delete(response)) return;
      this.#requests.giveBack(name);
      if (tookTurn && !response.headersSent) this.#memory.noteAbandoned(name);
      this.#memory.giveBack(name, reserved);
    };
    requests.set(response, end);
    response.on('close', end);
    const reserve = (bytes: number): boolean => {
      if (!requests.has(response) || !this.#memory.take(name, bytes)) return false;
      reserved += bytes;
      return true;
    };
    const reserveInTurn = async (bytes: number): Promise<void> => {
      tookTurn = true;
      if (!(await this.#memory.takeInTurn(name, bytes, signal))) throw new CairnError(throttled());
      if (requests.has(response)) reserved += bytes;
      else this.#memory.giveBack(name, bytes);
    };
    const release = (bytes: number): void => {
      if (!requests.has(response)) return;
      reserved -= bytes;
      this.#memory.giveBack(name, bytes);
    };
    const arrivedAtMs = performance.now();
    return {
      name,
      address,
      signal,
      isFirst,
      arrivedAtMs,
      reserve,
      reserveInTurn,
      release,
      disconnect,
    };
  }

  /** Called after the response is written. Buffered bytes count against the caller's quota. */
  finished({ reserve }: Caller, { socket }: IncomingMessage, response: ServerResponse): void {
    const unreadBytes = response.writableLength;
    if (response.closed || unreadBytes === 0) return;
    if (reserve(unreadBytes)) socket.setTimeout(UNREAD_TIMEOUT_MS);
    else socket.destroy();
  }

  async close(): Promise<void> {
    this.#isClosing = true;
    for (const { requests } of this.#open.values())
      [...requests.keys()].forEach(closeAfterResponse);
    const server = this.#server;
    // Use the net.Server method, because http.Server.close() would also close idle connections.
    const closed = new Promise<void>((resolve) => {
      NetServer.prototype.close.call(server, () => resolve());
    });
    const closingIdle = setInterval(() => this.#closeIdle(), IDLE_GRACE_MS);
    const closingAll = setTimeout(() => server.closeAllConnections(), SHUTDOWN_TIMEOUT_MS);
    await closed;
    clearInterval(closingIdle);
    clearTimeout(closingAll);
    // Also call the HTTP server's own `close`, which stops its internal timer.
    server.close();
  }

  #closeIdle(): void {
    this.#server.closeIdleConnections();
    for (const socket of this.#open.keys()) if (socket.bytesRead === 0) socket.destroy();
    for (const { socket } of this.#handshakes.values()) socket.destroy();
  }
}

const endpointsOf = ({ localAddress, remoteAddress, remotePort }: Socket): string =>
  `${localAddress} ${remoteAddress} ${remotePort}`;

function closeAfterResponse(response: ServerResponse): void {
  if (!response.headersSent) response.setHeader('Connection', 'close');
}

/**
 * Clients may open connections in advance, and Node.js times these out as slow requests. This
 * applies the longer idle timeout instead.
 */
function closeUnlessUsed(socket: Socket, idleTimeoutMs: number): void {
  const timer = setTimeout(() => {
    if (socket.bytesRead === 0) socket.destroy();
  }, idleTimeoutMs).unref();
  socket.once('close', () => clearTimeout(timer));
}

/** Returns the last headers and the body of a 431 response. */
function describeOverflow(): string {
  const message = `The request headers exceed ${REQUEST_HEADER_BYTES_MAX} bytes. If the token is large, request one with fewer claims.`;
  const body = JSON.stringify({ ...rejection('BAD_HEADER', { message }), status: 431 });
  return `Content-Type: application/json\r\nContent-Length: ${body.length}\r\n\r\n${body}`;
}

const statusLines: Readonly<Record<string, string>> = {
  ERR_HTTP_REQUEST_TIMEOUT: '408 Request Timeout',
  HPE_HEADER_OVERFLOW: '431 Request Header Fields Too Large',
  HPE_CHUNK_EXTENSIONS_OVERFLOW: '413 Payload Too Large',
};
