/**
 * Exports a busy channel in adjacent time windows, while the clocks of the orderers and the exporter
 * differ and the leader keeps changing.
 */
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { expect, test } from 'vitest';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const WINDOWS = 12;
const SKEW_MS_MAX = 2_000;

async function collect(blocks: AsyncIterable<VerifiedBlock>): Promise<VerifiedBlock[]> {
  const all: VerifiedBlock[] = [];
  for await (const block of blocks) all.push(block);
  return all;
}

async function exportWindows(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 3 });
  const { world, broker } = cluster;
  const sleep = (delayMs: number) => new Promise<void>((done) => world.after(delayMs, done));
  const skewMs = () => world.random.below(2 * SKEW_MS_MAX) - SKEW_MS_MAX;
  const skewClocks = () => {
    for (const { name } of cluster.nodes) cluster.clockAheadMs.set(name, skewMs());
  };
  const open = (name: string): ChannelClient =>
    simulatedClient(cluster, broker.connect({ name })).channel('mychannel');
  skewClocks();
  cluster.start();
  cluster.awaitLeader();
  const [writer, reader] = [open('writer'), open('exporter')];

  let isRunning = true;
  const write = async () => {
    while (isRunning) {
      await writer.submit('payment', { timeoutMs: 60_000 });
      await sleep(world.random.below(200));
    }
  };
  const changeLeaders = async () => {
    while (isRunning) {
      await sleep(1_000 + world.random.below(2_000));
      const name = cluster.leader()?.name;
      if (name === undefined) continue;
      cluster.kill(name);
      skewClocks();
      await sleep(1_000);
      cluster.start(name);
    }
  };

  /** Each window is read repeatedly until it is complete. */
  const byWindow: VerifiedBlock[] = [];
  /** Each window is read once. The next read starts after the last exported block. */
  const byPosition: VerifiedBlock[] = [];
  let lateBlocks = 0;
  const run = async () => {
    let since = 0;
    for (let window = 0; window < WINDOWS; window++) {
      await sleep(world.random.below(800));
      const until = Math.max(since, Math.floor(cluster.wallMs) + skewMs() / 4);
      const from = byPosition.at(-1) ?? 'oldest';
      byPosition.push(...(await collect(reader.blocks({ from, until }))));
      let firstCount: number | undefined;
      for (; ; await sleep(200)) {
        const range = reader.blocks({ since, until });
        const blocks = await collect(range);
        firstCount ??= blocks.length;
        if (!range.complete) continue;
        byWindow.push(...blocks);
        lateBlocks += blocks.length - firstCount;
        break;
      }
      since = until;
    }
    const from = byPosition.at(-1) ?? 'oldest';
    byPosition.push(...(await collect(reader.blocks({ from, until: since }))));
    isRunning = false;
    return since;
  };
  const [endMs] = await settle(cluster, Promise.all([run(), write(), write(), changeLeaders()]));
  const all = await settle(cluster, collect(reader.blocks()));
  const expected = all.filter(({ timestampMs }) => timestampMs < endMs);
  return { expected, byWindow, byPosition, lateBlocks };
}

test('adjacent time windows neither miss nor repeat a block', async () => {
  const numbersOf = (blocks: readonly VerifiedBlock[]) => blocks.map(({ number }) => number);
  let late = 0;
  for (let seed = 1; seed <= 6; seed++) {
    const { expected, byWindow, byPosition, lateBlocks } = await exportWindows(seed);
    expect(new Set(expected.map(({ term }) => term)).size, `seed ${seed}`).toBeGreaterThan(2);
    expect(numbersOf(byWindow), `seed ${seed}`).toEqual(numbersOf(expected));
    expect(numbersOf(byPosition), `seed ${seed}`).toEqual(numbersOf(expected));
    late += lateBlocks;
  }
  // An exporter that ignored `complete` would have missed these blocks.
  expect(late).toBeGreaterThan(0);
}, 300_000);
