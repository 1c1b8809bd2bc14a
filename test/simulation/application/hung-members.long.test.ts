/** Tests that the client library reads from any member that can answer, whichever others hang. */
import { type ChannelClient, type Client, createClient } from '@cairn/client';
import { utf8Decode } from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import type { Cluster } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import { clockOf } from '../world/node-clock.ts';
import { createRng } from '../world/random.ts';
import { ApplicationRun } from './application-run.ts';

const OUTAGE_START_MS = 5_000;
const MEDIAN_MS_MAX = 250;
const FIRST_READ_MS_MAX = 3_000;
const ID = 'payment-17';

type Read = (channel: ChannelClient, block: number) => Promise<unknown>;

const reads: Record<string, Read> = {
  block: (channel, block) => channel.block(block),
  range: async (channel, block) => {
    const numbers: number[] = [];
    for await (const { number } of channel.blocks({ from: block - 1, to: block }))
      numbers.push(number);
    expect(numbers).toEqual([block - 1, block]);
  },
  stream: async (channel, block) => {
    for await (const { number } of channel.follow({ from: 0 })) if (number === block) return;
  },
  lookup: async (channel, block) => expect(await channel.lookup(ID)).toMatchObject({ block }),
  proof: (channel) => channel.prove(ID),
  'raw proof': (channel, block) => channel.readTree(`proof ${block} 0`),
};

interface Stage {
  readonly cluster: Cluster;
  readonly leader: SimulatedNode;
  readonly followers: readonly SimulatedNode[];
  readonly writer: ChannelClient;
  /** The block that holds the transaction `ID`. */
  readonly block: number;
  /** Connects a client, which runs inside `local` if that is given. */
  connect(local?: SimulatedNode): ChannelClient;
  timeOf(read: Read, channel: ChannelClient): Promise<number>;
}

async function play(seed: number, orderers: number, script: (stage: Stage) => Promise<void>) {
  const run = new ApplicationRun({ seed, profile: 'client', safetyMs: 0 }, { orderers });
  const { cluster, workload } = run;
  const { world, crypto } = cluster;
  const clients: Client[] = [];
  const connect = (local?: SimulatedNode) => {
    const name = `reader${clients.length}`;
    const client = createClient(cluster.connectClient(name), {
      clock: clockOf(world, { rate: 1, wallAheadMs: 0 }, (work) => work()),
      random: createRng(seed, name),
      crypto,
      localOrdererOf: () => local?.name ?? null,
    });
    clients.push(client);
    const channelId = local && writer.channelId!;
    return client.channel(cluster.channels[0]!, { channelId });
  };
  const writer = workload.rival.channel;
  await world.runTask(async () => {
    await run.start([]);
    run.observe([]);
    const { block } = await writer.submit('paid', { id: ID, certified: true });
    await world.sleep(3_000);
    const timeOf = async (read: Read, channel: ChannelClient) => {
      const startMs = world.nowMs;
      await read(channel, block);
      return world.nowMs - startMs;
    };
    const leader = run.leader!;
    const followers = cluster.nodes.filter((node) => node !== leader);
    await script({ cluster, leader, followers, writer, block, connect, timeOf });
    for (const client of clients) await client.close();
  });
  expect(world.stopped).toBe(false);
}

const medianOf = (values: readonly number[]): number =>
  values.toSorted((one, other) => one - other)[values.length >> 1]!;

/** Each outage returns a member that survives it. */
const outages: Record<string, (stage: Stage) => SimulatedNode> = {
  'one follower hangs': ({ leader, followers }) => {
    followers[0]!.pause();
    return leader;
  },
  'all followers hang': ({ leader, followers }) => {
    for (const node of followers) node.pause();
    return leader;
  },
  'all but one follower hang': ({ leader, followers: [survivor, ...others] }) => {
    for (const node of [leader, ...others]) node.pause();
    return survivor!;
  },
  'all but one follower have stopped': ({ leader, followers: [survivor, ...others] }) => {
    for (const node of [leader, ...others]) node.crash();
    return survivor!;
  },
};

describe.each(Object.entries(outages))('if %s', (_, startOutage) => {
  describe.each([
    [1, 3],
    [2, 3],
    [3, 5],
  ])('(seed %i, %i members)', { timeout: 120_000 }, (seed, orderers) => {
    test('connected clients read promptly, also inside an orderer', () =>
      play(seed, orderers, async (stage) => {
        const { cluster, connect, timeOf } = stage;
        const outside = connect();
        await timeOf(reads.range!, outside);
        const inside = connect(startOutage(stage));
        await cluster.world.sleep(OUTAGE_START_MS);
        for (const [name, read] of Object.entries(reads)) {
          for (const channel of [outside, inside]) {
            const timesMs: number[] = [];
            for (let count = 0; count < 5; count++, await cluster.world.sleep(500))
              timesMs.push(await timeOf(read, channel));
            expect(medianOf(timesMs), name).toBeLessThanOrEqual(MEDIAN_MS_MAX);
            expect(Math.max(...timesMs), name).toBeLessThanOrEqual(FIRST_READ_MS_MAX);
          }
        }
      }));

    test('the first read of a new client succeeds in time', () =>
      play(seed, orderers, async (stage) => {
        startOutage(stage);
        await stage.cluster.world.sleep(OUTAGE_START_MS);
        for (const [name, read] of Object.entries(reads)) {
          const clients = Array.from({ length: 5 }, () => stage.connect());
          const timesMs = await Promise.all(clients.map((each) => stage.timeOf(read, each)));
          expect(Math.max(...timesMs), name).toBeLessThanOrEqual(FIRST_READ_MS_MAX);
        }
      }));
  });
});

/** Returns how many blocks and streams each node serves during `work`. */
async function countReads({ cluster }: Stage, work: () => Promise<unknown>): Promise<number[]> {
  const count = () =>
    cluster.nodes.map((node) => {
      const { fetch, deliver } = node.channel(cluster.channels[0]!)!.counters.reads;
      return fetch.requests.ok + deliver.requests.ok;
    });
  const before = count();
  await work();
  return count().map((after, at) => after - before[at]!);
}

test("a client inside an orderer reads only that orderer's copy", () =>
  play(1, 3, async (stage) => {
    const local = stage.followers[0]!;
    const channel = stage.connect(local);
    const counts = await countReads(stage, async () => {
      for (const read of Object.values(reads)) await stage.timeOf(read, channel);
    });
    expect(stage.cluster.nodes.filter((_, at) => counts[at]! > 0)).toEqual([local]);
  }));

test('a client inside an orderer waits only once for a future block', () =>
  play(1, 3, async ({ cluster: { world }, connect, followers, block }) => {
    const startMs = world.nowMs;
    const waiting = connect(followers[0]).block(block + 9, { waitMs: 3_000 });
    await expect(waiting).rejects.toMatchObject({ code: 'BLOCK_NOT_FOUND' });
    expect(world.nowMs - startMs).toBeLessThan(3_100);
  }));

test('reads spread over the members again after an outage', () =>
  play(1, 3, async (stage) => {
    const { cluster, followers, connect, timeOf } = stage;
    const channel = connect();
    const readFor = async (seconds: number) => {
      for (let count = 0; count < 10 * seconds; count++, await cluster.world.sleep(100))
        await timeOf(reads.block!, channel);
    };
    for (const node of followers) node.pause();
    await readFor(10);
    for (const node of followers) node.resume();
    await readFor(30);
    expect(Math.min(...(await countReads(stage, () => readFor(10))))).toBeGreaterThan(15);
  }));

test('a read that needs a leader names the cause, although the other members hang', () =>
  play(1, 3, async (stage) => {
    outages['all but one follower hang']!(stage);
    await stage.cluster.world.sleep(OUTAGE_START_MS);
    const lookups = Array.from({ length: 10 }, () =>
      stage.connect().lookup('unused', { timeoutMs: 3_000 }),
    );
    for (const outcome of await Promise.allSettled(lookups))
      expect(outcome).toMatchObject({ reason: { code: 'NO_LEADER' } });
  }));

function cutOffFromPeers({ nodes, network }: Cluster, member: SimulatedNode): void {
  for (const { name } of nodes.filter((node) => node !== member)) {
    network.setCut(name, member.name, true);
    network.setCut(member.name, name, true);
  }
}

test('a member that is cut off does not stay the authority after an outage', () =>
  play(1, 3, async ({ cluster, leader, followers: [cutOff, other], writer, connect }) => {
    cutOffFromPeers(cluster, cutOff!);
    for (const node of [leader, other!]) node.crash();
    await cluster.world.sleep(OUTAGE_START_MS);
    const channels = [connect(), connect(cutOff)];
    for (const channel of channels) expect(await channel.info()).toMatchObject({ leader: null });
    for (const node of [leader, other!]) node.start();
    const { block } = await writer.submit('paid');
    for (const channel of channels)
      expect(await channel.info()).toMatchObject({ height: block + 1 });
  }));

test('a member that is cut off does not decide which checkpoint is the newest', () =>
  play(1, 3, async ({ cluster, followers: [cutOff], writer, connect }) => {
    cutOffFromPeers(cluster, cutOff!);
    await cluster.world.sleep(OUTAGE_START_MS);
    const { block } = await writer.submit('paid', { certified: true });
    await cluster.world.sleep(1_000);
    const connected = connect();
    for (let count = 0; count < 30; count++) {
      for (const channel of [connected, connect(), connect(cutOff)]) {
        const [, size] = utf8Decode(await channel.readTree('checkpoint'))!.split('\n');
        expect(Number(size)).toBe(block + 1);
        expect(await channel.info()).toMatchObject({ state: 'leader', height: block + 1 });
      }
    }
  }));

// The leader crashes before the followers learn of its last commit, so its successor is elected
// with a lower height, and learns the right one only when it commits an entry of its own.
test.each([1, 2, 3, 4, 5, 6])(
  'a new leader reports no height before it has committed (seed %i)',
  (seed) =>
    play(seed, 3, async ({ cluster: { world, network }, leader, followers, writer, connect }) => {
      const channels = Array.from({ length: 60 }, (_, at) => connect(followers[at % 3]));
      for (const channel of channels) await channel.info();
      for (const { name } of followers) network.addDelay(name, 20);
      const { block } = await writer.submit('paid');
      for (const { name } of followers) network.setCut(leader.name, name, true);
      leader.crash();
      const heights = channels.map(async (channel, at) => {
        await world.sleep(10 * at);
        return channel.height();
      });
      expect(new Set(await Promise.all(heights))).toEqual(new Set([block + 1]));
    }),
);
