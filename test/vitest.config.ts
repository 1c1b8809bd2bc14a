/** The configuration for all tests. Packages are imported from source, without a build. */
import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// Exit if `npm test` is killed. The guards of the processes that tests started then stop those
// processes.
process.on('disconnect', () => {
  // A worker whose test is in an endless loop would never notice that this process has exited.
  spawnSync('pkill', ['-KILL', '-P', String(process.pid)]);
  process.kill(process.pid, 'SIGKILL');
});
process.channel?.unref();

/** Set by `run.js`: `quick` excludes the long tests, and `long` runs only those. */
const { CAIRN_TESTS: selection = 'all' } = process.env;

const root = fileURLToPath(new URL('..', import.meta.url));

const packageTests = 'packages/{*,integrations/*}/test/**/*.test.ts';
const systemTests = 'test/**/*.test.ts';
const long = '**/*.long.test.ts';
const isolated = [
  // These tests inject bugs into the modules that they import.
  'test/simulation/mutants/**/*.test.ts',
  // These tests expect warnings that the library emits only once per process.
  'packages/client/test/**/{client,conditions,awaited}.test.ts',
];
const generated = ['**/node_modules/**', '**/dist/**'];

export default defineConfig({
  root,
  resolve: { conditions: ['cairn-source'] },
  ssr: { resolve: { conditions: ['cairn-source'], externalConditions: ['cairn-source'] } },
  test: {
    setupFiles: ['test/runner/setup.ts'],
    env: {
      // The temporary directory is behind a symbolic link on macOS, and tests compare paths.
      TMPDIR: realpathSync(tmpdir()),
      // Makes messages suggest commands in the form that a user with `cairn` on the PATH would see.
      npm_command: '',
      PATH: [join(root, 'node_modules/.bin'), process.env.PATH].join(delimiter),
    },
    // More workers than a small machine has cores, because tests often wait for other processes.
    maxWorkers: selection === 'quick' ? 4 : 3,
    // Generous limits, so that a busy machine does not fail a test.
    testTimeout: 90_000,
    hookTimeout: 90_000,
    expect: { poll: { timeout: 30_000 } },
    projects: [
      {
        // These files share worker processes, because loading the modules takes longer than most tests.
        extends: true,
        test: {
          name: 'sharing',
          include: selection === 'long' ? [] : [packageTests, systemTests],
          exclude: [...generated, ...isolated, long],
          isolate: false,
          // Caches compiled modules in node_modules, keyed by their content.
          experimental: { fsModuleCache: true },
        },
      },
      {
        extends: true,
        test: {
          name: 'alone',
          include: selection === 'long' ? [long] : [...isolated, long],
          exclude: selection === 'quick' ? [...generated, long] : generated,
        },
      },
    ],
  },
});
