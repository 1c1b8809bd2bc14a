/** Converts between block numbers and log indexes, without a scan of the terms. */
import type { Index, TermRun } from '@cairn/raft';
import { expect, test } from 'vitest';
import {
  deriveLogRecord,
  indexOfNumber,
  numberOfIndex,
} from '../../src/channel/block-log-index.ts';

const termsAt = (firsts: readonly number[]): TermRun[] =>
  firsts.map((first, at) => ({ first, term: at + 1 }) as TermRun);

test('every log of ten entries converts like a walk through its entries', () => {
  for (let noops = 0; noops < 2 ** 9; noops += 1) {
    const indexes = Array.from({ length: 10 }, (_, at) => (at + 1) as Index);
    const isNoop = (index: number): boolean => index > 1 && ((noops >> (index - 2)) & 1) === 1;
    const terms = termsAt([1, ...indexes.filter(isNoop)]);
    const configBlocks = [0, 3].map((number) => ({ number, index: indexOfNumber(terms, number) }));
    let [term, number] = [1, -1];
    const expected = indexes.map((index) => {
      if (isNoop(index)) return `${++term} noop ${number} ${number}`;
      number += 1;
      return `${term} ${number === 0 || number === 3 ? 'config' : 'data'} ${number} ${index}`;
    });
    const actual = indexes.map((index) => {
      const { term, kind, newestNumber } = deriveLogRecord({ terms, configBlocks }, index);
      const inverse =
        kind === 'noop' ? numberOfIndex(terms, index) : indexOfNumber(terms, newestNumber);
      return `${term} ${kind} ${newestNumber} ${inverse}`;
    });
    expect(actual).toEqual(expected);
  }
});

test('a lookup reads a logarithmic number of terms', () => {
  let reads = 0;
  const terms = new Proxy(termsAt(Array.from({ length: 10_000 }, (_, at) => 1 + 10 * at)), {
    get(target, key) {
      reads += 1;
      return Reflect.get(target, key);
    },
  });
  deriveLogRecord({ terms, configBlocks: [] }, indexOfNumber(terms, 45_000));
  expect(reads).toBeLessThan(60);
});
