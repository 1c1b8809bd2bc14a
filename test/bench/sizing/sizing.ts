/**
 * `sizing`: measures the CPU cost of a transaction, a KiB, a block and an idle channel for each
 * role, and predicts the cores that other loads need. `docs/bench.md` has the results for one
 * machine.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Client, isReceipt } from '@cairn/client';
import { startCluster } from '../../support/cluster.ts';
import { type Bench, say, sayMeanwhile } from '../bench.ts';
import { dataFolder, readFlags, type Values } from '../options.ts';
import { planOf, type Round, runRound } from '../peers/round.ts';
import { cpuSecondsOf, type NamedProcess } from '../support/cpu-time.ts';
import { describeMachine } from '../support/machine.ts';
import {
  blockAmongMany,
  type Coefficients,
  coefficientsFrom,
  coresFor,
  fullBlockOf,
  type Point,
  predict,
  predictAmongMany,
  type Shares,
} from './model.ts';

const flags = {
  seconds: { value: 8, meaning: 'measured seconds at each point' },
  'warm-up': { value: 15, meaning: 'seconds of load before that' },
  open: { value: 8000, meaning: 'transactions open at once' },
  idle: { value: 200, meaning: 'idle channels of the cluster that shows what they cost' },
  rate: { value: 1_000_000, meaning: 'transactions a second to plan for' },
  channels: { value: 1000, meaning: 'channels to plan for' },
  size: { value: 256, meaning: 'bytes of a payload to plan for' },
  replicas: { value: 3, meaning: 'orderers of each channel to plan for' },
  every: { value: 50, meaning: 'ms between two blocks of a channel to plan for' },
  folder: dataFolder,
};

type SizingFlags = Values<typeof flags>;

export const sizingBench: Bench = {
  name: 'sizing',
  summary: 'costs by transaction, KiB, block and idle channel, and cores for another load',
  flags,
  run: async (words) => runSizing(readFlags(flags, words)),
};

const full = (sizeBytes: number): Point => ({
  sizeBytes,
  transactionsInBlock: fullBlockOf(sizeBytes),
});
const MODEL: readonly [Point, Point, Point] = [
  full(256),
  full(4096),
  { sizeBytes: 256, transactionsInBlock: 50 },
];
/** These points validate the model, and are not used to fit it. */
const CHECKS: readonly Point[] = [full(1024), { sizeBytes: 512, transactionsInBlock: 200 }];

const ROLES = ['leader', 'follower', 'broker'] as const;
type Role = (typeof ROLES)[number];

const IDLE_MS = 20_000;
/**
 * How long to wait after creating channels. Until then, the orderers are still balancing
 * leadership, and send heartbeats more often.
 */
const SETTLED_MS = 60_000;

async function runSizing(values: SizingFlags): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const measured: Round[] = [];
  for (const point of MODEL) measured.push(await measureAt(point, values));
  const [leader, follower, broker] = ROLES.map((role) => {
    const [a, b, c] = measured.map((round) => microsecondsOf(round, role));
    return coefficientsFrom(MODEL, [a!, b!, c!]);
  }) as [Coefficients, Coefficients, Coefficients];
  const busy = await measureBusy(BUSY, values);
  const roles = { leader, follower, broker };
  const costs = {
    ...roles,
    blockAmongMany: blockAmongMany(roles, busy.point, busy),
    idleChannel: await measureIdle(values.idle),
  };
  say('\nmicroseconds of CPU    a transaction      a KiB    a block');
  for (const role of ROLES) {
    const { transaction, kibibyte, block } = costs[role];
    say(`${role.padEnd(22)} ${cell(transaction, 13)} ${cell(kibibyte, 10)} ${cell(block, 10)}`);
  }
  say(
    `a block among many channels costs three orderers ${count(costs.blockAmongMany.orderers)} us and the broker ${count(costs.blockAmongMany.broker)}`,
  );
  say(`an idle channel costs each of its orderers ${costs.idleChannel.toFixed(0)} us a second`);
  say('\nchecked where the model was not made: predicted, measured');
  for (const point of CHECKS) {
    const round = await measureAt(point, values);
    const cells = ROLES.map((role) => {
      const pair = [predict(costs[role], point), microsecondsOf(round, role)];
      return `${role} ${pair.map((each) => each.toFixed(1)).join(', ')}`;
    });
    say(`${nameOf(point).padEnd(32)} ${cells.join('   ')}`);
  }
  const check = await measureBusy(BUSY_CHECK, values);
  const predicted = predictAmongMany(costs, check.point);
  const pairs = (['orderers', 'broker'] as const).map(
    (role) => `${role} ${predicted[role].toFixed(1)}, ${check[role].toFixed(1)}`,
  );
  say(`${`${BUSY_CHECK.channels} channels`.padEnd(32)} ${pairs.join('   ')}`);
  const load = {
    transactionsPerSecond: values.rate,
    channels: values.channels,
    sizeBytes: values.size,
    replicas: values.replicas,
    blocksEveryMs: values.every,
  };
  const { orderers, brokers, channelMax, transactionsInBlock } = coresFor(costs, load);
  say(
    `\n${count(values.rate)} transactions/s of ${values.size} bytes over ${count(values.channels)} channels with ${values.replicas} orderers each, ${count(transactionsInBlock)} in a block, keep ${orderers.toFixed(0)} cores of orderers and ${brokers.toFixed(0)} of NATS servers busy. One channel orders at most ${count(channelMax)} a second.`,
  );
}

const cell = (value: number, width: number): string => value.toFixed(1).padStart(width);
const count = (value: number): string => Math.round(value).toLocaleString('en-US');
const nameOf = ({ sizeBytes, transactionsInBlock }: Point): string =>
  `${sizeBytes} bytes, ${transactionsInBlock} in a block`;

async function measureAt(point: Point, values: SizingFlags): Promise<Round> {
  const plan = planOf(values, point.sizeBytes);
  const round = await runRound('Cairn', plan, {
    batch: { maxTransactions: point.transactionsInBlock },
  });
  const rate = count(round.transactionsPerSecond);
  const cells = ROLES.map((role) => `${role} ${microsecondsOf(round, role).toFixed(1)}`);
  say(`${nameOf(point).padEnd(32)} ${rate.padStart(8)} tx/s   us a tx: ${cells.join(', ')}`);
  return round;
}

/** The two followers are measured together, so this returns the cost for one. */
function microsecondsOf({ cpuSeconds }: Round, role: Role): number {
  return (cpuSeconds.get(role) ?? Number.NaN) * 1000 * (role === 'follower' ? 0.5 : 1);
}

/** Starts three orderers with this many channels. */
async function startWithChannels(count: number) {
  const channels = Array.from({ length: count }, (_, at) => `channel${at}`);
  const definitions = channels.map((name) => [name, `channel: ${name}\n`] as const);
  const cluster = await startCluster({ orderers: 3, channels: Object.fromEntries(definitions) });
  const orderers = cluster.names.map((name) => ({ name, pid: cluster.process(name).pid }));
  return { cluster, channels, orderers };
}

interface Busy {
  readonly channels: number;
  /** The number of in-flight transactions per channel. Each block holds this many transactions. */
  readonly open: number;
}

const BUSY: Busy = { channels: 50, open: 100 };
/** This point validates the model, and is not used to fit it. */
const BUSY_CHECK: Busy = { channels: 20, open: 400 };

/** Measures many channels under simultaneous load from one client. */
async function measureBusy(busy: Busy, values: SizingFlags): Promise<{ point: Point } & Shares> {
  const { cluster, channels, orderers } = await startWithChannels(busy.channels);
  try {
    const client = await cluster.sdk();
    const endMs = performance.now() + (values['warm-up'] + values.seconds) * 1000;
    const loads = channels.map((name) => loadOn(client.channel(name), busy.open, endMs));
    const broker = [{ name: 'broker', pid: cluster.natsPid }];
    const read = () => ({
      atMs: performance.now(),
      ...sumOf(loads),
      orderers: totalOf(orderers),
      broker: totalOf(broker),
    });
    await sleep(values['warm-up'] * 1000);
    const before = read();
    await sleep(endMs - performance.now() - 100);
    const after = read();
    await Promise.all(loads.map(({ ended }) => ended));
    const transactions = after.transactions - before.transactions;
    const transactionsInBlock = transactions / (after.blocks - before.blocks);
    const shares = {
      orderers: ((after.orderers - before.orderers) * 1e6) / transactions,
      broker: ((after.broker - before.broker) * 1e6) / transactions,
    };
    const rate = count((transactions * 1000) / (after.atMs - before.atMs)).padStart(8);
    const cells = `orderers ${shares.orderers.toFixed(1)}, broker ${shares.broker.toFixed(1)}`;
    const name = `${busy.channels} channels, ${transactionsInBlock.toFixed(0)} in a block`;
    say(`${name.padEnd(32)} ${rate} tx/s   us a tx: ${cells}`);
    return { point: { sizeBytes: BUSY_SIZE, transactionsInBlock }, ...shares };
  } finally {
    await cluster.close();
  }
}

const BUSY_SIZE = 256;

interface ChannelLoad {
  transactions: number;
  /** The number of the latest block with a receipt. */
  blocks: number;
  ended: Promise<void>;
}

function loadOn(channel: ReturnType<Client['channel']>, open: number, endMs: number): ChannelLoad {
  const payload = new Uint8Array(BUSY_SIZE);
  const load: ChannelLoad = { transactions: 0, blocks: 0, ended: Promise.resolve() };
  const submissions = function* () {
    while (performance.now() < endMs) yield { payload };
  };
  const run = async () => {
    for await (const { outcome } of channel.submitMany(submissions(), { concurrency: open })) {
      if (!isReceipt(outcome)) continue;
      load.transactions += 1;
      load.blocks = Math.max(load.blocks, outcome.block);
    }
  };
  load.ended = run();
  return load;
}

function sumOf(loads: readonly ChannelLoad[]): { transactions: number; blocks: number } {
  const sum = { transactions: 0, blocks: 0 };
  for (const { transactions, blocks } of loads) {
    sum.transactions += transactions;
    sum.blocks += blocks;
  }
  return sum;
}

const totalOf = (processes: readonly NamedProcess[]): number =>
  [...cpuSecondsOf(processes).values()].reduce((sum, each) => sum + each, 0);

/** Measures the microseconds per second that an idle channel costs one orderer. */
async function measureIdle(channels: number): Promise<number> {
  sayMeanwhile(`${channels} idle channels`);
  const costOf = async (count: number): Promise<number> => {
    const { cluster, orderers } = await startWithChannels(count);
    try {
      await sleep(SETTLED_MS);
      const before = totalOf(orderers);
      await sleep(IDLE_MS);
      return ((totalOf(orderers) - before) * 1e9) / IDLE_MS / orderers.length;
    } finally {
      await cluster.close();
    }
  };
  const one = await costOf(1);
  return ((await costOf(channels)) - one) / (channels - 1);
}
