import { describe, expect, test } from 'vitest';
import { readFlags, UsageError } from './options.ts';

const flags = {
  rounds: { value: 5, meaning: 'how often' },
  folder: { value: 'here', meaning: 'where' },
  quick: { value: false, meaning: 'less of all' },
} as const;

describe('benchmark flags', () => {
  test('use their defaults when omitted', () => {
    expect(readFlags(flags, [])).toEqual({ rounds: 5, folder: 'here', quick: false });
    expect(readFlags(flags, ['--rounds', '2', '--folder=there', '--quick'])).toEqual({
      rounds: 2,
      folder: 'there',
      quick: true,
    });
  });

  test('reject invalid numbers and unknown flags', () => {
    expect(() => readFlags(flags, ['--rounds', 'many'])).toThrow(
      new UsageError('--rounds takes a whole number, not "many"'),
    );
    expect(() => readFlags(flags, ['--round', '2'])).toThrow(UsageError);
  });
});
