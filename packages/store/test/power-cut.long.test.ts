/**
 * Records the store's real writes, cuts the power during random syncs, and reopens what remains.
 * `CAIRN_CAMPAIGN=full` makes 5,000 cuts, and `CAIRN_SEED` selects other ones.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { canTrace } from '@cairn/test/support/sync-trace';
import { describe, expect, test } from 'vitest';
import { requireStoreRecord } from '../src/format/catalog.ts';
import { withLmdbDisk } from '../src/index.ts';
import { bundleChild, startChild } from './support/children.ts';
import { firstWrong, openStore, seededBelow } from './support/fixture.ts';
import { RecordedDisk, STRACE_OPTIONS } from './support/recorded-disk.ts';

const CUTS = process.env.CAIRN_CAMPAIGN === 'full' ? 5_000 : 200;
const SEED = Number(process.env.CAIRN_SEED ?? 1);
const SMALL_LOG_BYTES = `${256 * 1024}`;

interface RecordOptions {
  readonly lmdb?: string;
  readonly editTrace?: (trace: string) => string;
}

/** Runs a child once for each list of arguments, always on the same data directory. */
async function record(
  child: string,
  runs: readonly string[][],
  { lmdb, editTrace = (trace) => trace }: RecordOptions = {},
) {
  const folder = temporaryFolder();
  const [directory, output] = [join(folder, 'data'), join(folder, 'trace')];
  const program = [process.execPath, await bundleChild(child, folder, lmdb), directory];
  const recorded = new RecordedDisk(directory);
  for (const words of runs) {
    // strace cannot see the writes that go through io_uring.
    const command = ['strace', ...STRACE_OPTIONS, '-o', output, ...program, ...words];
    const end = await startChild(command, { UV_USE_IO_URING: '0' }).ended;
    expect(end.output.match(/^done/gm), end.errors).toHaveLength(Number(words[0]));
    recorded.addRun(editTrace(readFileSync(output, 'latin1')));
  }
  return recorded;
}

/** Opening fails on any damage or lost log, so a pass also means that the identity is kept. */
const findFault = (directory: string, blocks: number, starts: number) =>
  withLmdbDisk({ directory, fatal, fullCheck: true }, async (disk) => {
    const channel = await openStore(disk);
    const { newestNumber } = channel.load();
    const isLost = newestNumber < blocks || requireStoreRecord(disk).starts < starts;
    return isLost ? 'an acknowledged commit is lost' : firstWrong(channel, newestNumber + 1);
  }).catch((error: Error) => error.message);

async function cutPower(recorded: RecordedDisk, cuts: number): Promise<string[]> {
  const below = seededBelow(SEED);
  const pick = <Item>(items: readonly Item[]): Item => items[below(items.length)]!;
  const firstAt = recorded.output.find(({ line }) => line === 'done 1')!.at;
  const all = recorded.syncs.filter(({ at }) => at > firstAt);
  // Appends far outnumber the syncs of transfers, replays and changes of the format.
  const rare = all.filter(({ name }) => name !== 'data.wal');
  const directory = join(temporaryFolder(), 'data');
  const faults: string[] = [];
  for (let cut = 0; cut < cuts; cut += 1) {
    const { at } = pick(pick([all, rare]));
    const percent = pick([0, 50, 50, 90, 90, 100]);
    const printed = recorded.output
      .filter((each) => each.at < at)
      .map(({ line }) => line.split(' '));
    const latest = (word: string) => Number(printed.findLast(([it]) => it === word)?.[1] ?? 0);
    mkdirSync(directory);
    recorded.restore(directory, at, pick([512, 4_096]), () => below(100) < percent);
    const fault = await findFault(directory, latest('done'), latest('starts'));
    if (fault !== null) faults.push(`after block ${latest('done')}: ${fault}`);
    rmSync(directory, { recursive: true });
  }
  return faults;
}

describe.runIf(canTrace)('a power cut', { timeout: CUTS * 2_000 }, () => {
  test('loses no commit of the data file alone', async () => {
    expect(await cutPower(await record('writer', [['40', '2']]), 100)).toEqual([]);
  });

  test('loses commits with noMetaSync, which shows that the test works', async () => {
    const unsafe = join(temporaryFolder(), 'unsafe-lmdb.cjs');
    const lmdb = JSON.stringify(createRequire(import.meta.url).resolve('lmdb'));
    writeFileSync(
      unsafe,
      `exports.open = (path, options) => Object.assign(
        require(${lmdb}).open(path, { ...options, noMetaSync: true }), { noMetaSync: false });`,
    );
    const faults = await cutPower(await record('writer', [['40', '2']], { lmdb: unsafe }), 40);
    expect(faults).toContainEqual(expect.stringContaining('an acknowledged commit is lost'));
  });

  test('loses no commit in a short run', async () => {
    const runs = ['crash', 'stop'].map((ending) => ['4', ending, SMALL_LOG_BYTES]);
    expect(await cutPower(await record('logged-writer', runs), 40)).toEqual([]);
  });

  test('loses no commit after a kill that interrupted the write of a header', async () => {
    // A real kill rarely hits that write, so each trace ends before its last header instead.
    const editTrace = (trace: string): string => {
      const lines = trace.split('\n');
      const at = lines.findLastIndex((line) => /pwrite64\(.*, 128, \d+/.test(line));
      expect(at).toBeGreaterThan(0);
      return lines.slice(0, at).join('\n');
    };
    const runs = Array.from({ length: 5 }, (_, run) => [run === 0 ? '8' : '2', '1']);
    expect(await cutPower(await record('writer', runs, { editTrace }), 120)).toEqual([]);
  });

  test('loses no commit during appends, transfers, replays, starts and stops', async () => {
    // The long run makes more than one pass over its log, and the next run makes several.
    const runs = [
      ['12', 'crash'],
      ['12', 'stop'],
      ['320', 'crash'],
      ['40', 'crash', SMALL_LOG_BYTES],
      ['12', 'stop'],
    ];
    const recorded = await record('logged-writer', runs);
    expect(recorded.syncs.filter(({ name }) => name === 'data.wal').length).toBeGreaterThan(250);
    expect(await cutPower(recorded, CUTS)).toEqual([]);
  });
});
