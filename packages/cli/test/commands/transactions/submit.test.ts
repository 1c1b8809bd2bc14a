import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { clusterDirectoryAt } from '@cairn/cluster';
import { temporaryFolder } from '@cairn/test/support/folder';
import { describeFailure } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { afterAll, expect, test } from 'vitest';
import { withAuthorHint } from '../../../src/commands/transactions/submit.ts';

const directory = temporaryFolder(afterAll);
const clusterDir = clusterDirectoryAt(directory);
const seed = clusterDir.signingSeed('shop');
mkdirSync(dirname(seed), { recursive: true });
writeFileSync(seed, '');

test('a logged-in user who does not sign is told how to sign', () => {
  const rejected = cairnError('NOT_SIGNED', { channel: 'payments', id: 'order-17' });
  const named = withAuthorHint(rejected, { user: 'shop' }, clusterDir);
  const { code, exitCode, message } = describeFailure(named);
  expect([code, exitCode]).toEqual(['NOT_SIGNED', describeFailure(rejected).exitCode]);
  expect(message).toMatch(/ Add "--author shop"/);
  expect(named).toMatchObject({ refusal: { channel: 'payments', id: 'order-17' } });
});

test('other rejections are unchanged', () => {
  const unsigned = cairnError('NOT_SIGNED');
  expect(withAuthorHint(unsigned, { user: 'shop', author: 'till' }, clusterDir)).toBe(unsigned);
  expect(withAuthorHint(unsigned, { user: 'stranger' }, clusterDir)).toBe(unsigned);
  expect(withAuthorHint(unsigned, {}, clusterDir)).toBe(unsigned);
  const frozen = cairnError('FROZEN');
  expect(withAuthorHint(frozen, { user: 'shop' }, clusterDir)).toBe(frozen);
});
