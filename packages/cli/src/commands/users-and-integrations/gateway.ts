/**
 * `cairn gateway`: runs the REST API as a standalone process for any cluster reachable over NATS.
 *
 * The gateway is stateless, so any number can run side by side. SIGTERM and SIGINT close its event
 * streams and stop it. SIGHUP reopens the access log and reloads the certificate.
 */
import { statSync } from 'node:fs';
import { resolve } from 'node:path';
import type { Connection } from '@cairn/cluster';
import { logLevels } from '@cairn/daemon/config';
import type { LocalControls, RunningGateway } from '@cairn/gateway';
import { defaultUsersFileIn } from '@cairn/gateway/settings';
import { variableIn } from '@cairn/platform';
import { version } from '@cairn/platform/version';
import { untilInterrupted, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../../framework/command.ts';
import { withConnection } from '../../framework/connection.ts';
import {
  connectionOptions,
  hostsOption,
  operationsHostOption,
  option,
  setting,
  text,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { urlOf } from '../../terminal/present.ts';

const { json: _, ...connection } = connectionOptions;

const environmentVariable = (name: string) => ({ variables: [`CAIRN_HTTP_${name}`] });

const schema = z.object({
  host: option(
    z.string().min(1).default('127.0.0.1'),
    'Address to listen on',
    environmentVariable('HOST'),
  ),
  port: option(
    wholeNumber(0, 65_535).default(8080),
    'Port to listen on; 0 picks a free port',
    environmentVariable('PORT'),
  ),
  hosts: hostsOption,
  idleTimeoutMs: option(
    wholeNumber(1_000, 3_600_000).default(120_000),
    "Close idle connections after this time; must exceed the load balancer's idle timeout",
    environmentVariable('IDLE_TIMEOUT_MS'),
  ),
  controls: toggle('Let the console stop and start the orderers of the local cluster'),
  usersFile: text(
    'REST API users file, written by "cairn user add --http"; default: the file in --dir, even with --server, or no authentication without a cluster directory',
    environmentVariable('USERS_FILE'),
  ),
  httpsCertFile: text(
    'Serve HTTPS with this certificate chain (PEM file)',
    environmentVariable('TLS_CERT_FILE'),
  ),
  httpsKeyFile: text(
    'Private key for --https-cert-file (PEM file)',
    environmentVariable('TLS_KEY_FILE'),
  ),
  accessLog: text(
    'Log submissions and denied requests to this file, or - for standard output; SIGHUP reopens it',
    { ...environmentVariable('ACCESS_LOG_FILE'), valueName: 'FILE' },
  ),
  accessLogReads: toggle('Also log reads to --access-log', environmentVariable('ACCESS_LOG_READS')),
  operationsHost: operationsHostOption,
  // Released deployments may set CAIRN_OPERATIONS_PORT for an orderer in the same environment.
  operationsPort: option(
    wholeNumber(0, 65_535).optional(),
    'Port for /metrics, /healthz and /livez; 0 picks a free port; default: disabled',
    { variables: ['CAIRN_GATEWAY_OPERATIONS_PORT'] },
  ),
  logLevel: setting(z.enum(logLevels).default('info'), 'Minimum log level'),
  ...connection,
});

type Input = z.output<typeof schema>;

/** The maximum number of concurrent event streams. */
const STREAMS_MAX = 1_000;

async function serve(input: Input, session: Session): Promise<Result> {
  // Imported lazily, so that other commands do not load the HTTP server.
  const [{ AllowedHosts, isLoopback }, { serveGateway }, { createLog }, { tuneEngine }] =
    await Promise.all([
      import('@cairn/http'),
      import('@cairn/gateway'),
      import('@cairn/daemon/log'),
      import('@cairn/daemon/engine'),
    ]);
  tuneEngine();
  const { host, port, idleTimeoutMs, hosts = [], logLevel, controls } = input;
  if (controls && !isLoopback(host)) {
    throw usageError(
      '--controls requires a loopback --host, so that the controls are available only on this machine.',
    );
  }
  const files = { tls: certificateFilesOf(input), accessLog: accessLogOf(input) };
  const processLog = createLog({ name: 'gateway', log: { level: logLevel } });
  const log = processLog.channelLog(null);
  const usersFile = chooseUsersFile(input, session);
  return withConnection(input, session, async (connection) => {
    const { bus, servers, subjects } = connection;
    const options = {
      bus,
      subjects,
      name: 'gateway',
      natsServers: servers,
      orderer: null,
      pinnedIdOf: connection.channelIdOf,
      ...(controls && { local: await localControls(connection) }),
      version,
      streamsMax: STREAMS_MAX,
      log,
      usersFile,
    };
    const listen = { host, port, idleTimeoutMs, setting: '--', hosts: new AllowedHosts(hosts) };
    const gateway = await serveGateway(options, { ...listen, ...files });
    // With nothing to reload, SIGHUP keeps its default effect and stops the process.
    if (files.accessLog || files.tls) process.on('SIGHUP', gateway.reloadFiles);
    try {
      const operations = await startOperations(input, gateway, bus);
      if (operations !== null) {
        const url = urlOf(input.operationsHost, operations.port);
        log.info({ operationsPort: operations.port }, `Serving metrics on ${url}/metrics`);
      }
      const url = urlOf(host, gateway.port, files.tls !== undefined);
      log.info({ host, port: gateway.port }, `Serving the REST API and the console on ${url}`);
      await untilInterrupted(session.signal);
      await operations?.close();
    } finally {
      await gateway.close();
    }
    log.info({}, 'Stopped');
    processLog.flush();
    return {};
  });
}

/** Returns null if the API accepts anonymous requests. */
function chooseUsersFile(input: Input, session: Session): string | null {
  const { dir } = input;
  const usersFile = input.usersFile ?? defaultUsersFileIn(resolve(dir));
  const isSpecified =
    session.typed?.includes('dir') ||
    variableIn(session.terminal.environment, 'CAIRN_DIR') !== undefined;
  if (usersFile !== null || !isSpecified) return usersFile;
  // An empty directory is what a volume that was not mounted looks like.
  const finding = statSync(dir, { throwIfNoEntry: false })?.isDirectory()
    ? `${dir} has neither a cluster nor token files`
    : `There is no directory ${dir}`;
  throw usageError(
    `${finding}, so the gateway cannot determine which tokens to require. Correct --dir or CAIRN_DIR, or pass --users-file. To accept anonymous requests, omit the directory.`,
  );
}

function certificateFilesOf({ httpsCertFile: certFile, httpsKeyFile: keyFile }: Input) {
  if (certFile !== undefined && keyFile !== undefined) return { certFile, keyFile };
  if (certFile === undefined && keyFile === undefined) return undefined;
  throw usageError('HTTPS requires both --https-cert-file and --https-key-file.');
}

function accessLogOf({ accessLog: file, accessLogReads: reads }: Input) {
  if (file === undefined && reads) throw usageError('--access-log-reads requires --access-log.');
  return file === undefined ? undefined : { file, reads };
}

async function startOperations(input: Input, gateway: RunningGateway, bus: Connection['bus']) {
  const { operationsHost: host, operationsPort: port, hosts } = input;
  if (port === undefined) return null;
  const { healthResponse, json, rejectWith, serveOperations } = await import('@cairn/http');
  const { Metrics, metricNames } = await import('@cairn/orderer/metrics');
  const metrics = new Metrics(metricNames.filter((name) => name.startsWith('cairn_http_')));
  metrics.watchHttp(gateway.readings);
  metrics.eventLoopLag.startTimer();
  return serveOperations({ host, port, hosts }, async (path, method) => {
    if (method !== 'GET' && method !== 'HEAD') return rejectWith('METHOD_NOT_ALLOWED');
    if (path === '/livez') return json(200, { live: true });
    if (path === '/healthz') {
      if (!bus.connected) return healthResponse('There is no connection to NATS.');
      const waiting = gateway.waitingChannels();
      return json(200, { healthy: true, problem: null, ...(waiting.length > 0 && { waiting }) });
    }
    if (path !== '/metrics') {
      return rejectWith('NOT_FOUND', { message: 'Not found. Use /livez, /healthz or /metrics.' });
    }
    return new Response(await metrics.text(), { headers: { 'Content-Type': metrics.contentType } });
  });
}

async function localControls({ clusterDir, client }: Connection): Promise<LocalControls> {
  const { ClusterControls } = await import('@cairn/cluster/controls');
  return new ClusterControls(clusterDir, client);
}

export const gatewayCommand = defineCommand({
  name: 'gateway',
  summary: 'Run the REST API as a standalone process',
  examples: {
    'cairn gateway': 'serve the local cluster on http://127.0.0.1:8080, until SIGTERM or Ctrl-C',
    'cairn gateway --server nats://nats1:4222,nats://nats2:4222 --nkey web.nk --user web':
      'serve a remote cluster as the user created by "cairn user add web"',
    'cairn gateway --host 0.0.0.0 --port 80 --hosts ledger.example.com':
      'accept remote clients; list the host names that they use',
  },
  handlesInterrupt: true,
  schema,
  modes: { '--operations-port': ['operationsHost'], '': [] },
  run: serve,
});
