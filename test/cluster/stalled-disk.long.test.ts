/**
 * Stalls or slows down disks with a preloaded library that delays every sync. The simulator's
 * `slow-members` scenarios bound the pauses and latencies, in virtual time.
 */

import { execFileSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';

const SIGKILLED = 128 + 9;
const PATIENCE_MS = 80_000;
const source = fileURLToPath(new URL('../support/stalling-disk.c', import.meta.url));
const canStall = hasProgram('gcc') && process.platform === 'linux';

const clusters: TestCluster[] = [];

async function startStage() {
  const cluster = await makeCluster({ orderers: 3 });
  clusters.push(cluster);
  const stallFile = (name: string) => join(cluster.directory, `${name}.stall`);
  const library = join(cluster.directory, 'stalling-disk.so');
  execFileSync('gcc', ['-shared', '-fPIC', '-o', library, source, '-ldl'], { timeout: 60_000 });
  const start = (name: string) =>
    cluster.start(name, { LD_PRELOAD: library, STALL_FILE: stallFile(name) });
  await cluster.startNats();
  await Promise.all(cluster.names.map(start));
  await cluster.found();
  const channel = (await cluster.sdk()).channel('mychannel');
  return {
    cluster,
    start,
    submit: () => channel.submit('payment', { timeoutMs: PATIENCE_MS }),
    stall: (name: string) => writeFileSync(stallFile(name), ''),
    slowDown: (name: string, syncMs: number) => writeFileSync(stallFile(name), `${syncMs}`),
    repair: (name: string) => rmSync(stallFile(name)),
  };
}

// The tests mostly wait for disks, so they run concurrently, each with its own cluster.
describe.runIf(canStall)('a disk', { concurrent: true, timeout: 180_000 }, () => {
  const stages: Awaited<ReturnType<typeof startStage>>[] = [];

  // One at a time, because starting is CPU-bound and could cause elections in the other clusters.
  beforeAll(async () => {
    while (stages.length < 3) stages.push(await startStage());
  });
  afterAll(() => Promise.all(clusters.map((cluster) => cluster.close())));

  test('that stalls loses its leadership, and later makes its orderer exit', async ({ expect }) => {
    const { cluster, start, submit, stall, repair } = stages.pop()!;
    await submit();
    const { leader } = await cluster.settled();
    stall(leader);
    for (let count = 0; count < 20; count++) await submit();
    expect(await cluster.leader()).not.toBe(leader);
    // Ordering has resumed because of a handover, not because of the exit.
    expect(cluster.isRunning(leader)).toBe(true);
    await until(`${leader} has exited`, () => !cluster.isRunning(leader), 60_000);
    expect(await cluster.process(leader).ended).toBe(SIGKILLED);
    const { msg } = cluster.log(leader).findLast(({ level }) => level >= 50)!;
    expect(msg).toContain('A write did not reach the disk within 30000 ms');
    repair(leader);
    await start(leader);
    await submit();
    await cluster.settled();
  });

  test('that is slow makes its leader hand over', async ({ expect }) => {
    const { cluster, submit, slowDown, stall } = stages.pop()!;
    await submit();
    const { leader } = await cluster.settled();
    slowDown(leader, 700);
    const hasHandedOver = async (): Promise<boolean> => {
      await submit();
      return ![leader, null].includes(await cluster.leader());
    };
    await until('another orderer leads', hasHandedOver, PATIENCE_MS);
    // Commits no longer wait for that disk.
    stall(leader);
    for (let count = 0; count < 20; count++) await submit();
    expect(await cluster.leader()).not.toBe(leader);
    expect(cluster.isRunning(leader)).toBe(true);
  });

  test('with syncs of 3 s keeps a channel without a spare committing, and takes part in its election', async ({
    expect,
  }) => {
    const { cluster, submit, slowDown } = stages.pop()!;
    const { leader } = await cluster.settled();
    const [down = '', other = ''] = cluster.names.filter((name) => name !== leader);
    await cluster.kill(down);
    slowDown(leader, 3_000);
    for (let count = 0; count < 4; count++) await submit();
    expect(await cluster.leader()).toBe(leader);
    await cluster.kill(other);
    await expect.poll(() => cluster.leader()).toBeNull();
    await cluster.start(other);
    await submit();
  });
});
