import { readFileSync } from 'node:fs';
import { describe, expect, test } from 'vitest';
import { mutants as mainMutants } from './all.ts';
import { invariantMutants } from './invariant-mutants.ts';
import { compiled, mutated, StaleMutantError } from './mutant.ts';
import { soundReleases } from './release-mutants.ts';
import { formatKills, killsFile, readKills } from './report.ts';
import { walMutants } from './wal-mutants.ts';
import { witnessMutants } from './witness-mutants.ts';

const mutants = [...mainMutants, ...soundReleases, ...invariantMutants, ...witnessMutants];

test('there are at least 45 mutants, and their names are unique', () => {
  expect(new Set(mutants.map(({ name }) => name)).size).toBe(mutants.length);
  expect(mutants.length).toBeGreaterThanOrEqual(45);
});

test('kills.json has one line for each kill, as "npm run sim -- --mutants" writes it', () => {
  const records = readKills();
  const text = formatKills(records);
  const kills = Object.values(records).flatMap((each) => [
    ...each!.kills,
    ...(each!.byChance ?? []),
  ]);
  expect(text.match(/\{ "seeds".*\}/g)?.map((line) => JSON.parse(line))).toEqual(kills);
  expect(readFileSync(killsFile, 'utf8')).toBe(text);
});

describe('the mutant', () => {
  test.each([...mutants, ...walMutants])(
    '$name changes exactly one place, and compiles',
    (mutant) => {
      expect(compiled(mutant)).not.toBe(compiled({ ...mutant, replace: mutant.find }));
    },
  );

  test('is rejected unless its text matches exactly once', () => {
    const mutant = { ...mutants[0]!, find: 'this text', replace: '' };
    expect(() => mutated(mutant, 'this\n  text and this text')).toThrow(StaleMutantError);
    expect(() => mutated(mutant, 'another text')).toThrow(StaleMutantError);
    expect(mutated(mutant, 'this\n  text, once')).toBe(', once');
  });
});
