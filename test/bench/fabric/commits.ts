/**
 * `fabric-peer`: measures the time from an endorsement to its commit on a real peer, with etcdraft
 * and with Cairn as the ordering service.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { until } from '../../support/until.ts';
import { type Bench, say } from '../bench.ts';
import { readFlags, type Values } from '../options.ts';
import { cpuSecondsOf, type NamedProcess, spentBetween } from '../support/cpu-time.ts';
import { latencyReportOf } from '../support/statistics.ts';
import { type Figures, networkFlags, report, type Side, withServices } from './comparison.ts';
import { Gateway } from './gateway.ts';
import { startPeer } from './peer.ts';

const flags = {
  ...networkFlags,
  rounds: { value: 3, meaning: 'measured rounds, after one for warming up' },
  lone: { value: 5, meaning: 'isolated transactions in a round' },
  rates: { value: '100,300', meaning: 'transactions per second, separated by commas' },
  seconds: { value: 10, meaning: 'duration of each rate in a round' },
  failover: { value: 0, meaning: "finally commit this many transactions, and kill Cairn's leader" },
};

/** Long enough for both services to consider themselves idle. */
const IDLE_MS = 300;
const FAILOVER_CLIENTS = 100;

export const fabricPeerBench: Bench = {
  name: 'fabric-peer',
  summary: "commit latency through a Fabric peer's Gateway, with Cairn and with etcdraft",
  flags,
  run: async (words) => runCommits(readFlags(flags, words)),
};

async function runCommits(values: Values<typeof flags>): Promise<void> {
  await withServices(values, async (network, sides) => {
    const members = [];
    for (const side of sides) {
      const peer = await startPeer(network, side.service);
      const gateway = new Gateway(network, peer.address);
      await until('the peer has discovered the chaincode', () =>
        gateway.commit().catch(() => null),
      );
      members.push({ side, peer, gateway });
    }
    for (let round = 0; values.rounds > 0 && round <= values.rounds; round++) {
      say(round === 0 ? 'warming up' : `round ${round} of ${values.rounds}`);
      for (const { side, peer, gateway } of members) {
        const figures: Figures = { 'isolated, p50 ms': await measureLone(gateway, values.lone) };
        for (const rate of values.rates.split(',').map(Number)) {
          const others = [
            { name: 'peer', pid: peer.pid },
            { name: 'client and chaincode', pid: process.pid },
          ];
          const load = { gateway, rate, count: rate * values.seconds };
          for (const [key, value] of await measureRate(load, side.service.processes, others)) {
            figures[`${rate} tx/s, ${key}`] = value;
          }
        }
        if (round > 0) side.rounds.push(figures);
      }
    }
    for (const { side, peer, gateway } of members) {
      report(side);
      if (values.failover > 0) await commitDuringFailover(side, gateway, values.failover);
      gateway.close();
      await peer.close();
    }
  });
}

async function measureLone(gateway: Gateway, count: number): Promise<number> {
  const latenciesMs = new Float64Array(count);
  for (let index = 0; index < count; index++) {
    await sleep(IDLE_MS);
    const startMs = performance.now();
    await gateway.commit();
    latenciesMs[index] = performance.now() - startMs;
  }
  return latencyReportOf(latenciesMs).p50;
}

/** Latency starts at the scheduled time, so that it includes any queueing in the client. */
async function measureRate(
  { gateway, rate, count }: { gateway: Gateway; rate: number; count: number },
  service: readonly NamedProcess[],
  others: readonly NamedProcess[],
): Promise<Map<string, number>> {
  const latenciesMs = new Float64Array(count);
  const blocks = new Set<number>();
  const before = cpuSecondsOf([...service, ...others]);
  const startMs = performance.now();
  await Promise.all(
    Array.from({ length: count }, async (_, index) => {
      const dueMs = startMs + (index * 1_000) / rate;
      await sleep(Math.max(0, dueMs - performance.now()));
      blocks.add(await gateway.commit());
      latenciesMs[index] = performance.now() - dueMs;
    }),
  );
  const { p50, p99 } = latencyReportOf(latenciesMs);
  const figures = new Map([
    ['p50 ms', p50],
    ['p99 ms', p99],
    ['tx per block', count / blocks.size],
  ]);
  for (const [name, seconds] of spentBetween(before, cpuSecondsOf([...service, ...others]))) {
    const isOther = others.some((each) => each.name === name);
    for (const part of isOther ? [name] : ['ordering service', name.replace(/\d$/, 's')]) {
      const key = `CPU µs per tx, ${part}`;
      figures.set(key, (figures.get(key) ?? 0) + (seconds * 1e6) / count);
    }
  }
  return figures;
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
