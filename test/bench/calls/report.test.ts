import { expect, test } from 'vitest';
import { drawChart } from './chart.ts';
import { describeResults } from './report.ts';
import type { Cell, Results } from './results.ts';

function cellOf(rates: readonly number[], overrides: Partial<Cell> = {}): Cell {
  const rounds = rates.map((callsPerSecond) => ({
    callsPerSecond,
    p50Ms: 1,
    p99Ms: 2,
    serverCpuUs: { orderers: 30, NATS: 10 },
    clientCpuUs: null,
    leaderChanges: 0,
  }));
  return {
    part: 'write',
    system: 'library',
    isOther: false,
    callers: 16,
    channels: 1,
    processes: 1,
    rounds,
    ...overrides,
  };
}

const results: Results = {
  setup: [],
  sizeBytes: 256,
  cells: [
    cellOf([900, 900, 900], { processes: 4 }),
    cellOf([7, 7, 7], { isOther: true, channels: 32 }),
    cellOf([50, 50, 50], { isOther: true, callers: 1 }),
    cellOf([100, 400, 100], { isOther: true }),
    cellOf([200, 400, 600]),
    cellOf([10, 20, 30], { system: 'etcd' }),
  ],
};

test('ratios pair the same round of cells with the same load', () => {
  const lines = [...describeResults(results)];
  const table = lines.slice(lines.indexOf('Paired ratios, this checkout / other'));
  expect(table[4]).toMatch(/^\| Cairn submit \| +16 \| +1 \| +1 \| 2\.00 \(1\.00\.\.6\.00\) \|/);
  expect(table[5]).toBe('');
});

test('the chart describes the medians of this checkout with one caller process', () => {
  expect(drawChart(results)).toContain('>16 callers: Cairn submit 400; etcd 20.</desc>');
});
