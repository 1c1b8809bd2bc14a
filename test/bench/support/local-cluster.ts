/**
 * A cluster that `cairn up` runs with default settings, for benchmarks that measure the commands
 * which manage it. Its NATS server also has a monitoring port, and can be placed behind a proxy
 * that delays every connection.
 */
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Client, connect } from '@cairn/client';
import { cairn, cairnProgram } from '../../support/command.ts';
import { findNatsServer } from '../../support/nats-server.ts';
import { freePorts } from '../../support/ports.ts';
import { type ProxyProcess, startProxyProcess } from '../../support/tcp-proxy-process.ts';
import { until } from '../../support/until.ts';
import { makeFolder } from './folder.ts';

export interface LocalClusterPlan {
  readonly folder: string;
  readonly orderers: number;
  readonly channels: readonly string[];
  /** From any orderer or client to any other and back, which passes the proxy four times. */
  readonly roundTripMs?: number;
}

interface OrdererEntry {
  readonly name: string;
  readonly pid: number;
  readonly http: string;
}

export interface LocalCluster {
  /** The working directory of commands, which holds `.cairn` and `channels`. */
  readonly project: string;
  readonly directory: string;
  /** Runs a command and returns its output. Throws if the command fails. */
  run(...words: string[]): Promise<string>;
  connect(): Promise<Client>;
  orderers(): readonly OrdererEntry[];
  /** Reads a monitoring endpoint of the NATS server, such as `varz`. */
  monitor<Reply>(path: string): Promise<Reply>;
}

const COMMAND_TIMEOUT_MS = 900_000;

export async function withLocalCluster<Result>(
  { folder, orderers, channels, roundTripMs = 0 }: LocalClusterPlan,
  work: (cluster: LocalCluster) => Promise<Result>,
): Promise<Result> {
  const { path: project, remove } = makeFolder(folder);
  const [natsPort, hiddenPort, monitorPort] = (await freePorts(3)) as [number, number, number];
  const server = join(project, 'nats-server');
  const ports = `--port ${roundTripMs > 0 ? hiddenPort : natsPort} --http_port ${monitorPort}`;
  writeFileSync(server, `#!/bin/sh\nexec '${findNatsServer()}' "$@" ${ports}\n`, { mode: 0o755 });
  mkdirSync(join(project, 'channels'));
  for (const name of channels) {
    writeFileSync(join(project, 'channels', `${name}.yaml`), `channel: ${name}\n`);
  }
  const cluster = clusterIn(project, server, natsPort, monitorPort);
  const stop = () =>
    spawnSync(process.execPath, [cairnProgram, 'down', '--dir', cluster.directory]);
  process.on('exit', stop);
  let proxy: ProxyProcess | undefined;
  // `cairn up` requires its NATS port to be free, so the proxy starts after the server.
  const startProxy = async (): Promise<void> => {
    await until('NATS is running', () => cluster.monitor('varz').catch(() => null), 60_000);
    proxy = await startProxyProcess(`nats://127.0.0.1:${hiddenPort}`, roundTripMs / 4, natsPort);
  };
  try {
    const options = `--orderers ${orderers} --nats-port ${natsPort} --http-port 0 --operations-port 0`;
    const up = cluster.run('up', '--detach', ...options.split(' '));
    await Promise.all([up, roundTripMs > 0 && startProxy()]);
    return await work(cluster);
  } finally {
    process.off('exit', stop);
    stop();
    await proxy?.close();
    await remove();
  }
}

function clusterIn(
  project: string,
  server: string,
  natsPort: number,
  monitorPort: number,
): LocalCluster {
  const directory = join(project, '.cairn');
  const environment = { NATS_SERVER_BIN: server };
  const options = { directory: project, environment, timeoutMs: COMMAND_TIMEOUT_MS };
  const credentials = join(directory, 'keys', 'client.nk');
  return {
    project,
    directory,
    async run(...words) {
      const { exitCode, stdout, stderr } = await cairn([...words, '--dir', directory], options);
      if (exitCode === 0) return stdout;
      throw new Error(
        `cairn ${words[0]} exited with ${exitCode}: ${(stdout + stderr).slice(-2_000)}`,
      );
    },
    connect: () => connect({ servers: [`nats://127.0.0.1:${natsPort}`], credentials }),
    orderers: () => JSON.parse(readFileSync(join(directory, 'cluster.json'), 'utf8')).orderers,
    async monitor<Reply>(path: string) {
      return (await (await fetch(`http://127.0.0.1:${monitorPort}/${path}`)).json()) as Reply;
    },
  };
}
