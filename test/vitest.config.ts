/**
 * The configuration for all tests. `npm test` builds first, and its tests import the compiled
 * packages. If vitest is started directly, for example by an editor, they import the sources.
 */
import { spawnSync } from 'node:child_process';
import { realpathSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { builtModules } from './runner/built-modules.ts';
import { SlowestFirst } from './runner/sequencer.ts';

// Exit if `npm test` is killed. The guards of the processes that tests started then stop those
// processes.
process.on('disconnect', () => {
  // A worker whose test is in an endless loop would never notice that this process has exited.
  spawnSync('/usr/bin/pkill', ['-KILL', '-P', String(process.pid)]);
  process.kill(process.pid, 'SIGKILL');
});
process.channel?.unref();

/** Set by `run.js`: `quick` excludes the long tests, and `long` runs only those. */
const { CAIRN_TESTS: selection } = process.env;

const root = fileURLToPath(new URL('..', import.meta.url));

const all = ['packages/{*,integrations/*}/test/**/*.test.ts', 'test/**/*.test.ts'];
const long = '**/*.long.test.ts';
/** These tests spy on exports, which is only possible in modules that vitest has transformed. */
const spying = [
  'packages/client/test/inputs.long.test.ts',
  'packages/cli/test/outages/*.long.test.ts',
];
const isolated = [
  // These tests expect warnings that the library emits only once per process.
  'packages/client/test/**/{client,conditions,awaited}.test.ts',
  // Long tests get a new process, except for those that run clusters in virtual time.
  `packages/!(orderer)/${long}`,
  `test/!(simulation)/${long}`,
  'test/*.long.test.ts',
];
const ignored = [
  '**/node_modules/**',
  '**/dist/**',
  ...(selection === 'quick' ? [long] : []),
  ...(selection === 'long' ? ['**/!(*.long).test.ts'] : []),
];

const conditions = ['cairn-source'];
const fromSource = {
  resolve: { conditions },
  ssr: { resolve: { conditions, externalConditions: conditions } },
};
const modules: TestProjectInlineConfiguration =
  selection === undefined ? fromSource : { plugins: [builtModules(root)] };

// The workers and their child processes share compiled code.
process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules', '.cache', 'node');

/** Tests allocate many short-lived objects and buffers, and all cores are already busy. */
const engineFlags = [
  '--max-semi-space-size=32',
  '--no-parallel-scavenge',
  // Without this flag, every 64 MiB of new buffers triggers a collection of the whole heap.
  '--external-memory-accounted-in-global-limit',
];

export default defineConfig({
  root,
  test: {
    setupFiles: ['test/runner/setup.ts'],
    ...(selection === 'long' && { sequence: { sequencer: SlowestFirst } }),
    server: { deps: { external: [/\/dist\/.*\.js$/] } },
    // The cache is keyed by a file's content, so it cannot tell how its imports were resolved.
    fsModuleCache: selection === undefined,
    // Clearing before each test would also erase the calls of tests that run concurrently.
    clearMocks: false,
    execArgv: engineFlags,
    env: {
      // The temporary directory is behind a symbolic link on macOS, and tests compare paths.
      TMPDIR: realpathSync(tmpdir()),
      // Makes messages suggest commands in the form that a user with `cairn` on the PATH would see.
      npm_command: '',
      PATH: [join(root, 'node_modules/.bin'), process.env.PATH].join(delimiter),
    },
    // Generous limits, so that a busy machine does not fail a test.
    testTimeout: 90_000,
    hookTimeout: 90_000,
    // The summary of a run shows only a failure's message, which must include the values.
    chaiConfig: { truncateThreshold: 600 },
    expect: { poll: { timeout: 30_000 } },
    projects: [
      {
        // These files share worker processes, because loading the modules takes longer than most tests.
        ...modules,
        test: {
          name: 'sharing',
          include: all,
          exclude: [...ignored, ...isolated],
          isolate: false,
        },
      },
      {
        ...modules,
        test: { name: 'alone', include: isolated, exclude: [...ignored, ...spying] },
      },
      {
        ...fromSource,
        test: { name: 'from source', include: spying, exclude: ignored },
      },
    ],
  },
});
