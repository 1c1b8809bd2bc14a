/** Runs a sample of random loads. `traffic-campaign.ts` measured their capacities with release 0.10. */
import { createClient } from '@cairn/client';
import { expect, test } from 'vitest';
import { MEAN_GOODPUT_MIN, OUTLIER_SHARE_MAX, RECOVERED_MIN } from './overload-targets.ts';
import { generators } from './traffic-campaign.ts';
import { calibrate, runTraffic } from './traffic-run.ts';
import { summarize, type TrafficRun } from './traffic-summary.ts';

type Sample = [seed: number, capacity: number, timeoutMs: number];

const ordinary: Sample[] = [
  [1_150_000_001, 250, 2_000],
  [1_150_000_002, 30, 2_000],
  [1_150_000_003, 15.6, 880],
  [1_150_000_004, 30.9, 5_000],
  [1_150_000_005, 16, 10_000],
  [1_150_000_006, 50.3, 1_019],
  [1_150_000_007, 71.5, 1_000],
  [1_150_000_008, 50, 10_000],
  // Release 0.10 sheds submissions in this load, and 0.9 never recovers from the next.
  [1_150_001_193, 166.7, 3_000],
  [1_150_001_080, 241.8, 3_000],
];
const overloads: Sample[] = [
  [1_150_000_001, 44.8, 1_000],
  [1_150_000_002, 53.8, 1_000],
  [1_150_000_003, 29.7, 3_000],
  [1_150_000_004, 53.8, 3_000],
  [1_150_000_005, 58.8, 2_000],
  [1_150_000_006, 52.3, 3_000],
  [1_150_000_007, 63.1, 1_000],
  [1_150_000_008, 26.1, 3_000],
  [1_150_000_009, 43.1, 1_000],
];
const limits = { timeout: 300_000 };

test.each(ordinary)('ordinary load %i survives', limits, async (seed, capacity, timeoutMs) => {
  const result = await runTraffic(generators.ordinary(seed), { capacity, timeoutMs }, createClient);
  expect(1 - result.failures / result.calls).toBeGreaterThanOrEqual(RECOVERED_MIN);
  expect(result.hasRecovered).toBe(true);
});

test('overloads complete most of the capacity, and recover', limits, async () => {
  const runs: TrafficRun[] = [];
  for (const [seed, capacity, timeoutMs] of overloads) {
    const traffic = generators.overload(seed);
    const result = await runTraffic(traffic, { capacity, timeoutMs }, createClient);
    runs.push({ ...traffic, result });
  }
  const summary = summarize(runs);
  expect(summary.unrecoveredSeeds).toEqual([]);
  expect(summary.meanGoodput).toBeGreaterThanOrEqual(MEAN_GOODPUT_MIN);
  expect(summary.outlierSeeds.length / summary.overloads).toBeLessThanOrEqual(OUTLIER_SHARE_MAX);
});

test('the recorded capacities still match the generator', limits, async () => {
  for (const [seed, recorded] of overloads.slice(0, 3)) {
    const { capacity } = await calibrate(generators.overload(seed), createClient);
    expect(Math.abs(capacity / recorded - 1)).toBeLessThan(0.2);
  }
});
