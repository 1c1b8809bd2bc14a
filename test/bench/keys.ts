/** `keys`: the time to read a key's history from a large channel, and the latency of an append. */
import { type ChannelClient, isReceipt, type Submission } from '@cairn/client';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { type Bench, say } from './bench.ts';
import { readFlags, type Values } from './options.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from './support/statistics.ts';

const flags = {
  transactions: { value: 1_000_000, meaning: 'transactions in the channel' },
  versions: { value: 1_000, meaning: 'versions of the key, spread evenly over the channel' },
  block: { value: 100, meaning: 'transactions per block, at most' },
  rounds: { value: 5, meaning: 'reads of the history, each by a new client' },
  appends: { value: 500, meaning: 'sequential appends, alternating with plain submissions' },
};

export const keysBench: Bench = {
  name: 'keys',
  summary: 'reading the history of a key, and appending to it',
  flags,
  run: async (words) => runKeys(readFlags(flags, words)),
};

const payloadOf = (at: number): string => `{"eventId":"event-${at}"}`.padEnd(256);

async function runKeys(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const mychannel = `channel: mychannel\nbatch:\n  maxTransactions: ${values.block}\n`;
  const cluster = await startCluster({ orderers: 3, channels: { mychannel } });
  try {
    const channel = (await cluster.sdk()).channel('mychannel');
    for await (const { outcome } of channel.submitMany(load(values), { untilCommitted: true })) {
      if (!isReceipt(outcome)) throw new Error(outcome.error.message);
    }
    const { height } = await channel.info();
    await channel.block(height - 1, { certified: true });
    say(`${values.transactions} transactions in ${height - 1} blocks`);
    await measureReads(cluster, values);
    await measureAppends(channel, values);
  } finally {
    await cluster.close();
  }
}

function* load({ transactions, versions }: Values<typeof flags>): Generator<Submission> {
  const every = Math.floor(transactions / versions);
  for (let at = 1; at <= transactions; at++) {
    const isVersion = at % every === 0 && at / every <= versions;
    yield { id: isVersion ? `account-7@${at / every}` : undefined, payload: payloadOf(at) };
  }
}

async function timeMs(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function measureReads(cluster: TestCluster, { rounds, versions }: Values<typeof flags>) {
  const historyMs: number[] = [];
  const newestMs: number[] = [];
  for (let round = 0; round < rounds; round++) {
    const key = (await cluster.sdk()).channel('mychannel').key('account-7');
    let certified = 0;
    const read = async () => {
      for await (const entry of key.history()) certified += Number(entry.certified);
    };
    historyMs.push(await timeMs(read));
    if (certified !== versions) throw new Error(`Read ${certified} certified versions.`);
    newestMs.push(await timeMs(() => key.newest()));
  }
  say(`history of ${versions} versions: ${formatSpread(spreadOf(historyMs), 0)} ms`);
  say(`newest version: ${formatSpread(spreadOf(newestMs), 0)} ms`);
}

async function measureAppends(channel: ChannelClient, { appends, versions }: Values<typeof flags>) {
  const times = { submit: new Float64Array(appends), append: new Float64Array(appends) };
  const key = channel.key('account-7');
  for (let at = 0; at < appends; at++) {
    times.submit[at] = await timeMs(() => channel.submit(payloadOf(at), { id: `payment-${at}` }));
    times.append[at] = await timeMs(() => key.append(payloadOf(at), { after: versions + at }));
  }
  for (const [name, all] of Object.entries(times)) {
    const { p50, p99 } = latencyReportOf(all);
    say(`${name}: p50 ${p50.toFixed(2)} ms, p99 ${p99.toFixed(2)} ms`);
  }
}
