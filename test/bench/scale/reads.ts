/**
 * Measures reads, verification, backup and catch-up on a channel of one-transaction blocks.
 *
 * The ledger is written only once. With --against, the other checkout writes it and is measured
 * first. The cluster is then upgraded to this checkout and measured again.
 */
import { generateKeyPairSync, randomBytes, randomInt, sign, verify } from 'node:crypto';
import { rmSync } from 'node:fs';
import type { ChannelClient } from '@cairn/client';
import { connect as connectNats } from 'nats';
import { say } from '../bench.ts';
import { CHANNEL, thisCheckout } from '../peers/cairn-cluster.ts';
import { spreadOf } from '../support/statistics.ts';
import { ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { addChannel, format, submitAll, timeSeconds } from './load.ts';
import { diskBytes, waitUntilQuiet } from './resources.ts';

const FETCH_WARM_UP_SHARE = 0.4;
const SIGNATURE_CHECKS = 3_000;

/** The duration in seconds of each operation on the whole ledger, by name. */
type Durations = Map<string, number>;

export async function measureReads(folder: string, options: ScaleOptions): Promise<void> {
  const { blocks, size, against } = options;
  say(`\nreads: ${format(blocks)} blocks of one transaction`);
  await ScaleCluster.run({ folder, checkout: against || thisCheckout }, async (cluster) => {
    await addChannel(cluster, CHANNEL, { batch: { maxTransactions: 1 } });
    const client = await cluster.connect();
    const seconds = await timeSeconds(() => submitAll(client.channel(CHANNEL), blocks, size));
    await client.close();
    const bytes = diskBytes(cluster.orderers[0]!.directory);
    say(`Written in ${format(seconds)} s; orderer1 stores ${format(bytes / 1e9, 3)} GB.`);
    let other: Durations = new Map();
    if (against !== '') {
      say(`${against}:`);
      other = await measureCheckout(cluster, options, bytes);
      await cluster.stopAll();
      await cluster.startAll(thisCheckout);
    }
    say('This checkout:');
    const own = await measureCheckout(cluster, options, bytes);
    for (const [name, otherSeconds] of other) {
      say(`${name}, time of this checkout / other: ${format(own.get(name)! / otherSeconds, 2)}`);
    }
  });
}

async function measureCheckout(
  cluster: ScaleCluster,
  options: ScaleOptions,
  bytes: number,
): Promise<Durations> {
  await waitUntilQuiet(cluster.orderers);
  const client = await cluster.connect();
  const channel = client.channel(CHANNEL);
  await measureFetches(cluster, channel, options);
  await measureInOrder(channel, Math.min(options['in-order'], options.blocks));
  await client.close();
  const operations = {
    'cairn verify': () => timeSeconds(() => cluster.cli('verify', '--channel', CHANNEL)),
    backup: () => timeBackup(cluster),
    'catch-up': () => timeCatchUp(cluster, options.blocks),
  };
  const durations: Durations = new Map();
  for (const [name, measure] of Object.entries(operations)) {
    const seconds = await measure();
    durations.set(name, seconds);
    const perMillion = `${format((seconds * 1e6) / options.blocks, 1)} s per million blocks`;
    const perGigabyte = `${format((seconds * 1e9) / bytes, 1)} s per GB`;
    say(`  ${name}: ${format(seconds, 1)} s, ${perMillion}, ${perGigabyte}`);
  }
  return durations;
}

async function measureFetches(
  cluster: ScaleCluster,
  channel: ChannelClient,
  { blocks, fetches, size }: ScaleOptions,
): Promise<void> {
  const nats = await connectNats({ servers: cluster.broker.url });
  const readers: Record<string, (number: number) => Promise<unknown>> = {
    'plain NATS': async (number) => {
      const reply = await nats.request(`cairn.${CHANNEL}.fetch`, String(number));
      if (reply.headers?.has('Nats-Service-Error') || reply.data.length < size) {
        throw new Error(`Fetching block ${number} over NATS failed: ${reply.string()}`);
      }
    },
    library: (number) => channel.block(number),
    REST: async (number) => {
      const url = `${cluster.orderers[0]!.http}/v1/channels/${CHANNEL}/blocks/${number}`;
      const response = await fetch(url);
      const body = await response.text();
      if (!response.ok) throw new Error(`GET ${url} failed: ${body}`);
    },
  };
  const series = Object.entries(readers).map(([name, read]) => ({
    name,
    read,
    ms: [] as number[],
  }));
  for (let count = -Math.ceil(fetches * FETCH_WARM_UP_SHARE); count < fetches; count++) {
    for (const { read, ms } of series) {
      const seconds = await timeSeconds(() => read(1 + randomInt(blocks)));
      if (count >= 0) ms.push(seconds * 1_000);
    }
  }
  await nats.close();
  const plainMs = spreadOf(series[0]!.ms).median;
  for (const { name, ms } of series) {
    const { median } = spreadOf(ms);
    const ratio = format(median / plainMs, 1);
    say(`  block(n), ${name}: p50 ${format(median, 2)} ms, ${ratio} times a plain fetch`);
  }
}

async function measureInOrder(channel: ChannelClient, count: number): Promise<void> {
  const signaturesPerSecond = measureSignatureRate();
  const cpuBefore = process.cpuUsage();
  let read = 0;
  const seconds = await timeSeconds(async () => {
    for await (const _block of channel.blocks({ from: 1, to: count })) read++;
  });
  const { user, system } = process.cpuUsage(cpuBefore);
  const rate = read / seconds;
  say(
    `  in order: ${format(rate)} blocks/s, ${format((user + system) / read)} µs of client CPU each`,
  );
  const ratio = format(rate / signaturesPerSecond, 2);
  say(`  Ed25519 on one core: ${format(signaturesPerSecond)}/s; in order / Ed25519: ${ratio}`);
}

function measureSignatureRate(): number {
  const { privateKey, publicKey } = generateKeyPairSync('ed25519');
  const message = randomBytes(32);
  const signature = sign(null, message, privateKey);
  const startMs = performance.now();
  for (let count = 0; count < SIGNATURE_CHECKS; count++)
    verify(null, message, publicKey, signature);
  return (SIGNATURE_CHECKS * 1_000) / (performance.now() - startMs);
}

async function timeBackup(cluster: ScaleCluster): Promise<number> {
  const startMs = performance.now();
  const { path } = await cluster.cli('orderer', 'backup', cluster.orderers[0]!.name);
  const seconds = (performance.now() - startMs) / 1_000;
  rmSync(String(path), { recursive: true });
  return seconds;
}

/** Adds a learner, times it until it has all blocks, and removes it again. */
async function timeCatchUp(cluster: ScaleCluster, blocks: number): Promise<number> {
  const learner = (await cluster.addOrderers(1))[0]!;
  const target = [learner.name, '--channel', CHANNEL, '--detach'];
  const hasAllBlocks = async () => (await learner.gauge('cairn_ledger_height')) > blocks;
  const seconds = await timeSeconds(async () => {
    await cluster.cli('member', 'add', ...target, '--learner');
    await learner.waitFor('it caught up', hasAllBlocks, 500);
  });
  await cluster.cli('member', 'remove', ...target);
  await cluster.killOrderer(learner);
  return seconds;
}
