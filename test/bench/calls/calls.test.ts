import { expect, test } from 'vitest';
import { UsageError } from '../options.ts';
import { drawChart } from './chart.ts';
import { formatLoad, parseLoad } from './loads.ts';

test('a load is named without its defaults, in a fixed order', () => {
  const load = parseLoad('random,processes=1,channels=32,callers=64');
  expect(formatLoad(load)).toBe('callers=64,channels=32,random');
});

test.each(['channels=2', 'callers=1,rate=5', 'callers', 'callers=0', 'callers=1,random=1'])(
  'the load %s is rejected',
  (text) => expect(() => parseLoad(text)).toThrow(UsageError),
);

test('the chart describes the medians of this checkout with one caller process', () => {
  const seriesOf = (system: string, load: string, rates: readonly number[]) => ({
    system,
    load,
    rounds: rates.map((rate) => ({ 'Calls/s': rate })),
  });
  const series = [
    seriesOf('Cairn library', 'callers=16,processes=4', [900]),
    seriesOf('Cairn library (other)', 'callers=16', [100]),
    seriesOf('Cairn library', 'callers=16', [200, 400, 600]),
    seriesOf('etcd', 'callers=16', [10, 20, 30]),
  ];
  expect(drawChart({ sizeBytes: 256, series })).toContain(
    '>16 callers: Cairn submit 400; etcd 20.</desc>',
  );
});
