/**
 * Tests the limits that only a large id index reaches: the memory budget for filters, and the
 * number of new ids beyond which release 0.5 can no longer open the data.
 */

import type { Index } from '@cairn/raft';
import { expect, test } from 'vitest';
import { putState } from '../../src/channel/operations.ts';
import { numberedKey, TABLES } from '../../src/format/keys.ts';
import { readChannelState } from '../../src/format/reading.ts';
import { CODECS, put } from '../../src/format/records.ts';
import { manifestKey, putManifest } from '../../src/id-index/manifest.ts';
import { INDEX_TABLES, Ledger } from '../support/index-ledger.ts';

const shortId = (n: number): string => n.toString(36);

test('the filter budget is used fully, starting with the smallest runs', () => {
  // The filters of the merged run take 480 KB, and those of the three others 60 KB each.
  const ledger = new Ledger(shortId, 450_000).add(11, 30_000);
  ledger.finishBackgroundWork();
  expect(ledger.channel.index.statistics.runs).toBe(4);
  expect(ledger.readsPerNewId()).toBeCloseTo(0.5, 1);
  expect(ledger.wrongResults(101)).toEqual([]);
});

test('the format version is raised at about a million new ids, however small the blocks', () => {
  const ledger = new Ledger(shortId);
  const formatAfter = (batches: number): number => {
    const ids = ledger.newIds(50_000);
    for (let batch = 0; batch < batches; batch += 1) {
      ledger.issue(ids);
      ledger.step();
      ledger.settle();
    }
    ledger.step();
    ledger.settle();
    return ledger.format;
  };
  expect([formatAfter(19), formatAfter(3)]).toEqual([3, 5]);
});

test.each([
  [1_000, 3],
  [20_000_000, 5],
])('70,000 new ids on top of a legacy table of %i ids result in format %i', (count, format) => {
  const ledger = new Ledger(shortId).add(1, 10).becomeLegacy();
  ledger.finishBackgroundWork();
  const { channel, disk } = ledger;
  const state = readChannelState(disk, channel);
  const pretended = [
    putState(channel.slot, { ...state, legacyIndex: { ...state.legacyIndex, count } }),
    putManifest(channel.slot, { ...channel.index.manifest, count }),
  ];
  disk.commit(pretended, () => {});
  ledger.settle();
  ledger.open();
  ledger.add(2, 35_000).finishBackgroundWork();
  expect(ledger.format).toBe(format);
});

test('a long chain is not loaded into memory even if every record of its index is lost', () => {
  const ledger = new Ledger().add(3, 10);
  const lost = [manifestKey(0), ...INDEX_TABLES.flatMap((table) => ledger.keysOf(table))];
  for (const key of lost) ledger.disk.damage(key, () => null);
  ledger.open();
  expect(ledger.channel.load().indexMark, 'a short chain is indexed as usual').toBe(-1);
  const large = { index: 2 as Index, length: 2 ** 29, checksum: 0, hash: null };
  ledger.disk.commit([put(numberedKey(0, TABLES.number, 1), CODECS.number, large)], () => {});
  ledger.settle();
  ledger.open();
  expect(ledger.channel.load().indexMark).toBe(3);
  expect(ledger.channel.index.statistics.rebuildBlocks).toBe(4);
});
