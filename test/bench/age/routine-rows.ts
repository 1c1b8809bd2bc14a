/** The rows of the `age` benchmark that write, read, scrub or audit a healthy ledger. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ChannelClient, connect } from '@cairn/client';
import { SCRUB_PARTS } from '@cairn/store';
import { PAYLOAD_BYTES } from '../support/ledger/history.ts';
import { CHANNEL, payloadOf } from '../support/load.ts';
import { ioBytes } from '../support/resources.ts';
import type { Ledger } from './ledgers.ts';
import { type OldCluster, outputOf } from './old-cluster.ts';
import { changeStore } from './recovery-rows.ts';
import type { Figures } from './results.ts';

const SCRUB_PROCESS = fileURLToPath(new URL('./scrub-process.js', import.meta.url));
const WARM_UP_BLOCKS = 2_000;
const WRITTEN_BLOCKS = 1_000;
const QUIET_MS = 50;

const targetAt = (url: string) => ['--channel', CHANNEL, '--server', url];

async function withChannel<Result>(
  { natsUrl }: OldCluster,
  use: (channel: ChannelClient) => Promise<Result>,
): Promise<Result> {
  const client = await connect({ servers: natsUrl });
  return use(client.channel(CHANNEL, { verify: false })).finally(() => client.close());
}

export async function measureScrub(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, ledger, candidate } = cluster;
  const { checkout, windowSeconds } = candidate;
  const operation = `Scrub, ${ledger.kind}`;
  const scrub = cluster.startNode(SCRUB_PROCESS, checkout, voter.directory, `${windowSeconds}`);
  const cpuSeconds = Number(await outputOf(await scrub)) / 1e6;
  figures.addCost(operation, cpuSeconds, ledger.height, 'window');
  await changeStore(voter, ({ disk, store }, done) => {
    const position = { part: SCRUB_PARTS.blocks, number: Math.floor(ledger.height / 2) };
    store.storeScrubPosition(CHANNEL, position);
    disk.commit([], done);
  });
  await cluster.start(voter);
  await sleep(windowSeconds * 1_000);
  figures.addHold(operation, cluster.takeHoldMs(), 'window');
}

export async function measureAudits(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, natsUrl } = cluster;
  const { cpuSeconds, blocks } = await cluster.measureCommand('verify', '--data', voter.directory);
  figures.addCost('verify --data', cpuSeconds, blocks, 'window');
  await cluster.start(voter);
  figures.addRate('verify -c', await cluster.measureCommand('verify', ...targetAt(natsUrl)));
}

/** Each command is a new client, which must verify every change of settings first. */
export async function measureReads(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, ledger, natsUrl } = cluster;
  await cluster.start(voter);
  const fetchFrom = (url: string) =>
    cluster.command('fetch', 'newest', ...targetAt(url), '--timeout-ms', '300000');
  const read = await cluster.measure(() => fetchFrom(natsUrl));
  figures.add('First verified read', 'seconds of CPU time', read.cpuSeconds);
  figures.addHold('First verified read', cluster.takeHoldMs());
  const proxy = await startCountingProxy(natsUrl);
  await fetchFrom(proxy.url).finally(proxy.close);
  figures.add('First verified read', 'round trips', proxy.roundTrips());
  const block = await withChannel(cluster, (channel) => channel.block(ledger.height - 1));
  const { id } = block.transactions[0]!;
  const proof = await cluster.measure(() => cluster.command('prove', id, ...targetAt(natsUrl)));
  figures.add('Proof', 'seconds of CPU time', proof.cpuSeconds);
}

/**
 * Counts the round trips that a client must make one after another. Replies are held until both
 * sides are quiet, so all requests that do not depend on each other share one round trip.
 */
async function startCountingProxy(natsUrl: string) {
  let roundTrips = 0;
  const server = createServer({ noDelay: true }, (near) => {
    const far = dial({ host: '127.0.0.1', port: Number(new URL(natsUrl).port), noDelay: true });
    const held: Buffer[] = [];
    let hasAsked = false;
    const quiet = setTimeout(() => {
      if (held.length === 0) return;
      if (hasAsked) roundTrips += 1;
      hasAsked = false;
      near.write(Buffer.concat(held.splice(0)));
    }, QUIET_MS);
    const relay = (from: Socket, to: Socket, take: (bytes: Buffer) => void): Socket =>
      from
        .on('data', take)
        .on('data', () => quiet.refresh())
        .on('close', () => to.destroy())
        .on('error', () => {});
    relay(near, far, (bytes) => {
      hasAsked = true;
      far.write(bytes);
    });
    relay(far, near, (bytes) => held.push(bytes));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const url = `nats://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, roundTrips: () => roundTrips, close: () => void server.close() };
}

export async function measureWrites(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter } = cluster;
  const payload = payloadOf(PAYLOAD_BYTES);
  await cluster.start(voter);
  await withChannel(cluster, async (channel) => {
    const submit = async (count: number) => {
      for (let done = 0; done < count; done++) await channel.submit(payload, { id: randomUUID() });
    };
    await submit(WARM_UP_BLOCKS);
    const bytesBefore = ioBytes(voter.pid, 'wchar');
    const { cpuSeconds } = await cluster.measure(() => submit(WRITTEN_BLOCKS));
    const bytes = ioBytes(voter.pid, 'wchar') - bytesBefore;
    figures.addCost('A new block', cpuSeconds, WRITTEN_BLOCKS);
    figures.add('A new block', 'bytes written', Math.round(bytes / WRITTEN_BLOCKS));
  });
}

export function measureSize({ kind, directory, height }: Ledger, figures: Figures): void {
  const bytes = statSync(join(directory, 'data.mdb')).blocks * 512;
  figures.add(`Data file, ${kind}`, 'bytes per block', Math.round(bytes / height));
}
