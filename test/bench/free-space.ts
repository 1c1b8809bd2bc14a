/**
 * `free-space`: deleting one channel's blocks leaves gaps in the data file. This benchmark measures
 * how the gaps affect another channel's commits, and how well the gaps are reused. It writes and
 * deletes records as the store does.
 */
import { join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Disk, DiskOperation } from '@cairn/store';
import { fatal } from '../support/fatal.ts';
import { type Bench, say } from './bench.ts';
import { dataFolder, readFlags, UsageError } from './options.ts';
import { thisCheckout } from './peers/cairn-cluster.ts';
import { parseChoice } from './scale/flags.ts';
import { makeFolder } from './support/folder.ts';
import { measureOrderer, mixedSizes, reportTurnovers, type TurnoverOptions } from './turnover.ts';

const PARTS = ['removed', 'pruned', 'turnover', 'orderer'] as const;
const flags = {
  parts: { value: PARTS.join(','), meaning: 'parts to run, separated by commas' },
  checkout: { value: '', meaning: 'another built checkout of Cairn to measure instead' },
  kept: { value: 12_288, meaning: 'turnover, orderer: blocks of 1 to 61 KB that stay on disk' },
  turnovers: { value: 30, meaning: 'turnover, orderer: how often every block is replaced' },
  rate: { value: 500, meaning: 'orderer: blocks per second, which the machine must sustain' },
  folder: dataFolder,
};

const BLOCKS = 100_000;
const BLOCK_BYTES = 3_000;
const LARGE_BLOCK_BYTES = 120_000;
const [KEPT, DELETED] = [0, 1];
/** The key bytes that identify the tables of blocks, log entries and block numbers. */
const TABLES = [0x42, 0x4c, 0x4e];
const content = new Uint8Array(LARGE_BLOCK_BYTES);

export const freeSpaceBench: Bench = {
  name: 'free-space',
  summary: 'commits and file growth after blocks were removed or pruned',
  flags,
  run: async (words) => {
    const options = readFlags(flags, words);
    if (options.kept % 256 !== 0) throw new UsageError('--kept takes a multiple of 256');
    const checkout = options.checkout === '' ? thisCheckout : resolve(options.checkout);
    for (const name of options.parts.split(',')) {
      const part = parseChoice('parts', name, PARTS);
      const folder = makeFolder(options.folder);
      say(`${part}:`);
      if (part === 'orderer') await measureOrderer(folder.path, checkout, options);
      else {
        await withWorkload(folder.path, checkout, (workload) =>
          part === 'turnover' ? measureTurnover(workload, options) : measure(workload, part),
        );
      }
      await folder.remove();
    }
  },
};

async function withWorkload(
  directory: string,
  checkout: string,
  use: (workload: Workload) => Promise<void>,
): Promise<void> {
  const entry = pathToFileURL(join(checkout, 'packages/store/dist/index.js'));
  const { openLmdbDisk }: typeof import('@cairn/store') = await import(entry.href);
  const disk = await openLmdbDisk({ directory, fatal });
  await use(new Workload(disk));
  await disk.close();
  // The full check proves that the free list is still consistent.
  await (await openLmdbDisk({ directory, fatal, readOnly: true })).close();
}

async function measureTurnover(workload: Workload, { kept, turnovers }: TurnoverOptions) {
  const [nextSize, fileBytes, { disk }] = [mixedSizes(), [] as number[], workload];
  let [beforeMs, lastTurnover] = [0, process.cpuUsage()];
  for (let height = 16; height <= turnovers * kept; height += 16) {
    await workload.append(16, [DELETED], nextSize);
    if (height % 256 === 0 && height > kept) {
      await workload.delete(height - kept - 256, height - kept, TABLES, 16);
    }
    if (height % kept === 0) fileBytes.push(disk.diskBytes());
    if (height === kept) beforeMs = await workload.measureCommitMs(1);
    if (height === (turnovers - 1) * kept) lastTurnover = process.cpuUsage();
  }
  const { user, system } = process.cpuUsage(lastTurnover);
  reportTurnovers(fileBytes, disk.diskBytes() - disk.reusableBytes());
  say(`  ${((user + system) / 1_000 / kept).toFixed(3)} ms of CPU time per block in the last one`);
  reportCommits(beforeMs, await workload.measureCommitMs(1));
}

function reportCommits(beforeMs: number, afterMs: number): void {
  const [before, after] = [beforeMs.toFixed(2), afterMs.toFixed(2)];
  say(`  ${before} ms of CPU time per small commit before, ${after} after`);
}

async function measure(workload: Workload, mode: 'removed' | 'pruned'): Promise<void> {
  for (let number = 0; number < BLOCKS; number += 50) {
    await workload.append(50, [KEPT, DELETED], BLOCK_BYTES);
  }
  await workload.measureCommitMs();
  const beforeMs = await workload.measureCommitMs();
  if (mode === 'pruned') await workload.delete(0, BLOCKS, TABLES, 16);
  else for (const table of TABLES) await workload.delete(0, BLOCKS, [table], 256);
  reportCommits(beforeMs, await workload.measureCommitMs());
  // Large blocks fit none of the gaps, but they can reuse the space of pruned large blocks.
  const largeGrowth = await workload.measureGrowthMib(async () => {
    for (let first = BLOCKS; first < BLOCKS + 10 * 256; first += 256) {
      for (let at = 0; at < 256; at += 8) await workload.append(8, [DELETED], LARGE_BLOCK_BYTES);
      await workload.delete(first, first + 256, TABLES, 16);
    }
  });
  say(`  writing and pruning 29 MiB of large blocks ten times grew the file by ${largeGrowth} MiB`);
  const smallGrowth = await workload.measureGrowthMib(async () => {
    for (let at = 0; at < BLOCKS / 2; at += 50) await workload.append(50, [KEPT], BLOCK_BYTES);
  });
  say(`  writing ${BLOCKS / 2} small blocks grew the file by ${smallGrowth} MiB`);
}

function keyOf(slot: number, table: number, number: number): Uint8Array {
  const key = Buffer.from([0x10, 0, 0, 0, slot, table, ...new Uint8Array(8)]);
  key.writeUInt32BE(number, 10);
  return key;
}

class Workload {
  readonly disk: Disk;
  readonly #heights = [0, 0];

  constructor(disk: Disk) {
    this.disk = disk;
  }

  /** Commits `count` blocks to each channel, interleaved, in one transaction. */
  append(
    count: number,
    slots: readonly number[],
    blockBytes: number | (() => number),
  ): Promise<void> {
    const puts = Array.from({ length: count }, () => slots)
      .flat()
      .flatMap((slot) => {
        const number = this.#heights[slot]!++;
        const bytes = typeof blockBytes === 'number' ? blockBytes : blockBytes();
        return TABLES.map((table, at): DiskOperation => {
          const value = content.subarray(0, at === 0 ? bytes : 50);
          return { type: 'put', key: keyOf(slot, table, number), value };
        });
      });
    return new Promise((done) => this.disk.commit(puts, done));
  }

  async delete(from: number, to: number, tables: readonly number[], step: number): Promise<void> {
    for (let first = from; first < to; first += step) {
      const keys = tables.flatMap((table) =>
        Array.from({ length: step }, (_, at) => keyOf(DELETED, table, first + at)),
      );
      const removals = keys.map((key): DiskOperation => ({ type: 'remove', key }));
      await new Promise<void>((done) => this.disk.commit(removals, done));
    }
  }

  /**
   * Returns the CPU time of a small commit, as the median of five rounds. Before each round, it
   * commits blocks that are too large for any gap in the data file.
   */
  async measureCommitMs(largeBlocks = 20): Promise<number> {
    const rounds: number[] = [];
    for (let round = 0; round < 5; round++) {
      for (let at = 0; at < largeBlocks; at++) await this.append(1, [KEPT], LARGE_BLOCK_BYTES);
      const start = process.cpuUsage();
      for (let at = 0; at < 100; at++) await this.append(1, [KEPT], 256);
      const { user, system } = process.cpuUsage(start);
      rounds.push((user + system) / 1_000 / 100);
    }
    return rounds.sort((one, other) => one - other)[2]!;
  }

  async measureGrowthMib(work: () => Promise<void>): Promise<number> {
    const before = this.disk.diskBytes();
    await work();
    return Math.round((this.disk.diskBytes() - before) / 1024 ** 2);
  }
}
