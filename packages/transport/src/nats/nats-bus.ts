/**
 * The NATS implementation of the bus. Only the modules in this folder depend on the NATS client
 * library.
 *
 * Invariants:
 * - A message that is published while disconnected is never sent later.
 * - Size limits are enforced here, because the library checks them only while connected.
 * - The bus reconnects indefinitely, and retries a denied subscription until it is closed.
 * - Handlers run synchronously as messages are read. They run behind the `ArrivalGate`, because an
 *   exception would end the library's read loop.
 * - A payload is a view of a freshly read chunk or of its own buffer, and that memory is never
 *   reused.
 */
import { randomUUID } from 'node:crypto';
import { isIP } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import type { SecureContextOptions } from 'node:tls';
import { decodeSeed, encodeKey, orThrow, utf8 } from '@cairn/ledger';
import { type Cancellable, nodeCrypto, realClock, seedIn } from '@cairn/platform';
import {
  type Authenticator,
  type ConnectionOptions,
  connect,
  credsAuthenticator,
  ErrorCode,
  Events,
  type JwtAuth,
  jwtAuthenticator,
  type NatsConnection,
  NatsError,
  type NKeyAuth,
  type Status,
  type TlsOptions,
  tokenAuthenticator,
  usernamePasswordAuthenticator,
} from 'nats';
import type { Server } from 'nats/lib/nats-base-client/core.js';
import type { MsgImpl } from 'nats/lib/nats-base-client/msg.js';
import { bytesIn, isPieces, type Payload } from '../buffer-list.ts';
import { ArrivalGate, assertSubject, type DropReason } from '../bus/arrival-gate.ts';
import { formatHeaders, ReceivedMessage } from '../bus/headers.ts';
import { type BusCore, type CoreSubscription, RequestMux } from '../bus/request-mux.ts';
import { startService } from '../bus/services.ts';
import type {
  Bus,
  BusMessage,
  BusServer,
  PublishOptions,
  ServerPool,
  ServiceDefinition,
  SubscribeOptions,
  Subscription,
} from '../bus.ts';
import { cairnError } from '../protocol/rejections.ts';
import {
  connectError,
  credentialsOf,
  type DialFailure,
  dialFailureOf,
  dialUntilConnected,
  type NatsConnectOptions,
  withoutSecrets,
} from './connect.ts';
import type { NatsCredentials } from './credentials.ts';
import { restoreDeniedSubscriptions } from './denied-subscriptions.ts';
import { dialingOptions, moveToAnotherServer, moveToServer } from './dialing.ts';
import {
  enableServerDiscovery,
  type NatsProtocol,
  patchNatsLibrary,
  protocolOf,
  useSocketDirectly,
} from './internals.ts';
import { trackServers } from './known-servers.ts';
import { tlsOptionsOf } from './tls.ts';

export interface NatsBusOptions extends NatsConnectOptions {
  /** `_INBOX.<user>` if the server's permissions require it. Default `_INBOX`. */
  readonly inboxPrefix?: string;
  readonly noEcho?: boolean;
  /** Tries the servers in the given order instead of a random one. Default false. */
  readonly keepsOrder?: boolean;
  /** Sets `Bus.roaming`. Default false. */
  readonly mayRoam?: boolean;
  /** Patches the library's parser for floods of messages (`internals.ts`). Default false. */
  readonly patchesLibrary?: boolean;
  readonly onDropped?: (reason: DropReason) => void;
  /** Called with exceptions from handlers, which are bugs. Defaults to a process warning. */
  readonly onFailure?: (error: unknown) => void;
}

export interface PooledBus extends Bus {
  readonly pool: ServerPool;
}

const lineEnd = Uint8Array.of(0x0d, 0x0a);
const lineEndAndPong = utf8('\r\nPONG\r\n');
const bytesPerPong = 16 * 1024;
const inboxPrefixDefault = '_INBOX';
/** Publishing fails while this many bytes are waiting for a slow server. */
const outboundBytesMax = 16 * 1024 * 1024;
/** nats-server's default, which applies until the server announces its limit. */
const payloadBytesMaxDefault = 1024 * 1024;
const handshakeTimeoutMs = 2000;
/** Applies once a handshake was slow. With TLS, a handshake takes up to five round trips. */
const slowHandshakeTimeoutMs = 4000;
const reconnectWaitMs = 100;
const reconnectJitterMs = 150;
/** A connection without pongs is closed after at most three intervals. */
const pingIntervalMs = 2000;
const pingsOutMax = 2;
/** Returns a random subject token that cannot be predicted from earlier tokens. */
const uniqueToken = (): string => randomUUID();
/** How long `close` waits for the last messages to reach the server. */
const closeFlushMs = 500;

/** Throws `NO_NATS` or `NOT_AUTHENTICATED` if there is no connection in `connectTimeoutMs`. */
export async function connectNatsBus(options: NatsBusOptions): Promise<PooledBus> {
  const natsOptions = natsOptionsOf(options);
  const connection = await dialUntilConnected(options, () => dial(natsOptions), failureOf);
  if (options.requiresInbox === true) await requireInbox(options, connection);
  return new NatsBus(options, connection);
}

/**
 * In TLS 1.3, a server rejects a client certificate only after the handshake. If the connection is
 * reset before the server's alert is read, the attempt just times out. Retrying with TLS 1.2 makes
 * the handshake itself fail, which reveals the cause.
 */
async function dial(options: ConnectionOptions): Promise<NatsConnection> {
  const startMs = performance.now();
  try {
    // Without `ignoreClusterUpdates`, the library would try all the other servers in the cluster
    // and never report a rejected login.
    const connection = await connect({ ...options, ignoreClusterUpdates: true });
    const protocol = protocolOf(connection);
    enableServerDiscovery(protocol);
    // A short timeout lets a reconnection skip a dead server sooner.
    const isSlow = performance.now() - startMs > handshakeTimeoutMs / 2;
    protocol.options.timeout = isSlow ? slowHandshakeTimeoutMs : handshakeTimeoutMs;
    return connection;
  } catch (error) {
    const { tls } = options;
    if (!(error instanceof NatsError) || error.code !== ErrorCode.Timeout) throw error;
    options.timeout = slowHandshakeTimeoutMs;
    if (!tls) throw error;
    const older: TlsOptions & SecureContextOptions = { ...tls, maxVersion: 'TLSv1.2' };
    const connection = await connect({ ...options, tls: older });
    await connection.close();
    throw error;
  }
}

/** Connects to one server, without discovery or reconnects, so that the bus stays on that server. */
async function connectProbe(options: NatsBusOptions, server: Server): Promise<NatsBus> {
  const { listen, tlsName: servername, hostname } = server;
  const natsOptions = natsOptionsOf(options);
  const connection = await connect({
    ...natsOptions,
    ...(servername &&
      isIP(hostname) !== 0 && { tls: { ...natsOptions.tls, servername } as TlsOptions }),
    servers: [listen],
    name: `${options.name}-probe`,
    reconnect: false,
    ignoreClusterUpdates: true,
  });
  const { name, credentials, inboxPrefix = inboxPrefixDefault } = options;
  return new NatsBus({ servers: [listen], name, credentials, inboxPrefix }, connection);
}

/** Probes the inbox. The server reports a denied subscription before it replies to the `flush`. */
async function requireInbox(
  { inboxPrefix = inboxPrefixDefault, servers }: NatsBusOptions,
  connection: NatsConnection,
): Promise<void> {
  let isAllowed = true;
  const probe = connection.subscribe(`${inboxPrefix}.${uniqueToken()}`, {
    callback: (error) => {
      if (error !== null) isAllowed = false;
    },
  });
  // If the connection is lost during the probe, it is restored as usual.
  await flushWithin(connection, handshakeTimeoutMs);
  if (!probe.isClosed()) probe.unsubscribe();
  if (isAllowed) return;
  await connection.close();
  const where = servers.map(withoutSecrets).join(', ');
  const message = `NATS at ${where} does not let this login receive replies on ${inboxPrefix}.>.`;
  throw cairnError('NOT_ALLOWED', { message });
}

function natsOptionsOf(options: NatsBusOptions): ConnectionOptions {
  const authenticator = authenticatorOf(credentialsOf(options));
  const tls = tlsOptionsOf(options.servers, options.tls);
  return {
    servers: options.servers.map(withoutSecrets),
    noRandomize: options.keepsOrder ?? false,
    name: options.name,
    ...(authenticator !== null && { authenticator }),
    ...(options.inboxPrefix !== undefined && { inboxPrefix: options.inboxPrefix }),
    ...(tls !== null && { tls }),
    ...dialingOptions(),
    timeout: handshakeTimeoutMs,
    maxReconnectAttempts: -1,
    ignoreAuthErrorAbort: true,
    reconnectTimeWait: reconnectWaitMs,
    reconnectJitter: reconnectJitterMs,
    reconnectJitterTLS: reconnectJitterMs,
    pingInterval: pingIntervalMs,
    maxPingOut: pingsOutMax,
    noAsyncTraces: true,
    noEcho: options.noEcho ?? false,
  };
}

/**
 * Signs the nonce as the library would. The library's own signer fails when the application's typed
 * arrays come from another realm, as in a Jest vm context.
 */
function signatureOf(seed: string): (nonce?: string) => NKeyAuth {
  const signer = nodeCrypto.createSigner(orThrow(decodeSeed(seed.trim())));
  const nkey = encodeKey(signer.publicKey);
  return (nonce = '') => {
    const sig = nonce === '' ? '' : Buffer.from(signer.sign(utf8(nonce))).toString('base64');
    return { nkey, sig };
  };
}

function authenticatorOf(credentials: NatsCredentials): Authenticator | null {
  switch (credentials.kind) {
    case 'none':
      return null;
    case 'nkeySeed':
      return signatureOf(credentials.nkeySeed);
    case 'credsFile': {
      const login = credsAuthenticator(utf8(credentials.credsFile));
      const seed = seedIn(credentials.credsFile);
      if (seed === null) return login;
      const sign = signatureOf(seed);
      return (nonce) => ({ ...(login() as JwtAuth), ...sign(nonce) });
    }
    case 'jwt':
      return jwtAuthenticator(credentials.jwt);
    case 'password':
      return usernamePasswordAuthenticator(credentials.user, credentials.password);
    case 'token':
      return tokenAuthenticator(credentials.token);
  }
}

function failureOf(error: unknown): DialFailure {
  if (!(error instanceof NatsError)) return dialFailureOf(error as Error);
  if (error.isAuthError()) return { kind: 'notAuthenticated' };
  // A file in the TLS options can no longer be read.
  if (error.code === ErrorCode.Tls) return { kind: 'notTrusted', detail: error.message };
  if (error.code === ErrorCode.ServerOptionNotAvailable) {
    return { kind: 'notTrusted', detail: 'the server offers no TLS' };
  }
  return dialFailureOf(error.chainedError ?? error);
}

class NatsBus implements PooledBus, ServerPool, BusCore {
  readonly pool: ServerPool = this;
  readonly roaming: ServerPool | undefined;
  readonly gate: ArrivalGate;
  readonly createToken = uniqueToken;
  readonly setTimer = realClock.after;
  readonly defer = queueMicrotask;
  private readonly options: NatsBusOptions;
  private readonly connection: NatsConnection;
  private readonly protocol: NatsProtocol;
  private readonly mux: RequestMux;
  private readonly knownServers: () => Server[];
  private readonly probes = new Set<Bus>();
  private readonly listeners: ((connected: boolean) => void)[] = [];
  private readonly pings = new Set<() => void>();
  private announced = true;
  problem: string | null = null;
  isLoginRejected = false;
  private closing = false;
  private bytesSincePong = 0;
  private lastPayloadBytesMax = payloadBytesMaxDefault;

  constructor(options: NatsBusOptions, connection: NatsConnection) {
    this.options = options;
    this.connection = connection;
    this.protocol = protocolOf(connection);
    this.knownServers = trackServers(this.protocol, options.servers.map(withoutSecrets));
    this.roaming = options.mayRoam === true ? this : undefined;
    useSocketDirectly(this.protocol, (server, error) => {
      if (this.closing) return;
      const dialed = { ...options, servers: [server] };
      const { code, message } = connectError(dialed, failureOf(error), error);
      this.problem = message;
      this.isLoginRejected = code === 'NOT_AUTHENTICATED';
      options.onConnection?.(this.problem);
    });
    restoreDeniedSubscriptions(this.protocol, (subject) =>
      options.onError?.(describeViolation('subscription', subject)),
    );
    if (options.patchesLibrary === true) patchNatsLibrary(this.protocol);
    this.gate = new ArrivalGate({
      publish: (subject, payload, publishing) => this.publish(subject, payload, publishing),
      onDropped: options.onDropped,
      // The application continues, and its log shows the bug.
      onFailure:
        options.onFailure ??
        ((error) => process.emitWarning(error instanceof Error ? error : String(error))),
    });
    this.mux = new RequestMux(this);
    void this.watchStatus();
    void connection.closed().then(() => this.announce(false));
  }

  get connected(): boolean {
    return this.announced && !this.closing && this.protocol.connected;
  }

  get server(): BusServer | null {
    const { info, server } = this.protocol;
    if (!this.connected || !info) return null;
    const reachable = info.connect_urls?.length ?? 1;
    return { name: info.server_name, address: server.listen, reachable };
  }

  get addresses(): readonly string[] {
    const addresses = this.knownServers().map(({ listen }) => listen);
    // The only address of a cluster may be a load balancer.
    return addresses.length > 1 || this.protocol.info?.cluster ? addresses : [];
  }

  async probe<T>(address: string, use: (bus: Bus) => Promise<T>): Promise<T | null> {
    const server = this.serverAt(address);
    const bus = server && (await connectProbe(this.options, server).catch(() => null));
    if (!bus) return null;
    this.probes.add(bus);
    try {
      return this.closing ? null : await use(bus);
    } finally {
      this.probes.delete(bus);
      await bus.close();
    }
  }

  async moveTo(address: string): Promise<void> {
    const server = this.serverAt(address);
    if (server !== undefined) await moveToServer(this.protocol, server);
  }

  private serverAt(address: string): Server | undefined {
    return this.closing ? undefined : this.knownServers().find(({ listen }) => listen === address);
  }

  get payloadBytesMax(): number {
    this.lastPayloadBytesMax = this.connection.info?.max_payload ?? this.lastPayloadBytesMax;
    return this.lastPayloadBytesMax;
  }

  publish(subject: string, payload: Payload, options: PublishOptions = {}): boolean {
    assertSubject(subject);
    const headerBlock = formatHeaders(options.headers);
    const headerBytes = Buffer.byteLength(headerBlock);
    const bytes = headerBytes + bytesIn(payload);
    const obstacle = this.obstacleTo(bytes);
    if (obstacle !== null) {
      this.options.onDropped?.(obstacle);
      return false;
    }
    // This is the command that the library would send, but its `publish` needs a contiguous
    // payload, and allocates several buffers for the command and the headers.
    const subjects = options.reply ? `${subject} ${options.reply}` : subject;
    const command =
      headerBytes === 0
        ? `PUB ${subjects} ${bytes}\r\n`
        : `HPUB ${subjects} ${headerBytes} ${bytes}\r\n${headerBlock}`;
    const pieces = isPieces(payload) ? payload : [payload];
    this.protocol.sendCommand(Buffer.from(command), ...pieces, this.endMessage(bytes));
    return true;
  }

  /**
   * A pong would queue behind an entire upload, and the server would drop a slow link as stale. The
   * pongs for the server are therefore sent in advance, between messages.
   */
  private endMessage(bytes: number): Uint8Array {
    this.bytesSincePong += bytes;
    if (this.bytesSincePong < bytesPerPong) return lineEnd;
    this.bytesSincePong = 0;
    return lineEndAndPong;
  }

  private obstacleTo(bytes: number): DropReason | null {
    if (!this.connected) return 'disconnected';
    if (bytes > this.payloadBytesMax) return 'tooLarge';
    const { outbound, transport } = this.protocol;
    const waitingBytes = outbound.byteLength + (transport.socket?.writableLength ?? 0);
    return waitingBytes + bytes > outboundBytesMax ? 'outboundFull' : null;
  }

  subscribe(
    subject: string,
    handle: (message: BusMessage) => void,
    options: SubscribeOptions = {},
  ): CoreSubscription {
    assertSubject(subject);
    if (this.connection.isClosed()) return { close() {}, drain() {} };
    const native = this.connection.subscribe(subject, {
      ...options,
      // Permission errors do not arrive here. See `denied-subscriptions.ts`.
      callback: (error, message) => {
        if (error === null) this.gate.receive(toReceivedMessage(message as MsgImpl), handle);
      },
    });
    const drain = (): void => {
      // If the connection is lost, there is nothing left to drain.
      if (!native.isClosed()) native.drain().catch(() => {});
    };
    return { close: () => native.unsubscribe(), drain };
  }

  request(...parameters: Parameters<Bus['request']>): Cancellable {
    return this.mux.request(...parameters);
  }

  serve(definition: ServiceDefinition): Subscription {
    return startService(this, uniqueToken(), definition);
  }

  createInbox(): string {
    return `${this.options.inboxPrefix ?? inboxPrefixDefault}.${uniqueToken()}`;
  }

  nowMs(): number {
    return performance.timeOrigin + performance.now();
  }

  flush(): void {
    this.protocol.flushPending();
  }

  ping(done: () => void): void {
    const finish = (): void => {
      if (this.pings.delete(finish)) this.gate.run(done, undefined);
    };
    this.pings.add(finish);
    if (this.connected) this.connection.flush().then(finish, finish);
    else queueMicrotask(finish);
  }

  sendPongs(): void {
    if (this.connected) this.protocol.processPing();
  }

  onConnectionChange(handle: (connected: boolean) => void): void {
    this.listeners.push(handle);
  }

  async close(): Promise<void> {
    if (this.closing) return;
    const wasConnected = this.connected;
    this.closing = true;
    for (const probe of this.probes) void probe.close();
    if (wasConnected) await flushWithin(this.connection, closeFlushMs);
    await this.connection.close();
    this.mux.disconnected();
  }

  private async watchStatus(): Promise<void> {
    for await (const status of this.connection.status()) {
      if (status.type === Events.Disconnect) this.announce(false);
      if (status.type === Events.Reconnect) this.announce(true);
      if (status.type === Events.LDM) void moveToAnotherServer(this.protocol);
      if (status.type === Events.Error) this.acceptError(status);
    }
  }

  private acceptError({ data, permissionContext: denied }: Status): void {
    if (denied === undefined) this.options.onError?.(String(data));
    if (denied?.operation !== 'publish') return;
    this.options.onError?.(describeViolation('publish', denied.subject));
    this.mux.notAllowed(denied.subject);
  }

  private announce(connected: boolean): void {
    if (this.announced === connected) return;
    this.announced = connected;
    this.problem = null;
    this.isLoginRejected = false;
    if (!connected) this.mux.disconnected();
    // The library never settles the pings of a closed connection.
    for (const finish of [...this.pings]) finish();
    if (!this.closing)
      this.options.onConnection?.(connected ? null : 'The connection to NATS is lost.');
    for (const listener of this.listeners) this.gate.run(listener, connected);
  }
}

const describeViolation = (operation: 'publish' | 'subscription', subject: string): string =>
  `permissions violation: ${operation} to ${subject}`;

/** Bypasses the library's header parser, whose time is quadratic in the number of headers. */
function toReceivedMessage(native: MsgImpl): ReceivedMessage {
  const { subject, data: payload, reply, _msg, _rdata } = native;
  const headerBlock = _msg.hdr > 0 ? _rdata.subarray(0, _msg.hdr) : null;
  return new ReceivedMessage({ subject, payload, reply: reply || null }, headerBlock);
}

async function flushWithin(connection: NatsConnection, limitMs: number): Promise<void> {
  await Promise.race([connection.flush().catch(() => {}), sleep(limitMs, null, { ref: false })]);
}
