import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { homeAt } from '@cairn/cluster';
import { describeFailure } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { afterAll, expect, test } from 'vitest';
import { namingAuthor } from '../src/unsigned.ts';

const directory = mkdtempSync(join(tmpdir(), 'cairn-unsigned-'));
const home = homeAt(directory);
afterAll(() => rmSync(directory, { recursive: true }));
const seed = home.signingSeed('shop');
mkdirSync(dirname(seed), { recursive: true });
writeFileSync(seed, '');

test('who logs in as a user and does not sign is told how that user signs', () => {
  const refused = cairnError('NOT_SIGNED', { channel: 'payments', id: 'order-17' });
  const named = namingAuthor(refused, { user: 'shop' }, home);
  const { code, exitCode, message } = describeFailure(named);
  expect([code, exitCode]).toEqual(['NOT_SIGNED', describeFailure(refused).exitCode]);
  expect(message).toMatch(/ Add "--author shop"/);
  expect(named).toMatchObject({ refusal: { channel: 'payments', id: 'order-17' } });
});

test('other refusals stay as they are', () => {
  const unsigned = cairnError('NOT_SIGNED');
  expect(namingAuthor(unsigned, { user: 'shop', author: 'till' }, home)).toBe(unsigned);
  expect(namingAuthor(unsigned, { user: 'stranger' }, home)).toBe(unsigned);
  expect(namingAuthor(unsigned, {}, home)).toBe(unsigned);
  const frozen = cairnError('FROZEN');
  expect(namingAuthor(frozen, { user: 'shop' }, home)).toBe(frozen);
});
