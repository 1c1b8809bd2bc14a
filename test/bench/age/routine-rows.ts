/** The rows of the `age` benchmark that write, read, scrub or audit a healthy ledger. */
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { readdirSync, rmSync, statSync } from 'node:fs';
import { type AddressInfo, createServer, connect as dial, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { type ChannelClient, connect } from '@cairn/client';
import { SCRUB_PARTS } from '@cairn/store';
import { CHANNEL, payloadOf } from '../support/load.ts';
import { ioBytes } from '../support/resources.ts';
import { PAYLOAD_BYTES } from './history.ts';
import type { Ledger } from './ledgers.ts';
import { type OldCluster, outputOf } from './old-cluster.ts';
import { changeStore } from './recovery-rows.ts';
import type { Figures } from './results.ts';

const SCRUB_PROCESS = fileURLToPath(new URL('./scrub-process.js', import.meta.url));
const WARM_UP_BLOCKS = 2_000;
const WRITTEN_BLOCKS = 1_000;
const ONE_WAY_DELAY_MS = 2;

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

export async function measureArchive(cluster: OldCluster, figures: Figures): Promise<void> {
  const directory = join(cluster.folder, 'archive');
  await cluster.start(cluster.voter);
  const words = ['archive', ...targetAt(cluster.natsUrl), '--to', directory, '--once'];
  figures.addRate('Archive', await cluster.measureCommand(...words));
  const entries = readdirSync(directory, { recursive: true, withFileTypes: true });
  const files = entries.filter((entry) => entry.isFile());
  const tiles = files.filter(({ parentPath }) => parentPath.includes('/tile/entries'));
  figures.add('Archive', 'files per 256 blocks', files.length / tiles.length, 'window');
  rmSync(directory, { recursive: true });
}

/** Each command is a new client, which must verify every change of settings first. */
export async function measureReads(cluster: OldCluster, figures: Figures): Promise<void> {
  const { voter, ledger, natsUrl } = cluster;
  await cluster.start(voter);
  const fetchFrom = (url: string) =>
    cluster.command('fetch', 'newest', ...targetAt(url), '--timeout-ms', '300000');
  const proxy = await startCountingProxy(natsUrl);
  const read = await cluster.measure(() => fetchFrom(proxy.url)).finally(proxy.close);
  figures.add('First verified read', 'round trips', proxy.roundTrips());
  figures.add('First verified read', 'seconds of CPU time', read.cpuSeconds);
  figures.addHold('First verified read', cluster.takeHoldMs());
  const block = await withChannel(cluster, (channel) => channel.block(ledger.height - 1));
  const { id } = block.transactions[0]!;
  const proof = await cluster.measure(() => cluster.command('prove', id, ...targetAt(natsUrl)));
  figures.add('Proof', 'seconds of CPU time', proof.cpuSeconds);
}

/** Counts how often a client sends after it has received. The delay groups concurrent requests. */
async function startCountingProxy(natsUrl: string) {
  let [roundTrips, isAnswered] = [0, true];
  const relay = (from: Socket, to: Socket): Socket =>
    from
      .on('data', (bytes) => setTimeout(() => to.write(bytes), ONE_WAY_DELAY_MS))
      .on('close', () => to.destroy())
      .on('error', () => {});
  const server = createServer({ noDelay: true }, (near) => {
    const far = dial({ host: '127.0.0.1', port: Number(new URL(natsUrl).port), noDelay: true });
    relay(near, far).on('data', () => {
      if (isAnswered) roundTrips += 1;
      isAnswered = false;
    });
    relay(far, near).on('data', () => (isAnswered = true));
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
