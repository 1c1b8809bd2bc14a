/**
 * Measures the rebuild of a large id index under load. The orderer rebuilds the first half as a
 * follower, is killed, and rebuilds the second half as the leader. Fails if an id is lost.
 */
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { say } from '../bench.ts';
import { CHANNEL, thisCheckout } from '../peers/cairn-cluster.ts';
import { type Orderer, ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { flipIndexBit, Receipts } from './kills.ts';
import { addChannel, format, submitAll, timeSeconds } from './load.ts';
import { fillOffline } from './offline-fill.ts';
import { ownMemoryMiB } from './resources.ts';

/** The load submits this many new ids and pauses for `LOAD_PAUSE_MS`. */
export const LOAD_IDS = 500;
export const LOAD_PAUSE_MS = 100;
const BACKLOG = 'cairn_index_rebuild_backlog_blocks';

export async function measureRebuild(folder: string, options: ScaleOptions): Promise<void> {
  say(`\nrebuild: an id index of ${format(options.ids)} random UUIDs`);
  await ScaleCluster.run({ folder }, async (cluster) => {
    await addChannel(cluster, CHANNEL);
    const client = await cluster.connect();
    const channel = client.channel(CHANNEL);
    const receipts = await fill(cluster, channel, options);
    const victim = cluster.orderers[0]!;
    await victim.stop();
    await flipIndexBit(victim, 'p', 1);
    await victim.start(thisCheckout);
    await victim.waitFor('the rebuild began', async () => (await victim.gauge(BACKLOG)) > 0, 20);
    const blocks = await victim.gauge(BACKLOG);
    await rebuildUnderLoad('As a follower', victim, channel, blocks / 2, options.size);
    const left = await victim.gauge(BACKLOG);
    await victim.kill();
    await victim.start(thisCheckout);
    await victim.waitForProbe('/readyz');
    const resumed = await victim.gauge(BACKLOG);
    say(
      `  Killed with ${format(left)} of ${format(blocks)} blocks left, ready with ${format(resumed)} left.`,
    );
    await cluster.cli('member', 'transfer-leader', victim.name, '-c', CHANNEL);
    await rebuildUnderLoad('As the leader', victim, channel, 0, options.size);
    await checkIds(cluster, channel, receipts);
    await client.close();
  });
}

export async function fill(
  cluster: ScaleCluster,
  channel: ChannelClient,
  { ids, size }: Pick<ScaleOptions, 'ids' | 'size'>,
  blockIds?: number,
): Promise<Receipts> {
  const { orderers } = cluster;
  await submitAll(channel, 1, size);
  for (const orderer of orderers) {
    await orderer.waitFor(
      'it indexed an id',
      async () => (await orderer.gauge('cairn_index_ids')) > 0,
      100,
    );
  }
  // A graceful stop would transfer the leadership, and the logs could then differ.
  await Promise.all(orderers.map((orderer) => orderer.kill()));
  const receipts = new Receipts();
  for (const [id, position] of await fillOffline(orderers, ids, size, blockIds)) {
    receipts.ids.push(id);
    receipts.positions.set(id, position);
  }
  await cluster.startAll();
  return receipts;
}

async function rebuildUnderLoad(
  title: string,
  orderer: Orderer,
  channel: ChannelClient,
  blocksLeft: number,
  sizeBytes: number,
): Promise<void> {
  const term = await orderer.gauge('cairn_raft_term');
  await orderer.takeLongestStallMs();
  let peakMiB = 0;
  let committed = 0;
  const seconds = await timeSeconds(async () => {
    while ((await orderer.gauge(BACKLOG)) > blocksLeft) {
      await submitAll(channel, LOAD_IDS, sizeBytes, randomUUID);
      committed += LOAD_IDS;
      peakMiB = Math.max(peakMiB, ownMemoryMiB(orderer.pid));
      await sleep(LOAD_PAUSE_MS);
    }
  });
  const elections = (await orderer.gauge('cairn_raft_term')) - term;
  say(
    `  ${title}: ${format(seconds)} s, ${format(committed / seconds)} new ids per second, peak private memory ${format(peakMiB)} MiB, ` +
      `longest stall ${format(await orderer.takeLongestStallMs())} ms, ${elections} elections.`,
  );
}

async function checkIds(
  { orderers: [victim, other] }: ScaleCluster,
  channel: ChannelClient,
  receipts: Receipts,
): Promise<void> {
  const isRepaired = async () => (await victim!.gauge('cairn_store_damaged_records')) === 0;
  const seconds = await timeSeconds(() => victim!.waitFor('the repair ended', isRepaired, 100));
  say(`  Deleting the damaged index took another ${format(seconds)} s.`);
  await receipts.submit(channel, [...receipts.ids]);
  if (receipts.repeated !== receipts.ids.length) throw new Error('An old id got no receipt.');
  const countOf = (orderer: Orderer) => orderer.gauge('cairn_index_ids');
  const isEqual = async () => (await countOf(victim!)) === (await countOf(other!));
  await victim!.waitFor('its index had as many ids as that of another member', isEqual, 100);
  say(
    `  ${format(await countOf(victim!))} ids, as on another member; ${format(receipts.repeated)} repeated receipts match.`,
  );
}
