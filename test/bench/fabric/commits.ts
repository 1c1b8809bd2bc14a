/**
 * `fabric-peer`: measures the time from an endorsement to its commit on a real peer, with etcdraft
 * and with Cairn as the ordering service.
 */
import { until } from '../../support/until.ts';
import { type Bench, say } from '../bench.ts';
import { readFlags, type Values } from '../options.ts';
import { compare, networkFlags, type Side, withServices } from './comparison.ts';
import { Gateway } from './gateway.ts';
import { type Peer, startPeer } from './peer.ts';
import { measureLone, measureRate, rateFlags } from './rate.ts';

const flags = {
  ...networkFlags,
  rounds: { value: 3, meaning: 'measured rounds' },
  rates: { value: '100,300', meaning: 'transactions per second, separated by commas' },
  ...rateFlags,
  failover: { value: 0, meaning: "finally commit this many transactions, and kill Cairn's leader" },
};

const FAILOVER_CLIENTS = 100;

export const fabricPeerBench: Bench = {
  name: 'fabric-peer',
  summary: "commit latency through a Fabric peer's Gateway, with Cairn and with etcdraft",
  flags,
  run: async (words) => runCommits(readFlags(flags, words)),
};

async function runCommits(values: Values<typeof flags>): Promise<void> {
  await withServices(values, async (network, sides) => {
    const members = new Map<Side, { peer: Peer; gateway: Gateway }>();
    for (const side of sides) {
      const peer = await startPeer(network, side.service);
      const gateway = new Gateway(network, peer.address);
      await until('the peer has discovered the chaincode', () =>
        gateway.commit().catch(() => null),
      );
      members.set(side, { peer, gateway });
    }
    const rates = values.rates.split(',').map(Number);
    for (const [{ name }, { gateway }] of values.rounds > 0 ? members : []) {
      say(`warming up ${name}`);
      await measureRate(gateway, { rate: rates[0]!, seconds: values['warm-up'] }, []);
    }
    await compare(sides, 'with a peer', values.rounds, async (side) => {
      const { peer, gateway } = members.get(side)!;
      const others = [
        { name: 'peer', pid: peer.pid },
        { name: 'client and chaincode', pid: process.pid },
      ];
      const figures = await measureLone(gateway, values.lone);
      for (const rate of rates) {
        const load = { rate, seconds: values.seconds };
        Object.assign(figures, await measureRate(gateway, load, side.service.processes, others));
      }
      return figures;
    });
    for (const [side, { peer, gateway }] of members) {
      if (values.failover > 0) await commitDuringFailover(side, gateway, values.failover);
      gateway.close();
      await peer.close();
    }
  });
}

/** Fails unless every transaction is committed as valid, without a retry by the client. */
async function commitDuringFailover({ service }: Side, gateway: Gateway, count: number) {
  if (service.killLeader === undefined) return;
  let [started, committed, longestMs] = [0, 0, 0];
  const runClient = async (): Promise<void> => {
    while (started++ < count) {
      const startMs = performance.now();
      await gateway.commit();
      longestMs = Math.max(longestMs, performance.now() - startMs);
      committed += 1;
    }
  };
  const killing = until('a third is committed', () => committed >= count / 3, 600_000).then(
    service.killLeader,
  );
  const [leader] = await Promise.all([
    killing,
    ...Array.from({ length: FAILOVER_CLIENTS }, runClient),
  ]);
  say(`  Killed the leader ${leader}. ${committed} of ${count} transactions were committed.`);
  say(`  The slowest transaction took ${Math.round(longestMs)} ms.`);
}
