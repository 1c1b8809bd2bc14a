/**
 * Measures the repair of a large gap under load. A follower loses the blocks with their hashes and
 * log entries, and salvages its file. Fails if the leader changes or the repaired data is invalid.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openLmdbDisk } from '@cairn/store';
import { seededBelow } from '../../support/bit-flips.ts';
import { damageFile } from '../../support/page-damage.ts';
import { say } from '../bench.ts';
import { CHANNEL, thisCheckout } from '../peers/cairn-cluster.ts';
import { type Orderer, ScaleCluster } from './cluster.ts';
import type { ScaleOptions } from './flags.ts';
import { addChannel, format, submitAll, timeSeconds } from './load.ts';
import { rethrow } from './offline-fill.ts';
import { fill, LOAD_IDS, LOAD_PAUSE_MS } from './rebuild.ts';
import { cpuSeconds, ownMemoryMiB } from './resources.ts';

const FIRST_LOST = 100;

export async function measureGap(folder: string, { gap, size }: ScaleOptions): Promise<void> {
  say(`\ngap: ${format(gap)} lost blocks of one transaction`);
  await ScaleCluster.run({ folder }, async (cluster) => {
    await addChannel(cluster, CHANNEL);
    const client = await cluster.connect();
    const channel = client.channel(CHANNEL);
    await fill(cluster, channel, { ids: gap + 2 * FIRST_LOST, size }, 1);
    await submitAll(channel, 1, size);
    const info = await channel.info();
    const leader = cluster.orderers.find(({ name }) => name === info.leader)!;
    const victim = cluster.orderers.find((each) => each !== leader)!;
    await victim.stop();
    await loseBlocks(victim, gap);
    let [peakMiB, committed, isRepaired] = [0, 0, false];
    const load = async (): Promise<void> => {
      for (; !isRepaired; committed += LOAD_IDS) {
        await submitAll(channel, LOAD_IDS, size, randomUUID);
        await sleep(LOAD_PAUSE_MS);
      }
    };
    const isHealthy = async (): Promise<boolean> => {
      peakMiB = Math.max(peakMiB, ownMemoryMiB(victim.pid));
      if ((await victim.gauge('cairn_store_blocks_repaired_total')) < gap) return false;
      return (await channel.infoOf(victim.name)).problem === null;
    };
    const repair = async (): Promise<void> => {
      await victim.start(thisCheckout);
      await victim.waitFor('the repair ended', isHealthy, 250);
      isRepaired = true;
    };
    const seconds = await timeSeconds(() => Promise.all([load(), repair()]));
    const elections = (await leader.gauge('cairn_raft_term')) - info.term;
    say(
      `  Salvaged, checked and repaired in ${format(seconds)} s (${format(cpuSeconds([victim]))} s of CPU time), at ${format(committed / seconds)} new transactions per second. ` +
        `Peak private memory ${format(peakMiB)} MiB, longest stall ${format(await victim.takeLongestStallMs())} ms, ${elections} elections.`,
    );
    await client.close();
    await victim.stop();
    await cluster.offlineCli('verify', '--data', victim.directory);
    say('  "cairn verify --data" passed.');
    if (elections > 0) throw new Error('The leader changed during the repair.');
  });
}

async function loseBlocks({ directory }: Orderer, count: number): Promise<void> {
  const disk = await openLmdbDisk({ directory, fatal: rethrow });
  const removals = [...'BLN'].flatMap((table) =>
    Array.from({ length: count }, (_, at) => {
      const key = Buffer.from(`\x10\0\0\0\0${table}\0\0\0\0\0\0\0\0`, 'latin1');
      key.writeUInt32BE(FIRST_LOST + at, 10);
      return { type: 'remove', key } as const;
    }),
  );
  await new Promise<void>((done) => disk.commit(removals, done));
  await disk.close();
  const damage = { target: 'leaf', kind: 'zeroed page', region: /^key of N$/ } as const;
  damageFile(join(directory, 'data.mdb'), seededBelow(1), [damage]);
}
