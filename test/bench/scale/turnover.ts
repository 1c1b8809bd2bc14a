/**
 * Measures the reuse of free space in the store alone. A channel keeps a fixed number of blocks of
 * mixed sizes, and prunes older ones. In one turnover, every block is replaced once.
 */
import { type DiskOperation, openLmdbDisk } from '@cairn/store';
import { seededBelow } from '../../support/bit-flips.ts';
import { fatal } from '../../support/fatal.ts';
import { say } from '../bench.ts';
import { UsageError } from '../options.ts';
import { format } from '../support/report.ts';
import type { ScaleOptions } from './flags.ts';

const COMMIT_BLOCKS = 16;
const PRUNE_BLOCKS = 256;
/** The key bytes that identify the tables of blocks, log entries and block numbers. */
const TABLES = [0x42, 0x4c, 0x4e];
const SMALL_RECORD_BYTES = 50;
const content = new Uint8Array(61_000);

function keyOf(table: number, number: number): Uint8Array {
  const key = Buffer.from([0x10, 0, 0, 0, 1, table, ...new Uint8Array(8)]);
  key.writeUInt32BE(number, 10);
  return key;
}

export async function measureTurnover(directory: string, { kept, turnovers }: ScaleOptions) {
  if (kept % PRUNE_BLOCKS !== 0)
    throw new UsageError(`--kept takes a multiple of ${PRUNE_BLOCKS}.`);
  say(`\nturnover: ${format(kept)} blocks of 1 to 61 KB`);
  const disk = await openLmdbDisk({ directory, fatal });
  const commit = (first: number, operationsOf: (number: number) => DiskOperation[]) => {
    const operations = Array.from({ length: COMMIT_BLOCKS }, (_, at) => operationsOf(first + at));
    return new Promise<void>((done) => disk.commit(operations.flat(), done));
  };
  const below = seededBelow(0);
  const put = (number: number): DiskOperation[] =>
    TABLES.map((table, at) => {
      const value = content.subarray(0, at === 0 ? 1_000 + below(60_000) : SMALL_RECORD_BYTES);
      return { type: 'put', key: keyOf(table, number), value };
    });
  const remove = (number: number): DiskOperation[] =>
    TABLES.map((table) => ({ type: 'remove', key: keyOf(table, number) }));
  const mib = (bytes: number): string => format(bytes / 1024 ** 2);
  let [height, pruned] = [0, 0];
  for (let turnover = 1; turnover <= turnovers; turnover++) {
    const cpuBefore = process.cpuUsage();
    while (height < turnover * kept) {
      await commit(height, put);
      height += COMMIT_BLOCKS;
      if (height % PRUNE_BLOCKS !== 0) continue;
      for (; pruned < height - kept; pruned += COMMIT_BLOCKS) await commit(pruned, remove);
    }
    const { user, system } = process.cpuUsage(cpuBefore);
    const cpuMs = format((user + system) / 1_000 / kept, 2);
    say(`  ${turnover}: ${mib(disk.diskBytes())} MiB on disk, ${cpuMs} ms of CPU time per block`);
  }
  say(`  The file has ${mib(disk.diskBytes() - disk.reusableBytes())} MiB of live data.`);
  await disk.close();
}
