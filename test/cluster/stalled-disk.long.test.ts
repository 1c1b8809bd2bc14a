/** Stalls or slows down disks with a preloaded library that delays every sync. */

import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { hasProgram } from '../support/programs.ts';

const SIGKILLED = 128 + 9;
const source = fileURLToPath(new URL('../support/stalling-disk.c', import.meta.url));
const hasCompiler = hasProgram('gcc');

describe.skipIf(!hasCompiler || process.platform !== 'linux')('a disk', () => {
  let cluster: TestCluster;
  const stallFile = (name: string) => join(cluster.directory, `${name}.stall`);

  beforeEach(async () => {
    cluster = await makeCluster({ orderers: 3 });
    const library = join(cluster.directory, 'stalling-disk.so');
    const built = spawnSync('gcc', ['-shared', '-fPIC', '-o', library, source, '-ldl'], {
      timeout: 60_000,
    });
    expect(built.stderr.toString()).toBe('');
    await cluster.startNats();
    const start = (name: string) =>
      cluster.start(name, { LD_PRELOAD: library, STALL_FILE: stallFile(name) });
    await Promise.all(cluster.names.map(start));
    await cluster.found();
    await cluster.waitForLeader();
  });

  afterEach(() => cluster?.close());

  test('that stalls pauses ordering briefly, and makes the affected orderer exit', async () => {
    const leader = await cluster.waitForLeader();
    const channel = (await cluster.sdk()).channel('mychannel');
    await channel.submit('before');
    writeFileSync(stallFile(leader), '');
    const stalledMs = performance.now();
    const gaps: number[] = [];
    for (let lastMs = stalledMs; performance.now() - stalledMs < 20_000; ) {
      await channel.submit('meanwhile', { timeoutMs: 60_000 });
      gaps.push(performance.now() - lastMs);
      lastMs = performance.now();
      await sleep(20);
    }
    const gapMs = Math.round(Math.max(...gaps));
    process.stdout.write(`longest time without a commit: ${gapMs} ms\n`);
    expect(gapMs).toBeLessThan(8_000);
    expect(await cluster.leader()).not.toBe(leader);
    expect(cluster.isRunning(leader)).toBe(true);
    expect(await cluster.process(leader).ended).toBe(SIGKILLED);
    expect(performance.now() - stalledMs).toBeLessThan(60_000);
    const { msg } = cluster.log(leader).findLast(({ level }) => level >= 50)!;
    expect(msg).toContain('A write did not reach the disk within 30000 ms');
    rmSync(stallFile(leader));
    await cluster.start(leader);
    await channel.submit('after');
  }, 120_000);

  const slowDown = (name: string, syncMs: number) => writeFileSync(stallFile(name), `${syncMs}`);

  /** Submits one transaction at a time, and returns the median latency. */
  async function write(durationMs: number): Promise<number> {
    const channel = (await cluster.sdk()).channel('mychannel');
    const latenciesMs: number[] = [];
    for (const startMs = performance.now(); performance.now() - startMs < durationMs; ) {
      const sentMs = performance.now();
      await channel.submit('payment', { timeoutMs: 80_000 });
      latenciesMs.push(performance.now() - sentMs);
      await sleep(50);
    }
    return latenciesMs.sort((one, other) => one - other)[latenciesMs.length >> 1]!;
  }

  test('that is slow makes its leader hand over', async () => {
    const leader = await cluster.waitForLeader();
    const normalMs = await write(3_000);
    slowDown(leader, 700);
    await write(15_000);
    const afterMs = await write(3_000);
    process.stdout.write(
      `median latency: ${normalMs.toFixed(1)} ms, then ${afterMs.toFixed(1)} ms\n`,
    );
    expect(await cluster.leader()).not.toBe(leader);
    expect(afterMs).toBeLessThan(700);
  });

  test.for([1_500, 3_000])(
    'with syncs of %i ms keeps a channel without a spare committing, and takes part in its election',
    { timeout: 180_000 },
    async (syncMs) => {
      const leader = await cluster.waitForLeader();
      const [down = '', other = ''] = cluster.names.filter((name) => name !== leader);
      await cluster.kill(down);
      slowDown(leader, syncMs);
      await write(12_000);
      expect(await cluster.leader()).toBe(leader);
      await cluster.kill(other);
      await expect.poll(() => cluster.leader()).toBeNull();
      await cluster.start(other);
      await write(1);
    },
  );
});
