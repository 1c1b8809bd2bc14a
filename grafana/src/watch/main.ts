/**
 * npm run watch [-- options]
 *
 * Runs Prometheus and Grafana for the cluster of "npm start" or "cairn up" until you press Ctrl-C.
 * Without Grafana, it serves previews of the dashboards. Set PROMETHEUS_BIN or GRAFANA_BIN if a
 * program is not on the PATH.
 *
 * Both servers listen on 127.0.0.1, and keep their state in the cluster directory. Grafana is
 * read-only, and may download its Prometheus plugin on the first run.
 *
 *   --dir <path>      the cluster directory (default: CAIRN_DIR or ./.cairn)
 *   --port <number>   the Prometheus port on 127.0.0.1 (default: 9090 if it is free; 0: any port)
 *   --replay          stop, kill and restart leaders, check every log line and query, and exit;
 *                     reuses the Prometheus of "npm run watch" if it is running
 *   --channel <name>  the channel for --replay and the dashboard (default: mychannel, or else
 *                     the cluster's first channel)
 *
 * Exit codes: 0 success or Prometheus is already running, 1 a check failed, 2 usage error, 3
 * channel not found, 4 the cluster, Prometheus or the port is unavailable, 130 interrupted.
 */

import { once } from 'node:events';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { makeLoopbackReachable } from '@cairn/platform';
import { startPreview } from '../preview.ts';
import { type ExitCode, exitCodes, WatchError } from './errors.ts';
import { startGrafana } from './grafana.ts';
import {
  chooseChannel,
  type LocalCluster,
  type ReplayOptions,
  readLocalCluster,
  silentOrderers,
} from './local-cluster.ts';
import { ensurePrometheus, findGrafana, grafanaMissing, prometheusMissing } from './programs.ts';
import { startPrometheus } from './prometheus.ts';
import { freePort, runningPrometheus } from './running.ts';
import type { RunningServer } from './server-process.ts';

const INTERVAL_SECONDS = 2;
const PROMETHEUS_PORT = 9090;
const PORT_MAX = 65_535;

const say = (line: string): void => void process.stdout.write(`${line}\n`);

interface Options {
  readonly dir: string;
  readonly port: number | null;
  readonly channel: string | undefined;
  readonly isReplay: boolean;
}

function readOptions(): Options {
  try {
    const { values } = parseArgs({
      options: {
        dir: { type: 'string', default: process.env.CAIRN_DIR || '.cairn' },
        port: { type: 'string' },
        channel: { type: 'string' },
        replay: { type: 'boolean', default: false },
      },
    });
    const { dir, port, channel, replay: isReplay } = values;
    return { dir: resolve(dir), port: port === undefined ? null : portOf(port), channel, isReplay };
  } catch (error) {
    throw new WatchError(
      exitCodes.usage,
      `${messageOf(error)} "npm run watch -- --help" lists the options.`,
    );
  }
}

function portOf(text: string): number {
  const port = Number(text);
  if (/^\d+$/.test(text) && port <= PORT_MAX) return port;
  throw new Error(`--port takes a number from 0 to ${PORT_MAX}, not "${text}".`);
}

const messageOf = (error: unknown): string => (error instanceof Error ? error.message : `${error}`);

async function requireSomebodyUp(cluster: LocalCluster): Promise<void> {
  const silent = await silentOrderers(cluster);
  if (silent.length < cluster.orderers.length) return;
  const sentence = `The cluster in ${cluster.directory} is not running; "npm start" starts it.`;
  throw new WatchError(exitCodes.unavailable, sentence);
}

async function start(cluster: LocalCluster, directory: string, wanted: number | null) {
  const program = ensurePrometheus(process.env, say);
  if (program === null) throw new WatchError(exitCodes.unavailable, prometheusMissing(process.env));
  // Debian's package starts its own Prometheus on the default port.
  const port = await freePort(wanted ?? (await freePort(PROMETHEUS_PORT)) ?? 0);
  if (port === null) {
    const sentence = `Port ${wanted} is taken by another program; --port names another, for example "npm run watch -- --port 9190".`;
    throw new WatchError(exitCodes.unavailable, sentence);
  }
  const { orderers } = cluster;
  return await startPrometheus({
    program,
    directory,
    port,
    orderers,
    intervalSeconds: INTERVAL_SECONDS,
  }).catch((error) => {
    throw new WatchError(exitCodes.unavailable, messageOf(error));
  });
}

/** Returns null, and prints the reason, if Grafana is missing or does not work. */
async function tryGrafana(
  dir: string,
  prometheus: string,
  signal: AbortSignal,
): Promise<RunningServer | null> {
  const installation = findGrafana(process.env);
  if (installation === null) {
    say(grafanaMissing(process.env));
    return null;
  }
  say(`Starting Grafana (${installation.program}). The first start can take a minute.`);
  try {
    const port = await freePort(0);
    if (port === null) throw new Error('No port is free for Grafana');
    return await startGrafana({
      installation,
      directory: join(dir, 'grafana'),
      port,
      prometheus,
      signal,
    });
  } catch (error) {
    if (!signal.aborted) say(`${messageOf(error)}. Set GRAFANA_BIN to use another installation.`);
    return null;
  }
}

/** Prometheus is useful without the previews, whose first installation needs the network. */
async function tryPreview(prometheus: string, channel: string) {
  const preview = await startPreview(prometheus, 0).catch(
    ({ message }: Error) => void say(message),
  );
  if (preview === undefined) return null;
  say('Previews of the dashboards, without Grafana:');
  say(`  ${preview.url}/?dashboard=channel&channel=${channel}`);
  for (const name of ['overview', 'orderer']) say(`  ${preview.url}/?dashboard=${name}`);
  return preview;
}

/** Serves the dashboards until the user presses Ctrl-C. Throws if a server exits. */
async function serveDashboards(
  dir: string,
  prometheus: RunningServer,
  channel: string,
  signal: AbortSignal,
): Promise<void> {
  const { url } = prometheus;
  if (signal.aborted) return;
  const interrupted = once(signal, 'abort').then(() => null);
  const grafana = await tryGrafana(dir, url, signal);
  if (signal.aborted) return await grafana?.stop();
  const preview = grafana === null ? await tryPreview(url, channel) : null;
  if (grafana !== null)
    say(`Dashboard of ${channel}: ${grafana.url}/d/cairn-channel?var-channel=${channel}`);
  say(`Try  ${url}/graph?g0.expr=consensus_etcdraft_is_leader%3E0`);
  say(
    'Then stop the leader in another terminal with "cairn orderer stop NAME", or run the full demonstration: npm run watch -- --replay',
  );
  say('Press Ctrl-C to stop.');
  const exits = [prometheus, grafana].flatMap((server) => server?.ended.then(() => server) ?? []);
  const exited = await Promise.race([interrupted, ...exits]);
  preview?.close();
  await grafana?.stop();
  if (exited === null) return;
  throw new WatchError(
    exitCodes.failed,
    `${exited.name} exited unexpectedly; its log is ${exited.log}.`,
  );
}

function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) {
    process.once(name, () => controller.abort());
  }
  return controller.signal;
}

/** The replay is test code, so it is built and loaded only for --replay. */
async function replay(options: ReplayOptions): Promise<void> {
  const file = new URL('../../../test/dist/monitoring/replay/replay.js', import.meta.url);
  const loaded: { replay: typeof replay } = await import(file.href);
  await loaded.replay(options);
}

async function watch({ dir, port, channel: wanted, isReplay }: Options): Promise<void> {
  const cluster = readLocalCluster(dir);
  await requireSomebodyUp(cluster);
  const channel = await chooseChannel(cluster, wanted);
  const directory = join(dir, 'prometheus');
  const running = await runningPrometheus(directory);
  const signal = interruption();
  const replayOn = (prometheus: string) =>
    replay({ cluster, channel, prometheus, signal, print: say });
  if (running !== null && isReplay) return await replayOn(running);
  if (running !== null) {
    return say(
      `Prometheus of ${dir} is already running: ${running}. Ctrl-C in its terminal stops it.`,
    );
  }
  const prometheus = await start(cluster, directory, port);
  say(`Prometheus of ${dir}: ${prometheus.url}  (scrapes and rules every ${INTERVAL_SECONDS} s)`);
  try {
    await (isReplay ? replayOn(prometheus.url) : serveDashboards(dir, prometheus, channel, signal));
  } finally {
    await prometheus.stop();
  }
}

async function main(): Promise<ExitCode> {
  makeLoopbackReachable();
  await watch(readOptions());
  return exitCodes.done;
}

const BUG_EXIT_CODE = 70;

main().then(
  (exitCode) => {
    process.exitCode = exitCode;
  },
  (error) => {
    const isKnown = error instanceof WatchError;
    process.stderr.write(`${isKnown ? error.message : (error as Error).stack}\n`);
    process.exitCode = isKnown ? error.exitCode : BUG_EXIT_CODE;
  },
);
