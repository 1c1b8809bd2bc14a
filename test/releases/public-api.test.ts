/** Every export, type, method, field and parameter of every release still exists. */
import { readFileSync } from 'node:fs';
import { findMissing, parsePaths } from '@cairn/tools/release/public-api';
import { expect, test } from 'vitest';
import { checkout } from '../docs/checkout.ts';
import { releases } from './support.ts';

const recorded = readFileSync(new URL('public-api.txt', import.meta.url), 'utf8');

/** Names that were removed before this test existed. Do not extend this list. */
const removed = [
  // Undocumented internals of 0.2.
  'client <AdministrationPorts> subjects adminFor',
  'client <FoundingReport> genesis block body idOrder',
  'client/verification <BlockVerifier> advance () verifiers',
  'client/verification <BlockVerifier> advance (0) verifiers',
  // The method still accepts a block, but needs only its head.
  'client/verification <BlockVerifier> checkSignature (1) body',
  'client/verification <BlockVerifier> checkSignature (1) bytes',
  'client/verification <BlockVerifier> checkSignature (1) leaves',
];

test.skipIf(process.env.RELEASE_DATA)('the public names of every release are recorded', () => {
  expect(releases.filter((release) => !recorded.includes(`\n# ${release}\n`))).toEqual([]);
});

test('no released name has disappeared, and a missing name is detected', () => {
  const invented = ['client Receipt', 'client <Gone>', 'client connect () channel () gone'];
  const missing = findMissing(checkout, [...invented, ...parsePaths(recorded)]);
  expect(missing, 'Keep a released name as a deprecated alias.').toEqual([...invented, ...removed]);
}, 60_000);
