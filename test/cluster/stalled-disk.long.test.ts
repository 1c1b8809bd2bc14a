/**
 * Stalls the leader's disk with a preloaded library that blocks `fdatasync`. Another orderer must
 * take over quickly, and the process must exit after 30 s although its write never finishes.
 */

import { spawnSync } from 'node:child_process';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { hasProgram } from '../support/programs.ts';

const SIGKILLED = 128 + 9;
const source = fileURLToPath(new URL('../support/stalling-disk.c', import.meta.url));
const hasCompiler = hasProgram('gcc');

describe.skipIf(!hasCompiler || process.platform !== 'linux')('a stalled disk', () => {
  let cluster: TestCluster;
  const stallFile = (name: string) => join(cluster.directory, `${name}.stall`);

  beforeAll(async () => {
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

  afterAll(() => cluster?.close());

  test('pauses ordering briefly, and makes the affected orderer exit', async () => {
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
});
