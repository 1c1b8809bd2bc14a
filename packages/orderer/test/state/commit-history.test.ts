import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { CommitHistory } from '../../src/state/commit-history.ts';

const SPAN_MS = 5_000;
const ERROR_MS_MAX = 100;

test('the index at the start counts as committed long ago', () => {
  expect(new CommitHistory(7).commitAt(-60_000)).toBe(7);
});

test('a commit is never dated too late, and at most a tenth of a second too early', async () => {
  const gapsMs = fc.array(fc.oneof(fc.nat(30), fc.nat(3_000)), { maxLength: 300 });
  await fc.assert(
    fc.property(gapsMs, fc.nat(SPAN_MS), (gaps, agoMs) => {
      const history = new CommitHistory(0);
      const timesMs: number[] = [];
      for (const gapMs of gaps) {
        timesMs.push((timesMs.at(-1) ?? 0) + gapMs);
        history.record(timesMs.length, timesMs.at(-1)!, SPAN_MS);
      }
      const exactAt = (atMs: number) => timesMs.filter((timeMs) => timeMs <= atMs).length;
      const atMs = (timesMs.at(-1) ?? 0) - agoMs;
      expect(history.commitAt(atMs)).toBeGreaterThanOrEqual(exactAt(atMs));
      expect(history.commitAt(atMs)).toBeLessThanOrEqual(exactAt(atMs + ERROR_MS_MAX));
    }),
  );
});
