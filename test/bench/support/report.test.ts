import { expect, test } from 'vitest';
import { describeRatios, type Series } from './report.ts';

const seriesOf = (system: string, load: string, rates: readonly number[]): Series => ({
  system,
  load,
  rounds: rates.map((rate) => ({ rate })),
});

test('ratios pair the same round of the same load, and omit loads without a baseline', () => {
  const all = [
    seriesOf('Cairn', 'unpaired', [900, 900, 900]),
    seriesOf('Cairn (other)', 'light', [50, 50, 50]),
    seriesOf('Cairn (other)', 'busy', [100, 400, 100]),
    seriesOf('Cairn', 'busy', [200, 400, 600]),
    seriesOf('etcd', 'busy', [100, 100, 100]),
    seriesOf('JetStream', 'light', [1, 1, 1]),
  ];
  expect(describeRatios('Calls', all).slice(3)).toEqual([
    '| Load | Figure | Cairn / other     | Cairn / etcd      |',
    '| ---- | ------ | ----------------- | ----------------- |',
    '| busy | rate   | 2.00 (1.00..6.00) | 4.00 (2.00..6.00) |',
  ]);
});
