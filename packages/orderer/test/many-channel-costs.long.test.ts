/** Guards the fixed cost of a block on 32 busy channels, and the latency of their certificates. */
import { expect, test, vi } from 'vitest';
import { PAUSE_MS_MAX } from '../src/resources/batch-pause.ts';
import { MeteredCluster } from './support/block-costs.ts';
import { subjects } from './support/memory-cluster.ts';
import { settle, simulatedClient } from './support/simulated-client.ts';

const BLOCK_INTERVAL_MS = 50;

/** Returns a cluster whose channels each get 20 blocks per second, until `stop` is called. */
function startBusyChannels() {
  const cluster = new MeteredCluster(32);
  let timer: { cancel(): void };
  const submitToAll = (): void => {
    for (const name of cluster.names) cluster.submit(name);
    timer = cluster.world.after(BLOCK_INTERVAL_MS, submitToAll);
  };
  submitToAll();
  // The signing pace adapts during this time.
  cluster.world.runFor(2_000);
  return { cluster, stop: () => timer.cancel() };
}

/** Returns the time from a submission until its proof arrives. */
function timeCertifiedReceipt(cluster: MeteredCluster, channel: string): number {
  const startMs = cluster.world.nowMs;
  const { json } = cluster.call(subjects.submit(channel), 'x');
  const headers = { 'Cairn-Wait-Ms': '5000' };
  const { status } = cluster.call(subjects.fetch(channel), `proof ${json.block}`, headers);
  expect(status).toBe(200);
  return cluster.world.nowMs - startMs;
}

/** Starts a caller that makes one call after another, and returns the growing list of latencies. */
function startCaller(cluster: MeteredCluster, channel: string, afterMs = 0): number[] {
  const { world } = cluster;
  const latenciesMs: number[] = [];
  const call = (): void => {
    const startMs = world.nowMs;
    cluster.submit(channel, () => {
      latenciesMs.push(world.nowMs - startMs);
      call();
    });
  };
  world.after(afterMs, call);
  return latenciesMs;
}

/** Starts two callers that are out of step, as callers in different processes are. */
const startPair = (cluster: MeteredCluster, channel: string): number[][] =>
  [0, 2].map((afterMs) => startCaller(cluster, channel, afterMs));

test('on 32 channels with two callers each, the callers share blocks', () => {
  const cluster = new MeteredCluster(32);
  const callers = cluster.names.flatMap((name) => startPair(cluster, name));
  const costs = cluster.costsOf(() => cluster.world.runFor(300));
  // CPU time is free here, as on a host with spare cores. Without any pause, 2,911 calls complete.
  expect(callers.flat().length).toBeGreaterThan(3_300);
  expect(callers.flat().length / costs.blocks).toBeGreaterThan(1.8);
  expect(costs.commits).toBeLessThan(0.5);
  expect(costs.frames).toBeLessThan(4.6);
});

test.each([
  ['are distant', 40],
  ['have no quorum', 60_000],
])('channels that %s do not hold up the other channels', (_, delayMs) => {
  const cluster = new MeteredCluster(32);
  const [lone, ...others] = cluster.names;
  const [slow, near] = [others.slice(0, 12), others.slice(12)];
  for (const { name } of cluster.nodes) {
    for (const channel of slow.map((each) => cluster.channelOf(name, each))) {
      const receive = channel.receive.bind(channel);
      channel.receive = (message) => void cluster.world.after(delayMs, () => receive(message));
    }
  }
  const slowCallers = slow.flatMap((name) => startPair(cluster, name));
  const nearCallers = near.flatMap((name) => startPair(cluster, name));
  const loneCaller = startCaller(cluster, lone!);
  cluster.world.runFor(300);
  // At worst, four messages take 1.1 ms each, and a write takes 2.1 ms after waiting for another.
  const blockMsMax = 9;
  expect(Math.min(...slowCallers.flat())).toBeGreaterThan(80);
  expect(Math.min(...[loneCaller, ...nearCallers].map(({ length }) => length))).toBeGreaterThan(10);
  expect(Math.max(...nearCallers.flat())).toBeLessThan(2 * blockMsMax + PAUSE_MS_MAX);
  expect(Math.max(...loneCaller)).toBeLessThan(blockMsMax);
});

test('blocks of 32 busy channels share commits, and few of them get a checkpoint', () => {
  const { cluster } = startBusyChannels();
  const costs = cluster.costsOf(() => cluster.world.runFor(1_600));
  expect(costs.commits).toBeLessThan(0.4);
  expect(costs.frames).toBeLessThan(4.6);
  expect(costs.signatures).toBeLessThan(1.45);
});

test('a reader gets its certificate within one short window, while other channels sign rarely', () => {
  const { cluster } = startBusyChannels();
  // Each channel's first reader finds it at the routine pace, and later readers find it expedited.
  const channels = [...cluster.names.slice(0, 8), ...Array<string>(8).fill('tenant0')];
  const timesMs = channels.map((channel) => {
    cluster.world.runFor(37);
    return timeCertifiedReceipt(cluster, channel);
  });
  expect(Math.max(...timesMs)).toBeLessThan(BLOCK_INTERVAL_MS + 20);
});

test("a reader of a channel's last block does not wait for the routine idle delay", () => {
  const { cluster, stop } = startBusyChannels();
  stop();
  cluster.call(subjects.submit('tenant0'), 'the first block of its window');
  expect(timeCertifiedReceipt(cluster, 'tenant0')).toBeLessThan(120);
});

test('a new trusted state covers the acknowledged blocks of a busy channel', async () => {
  const { cluster } = startBusyChannels();
  const client = simulatedClient(cluster, cluster.clientBus);
  for (const name of cluster.names.slice(0, 8)) {
    const { block } = cluster.call(subjects.submit(name), 'x').json;
    cluster.world.runFor(cluster.world.random.below(2 * BLOCK_INTERVAL_MS));
    const channel = client.channel(name);
    const { state } = await settle(cluster, channel.findState());
    const { checkpoint } = await settle(cluster, channel.light({ state }));
    expect(checkpoint?.size).toBeGreaterThan(block);
  }
});

test('a client sends its submissions to 32 channels in one socket write', async () => {
  const cluster = new MeteredCluster(32);
  const client = simulatedClient(cluster, cluster.clientBus);
  const submitToAll = () =>
    settle(cluster, Promise.all(cluster.names.map((name) => client.channel(name).submit('x'))));
  await submitToAll();
  const flush = vi.spyOn(cluster.clientBus, 'flush');
  await submitToAll();
  expect(flush).toHaveBeenCalledTimes(1);
});

test('no member reports a checkpoint that nobody has asked for as late', () => {
  const cluster = new MeteredCluster(32);
  const { world, names, nodes } = cluster;
  const channels = nodes.flatMap(({ orderer }) => orderer!.channels);
  // The rate varies, so that the windows of the voters grow and shrink.
  for (const writesPerStep of [8, 1, 0, 2, 0, 0]) {
    for (let step = 0; step < 40; step++) {
      for (let at = 0; at < writesPerStep; at++) cluster.submit(names[world.random.below(32)]!);
      world.runFor(100);
      expect(channels.flatMap(({ certification }) => certification.delay() ?? [])).toEqual([]);
    }
  }
  expect(channels.filter(({ certification, height }) => certification.height < height)).toEqual([]);
});
