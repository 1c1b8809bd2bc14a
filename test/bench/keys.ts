/**
 * `keys`: the time to read keys in a large channel, and the latency of an append. With `--against`,
 * both checkouts get a copy of the same ledger, and take turns with their own client libraries.
 */
import { cpSync, existsSync, rmSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { type ChannelClient, isReceipt, type Submission } from '@cairn/client';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, UsageError, type Values } from './options.ts';
import { CHANNEL, thisCheckout } from './peers/cairn-cluster.ts';
import { ScaleCluster } from './scale/cluster.ts';
import { addChannel, alternate } from './scale/load.ts';
import { waitUntilQuiet } from './scale/resources.ts';
import { makeFolder } from './support/folder.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, spreadOf } from './support/statistics.ts';

const flags = {
  against: { value: '', meaning: 'another built checkout of Cairn, which must be older' },
  transactions: { value: 1_000_000, meaning: 'transactions in the channel' },
  versions: { value: 1_000, meaning: 'versions of the key whose history is read' },
  hot: { value: 10_000, meaning: 'versions of the key whose newest version is read' },
  blocks: { value: '100,2000', meaning: 'transactions per block: one ledger for each number' },
  rounds: { value: 3, meaning: 'measured rounds, after one round of warm-up' },
  calls: { value: 100, meaning: 'sequential calls of each kind per round' },
  folder: dataFolder,
};

type Options = Values<typeof flags>;
/** Milliseconds, by title. */
type Figures = Record<string, number>;

export const keysBench: Bench = {
  name: 'keys',
  summary: 'reading the history and the newest version of a key, and appending to it',
  flags,
  run: async (words) => runKeys(readFlags(flags, words)),
};

async function runKeys(options: Options): Promise<void> {
  const against = options.against && resolve(options.against);
  if (against !== '' && !existsSync(join(against, 'packages/client/dist/index.js'))) {
    throw new UsageError(`${against} is not a built checkout. Run "npm run build" there first.`);
  }
  if (options.transactions < 2 * Math.max(options.versions, options.hot)) {
    throw new UsageError('--transactions must be at least twice --versions and --hot.');
  }
  for (const line of describeMachine('.')) say(line);
  for (const size of options.blocks.split(',').map(Number)) {
    const folder = makeFolder(options.folder);
    try {
      say(`\nblocks of up to ${size}`);
      await measureLedger(folder.path, size, { ...options, against });
    } finally {
      await folder.remove();
    }
  }
}

/** The older checkout writes the ledger, because this checkout can open its data. */
function measureLedger(folder: string, maxTransactions: number, options: Options): Promise<void> {
  const checkout = options.against || thisCheckout;
  return ScaleCluster.run({ folder: join(folder, 'first'), checkout }, async (first) => {
    await addChannel(first, CHANNEL, { batch: { maxTransactions } });
    await fill(first, options);
    await first.stopAll();
    if (options.against === '') {
      await first.startAll();
      return compare([first], options);
    }
    await ScaleCluster.run({ folder: join(folder, 'copy') }, async (copy) => {
      await copy.stopAll();
      for (const [at, { directory }] of copy.orderers.entries()) {
        const source = first.orderers[at]!.directory;
        rmSync(directory, { recursive: true });
        for (const suffix of ['', '.signing.nk']) {
          cpSync(source + suffix, directory + suffix, { recursive: true });
        }
      }
      await Promise.all([first.startAll(), copy.startAll()]);
      await compare([copy, first], options);
    });
  });
}

const payloadOf = (at: number): string => `{"eventId":"event-${at}"}`.padEnd(256);

async function fill(cluster: ScaleCluster, options: Options): Promise<void> {
  const startMs = performance.now();
  const client = await cluster.connect();
  const channel = client.channel(CHANNEL);
  for await (const { outcome } of channel.submitMany(load(options), { untilCommitted: true })) {
    if (!isReceipt(outcome)) throw new Error(outcome.error.message);
  }
  const { height } = await channel.info();
  await channel.block(height - 1, { certified: true });
  await client.close();
  const seconds = ((performance.now() - startMs) / 1_000).toFixed(0);
  say(`${options.transactions} transactions in ${height - 1} blocks, written in ${seconds} s`);
}

/** Spreads the versions of both keys evenly. */
function* load({ transactions, versions, hot }: Options): Generator<Submission> {
  const payload = Buffer.from(payloadOf(0));
  const idAt = (at: number, key: string, count: number) => {
    const version = at / (2 * Math.floor(transactions / count / 2));
    return Number.isInteger(version) && version <= count ? `${key}@${version}` : undefined;
  };
  for (let at = 1; at <= transactions; at++) {
    yield { id: idAt(at, 'scattered', versions) ?? idAt(at + 1, 'hot', hot), payload };
  }
}

async function compare(clusters: readonly ScaleCluster[], options: Options): Promise<void> {
  const clients = await Promise.all(clusters.map((cluster) => cluster.connect()));
  const sides = clients.map((client) => ({
    channel: client.channel(CHANNEL),
    rounds: [] as Figures[],
  }));
  for (const cluster of clusters) await waitUntilQuiet(cluster.orderers);
  // All reads come first, because an append moves the newest version into a block of its own.
  for (const measure of [measureReads, measureWrites]) {
    for (let round = 0; round <= options.rounds; round++) {
      for (const { channel, rounds } of alternate(sides, round)) {
        rounds[round] = { ...rounds[round], ...(await measure(channel, options)) };
      }
    }
  }
  await Promise.all(clients.map((client) => client.close()));
  const [own = [], other] = sides.map(({ rounds }) => rounds.slice(1));
  const show = (values: number[], digits: number) => formatSpread(spreadOf(values), digits);
  for (const title of Object.keys(own[0]!)) {
    const [ours, theirs] = [own, other].map((rounds) => rounds?.map((each) => each[title]!));
    const ratios = theirs && ours!.map((ms, at) => ms / theirs[at]!);
    const beside = theirs ? `, other ${show(theirs, 1)} ms, ratio ${show(ratios!, 2)}` : '';
    say(`${title}: ${show(ours!, 1)} ms${beside}`);
  }
  for (const title of ['newest', 'newest after an append']) {
    const ratios = own.map((each) => each[title]! / each.submit!);
    say(`${title} / submit: ${show(ratios, 2)}`);
  }
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

/** Runs the calls in turn, and returns the median time of each. */
async function mediansOf(calls: Record<string, () => Promise<unknown>>, count: number) {
  const series = Object.entries(calls).map(([title, call]) => ({
    title,
    call,
    ms: [] as number[],
  }));
  for (let done = 0; done < count; done++) {
    for (const { call, ms } of series) ms.push(await timeMs(call));
  }
  return Object.fromEntries(series.map(({ title, ms }) => [title, spreadOf(ms).median]));
}

async function measureReads(channel: ChannelClient, options: Options): Promise<Figures> {
  let certified = 0;
  const history = await timeMs(async () => {
    for await (const entry of channel.key('scattered').history()) {
      certified += Number(entry.certified);
    }
  });
  if (certified !== options.versions) throw new Error(`Read ${certified} certified versions.`);
  const newest = async () => {
    const version = (await channel.key('hot').newest())?.version;
    if (version !== options.hot) throw new Error(`The newest version is ${version}.`);
  };
  return { history, ...(await mediansOf({ newest }, options.calls)) };
}

async function measureWrites(channel: ChannelClient, options: Options): Promise<Figures> {
  const key = channel.key('hot');
  let after = (await key.newest())!.version;
  const calls = {
    submit: () => channel.submit(payloadOf(after)),
    append: () => key.append(payloadOf(after), { after: after++ }),
    'newest after an append': () => key.newest(),
  };
  return mediansOf(calls, options.calls);
}
