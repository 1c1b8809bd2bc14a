/**
 * `certified`: measures the time until a receipt is certified and proved, while the cluster runs at
 * half of its capacity.
 *
 * The background load runs in a separate thread, so that it does not delay the measured client.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { type ChannelClient, connect, isReceipt, type Submission } from '@cairn/client';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, type Values } from './options.ts';
import { CHANNEL, startCairn } from './peers/cairn-cluster.ts';
import { payloadOf } from './peers/payload.ts';
import { cpuSecondsOf, spentBetween } from './support/cpu-time.ts';
import { makeFolder } from './support/folder.ts';
import { describeMachine } from './support/machine.ts';
import { formatSpread, latencyReportOf, spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 3, meaning: 'rounds on one cluster: what it can take, then half of that' },
  seconds: { value: 8, meaning: 'measured seconds of each part' },
  'warm-up': { value: 20, meaning: 'seconds of load before the first round' },
  rate: { value: 40, meaning: 'measured submissions a second, every second one certified' },
  size: { value: 256, meaning: 'bytes of a payload' },
  folder: dataFolder,
};

export const certifiedBench: Bench = {
  name: 'certified',
  summary: 'receipts that a majority has certified, at half load',
  flags,
  run: async (words) => runCertified(readFlags(flags, words)),
};

async function runCertified(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const folder = makeFolder(values.folder);
  const cluster = await startCairn({ folder: join(folder.path, 'cluster') });
  const p99s: number[] = [];
  try {
    const client = await connect({ servers: cluster.url });
    const channel = client.channel(CHANNEL);
    const load = { url: cluster.url, sizeBytes: values.size, perSecond: 0 };
    const forMs = values.seconds * 1_000;
    await loadWith({ ...load, forMs: values['warm-up'] * 1_000 });
    await measure(channel, values, 1_000);
    for (let number = 1; number <= values.rounds; number++) {
      const most = await loadWith({ ...load, forMs });
      const half = loadWith({ ...load, perSecond: Math.round(most / 2), forMs: forMs + 2_000 });
      await sleep(1_000);
      const [startMs, before] = [performance.now(), cpuSecondsOf(cluster.processes)];
      const { plain, certified } = await measure(channel, values, forMs);
      const spent = spentBetween(before, cpuSecondsOf(cluster.processes));
      const cores =
        ([...spent.values()].reduce((sum, each) => sum + each, 0) * 1_000) /
        (performance.now() - startMs);
      p99s.push(certified.p99);
      const rates = [most, await half].map((rate) => Math.round(rate).toLocaleString('en-US'));
      say(
        `round ${number} of ${values.rounds}  at ${rates[1]} of ${rates[0]} transactions/s, ${cores.toFixed(1)} cores of the servers: certified ${textOf(certified)}, plain ${textOf(plain)}`,
      );
    }
    await client.close();
  } finally {
    await cluster.stop();
    await folder.remove();
  }
  say(`\np99 of certified receipts: ${formatSpread(spreadOf(p99s), 1)} ms`);
}

type Latencies = ReturnType<typeof latencyReportOf>;

const textOf = ({ p50, p99 }: Latencies): string =>
  `p50 ${p50.toFixed(1)} ms, p99 ${p99.toFixed(1)} ms`;

/** Submissions start on schedule, regardless of earlier replies. */
async function measure(
  channel: ChannelClient,
  { rate, size }: Pick<Values<typeof flags>, 'rate' | 'size'>,
  forMs: number,
): Promise<{ plain: Latencies; certified: Latencies }> {
  const payload = payloadOf(size);
  const submit = async (certified: boolean): Promise<number> => {
    const startMs = performance.now();
    await channel.submit(payload, { certified });
    return performance.now() - startMs;
  };
  const [plain, certified]: Promise<number>[][] = [[], []];
  const startMs = performance.now();
  for (let at = 0; at * 1_000 < forMs * rate; at++) {
    await sleep(Math.max(0, startMs + (at * 1_000) / rate - performance.now()));
    (at % 2 === 0 ? certified! : plain!).push(submit(at % 2 === 0));
  }
  const reportOf = async (latenciesMs: Promise<number>[]): Promise<Latencies> =>
    latencyReportOf(Float64Array.from(await Promise.all(latenciesMs)));
  return { plain: await reportOf(plain!), certified: await reportOf(certified!) };
}

interface Load {
  readonly url: string;
  readonly sizeBytes: number;
  /** A value of 0 submits as fast as the library allows. */
  readonly perSecond: number;
  readonly forMs: number;
}

/** Resolves to the acknowledged transactions per second. */
function loadWith(load: Load): Promise<number> {
  return new Promise((resolve, reject) => {
    const worker = new Worker(new URL(import.meta.url), { workerData: load });
    worker.once('message', resolve);
    worker.once('error', reject);
  });
}

async function* paced({ sizeBytes, perSecond }: Load, endMs: number): AsyncGenerator<Submission> {
  const payload = payloadOf(sizeBytes);
  const startMs = performance.now();
  for (let sent = 0; performance.now() < endMs; await sleep(2)) {
    const due = ((performance.now() - startMs) * perSecond) / 1_000;
    for (; sent < due; sent++) yield { payload };
  }
}

function* endless({ sizeBytes }: Load, endMs: number): Generator<Submission> {
  const payload = payloadOf(sizeBytes);
  while (performance.now() < endMs) yield { payload };
}

async function runLoad(load: Load): Promise<number> {
  const client = await connect({ servers: load.url });
  const startMs = performance.now();
  const endMs = startMs + load.forMs;
  const submissions = load.perSecond === 0 ? endless(load, endMs) : paced(load, endMs);
  let acknowledged = 0;
  for await (const { outcome } of client.channel(CHANNEL).submitMany(submissions)) {
    if (isReceipt(outcome)) acknowledged += 1;
  }
  const seconds = (performance.now() - startMs) / 1_000;
  await client.close();
  return acknowledged / seconds;
}

if (!isMainThread) parentPort?.postMessage(await runLoad(workerData as Load));
