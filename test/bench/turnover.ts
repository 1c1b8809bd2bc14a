/**
 * The turnover parts of `free-space`: a channel keeps a fixed number of blocks of mixed sizes, and
 * prunes older ones. In one turnover, every block is replaced once.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { openLmdbDisk } from '@cairn/store';
import { seededBelow } from '../support/bit-flips.ts';
import { fatal } from '../support/fatal.ts';
import { freePorts } from '../support/ports.ts';
import { say } from './bench.ts';
import { ScaleCluster } from './scale/cluster.ts';
import { addChannel, format } from './scale/load.ts';

const CHANNEL = 'turnover';
/** Pruning works in batches, and follows the archive with a delay. */
const LAG_BLOCKS = 512;

export interface TurnoverOptions {
  readonly kept: number;
  readonly turnovers: number;
  readonly rate: number;
}

/** Returns a reproducible series of block sizes from 1 to 61 KB. */
export function mixedSizes(): () => number {
  const below = seededBelow(0);
  return () => 1_000 + below(60_000);
}

export function reportTurnovers(fileBytes: readonly number[], liveBytes: number): void {
  const mib = (bytes: number): string => format(bytes / 1024 ** 2);
  const excess = format(100 * (fileBytes.at(-1)! / liveBytes - 1), 1);
  say(`  MiB on disk after each turnover: ${fileBytes.map(mib).join(' ')}`);
  say(`  the file ends ${excess}% larger than its ${mib(liveBytes)} MiB of live data`);
}

/** Runs a single voter and an archiver. The archive needs room for every block that is written. */
export function measureOrderer(folder: string, checkout: string, options: TurnoverOptions) {
  const { kept, turnovers, rate } = options;
  return ScaleCluster.run({ folder, checkout }, async (cluster) => {
    for (const spare of cluster.orderers.slice(1)) await cluster.killOrderer(spare);
    const orderer = cluster.orderers[0]!;
    await addChannel(cluster, CHANNEL, { batch: { maxTransactions: 1 }, voters: [orderer.name] });
    const address = `127.0.0.1:${(await freePorts(1))[0]}`;
    const archive = ['archive', '--to', join(folder, 'archive')];
    mkdirSync(archive[2]!);
    const archivers = [
      await cluster.startCli(...archive, '-c', CHANNEL, '--server', cluster.broker.url),
      await cluster.startCli(...archive, '--serve', address),
    ];
    await orderer.stop();
    await orderer.startPruning(`http://${address}`, checkout, (1_000 * kept) / rate);
    await orderer.waitForProbe('/readyz');
    const client = await cluster.connect();
    const [nextSize, content, fileBytes] = [mixedSizes(), new Uint8Array(61_000), [] as number[]];
    try {
      for (let height = 16; height <= turnovers * kept; height += 16) {
        const submit = () => client.channel(CHANNEL).submit(content.subarray(0, nextSize()));
        await Promise.all([sleep(16_000 / rate), ...Array.from({ length: 16 }, submit)]);
        if (height % 256 !== 0) continue;
        const isPruned = async () =>
          height - (await orderer.gauge('cairn_archive_kept_block')) <= kept + LAG_BLOCKS;
        await orderer.waitFor('it pruned blocks', isPruned, 100);
        if (height % kept === 0)
          fileBytes.push((await orderer.metrics()).get('cairn_store_disk_bytes')!);
      }
    } finally {
      await client.close();
      for (const archiver of archivers) await archiver.kill();
    }
    await orderer.stop();
    const disk = await openLmdbDisk({ directory: orderer.directory, fatal, readOnly: true });
    reportTurnovers(fileBytes, disk.diskBytes() - disk.reusableBytes());
    await disk.close();
  });
}
