/**
 * Checks that each guard of the write-ahead log has a test that fails without it. A second instance
 * of vitest runs that test on the store's mutated sources.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { createVitest, type Vitest } from 'vitest/node';
import { checkout } from '../../docs/checkout.ts';
import { hasProgram } from '../../support/programs.ts';
import { canTrace } from '../../support/sync-trace.ts';
import { mutated } from './mutant.ts';
import { typeErrors } from './type-check.ts';
import { type KillingTest, walMutants } from './wal-mutants.ts';

declare module 'vitest' {
  interface ProvidedContext {
    /** For the child processes that packages/store/test/support/children.ts bundles. */
    mutatedSources?: Record<string, string>;
  }
}

const canPreload = hasProgram('gcc') && process.platform === 'linux';
const mutants = walMutants
  .filter(({ killedBy }) => canTrace || !killedBy.file.includes('power-cut'))
  .filter(({ killedBy }) => canPreload || !killedBy.file.includes('copy-process'));
const mutatedSources: Record<string, string> = {};
let vitest: Vitest;

beforeAll(async () => {
  vitest = await createVitest(
    'test',
    {
      root: checkout,
      config: false,
      watch: false,
      reporters: [{}],
      maxWorkers: 1,
      // A cached module could hide its mutant.
      fsModuleCache: false,
      testTimeout: 60_000,
      expect: { poll: { timeout: 30_000 } },
      server: { deps: { external: [/\/dist\/.*\.js$/] } },
    },
    { plugins: [{ name: 'mutant', enforce: 'pre', load: (path) => mutatedSources[path] }] },
  );
  await vitest.standalone();
});

afterAll(() => vitest.close());

/** Returns the state of each test that ran. */
async function run(tests: readonly KillingTest[]): Promise<string[]> {
  const paths = [...new Set(tests.map(({ file }) => join(checkout, file)))];
  vitest.provide('mutatedSources', mutatedSources);
  vitest.setGlobalTestNamePattern(
    new RegExp(tests.map(({ name }) => RegExp.escape(name)).join('|')),
  );
  const { testModules } = await vitest.runTestSpecifications(
    paths.map((path) => vitest.getRootProject().createSpecification(path)),
  );
  return testModules
    .filter(({ moduleId }) => paths.includes(moduleId))
    .flatMap(({ children }) => [...children.allTests()])
    .map((each) => each.result().state)
    .filter((state) => state !== 'skipped');
}

test('the tests pass without a mutant', { timeout: 300_000 }, async () => {
  expect(new Set(await run(mutants.map(({ killedBy }) => killedBy)))).toEqual(new Set(['passed']));
});

test('the compiler accepts the mutants', async () => {
  expect(await typeErrors(walMutants)).toEqual([]);
});

test.for(mutants.map((mutant) => [mutant.does, mutant] as const))(
  'a test fails if %s',
  async ([, mutant], { onTestFinished }) => {
    const path = join(checkout, mutant.file);
    mutatedSources[path] = mutated(mutant, readFileSync(path, 'utf8'));
    vitest.invalidateFile(path);
    onTestFinished(() => {
      delete mutatedSources[path];
      vitest.invalidateFile(path);
    });
    expect(await run([mutant.killedBy])).toEqual(['failed']);
  },
);
