/**
 * Compares this checkout with another on throughput with ascending ids, the latency of single
 * transactions, idle CPU time and imports. Both clusters stay up throughout. They are loaded
 * alternately, each through its own client library and CLI.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { say } from '../bench.ts';
import { CHANNEL } from '../peers/cairn-cluster.ts';
import { payloadOf } from '../peers/payload.ts';
import { formatSpread, spreadOf } from '../support/statistics.ts';
import { ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { addChannel, alternate, format, submitAll, timeSeconds } from './load.ts';
import { cpuSeconds, preciseCpuMs, sum, waitUntilQuiet } from './resources.ts';

/** Orderers wake less often after five seconds without transactions. */
const IDLE_AFTER_MS = 10_000;
/** The number of warm-up rounds that V8 needs to optimize the code path of a single transaction. */
const LONE_WARM_UP_ROUNDS = 4;

interface Side {
  readonly cluster: ScaleCluster;
  readonly channel: ChannelClient;
}

/** The results of one round, by title. */
type Figures = Record<string, number>;

/** Runs `compare` on two new clusters: this checkout's, and then the other's. */
async function withSides(
  folder: string,
  { against }: ScaleOptions,
  compare: (sides: readonly Side[]) => Promise<void>,
): Promise<void> {
  const run = async (clusters: readonly ScaleCluster[]): Promise<void> => {
    await Promise.all(clusters.map((cluster) => addChannel(cluster, CHANNEL)));
    const clients = await Promise.all(clusters.map((cluster) => cluster.connect()));
    await compare(
      clusters.map((cluster, at) => ({ cluster, channel: clients[at]!.channel(CHANNEL) })),
    );
    await Promise.all(clients.map((client) => client.close()));
  };
  await ScaleCluster.run({ folder: join(folder, 'this') }, (own) =>
    ScaleCluster.run({ folder: join(folder, 'other'), checkout: against }, (other) =>
      run([own, other]),
    ),
  );
}

const takeTurns =
  (sides: readonly Side[], measure: (side: Side, round: number) => Promise<Figures>) =>
  async (round: number) => {
    const figures = new Map<Side, Figures>();
    for (const side of alternate(sides, round)) figures.set(side, await measure(side, round));
    return sides.map((side) => figures.get(side)!);
  };

export async function measurePaired(folder: string, options: ScaleOptions): Promise<void> {
  say(`\npaired: this checkout / ${options.against}`);
  await withSides(folder, options, async (sides) => {
    const loneWarmUp = { ...options, lone: options.lone * LONE_WARM_UP_ROUNDS };
    await Promise.all(sides.map((side) => measureLone(side, loneWarmUp)));
    await runRounds(
      options.rounds,
      takeTurns(sides, (side) => measureLone(side, options)),
    );
    for (const { channel } of sides) await submitAll(channel, options['warm-up'], options.size);
    await runRounds(
      options.rounds,
      takeTurns(sides, (side) => measureThroughput(side, options)),
    );
    await sleep(IDLE_AFTER_MS);
    await runRounds(options.rounds, () =>
      Promise.all(sides.map((side) => measureIdle(side, options))),
    );
  });
}

/**
 * Compares `submitMany` and `cairn submit --lines`. The other checkout's `submitMany` is always
 * unordered, and so are its imports up to release 0.7.
 */
export async function measureImports(folder: string, options: ScaleOptions): Promise<void> {
  const { transactions, rows, size, rounds } = options;
  say(`\nimports: this checkout / ${options.against}`);
  await withSides(folder, options, async (sides) => {
    const file = join(folder, 'rows.txt');
    const lines = Array.from({ length: rows }, (_, at) => `row ${at} `.padEnd(size, 'x'));
    writeFileSync(file, `${lines.join('\n')}\n`);
    const measure = async (side: Side, round: number): Promise<Figures> => {
      const { cluster, channel } = side;
      const rateOf = async (count: number, work: () => Promise<void>): Promise<number> => {
        const seconds = await timeSeconds(work);
        await waitUntilQuiet(cluster.orderers);
        return count / seconds;
      };
      const submitRate = (ordered?: true) =>
        rateOf(transactions, () => submitAll(channel, transactions, size, undefined, ordered));
      const plain = await submitRate();
      const words = ['submit', '-c', CHANNEL, '--lines', file, '--id-prefix', `round${round}`];
      return {
        'plain submitMany tx/s': plain,
        'ordered / plain submitMany tx/s': side === sides[0] ? await submitRate(true) : plain,
        'imported rows/s': await rateOf(rows, () => cluster.saveOutput(`${file}.output`, ...words)),
      };
    };
    for (const { channel } of sides) await submitAll(channel, options['warm-up'], size);
    await runRounds(rounds, takeTurns(sides, measure));
  });
}

async function runRounds(count: number, run: (round: number) => Promise<Figures[]>): Promise<void> {
  const rounds: Figures[][] = [];
  const digitsOf = (value: number) => (value < 1_000 ? 2 : 0);
  for (let round = 1; round <= count; round++) {
    const pair = await run(round);
    rounds.push(pair);
    const cells = Object.entries(pair[0]!).map(
      ([title, own]) => `${title} ${pair.map((f) => format(f[title]!, digitsOf(own))).join(' / ')}`,
    );
    say(`  round ${round}: ${cells.join('; ')}`);
  }
  for (const [title, first] of Object.entries(rounds[0]?.[0] ?? {})) {
    const [own, other] = [0, 1].map((side) =>
      formatSpread(spreadOf(rounds.map((pair) => pair[side]![title]!)), digitsOf(first)),
    );
    const ratios = spreadOf(rounds.map((pair) => pair[0]![title]! / pair[1]![title]!));
    say(`${title}: this ${own}, other ${other}, ratio ${formatSpread(ratios, 2)}`);
  }
}

async function measureLone({ channel }: Side, { lone, size }: ScaleOptions): Promise<Figures> {
  const payload = payloadOf(size);
  const seconds: number[] = [];
  while (seconds.length < lone) seconds.push(await timeSeconds(() => channel.submit(payload)));
  return { 'lone tx p50 ms': spreadOf(seconds).median * 1_000 };
}

async function measureThroughput(
  { cluster: { orderers }, channel }: Side,
  { transactions, size }: ScaleOptions,
): Promise<Figures> {
  const cpuBefore = cpuSeconds(orderers);
  const seconds = await timeSeconds(() => submitAll(channel, transactions, size));
  await waitUntilQuiet(orderers);
  const cpuUs = ((cpuSeconds(orderers) - cpuBefore) * 1e6) / orderers.length;
  return {
    'ascending tx/s': transactions / seconds,
    'CPU µs/tx per orderer': cpuUs / transactions,
  };
}

async function measureIdle({ cluster }: Side, { idle }: ScaleOptions): Promise<Figures> {
  const cpuMs = () =>
    sum([...cluster.orderers, cluster.broker].map(({ pid }) => preciseCpuMs(pid)));
  const before = cpuMs();
  await sleep(idle * 1_000);
  return { 'CPU ms of an idle second, all servers': (cpuMs() - before) / idle };
}
