/**
 * Runs Prometheus for a local cluster, with the configuration and rules in `deploy/prometheus`.
 *
 * Prometheus listens only on loopback.
 */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { dataOf, forgetRunning, rememberRunning } from './running.ts';
import { type RunningServer, startServer } from './server-process.ts';

/** An orderer's entry in `cluster.json`. */
export interface WatchedOrderer {
  readonly name: string;
  /** The URL of the operations listener. */
  readonly operations: string;
  /** Further labels for the scrape target. */
  readonly labels?: Readonly<Record<string, string>>;
}

export interface PrometheusOptions {
  readonly program: string;
  /** The directory for the configuration, data and log. It is created if necessary. */
  readonly directory: string;
  readonly port: number;
  /** The scrape interval and the rule evaluation interval. */
  readonly intervalSeconds: number;
  readonly orderers: readonly WatchedOrderer[];
  /** Further top-level settings for `prometheus.yml`, in YAML. */
  readonly settings?: string;
}

export type RunningPrometheus = RunningServer;

const deployFolder = fileURLToPath(new URL('../../../deploy/prometheus', import.meta.url));
const READY_TIMEOUT_MS = 30_000;

/**
 * Starts Prometheus on `port`, which must be free. If Prometheus does not become ready, throws the
 * error that it logged.
 */
export async function startPrometheus(options: PrometheusOptions): Promise<RunningPrometheus> {
  const { program, directory, port } = options;
  prepare(options);
  const log = join(directory, 'prometheus.log');
  const command = [
    program,
    `--config.file=${join(directory, 'prometheus.yml')}`,
    `--storage.tsdb.path=${dataOf(directory)}`,
    `--web.listen-address=127.0.0.1:${port}`,
    '--storage.tsdb.retention.time=1d',
    '--log.level=warn',
  ];
  const server = await startServer({
    name: 'Prometheus',
    command,
    log,
    port,
    readyPath: '/-/ready',
    readyTimeoutMs: READY_TIMEOUT_MS,
  });
  rememberRunning(directory, server.url);
  return { ...server, stop: () => server.stop().then(() => forgetRunning(directory)) };
}

function prepare({ directory, intervalSeconds, orderers, settings = '' }: PrometheusOptions): void {
  mkdirSync(join(directory, 'targets'), { recursive: true });
  // Prometheus logs an error if a discovery directory is missing.
  mkdirSync(join(directory, 'alertmanagers'), { recursive: true });
  const configuration = readFileSync(join(deployFolder, 'prometheus.yml'), 'utf8')
    .replace(/^( *(?:scrape|evaluation)_interval:) .*$/gm, `$1 ${intervalSeconds}s`)
    .replace(/^( *scrape_timeout:) .*$/m, `$1 ${intervalSeconds}s`);
  writeFileSync(join(directory, 'prometheus.yml'), configuration + settings);
  for (const name of readdirSync(deployFolder).filter((file) => file.endsWith('.rules.yml'))) {
    copyFileSync(join(deployFolder, name), join(directory, name));
  }
  const targets = orderers.map(({ name, operations, labels }) => ({
    targets: [new URL(operations).host],
    labels: { ...labels, instance: name },
  }));
  writeFileSync(join(directory, 'targets', 'cairn.json'), `${JSON.stringify(targets, null, 2)}\n`);
}
