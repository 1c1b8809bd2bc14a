import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { isReleased, releaseNames } from './support.ts';

test('releases are sorted by number', () => {
  expect(releaseNames.indexOf('0.10.0')).toBeGreaterThan(releaseNames.indexOf('0.9.0'));
});

test('the newest release with data has the version of the packages', () => {
  const { version } = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'));
  expect(releaseNames.findLast(isReleased)).toBe(version);
});
