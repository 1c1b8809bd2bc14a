/**
 * Uses internals of the NATS client library where its public API is incomplete or slow.
 *
 * This module works around the following behavior of `nats` 2.29.3:
 * - It sends published messages only at the end of the current microtask.
 * - It detects a lost connection immediately, but reports it a few promises later.
 * - It does not report how many bytes are waiting in the socket.
 * - It requires a message in a single buffer, and copies a large message once more when sending it
 *   and several times when reading it.
 * - It creates several promises for each read from the socket and for each write.
 * - It considers a connection dead if a flood of messages delays the pong.
 *
 * The version is pinned, so that the compiler and the tests catch any change in an upgrade.
 */
import type { Parser } from 'nats/lib/nats-base-client/parser.js';
import type { ProtocolHandler } from 'nats/lib/nats-base-client/protocol.js';
import type { Deferred } from 'nats/lib/nats-base-client/util.js';
import type { NodeTransport } from 'nats/lib/src/node_transport.js';

/** Members that the library declares as private, or types only as a generic transport. */
interface PrivateMembers {
  /** The socket is undefined between connections, briefly even while `connected` is true. */
  readonly transport: Omit<NodeTransport, 'socket'> & { readonly socket?: NodeTransport['socket'] };
  flushPending(): void;
  /** Creates the next transport. The result settles when the server accepts or rejects the login. */
  prepare(this: NatsProtocol): Deferred<void>;
}

export type NatsProtocol = Omit<ProtocolHandler, keyof PrivateMembers> & PrivateMembers;

export const protocolOf = (connection: object): NatsProtocol =>
  (connection as { readonly protocol: NatsProtocol }).protocol;

/** Smaller buffers are concatenated, because writing them separately costs more than copying. */
const separateWriteBytesMin = 32 * 1024;
/** The largest `max_payload`. It caps preallocation, whatever size a message announces. */
const messageBytesMax = 64 * 1024 * 1024;
const readSliceMsMax = 10;
/** Half of the `ping_interval` in Cairn's server configurations. */
const keepAliveMs = 500;

/**
 * Bypasses the library's promises and copies between the socket and the protocol. `dialFailed`
 * learns why a reconnection attempt fails, which the library does not report.
 */
export function useSocketDirectly(
  protocol: NatsProtocol,
  dialFailed: (server: string, error: unknown) => void,
): void {
  protocol.flushPending = () => writePending(protocol);
  if (protocol.connected) parseOnArrival(protocol);
  const dial = protocol.dial.bind(protocol);
  protocol.dial = async (server) => {
    try {
      await dial(server);
      parseOnArrival(protocol);
    } catch (error) {
      dialFailed(String(server), error);
      throw error;
    }
  };
}

/** Enables the discovery of other cluster servers, which is disabled while first connecting. */
export function enableServerDiscovery({ options, info, servers, transport }: NatsProtocol): void {
  options.ignoreClusterUpdates = false;
  const isEncrypted = transport.isEncrypted();
  servers.update(info!, isEncrypted);
  if (isEncrypted) servers.updateTLSName();
}

/** Call this after the handshake, when the library's read loop has parsed all earlier chunks. */
function parseOnArrival(protocol: NatsProtocol): void {
  const { socket } = protocol.transport;
  const keepAlive = createKeepAlive(protocol);
  socket?.removeAllListeners('data').on('data', (chunk: Uint8Array) => {
    try {
      protocol.parser.parse(chunk);
      keepAlive();
    } catch (error) {
      // The server has violated the protocol, so reconnect.
      socket.destroy(error as Error);
    }
  });
}

/**
 * Pings and pongs queue behind messages, so both ends would take a slow download for a dead
 * connection. Received data therefore counts as the server's pong, and the server's queued pings
 * get their pongs in advance. A paused process sends nothing, so the server still drops it
 * promptly.
 */
function createKeepAlive(protocol: NatsProtocol): () => void {
  let pongAtMs = performance.now();
  return () => {
    const isDownloading = protocol.parser.msgBuf !== undefined;
    if (protocol.heartbeats.pendings.length > 0) protocol.heartbeats._reset();
    if (!isDownloading || performance.now() - pongAtMs < keepAliveMs) return;
    pongAtMs = performance.now();
    protocol.processPing();
  };
}

/** A failed write closes the socket, which the library handles as a lost connection. */
function writePending({ connected, infoReceived, outbound, transport }: NatsProtocol): void {
  if (!connected || !infoReceived || outbound.byteLength === 0) return;
  const pieces = packSmallBuffers(outbound.buffers);
  outbound.reset();
  const { socket, isClosed } = transport;
  if (socket === undefined || isClosed) return;
  if (pieces.length > 1) socket.cork();
  for (const piece of pieces) socket.write(piece);
  if (pieces.length > 1) socket.uncork();
}

function packSmallBuffers(buffers: readonly Uint8Array[]): readonly Uint8Array[] {
  const pieces: Uint8Array[] = [];
  let small: Uint8Array[] = [];
  for (const buffer of buffers) {
    if (buffer.length < separateWriteBytesMin) {
      small.push(buffer);
      continue;
    }
    if (small.length > 0) pieces.push(Buffer.concat(small));
    pieces.push(buffer);
    small = [];
  }
  if (small.length > 0) pieces.push(Buffer.concat(small));
  return pieces;
}

/**
 * Patches the parser for floods of messages. Only orderers use this, because they receive a hundred
 * megabytes per second. `resetOutbound` creates a new parser per connection, so it is patched too.
 */
export function patchNatsLibrary(protocol: NatsProtocol): void {
  const countRead = createReadLimiter(protocol);
  const prepareParser = (): void => {
    const { parser } = protocol;
    const parse = parser.parse.bind(parser);
    parser.parse = (chunk) => {
      const startMs = performance.now();
      parse(chunk);
      preallocateMessage(parser);
      countRead(performance.now() - startMs);
    };
  };
  prepareParser();
  const resetOutbound = protocol.resetOutbound.bind(protocol);
  protocol.resetOutbound = () => {
    resetOutbound();
    prepareParser();
  };
}

/**
 * Node.js reads a socket up to 32 times in a row and handles the messages in between, so a flood
 * can block timers for a second. The returned function adds up the time that reads take. After each
 * `readSliceMsMax`, it pauses the socket until other events have been handled.
 */
function createReadLimiter(protocol: NatsProtocol): (durationMs: number) => void {
  let spentMs = 0;
  return (durationMs) => {
    spentMs += durationMs;
    if (spentMs <= readSliceMsMax) return;
    spentMs = 0;
    const paused = protocol.transport.socket?.pause();
    setImmediate(() => paused?.resume());
  };
}

/**
 * The library collects a message that spans several chunks in a buffer that is repeatedly grown and
 * copied. This allocates the final size after the first chunk. The uninitialized remainder is never
 * read, because a message is delivered only after it has been written completely.
 */
function preallocateMessage({ ma, msgBuf }: Parser): void {
  // `ma` is undefined before the first message.
  if (msgBuf === undefined || msgBuf._off !== 0 || ma.size > messageBytesMax) return;
  const { size } = ma;
  const read = msgBuf._buf;
  if (size <= read.buffer.byteLength) return;
  msgBuf._buf = new Uint8Array(Buffer.allocUnsafeSlow(size).buffer, 0, read.length);
  msgBuf._buf.set(read);
}
