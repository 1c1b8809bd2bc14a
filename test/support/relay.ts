/**
 * A TCP relay that simulates total packet loss without root.
 *
 * While the relay is blocked, neither end receives anything or sees the connection close. Held
 * bytes are delivered afterward, as TCP would retransmit them.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

export interface Relay {
  readonly port: number;
  /** The number of connections that were accepted so far. */
  readonly accepted: number;
  setBlocked(isBlocked: boolean): void;
  /** Closes the current connections at both ends. The relay keeps accepting new ones. */
  disconnect(): void;
  close(): void;
}

/** `target` returns the loopback port for each new connection, or null to close the connection. */
export async function startRelay(target: () => number | null): Promise<Relay> {
  const sockets = new Set<Socket>();
  let held: (() => void)[] | null = null;
  let accepted = 0;
  const deliver = (action: () => void) => (held === null ? action() : void held.push(action));
  const track = (socket: Socket): Socket => {
    sockets.add(socket);
    return socket.on('error', () => {}).on('close', () => sockets.delete(socket));
  };
  const pass = (from: Socket, to: Socket): void => {
    from.on('data', (chunk) => deliver(() => to.write(chunk)));
    from.on('close', () => deliver(() => to.destroySoon()));
  };
  const server = createServer({ noDelay: true }, (near) => {
    accepted++;
    track(near);
    deliver(() => {
      const port = target();
      if (port === null || near.destroyed) return void near.destroy();
      const far = track(connect({ port, host: '127.0.0.1', noDelay: true }));
      pass(near, far);
      pass(far, near);
    });
  });
  const disconnect = (): void => {
    for (const socket of sockets) socket.destroy();
  };
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    get accepted() {
      return accepted;
    },
    setBlocked(isBlocked) {
      const actions = held ?? [];
      held = isBlocked ? actions : null;
      if (!isBlocked) for (const action of actions) action();
    },
    disconnect,
    close() {
      server.close();
      disconnect();
    },
  };
}
