/**
 * Compares the id index with a plain map across merges, crashes, damage, upgrades and rollbacks.
 */
import type { Index, Term } from '@cairn/raft';
import { describe, expect, test } from 'vitest';
import { TABLES, tableRange } from '../../src/format/keys.ts';
import { IdHash } from '../../src/id-index/hash.ts';
import { manifestKey } from '../../src/id-index/manifest.ts';
import { countSegments } from '../../src/id-index/runs.ts';
import type { ScrubPosition } from '../../src/index.ts';
import { sourceOf } from '../support/index-batch.ts';
import { flipBit, INDEX_TABLES, Ledger, randomId } from '../support/index-ledger.ts';
import { hardState, NOTHING } from '../support/model.ts';

const ID_SHAPES: Readonly<Record<string, (n: number) => string>> = {
  random: randomId,
  ascending: (n) => `payment-${`${n}`.padStart(9, '0')}`,
  'grouped by customer': (n) => `customer-${(n * 7919) % 1009}/${n}`,
  'of every length': (n) => n.toString(36).padEnd(1 + (n % 64), '~'),
};

describe.each(Object.entries(ID_SHAPES))('ids that are %s', (_, idOf) => {
  test('are found after several tiers of merges, and absent ids are not', () => {
    const ledger = new Ledger(idOf).add(150, 70);
    ledger.expectIntact(3);
    expect(ledger.channel.index.statistics.runs).toBeLessThan(24);
  });

  test('spread evenly over the filters, so that under 1% of new ids cause a disk read', () => {
    const ledger = new Ledger(idOf).add(2, 5_000);
    ledger.finishBackgroundWork();
    expect(ledger.readsPerNewId()).toBeLessThan(0.01);
  });
});

test('the hash depends on the key and on every byte', () => {
  const hashes = new Set<string>();
  for (const key of [1, 2]) {
    const hash = new IdHash(new Uint8Array(8).fill(key));
    for (let length = 1; length <= 64; length += 1) {
      for (let changed = 0; changed < length; changed += 1) {
        hash.compute(new Uint8Array(70).fill(1, 3 + changed, 4 + changed), 3, length);
        hashes.add(`${hash.high} ${hash.low}`);
      }
    }
  }
  expect(hashes.size).toBe(64 * 65);
});

test('filters that exceed the memory budget are read from the disk', () => {
  new Ledger(randomId, 0).add(20, 300).expectIntact(3);
});

test('an id that a faulty leader repeated keeps its first position', () => {
  const ledger = new Ledger().add(1, 3);
  for (let batch = 0; batch < 20; batch += 1) {
    ledger.issue([...ledger.positions.keys()]);
    ledger.settle();
    expect(ledger.wrongResults()).toEqual([]);
  }
  ledger.becomeLegacy().expectIntact();
});

describe('a large merge', () => {
  /** Create eight runs. The next batch starts to merge them, but cannot finish. */
  const merging = () => new Ledger().add(8, 13_000).add(1, 1);

  test('is done in steps, resumes after a crash at any step, and leaves no garbage', () => {
    const ledger = merging();
    let steps = 0;
    for (; ledger.channel.index.statistics.backlogIds > 0; steps += 1) {
      ledger.step();
      // The second write is issued while the step is in flight.
      const positions = ledger.issue(ledger.newIds(5));
      expect(ledger.wrongResults(997)).toEqual([]);
      ledger.crash(steps % 3);
      if (steps % 3 === 2)
        for (const [id, position] of positions) ledger.positions.set(id, position);
      ledger.expectIntact(997);
    }
    expect(steps).toBeGreaterThan(3);
    ledger.finishBackgroundWork();
    ledger.add(1, 1).expectIntact(101);
    const segments = ledger.channel.index.manifest.runs.reduce(
      (n, run) => n + countSegments(run),
      0,
    );
    expect(ledger.keysOf(TABLES.indexEntries)).toHaveLength(segments);
    expect(ledger.keysOf(TABLES.indexFilter)).toHaveLength(segments);
  });

  test('pauses while disk space is low, and resumes afterwards', () => {
    const ledger = new Ledger().add(8, 5_000);
    ledger.isSpaceLow = true;
    ledger.add(20, 10).finishBackgroundWork();
    expect(ledger.channel.index.statistics.backlogIds).toBe(40_000);
    expect(ledger.channel.index.statistics.runs, 'small runs are still merged').toBeLessThan(16);
    ledger.isSpaceLow = false;
    ledger.finishBackgroundWork();
    expect(ledger.channel.index.statistics.backlogIds).toBe(0);
  });

  test('keeps its input runs until the new manifest, which no longer lists them, is durable', () => {
    const ledger = merging();
    const commit = ledger.disk.commit.bind(ledger.disk);
    let removals = 0;
    ledger.disk.commit = (operations, done) => {
      const inUse = ledger.channel.index.manifest.runs;
      for (const { key } of operations.filter(({ type }) => type === 'remove')) {
        const number = Buffer.from(key).readUInt32BE(key.length - 4);
        const isUsed = inUse.some(
          (run) => number >= run.first && number < run.first + countSegments(run),
        );
        expect(isUsed).toBe(false);
        removals += 1;
      }
      commit(operations, done);
    };
    for (let step = 0; step < 10; step += 1) {
      ledger.step();
      ledger.add(1, 1);
    }
    expect(removals).toBeGreaterThan(200);
  });
});

describe('damage', () => {
  const damages = { 'a flipped bit': flipBit, 'a missing record': () => null };

  test.each(Object.entries(damages))(
    '%s never causes a wrong result, and is detected',
    (_, damage) => {
      for (const table of INDEX_TABLES) {
        const ledger = new Ledger().add(3, 1_000);
        ledger.disk.damage(ledger.keysOf(table)[1]!, damage);
        ledger.open();
        // A segment whose filter is damaged can still serve lookups from its entries.
        const expected = table === TABLES.indexFilter ? [] : ['damaged'];
        expect([...new Set(ledger.wrongResults())]).toEqual(expected);
        expect(ledger.faults).toEqual([expect.stringMatching(/id index/)]);
        expect([...ledger.channel.scrub()].filter((step) => step.damage !== null)).toHaveLength(1);
      }
    },
  );

  test('in a run is reported, and the other runs are still merged', () => {
    const ledger = new Ledger().add(3, 100);
    ledger.disk.damage(ledger.keysOf(TABLES.indexEntries)[0]!, flipBit);
    ledger.add(30, 100).step();
    expect(ledger.reported).toMatchObject([{ code: 'RECORD_DAMAGED' }]);
    expect(ledger.channel.index.statistics.runs).toBeLessThan(16);
    expect([...new Set(ledger.wrongResults())]).toEqual(['damaged']);
  });

  test('in a filter is repaired by the scrub without a rebuild', () => {
    const ledger = new Ledger().add(3, 3_000);
    ledger.disk.damage(ledger.keysOf(TABLES.indexFilter)[1]!, flipBit);
    expect(ledger.scrub()).toHaveLength(1);
    ledger.settle();
    expect(ledger.channel.index.needsRebuild).toBe(false);
    ledger.expectIntact(7);
  });

  test.each(Object.entries(damages))(
    '%s in the legacy table stops only the migration of that table',
    (_, damage) => {
      const ledger = new Ledger().add(3, 1_000).becomeLegacy();
      ledger.disk.damage(ledger.keysOf(TABLES.legacyIndex)[5]!, damage);
      ledger.add(2, 10).finishBackgroundWork();
      expect(ledger.reported).toMatchObject([{ code: 'RECORD_DAMAGED' }]);
      expect([...new Set(ledger.wrongResults())]).toEqual(['damaged']);
      expect(ledger.faults).toEqual([expect.stringMatching(/id index/)]);
    },
  );

  test('is not missed by a scrub that resumes at any position', () => {
    const { channel } = new Ledger().add(2, 200).becomeLegacy().add(3, 1_000);
    const positionsFrom = (from?: ScrubPosition) =>
      [...channel.scrub(from)].map(({ position }) => position);
    const all = positionsFrom();
    expect(new Set(all.map(({ part }) => part)).size).toBe(5);
    for (const [at, position] of all.entries())
      expect(positionsFrom(position)).toEqual(all.slice(at));
  });

  test('is not falsely reported when a merge replaces the runs during a scrub', () => {
    const ledger = new Ledger().add(7, 1_000);
    let steps = 0;
    for (const { damage } of ledger.channel.scrub()) {
      expect(damage).toBeNull();
      if (++steps === 92) ledger.add(4, 1_000);
    }
    expect(ledger.channel.index.statistics.runs).toBe(4);
  });
});

describe('an id index written by release 0.5', () => {
  const legacy = () => new Ledger().add(6, 5_000).becomeLegacy();
  const legacyPages = ({ disk }: Ledger) =>
    disk
      .range({ ...tableRange(0, TABLES.legacyIndex), limit: 1e9 })
      .map(({ value }) => Buffer.from(value).toString('latin1'))
      .join('');

  test('serves lookups at every step of its migration, which leaves the old pages unchanged', () => {
    const ledger = legacy();
    const before = legacyPages(ledger);
    expect(ledger.channel.index.statistics).toMatchObject({ ids: 30_000, backlogIds: 30_000 });
    let steps = 0;
    for (; ledger.channel.index.statistics.backlogIds > 0; steps += 1) {
      ledger.expectIntact(97);
      if (steps === 2) ledger.add(1, 100);
      ledger.step();
      ledger.crash(steps % 2);
    }
    expect(steps).toBeGreaterThan(2);
    ledger.expectIntact(7);
    expect(legacyPages(ledger) === before).toBe(true);
    expect(ledger.format).toBe(3);
  });

  test('is not migrated while disk space is low', () => {
    const ledger = new Ledger().add(1, 100).becomeLegacy();
    for (const isSpaceLow of [true, false]) {
      ledger.isSpaceLow = isSpaceLow;
      ledger.finishBackgroundWork();
      expect(ledger.channel.index.statistics.backlogIds).toBe(isSpaceLow ? 100 : 0);
    }
  });

  test('survives an upgrade, a downgrade and a second upgrade, with new blocks added in between', () => {
    const ledger = legacy().add(2, 5_000);
    ledger.downgrade();
    ledger.open();
    ledger.add(1, 5_000).open();
    ledger.expectIntact(97);
    ledger.add(1, 10).becomeLegacy().expectIntact(97);
  });

  test('cannot be opened by release 0.5 after an interrupted downgrade, which can be abandoned or repeated', () => {
    const ledger = legacy().add(5, 5_000);
    ledger.downgrade(1);
    expect(ledger.format).toBe(5);
    ledger.open();
    ledger.expectIntact(97);
    ledger.add(1, 10).finishBackgroundWork();
    ledger.expectIntact(97);
    ledger.downgrade(Number.POSITIVE_INFINITY, 100);
    expect(ledger.format).toBe(3);
    ledger.becomeLegacy().expectIntact(7);
  });

  test.each([
    ['a damaged page', TABLES.indexPage, /id index/],
    ['a damaged legacy page', TABLES.legacyIndex, /id index/],
    ['a full disk', null, /too full .* Free 1 MiB/],
  ])('is left unchanged by a downgrade that encounters %s', (_, table, message) => {
    const ledger = new Ledger().add(1, 500).becomeLegacy().add(5, 500);
    if (table === null) ledger.disk.freeBytes = () => 64 * 1024 ** 2;
    else ledger.disk.damage(ledger.keysOf(table).at(-1)!, flipBit);
    expect(() => ledger.downgrade(Number.POSITIVE_INFINITY, 5)).toThrow(message);
    expect(ledger.format).toBe(3);
  });

  test('has each page written about once by a downgrade, even if its random ids do not fit in memory', () => {
    const ledger = new Ledger().add(24, 5_000);
    const writes = ledger.downgrade(Number.POSITIVE_INFINITY, 100);
    expect(writes).toBeLessThan(1.1 * ledger.keysOf(TABLES.legacyIndex).length);
  });

  test('is migrated correctly if release 0.5 has indexed further blocks since an earlier upgrade', () => {
    const ledger = legacy().add(1, 100);
    const manifest = ledger.disk.get(manifestKey(0))!;
    const stalePage = ledger.keysOf(TABLES.indexPage)[0]!;
    ledger.add(1, 100).downgrade();
    ledger.disk.damage(manifestKey(0), () => manifest);
    ledger.open();
    ledger.expectIntact(97);
    ledger.finishBackgroundWork();
    ledger.add(1, 10).expectIntact(7);
    expect(ledger.disk.get(stalePage)).toBeUndefined();
  });

  test('is migrated correctly if an earlier migration was interrupted by a rollback to release 0.5', () => {
    const ledger = legacy().add(1, 5_000);
    expect(ledger.channel.index.statistics.backlogIds).toBeGreaterThan(0);
    ledger.downgrade();
    ledger.open();
    ledger.expectIntact(97);
    ledger.finishBackgroundWork();
    ledger.expectIntact(7);
    expect(ledger.channel.index.statistics.backlogIds).toBe(0);
  });
});

test('the format version is raised, until the next downgrade, if the blocks added since the upgrade are too large for release 0.5 to load', () => {
  const ledger = new Ledger().add(1, 1);
  ledger.finishBackgroundWork();
  expect(ledger.format).toBe(3);
  const source = sourceOf(2, ['large'], () => new Uint8Array(32));
  // The memory is never touched, so it costs nothing.
  const bytes = new Uint8Array(2 ** 30);
  bytes.set(source.ids.bytes);
  const index = 3 as Index;
  const write = {
    ...NOTHING,
    channel: ledger.channel,
    hard: hardState(1, 0, index),
    entries: [
      {
        index,
        term: 1 as Term,
        kind: 'data',
        block: { number: 2, bytes: bytes.slice(0, 1) },
      } as const,
    ],
    index: { mark: 2, sources: [{ ...source, ids: { ...source.ids, bytes } }] },
  };
  ledger.store.commit([write], () => {});
  ledger.finishBackgroundWork();
  expect(ledger.format).toBe(5);
  ledger.downgrade();
  ledger.open();
  ledger.finishBackgroundWork();
  expect(ledger.format).toBe(3);
});
