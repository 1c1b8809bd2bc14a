/**
 * A TCP proxy between loopback ports, which simulates latency, limited bandwidth and packet loss
 * without root.
 *
 * Invariant: each direction of a connection delivers its bytes in order, and closes after them.
 */
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

/** Applies to each direction of each connection. */
export interface LinkSpeed {
  readonly delayMs: number;
  readonly kilobitsPerSecond: number;
}

export const FULL_SPEED: LinkSpeed = { delayMs: 0, kilobitsPerSecond: Number.POSITIVE_INFINITY };

/** The proxy stops reading from a sender while this many of its bytes are undelivered. */
const QUEUED_BYTES_MAX = 64 * 1024 * 1024;

/** Returns the server's port for a new connection, or null to close the connection. */
type PortSelector = () => number | null;

interface ProxyOptions extends Partial<LinkSpeed> {
  /** The port to listen on. The default is a free port. */
  readonly port?: number;
  /** Receives each chunk that is delivered from the server to a client. */
  readonly onServerData?: (chunk: Buffer) => void;
}

/** `target` is the server's URL, or a function that selects a NATS server for each connection. */
export async function startTcpProxy(
  target: string | PortSelector,
  options: ProxyOptions = {},
): Promise<TcpProxy> {
  const proxy = new TcpProxy(target, options);
  await proxy.listen(options.port ?? 0);
  return proxy;
}

export class TcpProxy {
  /** Can be changed while the proxy is in use. */
  speed: LinkSpeed;
  port = 0;
  /** The number of connections that were accepted so far. */
  accepted = 0;
  readonly #protocol: string;
  readonly #selectPort: PortSelector;
  readonly #onServerData: ProxyOptions['onServerData'];
  readonly #server = createServer({ noDelay: true }, (client) => this.#accept(client));
  readonly #sockets = new Set<Socket>();
  readonly #dropped = new WeakSet<Socket>();
  /** The actions that wait for the proxy to be unblocked, or null if it is not blocked. */
  #held: (() => void)[] | null = null;

  /** Use `startTcpProxy`. */
  constructor(target: string | PortSelector, options: ProxyOptions) {
    const { delayMs, kilobitsPerSecond } = { ...FULL_SPEED, ...options };
    this.speed = { delayMs, kilobitsPerSecond };
    this.#protocol = typeof target === 'string' ? new URL(target).protocol : 'nats:';
    this.#selectPort = typeof target === 'string' ? () => Number(new URL(target).port) : target;
    this.#onServerData = options.onServerData;
  }

  get url(): string {
    return `${this.#protocol}//127.0.0.1:${this.port}`;
  }

  async listen(port: number): Promise<void> {
    await once(this.#server.listen(port, '127.0.0.1'), 'listening');
    this.port = (this.#server.address() as AddressInfo).port;
  }

  /**
   * While the proxy is blocked, neither end receives anything or sees the connection close. Held
   * bytes are delivered afterward, as TCP would retransmit them.
   */
  setBlocked(isBlocked: boolean): void {
    const actions = this.#held ?? [];
    this.#held = isBlocked ? actions : null;
    if (!isBlocked) for (const action of actions) action();
  }

  /** The current connections stay open but pass no data, as after a NAT timeout. New ones work. */
  dropSilently(): void {
    for (const socket of this.#sockets) this.#dropped.add(socket);
  }

  /** Closes the current connections at both ends. The proxy keeps accepting new ones. */
  disconnect(): void {
    for (const socket of this.#sockets) socket.destroy();
  }

  close(): void {
    this.#server.close();
    this.disconnect();
  }

  #accept(client: Socket): void {
    this.accepted++;
    this.#track(client);
    this.#whenUnblocked(() => {
      const port = this.#selectPort();
      if (port === null || client.destroyed) return void client.destroy();
      const server = this.#track(connect({ port, host: '127.0.0.1', noDelay: true }));
      this.#forward(client, server);
      this.#forward(server, client, this.#onServerData);
    });
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    // A close event follows each error, and closes the other side.
    return socket.on('error', () => {}).on('close', () => this.#sockets.delete(socket));
  }

  #whenUnblocked(action: () => void): void {
    if (this.#held === null) action();
    else this.#held.push(action);
  }

  #forward(from: Socket, to: Socket, onData?: (chunk: Buffer) => void): void {
    const queue = new DelayQueue();
    let queuedBytes = 0;
    const transmit = (bytes: number, deliver: () => void): void => {
      if (this.#dropped.has(from)) return;
      queue.add(bytes, this.speed, () => this.#whenUnblocked(deliver));
    };
    const write = (chunk: Buffer): void => {
      if (!to.writable) return;
      onData?.(chunk);
      to.write(chunk, () => {
        queuedBytes -= chunk.length;
        if (queuedBytes < QUEUED_BYTES_MAX) from.resume();
      });
    };
    from.on('data', (chunk: Buffer) => {
      queuedBytes += chunk.length;
      if (queuedBytes >= QUEUED_BYTES_MAX) from.pause();
      transmit(chunk.length, () => write(chunk));
    });
    from.on('close', () => transmit(0, () => to.destroySoon()));
  }
}

/** Delays each delivery by its transmission time and latency. No delivery overtakes another. */
class DelayQueue {
  readonly #deliveries: { isDue: boolean; readonly deliver: () => void }[] = [];
  #busyUntilMs = 0;

  add(bytes: number, { delayMs, kilobitsPerSecond }: LinkSpeed, deliver: () => void): void {
    const nowMs = performance.now();
    this.#busyUntilMs = Math.max(this.#busyUntilMs, nowMs) + (8 * bytes) / kilobitsPerSecond;
    const waitMs = this.#busyUntilMs - nowMs + delayMs;
    const delivery = { isDue: false, deliver };
    this.#deliveries.push(delivery);
    const arrive = (): void => {
      delivery.isDue = true;
      while (this.#deliveries[0]?.isDue) this.#deliveries.shift()!.deliver();
    };
    // The backlog of a closed connection must not keep the process alive.
    if (waitMs > 0) setTimeout(arrive, waitMs).unref();
    else arrive();
  }
}
