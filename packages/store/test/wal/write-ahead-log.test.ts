/** Runs the log on a model of LMDB, with every write under the control of the test. */
import { MemoryDisk } from '@cairn/test/support/memory';
import { describe, expect, test } from 'vitest';
import { type Disk, type DiskOperation, type DiskRange, remove } from '../../src/disk.ts';
import { numberedKey, storeKey, TABLES } from '../../src/format/keys.ts';
import { readGate } from '../../src/wal/gate.ts';
import {
  encodeFiller,
  encodePayload,
  encodeRecord,
  SECTOR_BYTES,
} from '../../src/wal/log-format.ts';
import { replayLog } from '../../src/wal/replay.ts';
import { WriteAheadLog } from '../../src/wal/write-ahead-log.ts';
import { seededBelow } from '../support/fixture.ts';

const LOG_ID = new Uint8Array(16).fill(7);
const RECORD_BYTES = 2 * SECTOR_BYTES;
const FILE_BYTES = 9 * RECORD_BYTES;
const EVERYTHING: DiskRange = { from: Uint8Array.of(0), to: Uint8Array.of(0xff), limit: 1_000 };
const immediately = { schedule: (action: () => void) => action() };

const keyOf = (number: number) => numberedKey(0, TABLES.log, number);
const put = (key: Uint8Array, value: Uint8Array): DiskOperation => ({ type: 'put', key, value });
const putNumber = (number: number) => put(keyOf(number), Uint8Array.of(number));
const describeRange = (disk: Pick<Disk, 'range'>, range = EVERYTHING): string =>
  disk
    .range(range)
    .map(({ key, value }) => `${key.at(-1)}=${value.at(-1)}/${value.length}`)
    .join();

class Fixture {
  readonly file = Buffer.alloc(FILE_BYTES);
  readonly content = new Map<string, Uint8Array>();
  olderContent = new Map(this.content);
  readonly database = new MemoryDisk(immediately, this.content);
  readonly log: WriteAheadLog;
  write: { bytes: Uint8Array; offset: number; done: () => void } | null = null;
  timer: (() => void) | null = null;
  readonly waiting: { operations: readonly DiskOperation[]; done: () => void }[] = [];
  #unreported: typeof this.waiting = [];

  constructor() {
    this.file.fill(encodeFiller(LOG_ID));
    this.database.commit([put(storeKey(), Uint8Array.of(0))], () => {});
    this.olderContent = new Map(this.content);
    this.log = new WriteAheadLog(
      {
        get: (key) => this.database.get(key),
        range: (range) => this.database.range(range),
        commit: (operations, done) => this.waiting.push({ operations, done }),
      },
      {
        logId: LOG_ID,
        bytes: FILE_BYTES,
        write: (bytes, offset, done) => {
          this.write = { bytes, offset, done };
        },
      },
      {
        after: (_, callback) => {
          this.timer = callback;
          return {
            cancel: () => {
              this.timer = null;
            },
          };
        },
      },
    );
  }

  /** Like LMDB, merges the waiting commits, and shows them one step before it reports them. */
  stepDatabase(): void {
    if (this.#unreported.length > 0) {
      for (const { done } of this.#unreported.splice(0)) done();
    } else if (this.waiting.length > 0) {
      this.olderContent = new Map(this.content);
      this.#unreported = this.waiting.splice(0);
      for (const { operations } of this.#unreported) this.database.commit(operations, () => {});
    }
  }

  stepLog(): void {
    const { write } = this;
    this.write = null;
    if (write !== null) this.file.set(write.bytes, write.offset);
    write?.done();
  }

  settle(): void {
    while (this.write !== null || this.waiting.length + this.#unreported.length > 0) {
      this.stepLog();
      this.stepDatabase();
    }
  }

  /** Commits, and returns whether the commit went to the log. */
  isLogged(operation: DiskOperation, changesVote = false): boolean {
    this.log.commit([operation], () => {}, { changesVote });
    const isLogged = this.write !== null;
    this.settle();
    return isLogged;
  }
}

function recover(content: Map<string, Uint8Array>, file: Buffer | null, bad: number[] = []) {
  const log = file && { bytes: Buffer.from(file), unreadable: new Set(bad) };
  for (const at of bad) log?.bytes.fill(0, at * SECTOR_BYTES, (at + 1) * SECTOR_BYTES);
  const disk = new MemoryDisk(immediately, new Map(content));
  const gate = readGate(disk);
  const { operations = [], loss = null } = gate === null ? {} : replayLog(gate, log);
  disk.commit(operations, () => {});
  return { state: describeRange(disk), loss };
}

/** Returns a log whose gate is raised, with this many records. */
function started(records = 0): Fixture {
  const fixture = new Fixture();
  for (let number = 1; number <= 2 + records; number += 1) {
    expect(fixture.isLogged(putNumber(number)), 'both headers have the gate first').toBe(
      number > 2,
    );
  }
  return fixture;
}

test.each([1, 2, 3])(
  'reads and crashes show a prefix with every acknowledged commit (seed %i)',
  (seed) => {
    const below = seededBelow(seed);
    const fixture = new Fixture();
    const plain = new MemoryDisk(immediately, new Map(fixture.content));
    const states = [describeRange(plain)];
    let acknowledged = 0;
    const commit = (): void => {
      const number = states.length;
      const value = new Uint8Array(below(5) === 0 ? 5_000 : 9).fill(number);
      const operations = [
        put(below(15) === 0 ? storeKey() : keyOf(below(8)), value.subarray(0, 9)),
        put(keyOf(below(8)), value),
        remove(keyOf(below(8))),
      ];
      plain.commit(operations, () => states.push(describeRange(plain)));
      fixture.log.commit(operations, () => {
        expect(++acknowledged).toBe(number);
        value.fill(0);
      });
    };
    for (let step = 0; step < 500; step += 1) {
      if (step === 450) fixture.log.stop(() => {});
      const choice = below(12);
      if (choice < 2) commit();
      else if (choice < 7) fixture.stepLog();
      else if (choice < 11) fixture.stepDatabase();
      else fixture.timer?.();
      const torn = Buffer.from(fixture.file);
      if (fixture.write)
        torn.set(fixture.write.bytes.subarray(0, 512 * below(32)), fixture.write.offset);
      const { state, loss } = recover(fixture.content, torn);
      expect(loss).toBeNull();
      for (const seen of [state, describeRange(fixture.log)])
        expect(states.slice(acknowledged)).toContain(seen);
      expect(states).toContain(recover(fixture.olderContent, torn).state);
      if (acknowledged < states.length - 1) continue;
      const range = {
        from: keyOf(below(4)),
        to: keyOf(4 + below(5)),
        limit: 1 + below(3),
        reverse: below(2) === 0,
      };
      expect(describeRange(fixture.log, range)).toBe(describeRange(plain, range));
      expect(fixture.log.get(range.from)).toEqual(plain.get(range.from));
    }
  },
);

test('the first record waits until both headers have the gate', () => {
  const fixture = new Fixture();
  const areLogged = [1, 2, 3].map((number) => fixture.isLogged(putNumber(number)));
  expect(areLogged).toEqual([false, false, true]);
  expect(recover(fixture.olderContent, null).loss).toBe('missing');
});

test('the store can rewrite its own record, and never sees the gate', () => {
  const fixture = started();
  fixture.isLogged(put(storeKey(), Uint8Array.of(5)));
  expect(fixture.log.get(storeKey())).toEqual(Uint8Array.of(5));
  expect(readGate(fixture.database)?.storeRecord).toEqual(Uint8Array.of(5));
});

test('votes, the catalog, config blocks, deleted blocks and large commits go straight to the database', () => {
  const fixture = started();
  expect(fixture.isLogged(putNumber(1), true)).toBe(false);
  expect(fixture.isLogged(put(storeKey(), Uint8Array.of(5)))).toBe(false);
  expect(fixture.isLogged(remove(numberedKey(0, TABLES.block, 1)))).toBe(false);
  expect(fixture.isLogged(put(numberedKey(0, TABLES.configBlock, 1), Uint8Array.of(1)))).toBe(
    false,
  );
  expect(fixture.isLogged(put(keyOf(1), new Uint8Array(10_000)))).toBe(false);
  expect(fixture.isLogged(putNumber(1))).toBe(true);
});

test('a timer transfers the logged commits once, and an idle log writes nothing', () => {
  const fixture = started(1);
  fixture.timer?.();
  fixture.settle();
  expect(fixture.database.get(keyOf(3))).toBeDefined();
  expect(fixture.timer).toBeNull();
});

test('a record that the older header needs is not overwritten, even if transfers were merged', () => {
  const fixture = started();
  for (let number = 3; number < 12; number += 1) {
    fixture.log.commit([putNumber(number)], () => {});
    fixture.stepLog();
  }
  fixture.settle();
  expect(recover(fixture.olderContent, fixture.file).state).toBe(describeRange(fixture.log));
  expect([12, 13].map((number) => fixture.isLogged(putNumber(number)))).toEqual([false, true]);
});

test('after a stop, neither header needs the log', () => {
  const fixture = started(2);
  const state = describeRange(fixture.log);
  fixture.log.stop(() => {});
  fixture.settle();
  for (const each of [fixture.content, fixture.olderContent])
    expect(recover(each, null)).toEqual({ state, loss: null });
  expect(fixture.isLogged(putNumber(5))).toBe(false);
  fixture.database.damage(storeKey(), (value) => value.fill(1));
  expect(readGate(fixture.database)).toBeNull();
});

test('a stop keeps the gate for an append that is still in progress', () => {
  const fixture = started(1);
  fixture.log.commit([putNumber(4)], () => {});
  fixture.log.stop(() => {});
  fixture.timer?.();
  fixture.stepDatabase();
  fixture.stepLog();
  expect(recover(fixture.content, fixture.file).state).toContain('4=4/1');
});

describe('replay', () => {
  test('is not affected by a flipped bit', () => {
    const { content, file, log } = started(2);
    const expected = { state: describeRange(log), loss: null };
    for (let sector = 0; sector < 5; sector += 1) {
      for (const offset of [...new Array(56).keys(), SECTOR_BYTES - 1]) {
        const at = sector * SECTOR_BYTES + offset;
        file[at]! ^= 1 << (offset % 8);
        expect(recover(content, file)).toEqual(expected);
        file[at]! ^= 1 << (offset % 8);
      }
    }
  });

  test('drops a torn record, and does not report it', () => {
    const fixture = started(1);
    const state = describeRange(fixture.log);
    fixture.log.commit([put(keyOf(4), new Uint8Array(5_000).fill(4))], () => {});
    const { bytes, offset } = fixture.write!;
    fixture.file.set(bytes.subarray(0, SECTOR_BYTES + 512), offset);
    expect(recover(fixture.content, fixture.file)).toEqual({ state, loss: null });
  });

  test('ignores the records of an earlier pass over the file', () => {
    const fixture = started(12);
    fixture.isLogged(remove(keyOf(10)), true);
    const state = describeRange(fixture.log);
    expect(recover(fixture.content, fixture.file)).toEqual({ state, loss: null });
  });

  test('stops at a lost record, and reports it', () => {
    const { content, file } = started(2);
    file.fill(0, 0, RECORD_BYTES);
    expect(recover(content, file)).toEqual({ state: recover(content, null).state, loss: 'gap' });
  });

  test('reports an erased range at the end of the log', () => {
    const { content, file } = started(2);
    expect(recover(content, file.fill(0, 0, 2 * RECORD_BYTES)).loss).toBe('damaged');
  });

  test('has every commit or reports a loss, whichever two sectors are unreadable', () => {
    const fixture = started();
    const sectors = [...new Array(FILE_BYTES / SECTOR_BYTES).keys()];
    // Records of both sizes make several passes, and some do not fit at the end of the file.
    for (let number = 3; number < 18; number += 1) {
      const value = new Uint8Array(number % 3 === 0 ? 5_000 : 9).fill(number);
      fixture.isLogged(put(keyOf(number), value));
      const { content, file, log } = fixture;
      const intact = { state: describeRange(log), loss: null };
      for (const first of sectors) {
        expect(recover(content, file, [first])).toEqual(intact);
        for (const second of sectors.slice(first + 1, first + 3)) {
          const { state, loss } = recover(content, file, [first, second]);
          if (state !== intact.state) expect(loss).toBe('unreadable');
        }
      }
    }
  });

  test('ignores unreadable sectors that cannot hold a needed record', () => {
    const { content, file, log } = started(4);
    const intact = { state: describeRange(log), loss: null };
    // The first record was transferred, and the log has not reached the later sectors.
    expect(recover(content, file, [0, 1, 11, 12, 13, 14])).toEqual(intact);
  });

  test('reports an unreadable record at the start of the next pass', () => {
    const fixture = started();
    const large = (number: number) => put(keyOf(number), new Uint8Array(5_000).fill(number));
    for (let number = 3; number < 7; number += 1) fixture.isLogged(large(number));
    fixture.log.commit([large(7)], () => {});
    expect(fixture.write?.offset).toBe(0);
    fixture.stepLog();
    expect(recover(fixture.content, fixture.file, [0, 1, 2, 3]).loss).toBe('unreadable');
  });

  test('tolerates a torn write beside an unreadable sector of the previous record', () => {
    const fixture = started(1);
    const state = describeRange(fixture.log);
    fixture.file.fill(1, RECORD_BYTES + 512, RECORD_BYTES + 1_024);
    expect(recover(fixture.content, fixture.file, [1])).toEqual({ state, loss: null });
  });

  test('survives damage to the store record', () => {
    const { content, database, file, log } = started(2);
    const state = describeRange(log);
    database.damage(storeKey(), (value) => value.fill(0, 5, 6));
    expect(recover(content, file)).toEqual({ state, loss: null });
  });

  test('does not skip a direct commit that an outdated database lacks', () => {
    const fixture = started(1);
    const [outdated, state] = [new Map(fixture.content), describeRange(fixture.log)];
    fixture.isLogged(putNumber(4), true);
    fixture.isLogged(putNumber(5));
    expect(recover(outdated, fixture.file)).toEqual({ state, loss: 'gap' });
  });

  test('reports a missing, foreign, truncated or outdated log', () => {
    const { content, file } = started(4);
    const foreign = Buffer.alloc(FILE_BYTES, encodeFiller(new Uint8Array(16)));
    const truncated = file.subarray(0, 3 * RECORD_BYTES);
    const losses = [null, foreign, truncated, started(1).file].map(
      (each) => recover(content, each).loss,
    );
    expect(losses).toEqual(['missing', 'foreign', 'damaged', 'outdated']);
  });

  test('ignores a payload that looks like the next record, at any alignment', () => {
    const forged = encodeRecord(
      Buffer.alloc(RECORD_BYTES),
      LOG_ID,
      4,
      encodePayload([putNumber(99)], 21),
    );
    for (let padding = SECTOR_BYTES - 100; padding < SECTOR_BYTES; padding += 2) {
      const fixture = started();
      const value = Buffer.concat([Buffer.alloc(padding), forged.subarray(0, 64)]);
      expect(fixture.isLogged(put(keyOf(3), value))).toBe(true);
      expect(recover(fixture.content, fixture.file)).toEqual({
        state: describeRange(fixture.log),
        loss: null,
      });
    }
  });
});
