/**
 * `mixed`: runs every kind of application load together at a steady rate, and reports the memory of
 * each process over time. The loads run in this process, so its memory is the client's.
 */
import { randomInt, randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { inspect } from 'node:util';
import type { ChannelClient } from '@cairn/client';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, UsageError, type Values } from './options.ts';
import { startCairn } from './support/cairn-cluster.ts';
import { thisCheckout } from './support/checkout.ts';
import type { NamedProcess } from './support/cpu-time.ts';
import { startGateway, writeUsersFile } from './support/gateway.ts';
import { payloadOf, submitAll } from './support/load.ts';
import { format } from './support/report.ts';
import { ownMemoryMiB } from './support/resources.ts';
import { spreadOf } from './support/statistics.ts';
import { type Workspace, withWorkspace } from './support/workspace.ts';

const flags = {
  minutes: { value: 30, meaning: 'duration of the load' },
  channels: { value: 4, meaning: 'channels that share the load' },
  folder: dataFolder,
};

const PAYLOAD_BYTES = 256;
const BULK_TRANSACTIONS = 2_000;
const CUSTOMERS = 1_000;
/** Each row of the report is the median of this many samples, which hides garbage collections. */
const SAMPLES_PER_ROW = 12;
const ROWS = 15;
const STAY_MS_MAX = 5_000;

export const mixedBench: Bench = {
  name: 'mixed',
  summary: 'writes, updates, reads and consumers together: the memory of each process over time',
  flags,
  async run(words) {
    const values = readFlags(flags, words);
    if (values.minutes * values.channels === 0) {
      throw new UsageError('--minutes and --channels must be at least 1.');
    }
    await withWorkspace(values.folder, (workspace) => measure(workspace, values));
  },
};

/** Each of a load's workers repeats `step`, and pauses for `pauseMs` on average in between. */
interface MixedLoad {
  readonly workers: number;
  readonly pauseMs: number;
  /** Resolves with the number of transactions, blocks or events that it wrote or read. */
  step(channel: ChannelClient, url: string): Promise<number>;
}

const payload = payloadOf(PAYLOAD_BYTES);
const one = () => 1;

const LOADS: Readonly<Record<string, MixedLoad>> = {
  'single writes': {
    workers: 8,
    pauseMs: 100,
    step: (channel) => channel.submit(payload, { id: randomUUID() }).then(one),
  },
  'bulk writes': {
    workers: 1,
    pauseMs: 2_000,
    step: (channel) =>
      submitAll(channel, BULK_TRANSACTIONS, PAYLOAD_BYTES, randomUUID).then(
        () => BULK_TRANSACTIONS,
      ),
  },
  updates: {
    workers: 8,
    pauseMs: 200,
    step(channel) {
      const id = randomUUID();
      const keys = ['account-merchant', `account-${randomInt(CUSTOMERS)}`];
      return channel.update({ id, keys }, () => ({ payload, append: [id, id] })).then(one);
    },
  },
  fetches: {
    workers: 4,
    pauseMs: 50,
    async step(channel) {
      const { transactions } = await channel.block(randomInt(await channel.height()));
      return Math.min(1, transactions.length);
    },
  },
  'followed blocks': {
    workers: 8,
    pauseMs: 500,
    step: (channel) => stay(async (signal) => channel.follow({ signal })),
  },
  'followed transaction groups': {
    workers: 4,
    pauseMs: 500,
    step: (channel) =>
      stay(async (signal) => channel.followTransactions({ keyPrefix: 'account-', signal })),
  },
  'REST writes and reads': {
    workers: 4,
    pauseMs: 100,
    async step(_, url) {
      const headers = { 'Idempotency-Key': randomUUID() };
      const written = await request(`${url}/transactions`, {
        method: 'POST',
        headers,
        body: payload,
      });
      const { block } = (await written.json()) as { block: number };
      await (await request(`${url}/blocks/${block}`)).arrayBuffer();
      return 1;
    },
  },
  'event stream chunks': {
    workers: 16,
    pauseMs: 500,
    step: (_, url) => stay(async (signal) => (await request(`${url}/events`, { signal })).body!),
  },
  'transaction stream chunks': {
    workers: 4,
    pauseMs: 500,
    step: (_, url) =>
      stay(
        async (signal) =>
          (await request(`${url}/transaction-events?keyPrefix=account-`, { signal })).body!,
      ),
  },
};

async function request(url: string, options?: RequestInit): Promise<Response> {
  const response = await fetch(url, options);
  if (response.ok) return response;
  throw new Error(`${url} returned ${response.status}: ${await response.text()}`);
}

/** Consumes a stream for a random time, and returns the number of its items. */
async function stay(open: (signal: AbortSignal) => Promise<AsyncIterable<unknown>>) {
  const leaving = new AbortController();
  const timer = setTimeout(() => leaving.abort(), randomInt(STAY_MS_MAX));
  let items = 0;
  try {
    for await (const _ of await open(leaving.signal)) items += 1;
  } catch (error) {
    if (!leaving.signal.aborted) throw error;
  } finally {
    clearTimeout(timer);
  }
  return items;
}

async function measure(workspace: Workspace, values: Values<typeof flags>): Promise<void> {
  const cluster = await startCairn(workspace, { path: thisCheckout, isOther: false });
  const names = Array.from({ length: values.channels }, (_, at) => `mixed-${at}`);
  for (const name of names) await cluster.addChannel(name);
  const usersFile = join(cluster.folder, 'http-users.json');
  writeUsersFile(usersFile, null);
  const gateway = await startGateway(workspace, cluster, usersFile);
  const client = await cluster.connect();
  const channels = names.map((name) => client.channel(name));
  const totals = Object.entries(LOADS).map(([name, load]) => ({ name, load, done: 0, failed: 0 }));
  let isRunning = true;
  const work = async (total: (typeof totals)[number]): Promise<void> => {
    while (isRunning) {
      const channel = channels[randomInt(channels.length)]!;
      try {
        const count = await total.load.step(channel, `${gateway.url}/v1/channels/${channel.name}`);
        total.done += count;
      } catch (error) {
        if (total.failed++ === 0) say(`First failure of ${total.name}: ${inspect(error)}`);
      }
      await sleep(randomInt(2 * total.load.pauseMs));
    }
  };
  const workers = totals.flatMap((total) =>
    Array.from({ length: total.load.workers }, () => work(total)),
  );
  try {
    const others = [
      { name: 'NATS', pid: cluster.broker.pid },
      { name: 'client', pid: process.pid },
    ];
    await reportMemory([...cluster.orderers, gateway, ...others], values.minutes);
  } finally {
    isRunning = false;
    await Promise.all(workers);
    await client.close();
  }
  for (const { name, done, failed } of totals) say(`${name}: ${format(done)}, ${failed} failures`);
  if (totals.some(({ done, failed }) => done === 0 || failed > 0)) {
    throw new Error('A load failed or made no progress.');
  }
}

async function reportMemory(processes: readonly NamedProcess[], minutes: number): Promise<void> {
  const sayRow = (cells: readonly string[]) => say(cells.map((cell) => cell.padStart(10)).join(''));
  say('\nAnonymous resident memory in MiB, which excludes the mapped data file:');
  sayRow(['minute', ...processes.map(({ name }) => name)]);
  const startMs = performance.now();
  const sampleMs = (minutes * 60_000) / (ROWS * SAMPLES_PER_ROW);
  const samples = processes.map((): number[] => []);
  const mediansOf = (start: number, end?: number) =>
    samples.map((each) => spreadOf(each.slice(start, end)).median);
  for (let count = 1; count <= ROWS * SAMPLES_PER_ROW; count++) {
    await sleep(Math.max(0, startMs + count * sampleMs - performance.now()));
    for (const [at, { pid }] of processes.entries()) samples[at]!.push(ownMemoryMiB(pid));
    if (count % SAMPLES_PER_ROW !== 0) continue;
    const medians = mediansOf(-SAMPLES_PER_ROW).map((median) => format(median));
    sayRow([format((count * sampleMs) / 60_000, 1), ...medians]);
  }
  const third = (ROWS * SAMPLES_PER_ROW) / 3;
  const before = mediansOf(third, 2 * third);
  sayRow(['growth', ...mediansOf(-third).map((median, at) => format(median - before[at]!))]);
  say('Growth is the median of the last third of the run, less that of the middle third.\n');
}
