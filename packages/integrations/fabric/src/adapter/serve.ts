/** Runs an adapter with its listeners for peers, administrators and Prometheus. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import type { Server } from 'node:http';
import type { AddressInfo, Server as NetServer } from 'node:net';
import type { OperationsAddress, RunningServer } from '@cairn/http';
import { Rejected } from '../errors.ts';
import { Adapter, type AdapterOptions, ChannelExists } from './adapter.ts';
import { broadcast } from './broadcast.ts';
import { deliver } from './deliver.ts';
import { createGrpcServer, type TlsCredentials } from './grpc.ts';
import { logFailure } from './log.ts';
import { Metrics } from './metrics.ts';
import { createParticipationServer } from './participation.ts';

type Address = Pick<OperationsAddress, 'host' | 'port'>;

export interface ServeOptions extends AdapterOptions {
  /** The config blocks of the channels to join. Channels that are already joined are skipped. */
  readonly join: readonly { readonly path: string; readonly bytes: Buffer }[];
  readonly listen: Address;
  readonly tls: TlsCredentials;
  /** The listener for `osnadmin`, and the CAs that issue administrators' certificates. */
  readonly admin: (Address & { readonly clientAuthorities: readonly Buffer[] }) | null;
  /** The plain HTTP listener for `/metrics` and `/healthz`. */
  readonly operations: OperationsAddress | null;
  /** The expiration times of the adapter's certificates, in Unix milliseconds. */
  readonly expiresMs: { readonly tls: number; readonly signing: number };
}

export interface RunningAdapter {
  readonly adapter: Adapter;
  readonly port: number;
  readonly adminPort: number | null;
  readonly operationsPort: number | null;
  close(): Promise<void>;
}

/**
 * Builds the `/healthz` response in Fabric's format, plus a `failing` list of channel names. A channel
 * without a leader is listed under `waiting`, and does not fail the check: every adapter would fail
 * together, and peers could no longer fetch the stored blocks.
 */
function healthOf(adapter: Adapter): Response {
  const failed: { component: string; reason: string }[] = [];
  const waiting: typeof failed = [];
  for (const [component, { problem: reason, isServing, authorProblem }] of adapter.channels) {
    if (reason === null) continue;
    (isServing && authorProblem === null ? waiting : failed).push({ component, reason });
  }
  for (const [component, reason] of adapter.lost) failed.push({ component, reason });
  const isHealthy = failed.length === 0;
  const health = {
    status: isHealthy ? 'OK' : 'Service Unavailable',
    time: new Date().toISOString(),
    ...(!isHealthy && { failed_checks: failed }),
    failing: failed.map(({ component }) => component),
    ...(waiting.length > 0 && { waiting }),
  };
  const headers = { 'Content-Type': 'application/json' };
  return new Response(`${JSON.stringify(health)}\n`, { status: isHealthy ? 200 : 503, headers });
}

async function metricsOf(adapter: Adapter, metrics: Metrics): Promise<Response> {
  metrics.reset('ledger_blockchain_height', 'front_channel_is_serving', 'front_channel_is_working');
  for (const [channel, { height, isServing, ledger, problem }] of adapter.channels) {
    metrics.add('ledger_blockchain_height', { channel }, height);
    metrics.add('front_channel_is_serving', { channel, ledger }, Number(isServing));
    metrics.add('front_channel_is_working', { channel }, Number(problem === null));
  }
  for (const channel of adapter.lost.keys())
    metrics.add('front_channel_is_working', { channel }, 0);
  const headers = { 'Content-Type': 'text/plain; version=0.0.4' };
  return new Response(await metrics.text(), { headers });
}

/**
 * Uses the same guarded HTTP server as an orderer. Clients that know the adapter by a name in its
 * TLS certificate need no further configuration.
 */
async function startOperations(
  address: OperationsAddress,
  cert: Buffer,
  adapter: Adapter,
  metrics: Metrics,
) {
  // Loaded on demand, because the other Fabric commands do not need an HTTP server.
  const { serveOperations } = await import('@cairn/http');
  const certified = new X509Certificate(cert).subjectAltName?.match(/(?<=DNS:)[^,]+/g) ?? [];
  const hosts = [...certified, ...(address.hosts ?? [])];
  return await serveOperations({ ...address, hosts }, async (path) => {
    if (path === '/metrics') return await metricsOf(adapter, metrics);
    return path === '/healthz' ? healthOf(adapter) : new Response(null, { status: 404 });
  });
}

export async function serveAdapter(options: ServeOptions): Promise<RunningAdapter> {
  const { tls, admin, operations, signer, logOf } = options;
  const log = logOf(null);
  const metrics = await Metrics.create();
  for (const [certificate, expiresMs] of Object.entries(options.expiresMs)) {
    metrics.add('front_certificate_expire_timestamp_seconds', { certificate }, expiresMs / 1000);
  }
  const adapter = new Adapter(options);
  const { channels, lost } = adapter;
  const onError = (error: unknown): void => logFailure(log, error);
  const onHandshakeError = (reason: string, address: string | undefined): void => {
    log.warn({ address, reason }, 'TLS handshake failed');
  };
  const needsCertificates = tls.clientAuthorities !== undefined;
  const channelAuthorities = (): string => {
    const all = [...channels.values()].flatMap((each) => each.configuration?.tlsAuthorities ?? []);
    return all.map(({ raw }) => new X509Certificate(raw)).join('');
  };
  const service = { channels, lost, signer, needsCertificates, metrics, log };
  const methods = {
    '/orderer.AtomicBroadcast/Broadcast': broadcast.bind(null, service),
    '/orderer.AtomicBroadcast/Deliver': deliver.bind(null, service),
  };
  const stop = new AbortController();
  const { signal } = stop;
  const listen = async (server: NetServer, { host, port }: Address): Promise<number> => {
    server.listen(port, host);
    await once(server, 'listening').catch((error: Error) => {
      throw new Rejected(`Cannot listen on ${host}:${port}: ${error.message}.`);
    });
    signal.addEventListener('abort', () => {
      server.close();
      if ('closeAllConnections' in server) (server as Server).closeAllConnections();
    });
    return (server.address() as AddressInfo).port;
  };
  let operationsServer: RunningServer | null = null;
  const close = async (): Promise<void> => {
    adapter.close();
    stop.abort();
    await operationsServer?.close();
  };
  try {
    const hooks = { channelAuthorities, onError, onHandshakeError, signal };
    const port = await listen(createGrpcServer(tls, methods, hooks), options.listen);
    adapter.open();
    for (const { path, bytes } of options.join) {
      await adapter.join(bytes).catch((error: unknown) => {
        if (error instanceof ChannelExists) return;
        if (error instanceof Rejected) error.message = `Cannot join ${path}: ${error.message}`;
        throw error;
      });
    }
    const participation =
      admin && createParticipationServer({ ...tls, ...admin }, adapter, onError);
    const adminPort = participation && (await listen(participation, admin));
    operationsServer =
      operations && (await startOperations(operations, tls.cert, adapter, metrics));
    return { adapter, port, close, adminPort, operationsPort: operationsServer?.port ?? null };
  } catch (error) {
    await close();
    throw error;
  }
}
