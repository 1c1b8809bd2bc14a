/** Several clients create one channel concurrently, under random delays and restarts. */
import type { CreateChannelOptions } from '@cairn/client';
import { foundChannel } from '@cairn/client/administration';
import { toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { MemoryCluster, subjects } from '../support/memory-cluster.ts';
import { settle, simulatedClient } from '../support/simulated-client.ts';

const ROUNDS = Number(process.env.CAIRN_ROUNDS ?? 25);
const seeds = Array.from({ length: ROUNDS }, (_, at) => 7_000 + at);
const signers = [nodeCrypto.createSigner(new Uint8Array(32).fill(7))];
const on = (...numbers: number[]) => ({ members: numbers.map((number) => `orderer${number}`) });

function start(seed: number) {
  const cluster = new MemoryCluster({ seed, orderers: 4, channels: [] });
  const { world } = cluster;
  cluster.start();
  world.runFor(10);
  cluster.delayMsOf = () => world.random.below(world.random.below(5) === 0 ? 120 : 10);
  const stagger = () =>
    new Promise<void>((resolve) => world.after(world.random.below(200), resolve));
  /** Checks that exactly one ledger has started, and that it orders. Returns its id. */
  const onlyLedger = (): string => {
    cluster.delayMsOf = () => 0;
    world.runFor(3_000);
    cluster.awaitLeader('acme');
    const { channelId, block } = cluster.call(subjects.submit('acme'), 'first').json;
    const ids = cluster.nodes.flatMap(
      ({ name }) => cluster.channelOf(name, 'acme')?.identity.channelId ?? [],
    );
    expect({ block, ids }, `seed ${seed}`).toEqual({
      block: 1,
      ids: [channelId, channelId, channelId],
    });
    return channelId;
  };
  return { cluster, stagger, onlyLedger };
}

test.each<[string, CreateChannelOptions[], number]>([
  ['the same definition', [on(1, 2, 3), on(3, 2, 1), on(1, 2, 3)], 3],
  ['different settings', [on(1, 2, 3), { ...on(1, 2, 3), batch: { timeoutMs: 7 } }], 1],
  ['overlapping members', [on(1, 2, 3), on(2, 3, 4), on(1, 3, 4)], 1],
])(
  'calls with %s start one ledger, even if a member restarts',
  async (_, definitions, winners) => {
    for (const seed of seeds) {
      const { cluster, stagger, onlyLedger } = start(seed);
      const [{ world }, victim] = [cluster, `orderer${1 + (seed % 4)}`];
      world.after(world.random.below(1_200), () => {
        cluster.kill(victim);
        world.after(300, () => cluster.start(victim));
      });
      const calls = definitions.map(async (definition, at) => {
        const client = simulatedClient(cluster, cluster.broker.connect({ name: `service${at}` }));
        await stagger();
        const creating = client.createChannel('acme', { ...definition, signers });
        return creating.then(
          ({ channelId }) => channelId,
          ({ code }) => code,
        );
      });
      const results = await settle(cluster, Promise.all(calls));
      const channelId = onlyLedger();
      const expected = definitions.map((_, at) => (at < winners ? channelId : 'CHANNEL_EXISTS'));
      expect(results.sort(), `seed ${seed}`).toEqual(expected.sort());
    }
  },
  ROUNDS * 4_000,
);

test(
  'foundChannel never reports a genesis block that another definition has replaced',
  async () => {
    for (const seed of seeds) {
      const { cluster, stagger, onlyLedger } = start(seed);
      const members = on(1, 2, 3).members.map((name) => ({ name, role: 'voter' as const }));
      const clock = cluster.world.clockOf(() => true);
      const calls = [5, 7].map(async (timeoutMs) => {
        const bus = cluster.broker.connect({ name: `admin${timeoutMs}` });
        const ports = { bus, subjects, clock, crypto: nodeCrypto, timeoutMs: 5_000 };
        await stagger();
        const spec = { channel: 'acme', members, batch: { timeoutMs } };
        const creation = foundChannel(spec, { ...ports, kept: null, keep: () => {} });
        return creation.then(
          ({ genesis }) => toHex(genesis.block.hash),
          ({ code }) => code,
        );
      });
      const results = new Set(await settle(cluster, Promise.all(calls)));
      results.delete('CHANNEL_EXISTS');
      expect([...results], `seed ${seed}`).toEqual([onlyLedger()]);
    }
  },
  ROUNDS * 4_000,
);

test(
  'calls without a member in common never both succeed',
  async () => {
    for (const seed of seeds) {
      const { cluster, stagger } = start(seed);
      cluster.delayMsOf = () => cluster.world.random.below(40);
      const calls = [on(1, 2), on(3, 4)].map(async (definition, at) => {
        const client = simulatedClient(cluster, cluster.broker.connect({ name: `service${at}` }));
        await stagger();
        return client.createChannel('acme', { ...definition, signers }).catch(({ code }) => code);
      });
      expect(await settle(cluster, Promise.all(calls)), `seed ${seed}`).toContain('CHANNEL_EXISTS');
    }
  },
  ROUNDS * 4_000,
);

test('foundChannel starts no member if an async keep fails to save the genesis block', async () => {
  const { cluster } = start(1);
  const bus = cluster.broker.connect({ name: 'admin' });
  const clock = cluster.world.clockOf(() => true);
  const keep = () => Promise.reject(new Error('disk full'));
  const ports = { bus, subjects, clock, crypto: nodeCrypto, timeoutMs: 5_000, kept: null, keep };
  const members = [{ name: 'orderer1', role: 'voter' as const }];
  const creation = foundChannel({ channel: 'acme', members }, ports).then(() => 'created', String);
  expect(await settle(cluster, creation)).toBe('Error: disk full');
  expect(cluster.channelOf('orderer1', 'acme')).toBeFalsy();
});
