/** The library and the CLI must give the same results on evidence. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { verifyEvidence } from '@cairn/client/verification';
import { fromHex } from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { CairnError } from '@cairn/transport';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { cairnHere } from '../support/command.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import { evidenceVectors } from './make-evidence.ts';

const file = new URL('./evidence.json', import.meta.url);
const made = evidenceVectors();
if (process.env.UPDATE_VECTORS === '1') writeFileSync(file, `${JSON.stringify(made, null, 2)}\n`);
const vectors = JSON.parse(readFileSync(file, 'utf8')) as typeof made;
const genesis = fromHex(vectors.genesis);

test('evidence.json matches the generated vectors', () => {
  expect(vectors).toEqual(made);
});

let directory: GuardedDirectory;
beforeAll(() => {
  directory = makeGuardedDirectory('cairn-evidence-');
  writeFileSync(join(directory.path, 'genesis'), genesis);
});
afterAll(() => directory?.remove());

function byLibrary(text: string): boolean {
  try {
    return verifyEvidence(text, { genesis, crypto }).liars.every(({ isMember }) => isMember);
  } catch (error) {
    if (error instanceof CairnError) return false;
    throw error;
  }
}

test.each(vectors.evidence)('$name', async ({ isTrue, text }) => {
  expect(byLibrary(text)).toBe(isTrue);
  const path = join(directory.path, 'one.evidence');
  writeFileSync(path, text);
  const words = ['verify', '--evidence', path, '--genesis', join(directory.path, 'genesis')];
  expect((await cairnHere(words)).exitCode).toBe(isTrue ? 0 : 5);
  if (!isTrue) return;
  const { stdout } = await cairnHere(['verify', '--evidence', path, '--json']);
  expect(JSON.parse(stdout)).toMatchObject({ valid: true, signersVerified: false });
});
