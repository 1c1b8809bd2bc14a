/** Tests that the cost of starting a channel does not grow with the number of channels. */
import { expect, test, vi } from 'vitest';
import { MemoryCluster } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

/** Returns a stopped cluster in which every channel has a block. */
async function createStoppedCluster(count: number, orderers = 3) {
  const channels = Array.from({ length: count }, (_, at) => `tenant${at}`);
  const cluster = new MemoryCluster({ seed: 1, orderers, channels });
  const submitToAll = async (): Promise<void> => {
    const client = simulatedClient(cluster, cluster.broker.connect({ name: 'application' }));
    await settle(cluster, Promise.all(channels.map((name) => client.channel(name).submit('x'))));
    await settle(cluster, client.close());
  };
  cluster.start();
  for (const name of channels) cluster.awaitLeader(name);
  await submitToAll();
  cluster.world.runFor(300);
  for (const { name } of cluster.nodes) cluster.kill(name);
  return { cluster, submitToAll };
}

test('a restart with a new client waiting on every channel costs the same per channel', async () => {
  const countMessagesPerChannel = async (count: number): Promise<number> => {
    const { cluster, submitToAll } = await createStoppedCluster(count);
    let messages = 0;
    cluster.delayMsOf = () => {
      messages += 1;
      return 0;
    };
    cluster.start();
    await submitToAll();
    return messages / count;
  };
  expect(await countMessagesPerChannel(24)).toBeLessThan(1.5 * (await countMessagesPerChannel(6)));
});

test('a channel without a leader requests signatures once per second', async () => {
  const { cluster } = await createStoppedCluster(1);
  cluster.start('orderer1');
  cluster.world.runFor(10_000);
  const { counts } = cluster.node('orderer1').orderer!.traffic;
  const { frames } = counts.find(({ kind, direction }) => kind === 'heads' && direction === 'out')!;
  expect(frames / 2).toBeGreaterThanOrEqual(9);
  expect(frames / 2).toBeLessThan(15);
});

test('an orderer replies to the pings of both connections during any long pass over its channels', async () => {
  const { cluster } = await createStoppedCluster(4, 1);
  const { world, broker } = cluster;
  const clock = world.clockOf(() => true);
  let busyMs = 0;
  let stepMs = 600;
  const monotonicMs = () => {
    busyMs += stepMs;
    return clock.monotonicMs() + busyMs;
  };
  vi.spyOn(world, 'clockOf').mockReturnValue({ ...clock, monotonicMs });
  const sendPongs = vi.fn();
  const connect = broker.connect.bind(broker);
  broker.connect = (options) => Object.assign(connect(options), { sendPongs });
  cluster.hasMemberBus = true;
  cluster.start();
  expect(sendPongs.mock.calls.length, 'while opening').toBeGreaterThanOrEqual(2 * 4);
  expect(new Set(sendPongs.mock.contexts).size).toBe(2);

  stepMs = 0;
  world.runFor(5_000);
  sendPongs.mockClear();
  world.runFor(20_000);
  expect(sendPongs, 'while the event loop runs').not.toHaveBeenCalled();

  busyMs += 600;
  cluster
    .node('orderer1')
    .orderer!.channel('tenant0')!
    .checkQuorum(() => {});
  world.runFor(0);
  expect(sendPongs, 'in a turn').toHaveBeenCalledTimes(2);
});
