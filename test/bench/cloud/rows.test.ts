/** Tests the syntax and the order of the `cloud` benchmark's rows. */
import { expect, test } from 'vitest';
import { baselineOf, groupIntoPhases, parseRows } from './rows.ts';

test('baselines run first, and rows that change the cluster run last', () => {
  const rows = parseRows('catch-up crash block:8 start alone block:64:warm block:8');
  expect(groupIntoPhases(rows).map((phase) => phase.map(({ name }) => name))).toEqual([
    ['block:64:warm'],
    ['alone', 'block:8'],
    ['start', 'crash'],
    ['catch-up'],
  ]);
});

test('a row is compared with the same client or the same members', () => {
  const rows = parseRows('prove:8:other block:8:rest crash power-cut:one');
  expect(rows.map(baselineOf)).toEqual(['alone', 'alone:rest', 'start', 'start:one']);
});

test.each(['', 'blocks', 'block', 'block:0', 'block:warm', 'lookup:8:rest', 'crash:8'])(
  'the row "%s" is rejected',
  (name) => {
    expect(() => parseRows(name)).toThrow(`--rows does not accept "${name}"`);
  },
);
