/**
 * `start`: compares the latency of sequential transactions right after a cluster starts and later,
 * to show how long V8 takes to optimize the orderers' code.
 */
import { join } from 'node:path';
import { type ChannelClient, connect } from '@cairn/client';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, type Values } from './options.ts';
import { CHANNEL, startCairn } from './peers/cairn-cluster.ts';
import { payloadOf } from './peers/payload.ts';
import { makeFolder } from './support/folder.ts';
import { describeMachine } from './support/machine.ts';
import { spreadOf } from './support/statistics.ts';

const flags = {
  rounds: { value: 5, meaning: 'clusters that are started, one after the other' },
  first: { value: 300, meaning: 'transactions after the start, and again when it is warm' },
  between: { value: 1_500, meaning: 'transactions between the two' },
  size: { value: 256, meaning: 'bytes of a payload' },
  folder: dataFolder,
};

export const startBench: Bench = {
  name: 'start',
  summary:
    'the first lone transactions of a cluster, beside those of the same cluster when it is warm',
  flags,
  run: async (words) => runStart(readFlags(flags, words)),
};

async function runStart(values: Values<typeof flags>): Promise<void> {
  for (const line of describeMachine('.')) say(line);
  const folder = makeFolder(values.folder);
  const ratios: number[] = [];
  try {
    for (let number = 1; number <= values.rounds; number++) {
      const { firstMs, warmMs } = await measureStart(join(folder.path, `${number}`), values);
      ratios.push(firstMs / warmMs);
      const ratio = (firstMs / warmMs).toFixed(2);
      const words = `first ${firstMs.toFixed(1)} ms, warm ${warmMs.toFixed(1)} ms: ${ratio} times`;
      say(`round ${number} of ${values.rounds}  ${words}`);
    }
  } finally {
    await folder.remove();
  }
  const { median, min, max } = spreadOf(ratios);
  say(`\nfirst / warm: ${median.toFixed(2)} (${min.toFixed(2)}..${max.toFixed(2)})`);
}

async function measureStart(
  folder: string,
  { first, between, size }: Values<typeof flags>,
): Promise<{ firstMs: number; warmMs: number }> {
  const cluster = await startCairn({ folder });
  try {
    const client = await connect({ servers: cluster.url });
    const channel = client.channel(CHANNEL);
    const payload = payloadOf(size);
    const firstMs = await medianLoneMs(channel, payload, first);
    await medianLoneMs(channel, payload, between);
    const warmMs = await medianLoneMs(channel, payload, first);
    await client.close();
    return { firstMs, warmMs };
  } finally {
    await cluster.stop();
  }
}

async function medianLoneMs(
  channel: ChannelClient,
  payload: Uint8Array,
  transactions: number,
): Promise<number> {
  const latenciesMs: number[] = [];
  for (let submitted = 0; submitted < transactions; submitted++) {
    const startMs = performance.now();
    await channel.submit(payload);
    latenciesMs.push(performance.now() - startMs);
  }
  return spreadOf(latenciesMs).median;
}
