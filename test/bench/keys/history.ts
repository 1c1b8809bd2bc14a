/**
 * The `history` part of `keys`: the time to read keys in a large channel, and the latency of an
 * append. With `--against`, both checkouts get a copy of the same ledger.
 */
import { cpSync, rmSync } from 'node:fs';
import { type ChannelClient, isReceipt, type Submission } from '@cairn/client';
import { say } from '../bench.ts';
import { parseCounts, UsageError } from '../options.ts';
import { type CairnCluster, startCairn } from '../support/cairn-cluster.ts';
import { checkoutsOf } from '../support/checkout.ts';
import { CHANNEL, timeMs } from '../support/load.ts';
import { type Figures, report, type Series, systemOf } from '../support/report.ts';
import { waitUntilQuiet } from '../support/resources.ts';
import { runRounds } from '../support/rounds.ts';
import { spreadOf } from '../support/statistics.ts';
import { type Workspace, withWorkspace } from '../support/workspace.ts';
import type { KeysOptions } from './flags.ts';

interface Side {
  readonly system: string;
  readonly cluster: CairnCluster;
}

export async function measureHistory(options: KeysOptions): Promise<void> {
  if (options.transactions < 2 * Math.max(options.versions, options.hot)) {
    throw new UsageError('--transactions must be at least twice --versions and --hot.');
  }
  for (const size of parseCounts('blocks', options.blocks)) {
    const results = await withWorkspace(options.folder, async (workspace) =>
      compare(await startSides(workspace, size, options), options),
    );
    report(`Milliseconds, with blocks of up to ${size} transactions`, results);
  }
}

/** The older checkout writes the ledger, because this checkout can open its data. */
async function startSides(workspace: Workspace, maxTransactions: number, options: KeysOptions) {
  const sides: Side[] = [];
  for (const checkout of checkoutsOf(options.against)) {
    sides.push({
      system: systemOf('Cairn', checkout),
      cluster: await startCairn(workspace, checkout),
    });
  }
  const writer = sides.at(-1)!.cluster;
  await writer.addChannel(CHANNEL, { batch: { maxTransactions } });
  await fill(writer, options);
  await Promise.all(sides.map(({ cluster }) => cluster.stopAll()));
  for (const { cluster } of sides.slice(0, -1)) {
    for (const [at, { directory }] of cluster.orderers.entries()) {
      const source = writer.orderers[at]!.directory;
      rmSync(directory, { recursive: true });
      for (const suffix of ['', '.signing.nk']) {
        cpSync(source + suffix, directory + suffix, { recursive: true });
      }
    }
  }
  await Promise.all(sides.map(({ cluster }) => cluster.startAll()));
  return sides;
}

const payloadOf = (at: number): string => `{"eventId":"event-${at}"}`.padEnd(256);

async function fill(cluster: CairnCluster, options: KeysOptions): Promise<void> {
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
function* load({ transactions, versions, hot }: KeysOptions): Generator<Submission> {
  const payload = Buffer.from(payloadOf(0));
  const idAt = (at: number, key: string, count: number) => {
    const version = at / (2 * Math.floor(transactions / count / 2));
    return Number.isInteger(version) && version <= count ? `${key}@${version}` : undefined;
  };
  for (let at = 1; at <= transactions; at++) {
    yield { id: idAt(at, 'scattered', versions) ?? idAt(at + 1, 'hot', hot), payload };
  }
}

async function compare(sides: readonly Side[], options: KeysOptions): Promise<Series[]> {
  const clients = await Promise.all(sides.map(({ cluster }) => cluster.connect()));
  for (const { cluster } of sides) await waitUntilQuiet(cluster.orderers);
  const results: Series[] = [];
  // All reads come first, because an append moves the newest version into a block of its own.
  for (const [load, measure] of Object.entries({ reads: measureReads, writes: measureWrites })) {
    const trials = sides.map(({ system }, at) => {
      const channel = clients[at]!.channel(CHANNEL);
      return { system, load, measure: () => measure(channel, options) };
    });
    for (const trial of trials) await trial.measure();
    results.push(...(await runRounds(trials, options.rounds)));
  }
  await Promise.all(clients.map((client) => client.close()));
  return results;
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

async function measureReads(channel: ChannelClient, options: KeysOptions): Promise<Figures> {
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

async function measureWrites(channel: ChannelClient, options: KeysOptions): Promise<Figures> {
  const key = channel.key('hot');
  let after = (await key.newest())!.version;
  const calls = {
    submit: () => channel.submit(payloadOf(after)),
    append: () => key.append(payloadOf(after), { after: after++ }),
    'newest after an append': () => key.newest(),
  };
  return mediansOf(calls, options.calls);
}
