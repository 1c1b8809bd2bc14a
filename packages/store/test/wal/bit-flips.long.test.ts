/**
 * Flips bits in the write-ahead log of a crashed store. `CAIRN_CAMPAIGN=full` flips every bit, and
 * `CAIRN_SEED` selects other random ones.
 */
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { realClock } from '@cairn/platform';
import { flipBits, readDataFile } from '@cairn/test/support/bit-flips';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { withLmdbDisk } from '../../src/index.ts';
import { openDataFile } from '../../src/lmdb/lmdb-disk.ts';
import { readGate } from '../../src/wal/gate.ts';
import { SECTOR_BYTES } from '../../src/wal/log-format.ts';
import { replayLog } from '../../src/wal/replay.ts';
import { openAsOrderer, openStore, seededBelow } from '../support/fixture.ts';

const isFull = process.env.CAIRN_CAMPAIGN === 'full';
const below = seededBelow(Number(process.env.CAIRN_SEED ?? 1));
const LOG_BYTES = 26 * SECTOR_BYTES;
const LOG_BITS = 8 * LOG_BYTES;
/** The log wraps around, and the last two commits are only in the log. */
const VALUE_SIZES = [...Array<number>(30).fill(100), 5_000, 100];
const COMMITS = VALUE_SIZES.map((size, at) => ({
  type: 'put' as const,
  key: numberedKey(1, TABLES.log, at),
  value: new Uint8Array(size).fill(at + 1),
}));
const TRANSFERRED = COMMITS.length - 2;

const directory = temporaryFolder(afterAll);
const [dataPath, logPath] = [join(directory, 'data.mdb'), join(directory, 'data.wal')];
let crashed: { data: Buffer; log: Buffer };

beforeAll(async () => {
  const timer = vi.spyOn(realClock, 'after').mockReturnValue({ cancel() {} });
  const disk = await openAsOrderer({ directory, fatal, logBytes: LOG_BYTES });
  await openStore(disk);
  for (const [at, operation] of COMMITS.entries()) {
    const changesVote = at % 3 === 2;
    await new Promise<void>((done) => disk.commit([operation], done, { changesVote }));
  }
  crashed = { data: readDataFile(dataPath), log: readFileSync(logPath) };
  await disk.close();
  timer.mockRestore();
});

function restoreCrash(): void {
  rmSync(directory, { recursive: true });
  mkdirSync(directory);
  writeFileSync(dataPath, crashed.data);
  writeFileSync(logPath, crashed.log);
}

describe('in the log of a crashed store', { timeout: isFull ? 7_200_000 : 90_000 }, () => {
  test('one flipped bit is harmless', async () => {
    restoreCrash();
    const dataFile = await openDataFile({ directory, fatal, readOnly: true });
    const gate = readGate(dataFile)!;
    expect(COMMITS.filter(({ key }) => dataFile.get(key))).toHaveLength(TRANSFERRED);
    await dataFile.close();
    const [intact, log] = [replayLog(gate, { bytes: crashed.log }), Buffer.from(crashed.log)];
    expect(intact.loss).toBeNull();
    const bits = Array.from({ length: isFull ? LOG_BITS : 2_000 }, (_, at) =>
      isFull ? at : below(LOG_BITS),
    );
    const harmful = bits.filter((bit) => {
      log[bit >> 3]! ^= 1 << (bit % 8);
      const isSame = isDeepStrictEqual(replayLog(gate, { bytes: log }), intact);
      log[bit >> 3]! ^= 1 << (bit % 8);
      return !isSame;
    });
    expect(harmful).toEqual([]);
  });

  test('several flipped bits are harmless or reported, unless they hit both copies of the last record', async () => {
    const lastCopy = Math.floor(crashed.log.lastIndexOf(COMMITS.at(-1)!.value) / SECTOR_BYTES);
    const outcomes = { harmless: 0, reported: 0 };
    for (let trial = 0; trial < (isFull ? 2_000 : 60); trial += 1) {
      const spared = lastCopy - below(2);
      const bits = Array.from({ length: 1 + below(30) }, () => below(LOG_BITS)).filter(
        (bit) => Math.floor(bit / 8 / SECTOR_BYTES) !== spared,
      );
      restoreCrash();
      flipBits(logPath, bits);
      let isReported = false;
      const acceptLostLog = (): void => {
        isReported = true;
      };
      await withLmdbDisk({ directory, fatal, acceptLostLog }, async (disk) => {
        const values = COMMITS.map(({ key }) => disk.get(key)).filter(Boolean);
        const count = isReported ? Math.max(TRANSFERRED, values.length) : COMMITS.length;
        expect(values, `bits ${bits}`).toEqual(COMMITS.slice(0, count).map(({ value }) => value));
        expect((await openStore(disk)).directory !== 87_654_321).toBe(isReported);
      });
      outcomes[isReported ? 'reported' : 'harmless'] += 1;
    }
    if (isFull) process.stdout.write(`${JSON.stringify(outcomes)}\n`);
    expect(Object.values(outcomes)).not.toContain(0);
  });
});
