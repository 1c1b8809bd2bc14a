import { describe, expect, test } from 'vitest';
import { isQuoted, unquoted } from '../../src/requests/quoted-ids.ts';

describe('a quoted id', () => {
  test.each([
    ['"payment-17"', 'payment-17'],
    ['"say \\"hi\\""', 'say "hi"'],
    ['"a\\\\b"', 'a\\b'],
    ['"\\"payment-17\\""', '"payment-17"'],
    ['"payment-17";version=1; by="a;b"', 'payment-17'],
    ['""', ''],
  ])('%s means %s', (header, id) => {
    expect(isQuoted(header)).toBe(true);
    expect(unquoted(header)).toBe(id);
  });

  test.each([
    ['"payment-17'],
    ['"payment-17\\"'],
    ['"order"17"'],
    ['"order\\17"'],
    ['"a", "b"'],
    ['"órder"'],
    ['"payment-17" x'],
  ])('is rejected if it is not a valid string: %s', (header) => {
    expect(unquoted(header)).toBeNull();
  });

  test('is recognized only if the value starts like a double-quoted string', () => {
    expect(['payment-17', 'a"b"', "'a'", '"', '"\\'].some(isQuoted)).toBe(false);
  });
});
