import { describe, expect, test } from 'vitest';
import { mutants as mainMutants } from './all.ts';
import { invariantMutants } from './invariant-mutants.ts';
import { soundReleases } from './release-mutants.ts';
import { typeErrors } from './type-check.ts';
import { witnessMutants } from './witness-mutants.ts';

const mutants = [...mainMutants, ...soundReleases, ...invariantMutants, ...witnessMutants];

describe('the compiler', () => {
  test('accepts the sources with all mutants applied', { timeout: 120_000 }, async () => {
    expect(await typeErrors(mutants)).toEqual([]);
  });

  test('rejects a mutant with a type error', { timeout: 120_000 }, async () => {
    const [mutant] = mutants;
    const rotten = { ...mutant!, replace: 'const rotten: number = "a hash";' };
    expect((await typeErrors([rotten])).join('\n')).toMatch(/Type 'string' is not assignable to/);
  });
});
