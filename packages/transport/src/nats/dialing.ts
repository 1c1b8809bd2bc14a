/**
 * Patches how `nats` 2.29.3 opens connections. When a server announces that it is shutting down
 * (lame duck mode), the connection switches to another server. The patch also works around these
 * bugs:
 *
 * - The library queries DNS directly, ignoring `/etc/hosts` and its own timeout. With a DNS server
 *   that does not respond, even `localhost` takes 30 seconds.
 * - It never closes the socket of an attempt that has timed out.
 * - It removes the socket's error listener before it reads the certificate files, so a reset at
 *   that moment crashes the process.
 * - In TLS 1.3, a server rejects a client certificate only after the handshake. The library ignores
 *   that alert, and reports a timeout.
 * - It rereads the certificate files on every reconnect, and follows any link, even as root.
 *
 * The library creates its transports itself, so the workaround has to patch their prototype. It
 * applies only to connections that use `dialingOptions`, not to an application's own connections.
 */
import { isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Server } from 'nats/lib/nats-base-client/core.js';
import { ProtocolHandler } from 'nats/lib/nats-base-client/protocol.js';
import { NodeTransport } from 'nats/lib/src/node_transport.js';
import { type NatsProtocol, protocolOf } from './internals.ts';
import { connectByName, lookUp } from './name-lookup.ts';
import { endGracefully, readPemFile } from './tls.ts';

/** Unique to this copy of the library, because several copies can patch one copy of `nats`. */
const OWNER = Symbol('cairn');
const isOwn = (options: object): boolean => Reflect.get(options, 'cairnOwner') === OWNER;

let isPatched = false;

/** Enables the workarounds for the connection that uses the returned options. */
export function dialingOptions(): { readonly resolve: false; readonly cairnOwner: symbol } {
  if (!isPatched) {
    const { connect } = NodeTransport.prototype;
    NodeTransport.prototype.connect = function (server, options) {
      if (!isOwn(options)) return connect.call(this, server, options);
      // The library sets the TLS server name only when it resolves the host name itself.
      const tlsName = isIP(server.hostname) === 0 ? server.hostname : server.tlsName;
      this.loadFile = async (path) => readPemFile(path);
      const failure = provideSocket(this, server);
      return Promise.race([failure, connect.call(this, { ...server, tlsName }, options)]);
    };
    const protocol = protocolOf({ protocol: ProtocolHandler.prototype });
    const { prepare } = protocol;
    protocol.prepare = function () {
      const pong = prepare.call(this);
      void this.transport.closed().then((error) => {
        if (isOwn(this.options) && /_ALERT_/.test(Object(error).code)) pong.reject(error);
      });
      return pong;
    };
    isPatched = true;
  }
  return { resolve: false, cairnOwner: OWNER };
}

/** Opens the socket on behalf of the transport. The result rejects if the socket fails. */
function provideSocket(
  transport: NodeTransport,
  { hostname, port }: Pick<Server, 'hostname' | 'port'>,
): Promise<never> {
  const socket = connectByName({ host: hostname, port, noDelay: true });
  transport.socket = socket;
  transport.dial = async () => socket;
  const close = transport.close.bind(transport);
  transport.close = (error) => {
    if (!transport.connected) socket.destroy(error);
    return close(error);
  };
  return new Promise((_, reject) => {
    const removeAllListeners = socket.removeAllListeners.bind(socket);
    socket.removeAllListeners = (...event: [name?: string | symbol]) =>
      removeAllListeners(...event).on('error', reject);
    socket.on('error', reject);
  });
}

/**
 * Moves the connection to another server. If no other server responds, the connection stays for as
 * long as the current server keeps it open.
 */
export async function moveToAnotherServer(protocol: NatsProtocol): Promise<void> {
  const { transport, servers, options } = protocol;
  // A server in lame duck mode refuses connections, so the probe never selects that server, even if
  // the pool lists it under several names.
  const probes = servers.getServers().map((server) => probe(server, options));
  const next = await Promise.any(probes).catch(() => null);
  if (next !== null && protocol.transport === transport) await moveToServer(protocol, next);
}

/**
 * Moves the connection to a server. If that fails, the library tries the others as usual.
 *
 * The old socket stays open until the new server has the subscriptions. Without that overlap, NATS
 * would reply "no responders", which other orderers take as proof that their leader has exited.
 * Messages that arrive during the overlap may be lost, as in any reconnection.
 */
export async function moveToServer(protocol: NatsProtocol, next: Server): Promise<void> {
  const { transport, servers, options } = protocol;
  if (!protocol.connected || transport.socket === undefined) return;
  const pool: Server[] = servers.getServers();
  if (!pool.includes(next)) pool.push(next);
  pool.sort((one, other) => Number(other === next) - Number(one === next));
  protocol.flushPending();
  const old = transport.socket.removeAllListeners().on('error', () => {});
  Object.assign(transport, { socket: undefined });
  transport.disconnect();
  await transport.closed();
  const moved = protocol.dialLoop().then(() => protocol.flush());
  await Promise.race([moved.catch(() => {}), sleep(options.timeout, null, { ref: false })]);
  old.destroy();
}

/** Resolves if the server sends its greeting in time. */
async function probe(server: Server, options: NatsProtocol['options']): Promise<Server> {
  await lookUp(server.hostname);
  const transport = new NodeTransport();
  const timer = setTimeout(() => transport.close(new Error('timeout')), options.timeout);
  try {
    await transport.connect(server, options);
    await endGracefully(transport.socket);
    return server;
  } finally {
    clearTimeout(timer);
    await transport.close();
  }
}
