/**
 * `npm test` builds Cairn and runs the tests. Only the long tests need programs other than Node.js
 * and nats-server.
 *
 *   npm test                             run all tests except the long ones
 *   npm test -- --long                   run only the files named *.long.test.ts
 *   npm test -- packages/raft            run the files whose path contains this text
 *   npm test -- -t 'a part of a name'    run the tests whose name contains this text
 *   npm test -- --long --install         first install their programs with apt and micromamba (implied by CI=true)
 *   npm test -- --long --strict          install every program, and fail if one is missing or a test is skipped
 *   npm test -- --bail 1                 pass flags to vitest (see "vitestOptions" in test/run.js)
 *
 * The errors of a failed file, and the logs of the processes that it started, are kept in
 * test-results/. The last line of output is always `N passed, N failed`. This file is plain
 * JavaScript, because it runs before the build.
 */
import { spawn, spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { cpus } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { parseArgs } from 'node:util';
import { checkout, checkTypes } from '../tools/build/build.js';
import { exitOnUsageError, printHelp } from '../tools/build/help.js';
import { FILES_MAX, FILES_MIN } from './runner/admission.js';
import { reasonToSkip } from './runner/allowed-skips.js';
import { baseEnvironment } from './runner/base-programs.js';
import {
  countFailures,
  failIfUnfinished,
  hasFailed,
  keepEvidence,
  readResults,
  testsIn,
} from './runner/report.js';
import { claimCpuShare } from './runner/scheduling.js';
import { findMissingTools, isStrict, mayInstall } from './runner/tools.js';

const SHOWN_ERROR_CHARACTERS_MAX = 1_000;
const SHOWN_SLOW_FILES = 40;

const startMs = performance.now();

const say = (line) => process.stdout.write(`${line}\n`);

const text = { type: 'string' };
const ownFlags = ['--long', '--install', '--strict'];
const isLong = process.argv.includes('--long');
const words = process.argv.slice(2).filter((word) => !ownFlags.includes(word));
const vitestOptions = {
  testNamePattern: { type: 'string', short: 't' },
  update: { type: 'boolean', short: 'u' },
  bail: text,
  testTimeout: text,
  maxWorkers: text,
  shard: text,
};

/** Parses the arguments before anything is built or installed. */
function parseWords() {
  if (process.argv.includes('--help')) printHelp('test/run.js');
  try {
    return parseArgs({ args: words, options: vitestOptions, allowPositionals: true });
  } catch (error) {
    exitOnUsageError(error);
  }
}

function finish(passed, failed, exitCode) {
  say(`\n${passed} passed, ${failed} failed`);
  process.exit(exitCode);
}

function step(name, command, parameters) {
  say(`\n── ${name}`);
  const done = spawnSync(command, parameters, { cwd: checkout, stdio: 'inherit' });
  if (done.status === 0) return;
  say(`${name} failed.`);
  finish(0, 1, 1);
}

async function prepareNats() {
  const { ensureNatsServer, clusterDirectoryAt } = await import('@cairn/cli');
  const { CAIRN_NATS_DOWNLOAD_URL: url, CAIRN_NATS_DOWNLOAD_SHA256: sha256 } = process.env;
  try {
    return await ensureNatsServer(
      clusterDirectoryAt(join(checkout, '.cairn')),
      process.env,
      { url, sha256 },
      say,
    );
  } catch (error) {
    say(error.message);
    finish(0, 1, 4);
  }
}

/**
 * Runs vitest once, and returns its exit code and the result of each file. The run's directory
 * keeps vitest's report and the evidence of each failed file.
 */
async function runVitest(selection, parameters, hasAdmission) {
  const results = join(checkout, 'test-results');
  mkdirSync(results, { recursive: true });
  const directory = mkdtempSync(join(results, `${selection}-`));
  const report = join(directory, 'report.json');
  const logs = join(directory, 'running');
  // More workers than a small machine has cores, because tests often wait for other processes.
  const workers = `--maxWorkers=${selection === 'quick' ? 4 : hasAdmission ? FILES_MAX : FILES_MIN}`;
  const command = [
    join(checkout, 'node_modules', 'vitest', 'vitest.mjs'),
    'run',
    `--config=${join('test', 'vitest.config.ts')}`,
    '--reporter=default',
    '--reporter=json',
    `--outputFile.json=${report}`,
    `--reporter=${join(checkout, 'test', 'runner', 'supervisor.js')}`,
    ...(parameters.some((word) => word.startsWith('--maxWorkers')) ? [] : [workers]),
    ...parameters,
  ];
  const programs = join(directory, 'bin');
  const { makeGuardedDirectory } = await import('@cairn/test/support/guarded-directory');
  const builds = makeGuardedDirectory('cairn-builds-');
  const env = selection === 'quick' ? baseEnvironment(programs) : process.env;
  const child = spawn(process.execPath, command, {
    cwd: checkout,
    env: {
      ...env,
      CAIRN_TESTS: selection,
      TEST_ADMISSION: `${hasAdmission}`,
      TEST_BUILDS: builds.path,
      TEST_LOGS_ROOT: logs,
    },
    // The IPC channel lets vitest detect that this process has exited for any reason
    // (vitest.config.ts).
    stdio: ['inherit', 'inherit', 'inherit', 'ipc'],
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => child.kill(signal));
  const exitCode = await new Promise((resolve) => child.on('exit', (code) => resolve(code ?? 1)));
  await builds.remove();
  const files = readResults(report);
  if (files === null) finish(0, 1, exitCode === 0 ? 1 : exitCode);
  for (const file of files) failIfUnfinished(file, join(logs, relative(checkout, file.name)));
  for (const file of files.filter(hasFailed)) {
    const name = relative(checkout, file.name);
    file.evidence = join(directory, name);
    keepEvidence(file, join(logs, name), file.evidence);
  }
  rmSync(programs, { recursive: true, force: true });
  rmSync(logs, { recursive: true, force: true, maxRetries: 5 });
  return { files, exitCode };
}

/** Returns the number of missing tools, plus the skipped tests that allowed-skips.js does not list. */
function reportSkipped(files, missingTools) {
  // A failed hook also skips tests, and is reported as a failure.
  const skipped = files
    .filter((file) => !hasFailed(file))
    .flatMap(({ name, assertionResults }) =>
      assertionResults
        .filter(({ status }) => status !== 'passed')
        .map(({ fullName }) => ({ path: relative(checkout, name), fullName })),
    );
  if (skipped.length === 0 && missingTools.length === 0) return 0;
  say(`\n${skipped.length} SKIPPED:`);
  for (const sentence of missingTools) say(`  ${sentence}`);
  let unexcused = missingTools.length;
  for (const { path, fullName } of skipped) {
    const reason = reasonToSkip(path, fullName);
    say(`  ${path}: ${fullName}`);
    if (reason !== undefined) say(`    ${reason}`);
    else if (isStrict) say('    FAILED: test/runner/allowed-skips.js does not list this test.');
    if (reason === undefined) unexcused++;
  }
  return unexcused;
}

/** Shows where the long suite spends its time, even if CI keeps only the end of the output. */
function reportSlowest(files) {
  const secondsOf = ({ startTime, endTime }) => (endTime - startTime) / 1000;
  const slowest = files.toSorted((one, other) => secondsOf(other) - secondsOf(one));
  say('\nSlowest files:');
  for (const file of slowest.slice(0, SHOWN_SLOW_FILES)) {
    say(`${secondsOf(file).toFixed(0).padStart(5)} s  ${relative(checkout, file.name)}`);
  }
}

function readCpuTimes() {
  const sum = (kind) => cpus().reduce((total, { times }) => total + times[kind], 0);
  return { busy: sum('user') + sum('sys'), 'at low priority': sum('nice'), idle: sum('idle') };
}

/** Shows whether the tests were limited by the CPU, or by waiting. */
function reportCpuUse(before) {
  const uses = Object.entries(readCpuTimes()).map(
    ([kind, ms]) => `${((ms - before[kind]) / 1000).toFixed(0)} s ${kind}`,
  );
  say(`\nCPU time of the machine: ${uses.join(', ')}`);
}

/**
 * Names every file that failed. The start of the error is repeated, because CI systems often keep
 * only the end of the output.
 */
function reportFailed(files) {
  for (const { name, evidence } of files.filter(hasFailed)) {
    say(`\nFAILED: ${relative(checkout, name)}\n  logs: ${relative(checkout, evidence)}`);
    const errors = readFileSync(join(evidence, 'failures.txt'), 'utf8');
    say(errors.slice(0, SHOWN_ERROR_CHARACTERS_MAX).replace(/^/gm, '  '));
  }
}

/**
 * Exits when npm exits, because a SIGKILL or timeout that stops npm is meant to stop the tests too.
 */
function endWithNpm() {
  if (process.env.npm_lifecycle_event === undefined) return;
  const npm = process.ppid;
  setInterval(() => process.ppid === npm || process.kill(process.pid, 'SIGKILL'), 500).unref();
}

const { positionals, values } = parseWords();
endWithNpm();
step('Building', process.execPath, [join('tools', 'build', 'build.js')]);
// The long tests keep the proxy for downloads, and inherit these exceptions.
const { bypassProxyForLoopback } = await import('../packages/platform/dist/loopback.js');
bypassProxyForLoopback(process.env);
// Several long tests need these declaration files, and must not write them at the same time.
if (isLong) checkTypes('packages/testing', 'grafana');
say('\n── Set-up');
process.env.NATS_SERVER_BIN = await prepareNats();
// Debian installs servers in /usr/sbin, which is only on root's PATH.
process.env.PATH += `${delimiter}/usr/sbin`;
const needsTools = isLong || process.argv.includes('--install');
const missingTools = needsTools ? await findMissingTools() : [];
say(`nats-server: ${process.env.NATS_SERVER_BIN}`);
for (const sentence of missingTools) say(`${isStrict ? 'MISSING' : 'SKIPPING'}: ${sentence}`);
if (missingTools.length > 0 && !mayInstall) say('Use --install to install missing tools.');

say('\n── Tests');
// Explicitly selected files and tests run even if they are long.
const isSelection = positionals.length > 0 || values.testNamePattern !== undefined;
const selection = isLong ? 'long' : isSelection ? 'all' : 'quick';
const isWholeLongSuite = isLong && !isSelection;
if (isLong) claimCpuShare();
const timesBefore = readCpuTimes();
const hasAdmission = isLong && values.maxWorkers === undefined;
const { files, exitCode } = await runVitest(selection, words, hasAdmission);
if (isWholeLongSuite) {
  reportSlowest(files);
  reportCpuUse(timesBefore);
}
const unexcused = isLong || isStrict ? reportSkipped(files, missingTools) : 0;
reportFailed(files);
const seconds = ((performance.now() - startMs) / 1000).toFixed(0);
say(`\n${seconds} s in total`);
const failed = countFailures(files) + (isStrict ? unexcused : 0);
const passed = testsIn(files).filter(({ status }) => status === 'passed').length;
finish(passed, failed, failed > 0 ? 1 : exitCode);
