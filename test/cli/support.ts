/** A local cluster with its own directory and ports, which exits with the test process. */
import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import {
  type CommandOptions,
  type CommandResult,
  cairn,
  cairnHere,
  cairnProgram,
  environmentWithoutSettings,
} from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { parseMetrics } from '../support/metrics.ts';
import { until } from '../support/until.ts';

/**
 * Runs commands on the cluster in `dir`. `done` requires success, and returns the standard output.
 */
export function commandsIn(dir: string) {
  const here = (...words: readonly string[]) => cairnHere([...words, '--dir', dir]);
  const done = async (...words: readonly string[]): Promise<string> => {
    const { exitCode, stdout, stderr } = await here(...words);
    if (exitCode === 0) return stdout;
    throw new Error(`cairn ${words.join(' ')} ended with ${exitCode}: ${stderr}`);
  };
  /** Starts an orderer that cannot become ready, and waits until it has connected to NATS. */
  const startUnready = async (name: string): Promise<void> => {
    await here('orderer', 'start', name, '--timeout-ms', '1000');
    const { operations } = readClusterJson(dir).orderers.find((each) => each.name === name)!;
    const isConnected = async () => (await fetch(`${operations}/metrics`).catch(() => null))?.ok;
    await until(`${name} has connected`, isConnected, 60_000);
  };
  return { here, done, startUnready };
}

/**
 * Waits until every orderer has indexed at least `height` blocks. The id index is written up to
 * several seconds after the receipts, and a store refuses to prune blocks that are not indexed.
 */
export async function waitUntilIndexed(
  dir: string,
  channel: string,
  height: number,
): Promise<void> {
  for (const { name, operations } of readClusterJson(dir).orderers) {
    const isIndexed = async (): Promise<boolean> => {
      const samples = parseMetrics(await (await fetch(`${operations}/metrics`)).text());
      const read = (metric: string) => Number(samples.get(`${metric}{channel="${channel}"}`));
      return read('cairn_ledger_height') - read('cairn_store_index_lag_blocks') >= height;
    };
    await until(`${name} has indexed ${height} blocks`, isIndexed, 60_000);
  }
}

const readClusterJson = (dir: string): ClusterJson =>
  JSON.parse(readFileSync(join(dir, 'cluster.json'), 'utf8'));

export const anyFreePorts = ['--nats-port', '0', '--http-port', '0', '--operations-port', '0'];

export interface ClusterJson {
  readonly nats: string;
  readonly console: string | null;
  readonly creds: string;
  readonly orderers: readonly {
    readonly name: string;
    readonly pid: number | null;
    readonly http: string;
    readonly operations: string;
    readonly data: string;
    readonly log: string;
  }[];
  readonly channels: readonly string[];
}

export interface LocalCluster {
  readonly dir: string;
  readonly up: GuardedProcess;
  /** Returns the output of `up` so far. */
  output(): string;
  clusterJson(): ClusterJson;
  /** Runs a command on this cluster, in a separate process only if it needs input. */
  run(words: readonly string[], options?: CommandOptions): Promise<CommandResult>;
  close(): Promise<void>;
}

/**
 * Runs `cairn up` in the foreground and waits until it is ready. It exits with the test process.
 */
export async function startLocalCluster(orderers: number): Promise<LocalCluster> {
  const directory: GuardedDirectory = makeGuardedDirectory('cairn-local-', { hasDetached: true });
  const dir = join(directory.path, '.cairn');
  const outputFile = join(directory.path, 'up.log');
  const up = await startGuarded({
    command: process.execPath,
    parameters: [cairnProgram, 'up', '--dir', dir, '--orderers', `${orderers}`, ...anyFreePorts],
    outputFile,
    environment: environmentWithoutSettings(),
  });
  const { output } = up;
  await until('cairn up is ready', () => !up.isRunning() || output().includes('Ready.'), 60_000);
  return {
    dir,
    up,
    output,
    clusterJson: () => readClusterJson(dir),
    run: (words, options = {}) => {
      const start = options.input === undefined ? cairnHere : cairn;
      return start([...words, '--dir', dir], options);
    },
    close: async () => {
      up.signal('SIGTERM');
      await up.ended;
      await directory.remove();
    },
  };
}

export function isAlive(pid: number | null): boolean {
  if (pid === null) return false;
  try {
    process.kill(pid, 0);
    // A zombie also accepts signals, so a signal does not show that a process is alive. Only Linux
    // has /proc, and a slim container has no `ps`.
    const state =
      process.platform === 'linux'
        ? readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)
        : String(spawnSync('ps', ['-o', 'stat=', '-p', `${pid}`]).stdout).trim();
    return /^[^Z]/.test(state ?? '');
  } catch {
    return false;
  }
}
