/** Rebuilds of the id index, compared with a plain map at every step. */
import { describe, expect, test } from 'vitest';
import { TABLES } from '../../src/format/keys.ts';
import { hasValidChecksum } from '../../src/format/records.ts';
import { manifestKey } from '../../src/id-index/manifest.ts';
import { countSegments } from '../../src/id-index/runs.ts';
import { flipBit, Ledger } from '../support/index-ledger.ts';

const keyIn = (table: number) => (ledger: Ledger) => ledger.keysOf(table).at(-1)!;
const mixed = () => new Ledger().add(4, 60).becomeLegacy().add(9, 20);

describe.each([
  ['a page', keyIn(TABLES.indexPage)],
  ['a segment', keyIn(TABLES.indexEntries)],
  ['the legacy table', keyIn(TABLES.legacyIndex)],
  ['the manifest', () => manifestKey(0)],
])('a rebuild after damage to %s', (part, keyOf) => {
  test('finds every committed id across crashes and new batches, and leaves no old record', () => {
    const ledger = mixed();
    ledger.disk.damage(keyOf(ledger), flipBit);
    ledger.open();
    const pending = ledger.wrongResults().length;
    expect(pending).toBeGreaterThan(0);
    for (let step = 0; ledger.channel.index.needsRebuild; step += 1) {
      expect(step).toBeLessThan(100);
      ledger.issueRebuildStep();
      const positions = ledger.issue(ledger.newIds(5));
      expect(ledger.wrongResults(7).filter((reply) => reply !== 'damaged')).toEqual([]);
      ledger.crash(step % 3);
      if (step % 3 === 2)
        for (const [id, position] of positions) ledger.positions.set(id, position);
      const wrong = ledger.wrongResults();
      expect(wrong.filter((reply) => reply !== 'damaged')).toEqual([]);
      // The intact parts of the old index keep serving lookups.
      if (part !== 'the manifest') expect(wrong.length).toBeLessThan(pending + 20);
    }
    ledger.finishBackgroundWork();
    ledger.add(1, 1).add(1, 1).expectIntact();
    const { firstPage, nextPage, runs, garbage } = ledger.channel.index.manifest;
    const segments = runs.reduce((sum, run) => sum + countSegments(run), 0);
    const unused = garbage.reduce((sum, { from, to }) => sum + to - from, 0) / 2;
    expect(ledger.keysOf(TABLES.indexPage)).toHaveLength(nextPage - firstPage);
    expect(ledger.keysOf(TABLES.indexFilter)).toHaveLength(segments + unused);
    expect(ledger.keysOf(TABLES.legacyIndex)).toEqual([]);
    expect(ledger.format).toBe(5);
    ledger.becomeLegacy().expectIntact(7);
  });
});

function rebuilding(steps: number): Ledger {
  const ledger = mixed();
  ledger.disk.damage(ledger.keysOf(TABLES.indexPage)[0]!, flipBit);
  ledger.scrub();
  for (let step = 0; step < steps; step += 1) {
    ledger.issueRebuildStep();
    ledger.settle();
  }
  return ledger;
}

function finish(ledger: Ledger): void {
  for (let step = 0; step < 100 && ledger.channel.index.needsRebuild; step += 1) {
    ledger.issueRebuildStep();
    ledger.settle();
    expect(ledger.wrongResults(7).filter((reply) => reply !== 'damaged')).toEqual([]);
  }
  ledger.expectIntact();
}

test('a rebuild starts if the manifest is missing although the index has records', () => {
  const ledger = mixed();
  ledger.disk.damage(manifestKey(0), () => null);
  ledger.open();
  expect(ledger.channel.load().indexMark).toBe(13);
  expect(ledger.faults).toEqual([expect.stringMatching(/id index is incomplete/)]);
  finish(ledger);
});

test.each([
  ['page', keyIn(TABLES.indexPage)],
  ['manifest', () => manifestKey(0)],
])('a rebuild is repeated if its own %s is damaged', (_, keyOf) => {
  const ledger = rebuilding(4);
  ledger.disk.damage(keyOf(ledger), flipBit);
  ledger.open();
  ledger.scrub();
  finish(ledger);
});

test('a rebuild is not restarted by a scrub that began before it', () => {
  const ledger = rebuilding(0);
  const scrub = ledger.channel.index.scrub();
  scrub.next();
  finish(ledger);
  for (const [, read] of scrub) read();
  expect(ledger.channel.index.needsRebuild).toBe(false);
});

test('a rebuild keeps older releases from using the incomplete index', () => {
  const ledger = rebuilding(3);
  expect(ledger.format).toBe(5);
  expect(hasValidChecksum(manifestKey(0), ledger.disk.get(manifestKey(0))!)).toBe(false);
  expect(() => ledger.downgrade()).toThrow(/id index is incomplete/);
  finish(ledger);
  expect(hasValidChecksum(manifestKey(0), ledger.disk.get(manifestKey(0))!)).toBe(true);
});
