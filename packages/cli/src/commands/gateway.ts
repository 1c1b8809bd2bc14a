/**
 * `cairn gateway`: the REST API in a process of its own, in front of any cluster that NATS reaches.
 *
 * It keeps nothing on disk, so any number of them can run side by side. SIGTERM and SIGINT end event streams and stop it.
 */
import type { Client } from '@cairn/client';
import type { ClusterDirectory } from '@cairn/cluster';
import type { LocalControls } from '@cairn/gateway';
import { hostNamesSchema } from '@cairn/gateway/settings';
import { logLevels } from '@cairn/orderer/settings';
import { untilInterrupted, usageError } from '@cairn/toolkit';
import { z } from 'zod';
import { defineCommand, type Result, type Session } from '../command.ts';
import { withConnection } from '../connection.ts';
import { connectionOptions, list, option, setting, text, toggle, wholeNumber } from '../options.ts';
import { urlOf } from '../present.ts';
import { cairnVersion } from './version.ts';

const { json: _, ...connection } = connectionOptions;

const variable = (name: string) => ({ variables: [`CAIRN_HTTP_${name}`] });

const schema = z.object({
  host: option(z.string().min(1).default('127.0.0.1'), 'Address to listen on', variable('HOST')),
  port: option(
    wholeNumber(0, 65_535).default(8080),
    'Port to listen on; 0 = any free',
    variable('PORT'),
  ),
  hosts: setting(
    list.pipe(hostNamesSchema).optional(),
    'Host names to answer to, with commas between, besides localhost',
  ),
  idleTimeoutMs: option(
    wholeNumber(1_000, 3_600_000).default(120_000),
    'Time after which idle connections are closed; longer than load balancers keep them',
    variable('IDLE_TIMEOUT_MS'),
  ),
  controls: toggle('Let the console stop and start the orderers of the local cluster'),
  usersFile: text(
    'Users of the REST API, as "cairn user add --http" writes them; default: those of the local cluster, otherwise callers need no token',
    variable('USERS_FILE'),
  ),
  logLevel: setting(z.enum(logLevels).default('info'), 'Least severe log lines to write'),
  ...connection,
});

type Input = z.output<typeof schema>;

/** Event streams served at the same time. */
const STREAMS_MAX = 1_000;

async function serve(input: Input, session: Session): Promise<Result> {
  // Loaded only here: no other command needs an HTTP server.
  const [{ AllowedHosts, Gateway, startServer }, { createLog }] = await Promise.all([
    import('@cairn/gateway'),
    import('@cairn/orderer/log'),
  ]);
  const { host, port, idleTimeoutMs, hosts = [], logLevel, controls } = input;
  if (controls && !/^(127\.|::1$|localhost$)/.test(host)) {
    throw usageError('--controls needs a loopback address, so that only this machine has them.');
  }
  const processLog = createLog({ name: 'gateway', log: { level: logLevel } });
  const log = processLog.channelLog(null);
  return withConnection(input, session, async (connection) => {
    const { bus, servers, subjects, cluster, clusterDir, client } = connection;
    const localFile = cluster === null ? null : clusterDir.httpUsers;
    const gateway = new Gateway({
      ...{ bus, subjects, name: 'gateway', natsServers: servers, orderer: null },
      ...(controls && { local: await localControls(clusterDir, client) }),
      ...{ version: cairnVersion(), streamsMax: STREAMS_MAX, log },
      usersFile: input.usersFile ?? localFile,
    });
    const listen = { host, port, idleTimeoutMs, setting: '--', hosts: new AllowedHosts(hosts) };
    const server = await startServer(gateway.app, listen);
    const { port: bound } = server;
    log.info(
      { host, port: bound },
      `Serving the REST API and the console on ${urlOf(host, bound)}`,
    );
    await untilInterrupted(session.signal);
    gateway.close();
    await server.close();
    log.info({}, 'Stopped');
    processLog.flush();
    return {};
  });
}

async function localControls(clusterDir: ClusterDirectory, client: Client): Promise<LocalControls> {
  const { ClusterControls } = await import('@cairn/cluster/controls');
  return new ClusterControls(clusterDir, client);
}

export const gatewayCommand = defineCommand({
  name: 'gateway',
  summary: 'Serve the REST API in front of a cluster, without an orderer',
  examples: [
    ['cairn gateway', 'for the local cluster, on http://127.0.0.1:8080, until SIGTERM or Ctrl-C'],
    [
      'cairn gateway --server nats://nats1:4222,nats://nats2:4222 --nkey web.nk --user web',
      'for a cluster elsewhere, as the user that "cairn user add web" made',
    ],
    [
      'cairn gateway --host 0.0.0.0 --port 80 --hosts ledger.example.com',
      'for other machines: list the names they use',
    ],
  ],
  handlesInterrupt: true,
  schema,
  run: serve,
});
