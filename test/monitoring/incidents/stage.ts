/**
 * A cluster under light load in which a test can stage an incident. The processes, NATS and the
 * data files are real. Only the free space and the speed of disks and links are simulated.
 */
import { execFileSync } from 'node:child_process';
import { renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ClusterOptions, makeCluster } from '../../support/cluster.ts';
import { cairnHere } from '../../support/command.ts';
import { startTcpProxy } from '../../support/tcp-proxy.ts';
import { until } from '../../support/until.ts';

export const MIB = 2 ** 20;
const LOAD_PERIOD_MS = 250;
const stallingDisk = fileURLToPath(new URL('../../support/stalling-disk.c', import.meta.url));

/** Preloaded: the file system has as many free bytes as the file named by FREE_FILE specifies. */
const smallDisk = `
  const fs = require('node:fs');
  const { statfsSync } = fs;
  fs.statfsSync = (path) => {
    const space = statfsSync(path);
    const bytes = Number(fs.readFileSync(process.env.FREE_FILE, 'utf8'));
    return Object.assign(space, { bavail: Math.floor(bytes / space.bsize) });
  };
  require('node:module').syncBuiltinESMExports();
`;

export interface StageOptions extends ClusterOptions {
  readonly environment?: NodeJS.ProcessEnv;
}

export type Stage = Awaited<ReturnType<typeof startStage>>;

/** `defer` registers a cleanup. The caller runs the cleanups in reverse order. */
export async function startStage(options: StageOptions, defer: (cleanup: () => unknown) => void) {
  const cluster = await makeCluster({ orderers: 3, users: ['billing'], ...options });
  defer(() => cluster.close());
  const path = (name: string): string => join(cluster.directory, name);
  execFileSync('gcc', ['-shared', '-fPIC', '-o', path('stall.so'), stallingDisk, '-ldl']);
  writeFileSync(path('small-disk.cjs'), smallDisk);

  function setFreeBytes(name: string, bytes: number): void {
    writeFileSync(path('free.tmp'), `${bytes}`);
    renameSync(path('free.tmp'), path(`${name}.free`));
  }

  const start = (name: string, environment: NodeJS.ProcessEnv = {}) =>
    cluster.start(name, {
      LD_PRELOAD: path('stall.so'),
      STALL_FILE: path(`${name}.stall`),
      NODE_OPTIONS: `--require "${path('small-disk.cjs')}"`,
      FREE_FILE: path(`${name}.free`),
      ...options.environment,
      ...environment,
    });

  /** Calls `work` periodically. Its failures are part of the incident. */
  function repeat(periodMs: number, work: () => Promise<unknown>): void {
    const timer = setInterval(() => work().catch(() => {}), periodMs);
    defer(() => clearInterval(timer));
  }

  async function proxyTo(url: string) {
    const proxy = await startTcpProxy(url);
    defer(() => proxy.close());
    return proxy;
  }

  for (const name of cluster.names) setFreeBytes(name, 80_000 * MIB);
  await cluster.startNats();
  await Promise.all(cluster.names.map((name) => start(name)));
  await cluster.found();
  const leader = await cluster.waitForLeader();
  const [observer, follower] = cluster.names.filter((name) => name !== leader) as [string, string];
  const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
  const { block } = await channel.submit('first');
  const scrapeProxies = await Promise.all(
    cluster.names.map((name) => proxyTo(cluster.place(name).operations)),
  );

  return {
    ...{ cluster, channel, leader, follower, start, repeat, proxyTo, setFreeBytes, defer },
    /** A follower that no incident singles out. */
    observer,
    /** Prometheus reaches each orderer through its proxy, in the order of `cluster.names`. */
    scrapeProxies,
    /** On a saturated machine, a restarted orderer can need longer than `waitForHeight` allows. */
    async waitForCatchUp(name: string): Promise<void> {
      const height = await channel.height();
      const sample = 'cairn_ledger_height{channel="mychannel"}';
      const isDone = async () => ((await cluster.metrics(name))?.get(sample) ?? 0) >= height;
      await until(`${name} has caught up`, isDone, 60_000);
    },
    startLoad(): void {
      repeat(LOAD_PERIOD_MS, () => channel.submit('payment', { timeoutMs: 2_000 }));
      repeat(2 * LOAD_PERIOD_MS, () => channel.block(block, { timeoutMs: 2_000 }));
    },
    slowDisk(name: string, syncMs: number): void {
      writeFileSync(path(`${name}.stall`), '');
      repeat(syncMs, async () => {
        rmSync(path(`${name}.stall`));
        await sleep(40);
        writeFileSync(path(`${name}.stall`), '');
      });
    },
    async cairn(...words: string[]): Promise<void> {
      const where = ['-c', 'mychannel', '--dir', cluster.directory];
      const { exitCode, stderr } = await cairnHere([...words, ...where]);
      if (exitCode !== 0) throw new Error(`cairn ${words.join(' ')} failed: ${stderr}`);
    },
  };
}
