import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { publicKeyOfSeed } from '../../src/directory/keys.ts';
import { DERIVE_KEY, GENERATE_SEED, parseReportedKey } from '../../src/machines/signing-seed.ts';

const run = (program: string, input = '') =>
  execFileSync(process.execPath, ['-e', program], { input, encoding: 'utf8' });

test("a machine's programs agree with the library about a seed and its key", () => {
  const seed = run(GENERATE_SEED).trim();
  expect(parseReportedKey(run(DERIVE_KEY, `\uFEFF${seed}\r\n`))).toBe(publicKeyOfSeed(seed));
});

test('a zero-filled seed has no key', () => {
  expect(parseReportedKey(run(DERIVE_KEY, '\0'.repeat(59)))).toBeNull();
});
