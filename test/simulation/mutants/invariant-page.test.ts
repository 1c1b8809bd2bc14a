/** Keeps the list of invariants complete. `killed.long.test.ts` runs the mutant in each row. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { mutantNamed } from './all.ts';
import { invariantMutants } from './invariant-mutants.ts';
import { readInvariantPage } from './invariant-page.ts';

const rows = readInvariantPage();

function invariantsReportedIn(directory: string): string[] {
  const folder = join(import.meta.dirname, '..', directory);
  return readdirSync(folder)
    .filter((file) => !file.endsWith('.test.ts'))
    .map((file) => readFileSync(join(folder, file), 'utf8'))
    .flatMap(
      (text) => text.match(/(?<=')(?:I-\d+|promise \d+|liveness|model|progress)(?=')/g) ?? [],
    );
}

test('the page has exactly one row for each invariant that the simulator reports', () => {
  const reported = new Set(
    ['application', 'oracle', 'clients', 'faults', 'recovery', 'runs'].flatMap(
      invariantsReportedIn,
    ),
  );
  expect(rows.map(({ invariant }) => invariant).sort()).toEqual([...reported].sort());
});

test('every mutant on the page exists', () => {
  for (const { mutant } of rows) expect(mutantNamed(mutant).name).toBe(mutant);
});

test('every mutant that was written for an invariant is on the page', () => {
  for (const { name, expects } of invariantMutants) {
    expect(rows.find(({ invariant }) => invariant === expects[0])?.mutant).toBe(name);
  }
});
