/**
 * The subset of gRPC over HTTP/2 that streaming RPCs need. Each message is framed as a zero byte, a
 * four-byte length, and the message bytes.
 *
 * The adapter needs raw messages, because signatures and hashes cover the exact bytes, and must
 * update its trusted CAs whenever a channel configuration changes. `@grpc/grpc-js`, which the tests
 * use as an independent client, could replace this layer if its per-call cost is low enough and it
 * can change CAs at run time. Until then, this file has to handle HTTP/2 details such as GOAWAY
 * frames and Node.js's limit on stream resets.
 */
import { createHash } from 'node:crypto';
import { once, setMaxListeners } from 'node:events';
import {
  createSecureServer,
  type Http2SecureServer,
  type IncomingHttpHeaders,
  type ServerHttp2Session,
  type ServerHttp2Stream,
} from 'node:http2';
import type { TLSSocket } from 'node:tls';

export interface TlsCredentials {
  readonly cert: Buffer;
  readonly key: Buffer;
  /**
   * If set, clients need a certificate issued by one of these CAs or by one of
   * `channelAuthorities`.
   */
  readonly clientAuthorities?: readonly Buffer[] | undefined;
}

export interface Call {
  readonly messages: AsyncIterable<Buffer>;
  /** Resolves when the stream can accept another message. */
  send(message: Buffer): Promise<void>;
  /** Aborted when the client disconnects. */
  readonly signal: AbortSignal;
  /** The SHA-256 hash of the client's TLS certificate, or null if it sent none. */
  readonly certificateHash: Buffer | null;
  readonly address: string;
}

export type Method = (call: Call) => Promise<void>;

/** Cairn orders transactions of up to 640 KiB, and all other messages are smaller. */
const MESSAGE_BYTES_MAX = 2 ** 20;

const KEEP_ALIVE_MS = 60_000;

/**
 * The maximum number of ended streams per connection. Node.js destroys a connection and its open
 * streams once the client has canceled 1,000 streams. A peer can cancel all of its 500 concurrent
 * application requests together, so the limit is 1,000 minus 500.
 */
const ENDED_STREAMS_MAX = 500;

const codes = { ok: 0, tooLarge: 8, unimplemented: 12, internal: 13 } as const;

class GrpcError extends Error {
  readonly code: number;

  constructor(code: number, message: string) {
    super(message);
    this.code = code;
  }
}

export function frameMessage(message: Buffer): Buffer {
  const head = Buffer.alloc(5);
  head.writeUInt32BE(message.length, 1);
  return Buffer.concat([head, message]);
}

export async function* messagesIn(
  stream: AsyncIterable<Buffer>,
  bytesMax: number,
): AsyncGenerator<Buffer> {
  let chunks: Buffer[] = [];
  let length = 0;
  let needed = 5;
  for await (const chunk of stream) {
    chunks.push(chunk);
    length += chunk.length;
    while (length >= needed) {
      const received = chunks.length === 1 ? chunks[0]! : Buffer.concat(chunks);
      const size = received.readUInt32BE(1);
      if (received[0] !== 0) {
        throw new GrpcError(codes.unimplemented, 'Only uncompressed messages are supported.');
      }
      if (size > bytesMax) {
        const message = `The message is ${size} bytes, which exceeds the limit of ${bytesMax}.`;
        throw new GrpcError(codes.tooLarge, message);
      }
      needed = 5 + size;
      chunks = [received];
      if (length < needed) break;
      yield received.subarray(5, needed);
      chunks = [received.subarray(needed)];
      length -= needed;
      needed = 5;
    }
  }
}

function callOf(stream: ServerHttp2Stream): Call {
  const gone = new AbortController();
  stream.once('close', () => gone.abort());
  const socket = stream.session?.socket as TLSSocket | undefined;
  const certificate = socket?.getPeerX509Certificate?.();
  return {
    // Keep the stream open after the last read, because the response still has to be sent.
    messages: messagesIn(stream.iterator({ destroyOnReturn: false }), MESSAGE_BYTES_MAX),
    async send(message) {
      if (gone.signal.aborted || stream.write(frameMessage(message))) return;
      await once(stream, 'drain', { signal: gone.signal }).catch(() => {});
    },
    signal: gone.signal,
    certificateHash: certificate ? createHash('sha256').update(certificate.raw).digest() : null,
    address: `${socket?.remoteAddress}:${socket?.remotePort}`,
  };
}

async function serveStream(stream: ServerHttp2Stream, method: Method | undefined): Promise<void> {
  let status: { readonly code: number; readonly message: string } = { code: codes.ok, message: '' };
  stream.on('error', () => {}); // The `close` event follows and ends the call.
  stream.respond({ 'content-type': 'application/grpc' }, { waitForTrailers: true });
  stream.once('wantTrailers', () => {
    const message = encodeURIComponent(status.message);
    stream.sendTrailers({ 'grpc-status': `${status.code}`, 'grpc-message': message });
  });
  try {
    if (method === undefined) throw new GrpcError(codes.unimplemented, 'Unknown method.');
    await method(callOf(stream));
  } catch (error) {
    const isKnown = error instanceof GrpcError;
    status = isKnown ? error : { code: codes.internal, message: 'The request failed.' };
    if (!isKnown && !stream.destroyed) throw error;
  } finally {
    if (!stream.destroyed) stream.end();
    stream.resume();
  }
}

/**
 * A peer opens a stream for each transaction and cancels it after the response, so it would reach
 * the Node.js limit on canceled streams per connection. This function sends GOAWAY before that,
 * which moves the peer to a new connection. Open streams finish normally. Streams that arrive later
 * are refused, and gRPC retries them.
 */
function endBeforeLimit(session: ServerHttp2Session): void {
  let ended = 0;
  session.on('stream', (stream) => {
    stream.once('close', () => ended++);
    // Send GOAWAY when a stream starts: that stream keeps the connection open until the client has
    // received the frame.
    if (ended >= ENDED_STREAMS_MAX) session.close();
  });
}

export interface ServerHooks {
  /**
   * Returns PEM certificates. Called for each connection, because a config update can add
   * organizations.
   */
  channelAuthorities(): string;
  onError(error: unknown): void;
  /** Called when a client does not use TLS or does not trust the server certificate. */
  onHandshakeError(reason: string, address: string | undefined): void;
  /** Aborting this signal closes all sessions. */
  readonly signal: AbortSignal;
}

/** Creates the server. `methods` is keyed by path, such as `/orderer.AtomicBroadcast/Deliver`. */
export function createGrpcServer(
  { cert, key, clientAuthorities }: TlsCredentials,
  methods: Readonly<Record<string, Method>>,
  { channelAuthorities, onError, onHandshakeError, signal }: ServerHooks,
): Http2SecureServer {
  const ca = clientAuthorities && [...clientAuthorities];
  const needed = ca && { ca, requestCert: true, rejectUnauthorized: true };
  // TCP keepalive detects hosts that disappear without closing their connections.
  const alive = { keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS };
  const server = createSecureServer({ cert, key, ...needed, ...alive });
  let known = '';
  const refreshAuthorities = (own: readonly Buffer[]): void => {
    const others = channelAuthorities();
    if (others === known) return;
    known = others;
    server.setSecureContext({ cert, key, ca: [...own, others].join('\n') });
  };
  // This listener runs before the TLS handshake.
  server.prependListener('connection', () => {
    try {
      if (ca) refreshAuthorities(ca);
    } catch (error) {
      onError(error);
    }
  });
  setMaxListeners(0, signal);
  server.on('tlsClientError', (error: NodeJS.ErrnoException & { reason?: string }, socket) => {
    // Health checks open and close a connection without a handshake, which is not an error.
    if (error.code === 'ECONNRESET') return;
    onHandshakeError(error.reason ?? error.message, socket.remoteAddress);
  });
  server.on('session', (session) => {
    const end = (): void => session.destroy();
    session.on('error', () => {}); // The session's streams are closed as well.
    signal.addEventListener('abort', end);
    session.once('close', () => signal.removeEventListener('abort', end));
    endBeforeLimit(session);
  });
  server.on('stream', (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => {
    const path = headers[':path'] ?? '';
    const method = Object.hasOwn(methods, path) ? methods[path] : undefined;
    serveStream(stream, method).catch(onError);
  });
  return server;
}
