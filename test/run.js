/**
 * `npm test` prepares the machine, builds, runs the tests, and reports which were skipped and why.
 *
 *   npm test                             run all tests except the long ones
 *   npm test -- --long                   run only the files named *.long.test.ts
 *   npm test -- packages/raft            run the files whose path contains this text
 *   npm test -- -t 'a part of a name'    run the tests whose name contains this text
 *   npm test -- --install                first install missing tools with apt and micromamba (implied by CI=true)
 *   npm test -- --bail 1 --retry 1       pass flags to vitest (see "vitestOptions" in test/run.js)
 *
 * With --retry, files that still fail are rerun one at a time at the end, because an immediate
 * retry on a busy machine often fails for the same reason. The report lists those files.
 *
 * The last line of output is always `N passed, N failed`. A test file that cannot be loaded counts
 * as one failure. This file is plain JavaScript, because it runs before the build.
 */
import { spawn, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { exitOnUsageError, printHelp } from '../deploy/local/help.js';

const checkout = fileURLToPath(new URL('..', import.meta.url));
const startMs = performance.now();

const say = (line) => process.stdout.write(`${line}\n`);

const text = { type: 'string' };
const ownWords = ['--long', '--install'];
const isLong = process.argv.includes('--long');
const mayInstall = process.argv.includes('--install') || process.env.CI === 'true';
const words = process.argv.slice(2).filter((word) => !ownWords.includes(word));
const vitestOptions = {
  testNamePattern: { type: 'string', short: 't' },
  update: { type: 'boolean', short: 'u' },
  bail: text,
  retry: text,
  testTimeout: text,
  maxWorkers: text,
  exclude: text,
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

/**
 * Checks for an optional tool. Returns null if it is available, and otherwise a message about the
 * tests that are skipped.
 */
function checkTool(name, purpose, packageName = name, probe = [name, '--version']) {
  const [program, ...question] = probe;
  const isThere = () => spawnSync(program, question, { stdio: 'ignore' }).status === 0;
  const canInstall = () =>
    process.getuid?.() === 0 && spawnSync('apt-get', ['--version']).status === 0;
  if (!isThere() && mayInstall && canInstall()) {
    say(`Installing ${name}`);
    const options = { stdio: 'ignore', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } };
    const parameters = [
      'install',
      '-y',
      '-q',
      '--no-install-recommends',
      ...packageName.split(' '),
    ];
    const install = () => spawnSync('apt-get', parameters, options).status === 0;
    if (!install()) spawnSync('apt-get', ['update', '-q'], options) && install();
  }
  if (isThere()) return null;
  return `${name} is not installed: ${purpose}`;
}

/**
 * kubectl is never installed automatically, because Debian's version is too old to validate our
 * kustomize implementation.
 */
function checkKubectl() {
  const { status, stdout } = spawnSync('kubectl', ['version', '--client'], { encoding: 'utf8' });
  if (status === 0 && /^Kustomize Version: v[5-9]/m.test(stdout)) return null;
  return 'kubectl with kustomize 5 is not installed: the rendered overlays are not compared with its output';
}

/** Debian has no kube-apiserver, so the Kubernetes programs come from conda-forge. */
function checkKubernetes() {
  const prefix = join(checkout, 'node_modules', '.cache', 'kubernetes');
  const programs = process.env.KUBERNETES_BIN ?? join(prefix, 'bin');
  const isThere = () => existsSync(join(programs, 'kube-apiserver'));
  if (!isThere() && mayInstall && spawnSync('micromamba', ['--version']).status === 0) {
    say('Installing kube-apiserver');
    const source = ['--override-channels', '--channel', 'conda-forge'];
    const packages = ['kubernetes-server', 'kubernetes-client', 'etcd'];
    const parameters = ['create', '--yes', '--quiet', '--prefix', prefix, ...source, ...packages];
    spawnSync('micromamba', parameters, { stdio: 'inherit' });
  }
  if (isThere()) return null;
  return 'kube-apiserver is not installed (--install needs micromamba for it): the manifests are not applied to a real API server';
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

async function checkPrometheus() {
  const { ensurePrometheus, findPrometheus } = await import('@cairn/grafana');
  const path = mayInstall ? ensurePrometheus(process.env, say) : findPrometheus(process.env);
  if (path !== null) return null;
  return 'prometheus is not installed: the tests that need Prometheus or promtool cannot run';
}

function runVitest(natsServer, report, parametersMore, selection) {
  const vitest = join(checkout, 'node_modules', 'vitest', 'vitest.mjs');
  const parameters = [
    ...[vitest, 'run', '--config', join('test', 'vitest.config.ts')],
    ...['--reporter=default', '--reporter=json', `--outputFile.json=${report}`],
    `--reporter=${join(checkout, 'test', 'stuck.js')}`,
    ...parametersMore,
  ];
  const path = `${process.env.PATH}${delimiter}/usr/sbin`;
  const env = {
    ...process.env,
    PATH: path,
    NATS_SERVER_BIN: natsServer,
    CAIRN_TESTS: selection,
  };
  // The IPC channel lets vitest detect that this process has exited for any reason
  // (vitest.config.ts).
  const stdio = ['inherit', 'inherit', 'inherit', 'ipc'];
  const child = spawn(process.execPath, parameters, { cwd: checkout, stdio, env });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => child.kill(signal));
  return new Promise((resolve) => child.on('exit', (code) => resolve(code ?? 1)));
}

function readReport(path) {
  try {
    return JSON.parse(readFileSync(path, 'utf8'));
  } catch {
    return null;
  }
}

/**
 * Returns the files that failed without any failing test, for example because they did not load.
 */
function brokenFiles({ testResults }) {
  return testResults.filter(
    ({ status, assertionResults }) =>
      status === 'failed' && assertionResults.every((test) => test.status !== 'failed'),
  );
}

/** Reruns the failed files one at a time, and replaces their results in the report. */
async function tryAgain(natsServer, report, path, selection) {
  const isFailed = ({ status }) => status === 'failed';
  const names = report.testResults.filter(isFailed).map(({ name }) => name);
  say(`\n── Rerunning ${names.length} failed files, one at a time`);
  const ofNames =
    values.testNamePattern === undefined ? [] : ['--testNamePattern', values.testNamePattern];
  const parameters = [...names, '--maxWorkers', '1', ...ofNames];
  const exitCode = await runVitest(natsServer, path, parameters, selection);
  const second = readReport(path);
  if (second === null) return { report, exitCode: 1 };
  const isTried = ({ name }) => second.testResults.some((result) => result.name === name);
  const kept = report.testResults.filter((result) => !isTried(result));
  for (const { name, status } of second.testResults) {
    if (status !== 'failed') say(`UNSTEADY: ${relative(checkout, name)} failed at first`);
  }
  return { report: { testResults: [...kept, ...second.testResults] }, exitCode };
}

function count(report, status) {
  return report.testResults
    .flatMap(({ assertionResults }) => assertionResults)
    .filter((test) => test.status === status).length;
}

function saySkipped({ testResults }, missingTools) {
  const skipped = testResults.flatMap(({ assertionResults }) =>
    assertionResults.filter(
      ({ status }) => status === 'pending' || status === 'skipped' || status === 'todo',
    ),
  );
  if (skipped.length === 0 && missingTools.length === 0) return;
  say(`\n${skipped.length} SKIPPED:`);
  for (const sentence of missingTools) say(`  ${sentence}`);
  for (const { fullName } of skipped) say(`  ${fullName}`);
}

/**
 * Exits when npm does, because SIGKILL or a timeout that ends npm is meant to stop the tests too.
 */
function endWithNpm() {
  if (process.env.npm_lifecycle_event === undefined) return;
  const npm = process.ppid;
  setInterval(() => process.ppid === npm || process.kill(process.pid, 'SIGKILL'), 500).unref();
}

const { positionals, values } = parseWords();
endWithNpm();
step('Building', 'npm', ['run', '--silent', 'build']);
say('\n── Set-up');
const natsServer = await prepareNats();
say(`nats-server: ${natsServer}`);
const missingTools = [
  checkTool('strace', 'the tests that trace disk writes cannot run'),
  checkTool('faketime', 'the tests of orderers with wrong clocks cannot run'),
  checkTool('gcc', 'the tests that intercept disk calls cannot run'),
  checkTool('docker-compose', 'the compose file is not validated against its schema'),
  checkTool('systemd-analyze', 'the systemd units are not verified', 'systemd'),
  checkTool('chromium', 'the web console is not opened in a browser'),
  checkTool('PyNaCl', 'the example in Python cannot run', 'python3-nacl', [
    ...['/usr/bin/python3', '-c', 'import nacl'],
  ]),
  checkTool('nginx', 'archives are not read through a web server and its cache', 'nginx-light', [
    ...['nginx', '-v'],
  ]),
  checkTool('rclone', 'no archive is written to a mounted bucket'),
  checkTool('fusermount3', 'no archive is written to a mounted bucket', 'fuse3'),
  checkTool('postgres', 'a channel in PostgreSQL is not tested', 'postgresql', [
    ...['sh', '-c', 'ls /usr/lib/postgresql/*/bin/initdb || ls "$POSTGRES_BIN/initdb"'],
  ]),
  checkTool('pgbouncer', 'PostgreSQL is not tested through PgBouncer'),
  checkTool('psycopg2', 'the shop in Python cannot run', 'python3-psycopg2', [
    ...['/usr/bin/python3', '-c', 'import psycopg2'],
  ]),
  checkTool('PHP with PDO', 'the shop in PHP cannot run', 'php-cli php-pgsql', [
    ...['php', '-r', 'exit(extension_loaded("pdo_pgsql") ? 0 : 1);'],
  ]),
  checkTool('ss', 'the commands for several machines cannot run', 'iproute2'),
  checkKubectl(),
  isLong ? checkKubernetes() : null,
  await checkPrometheus(),
].filter((sentence) => sentence !== null);
for (const sentence of missingTools) say(`SKIPPING: ${sentence}`);
if (missingTools.length > 0 && !mayInstall) say('Use --install to install missing tools.');

say('\n── Tests');
const folder = mkdtempSync(join(tmpdir(), 'cairn-tests-'));
const reportPath = join(folder, 'report.json');
// Explicitly selected files and tests run even if they are long.
const isSelection = positionals.length > 0 || values.testNamePattern !== undefined;
const selection = isLong ? 'long' : isSelection ? 'all' : 'quick';
let exitCode = await runVitest(natsServer, reportPath, words, selection);
let report = readReport(reportPath);
const hasFailed = report?.testResults.some(({ status }) => status === 'failed');
if (hasFailed && values.retry !== undefined) {
  const path = join(folder, 'again.json');
  ({ report, exitCode } = await tryAgain(natsServer, report, path, selection));
}
rmSync(folder, { recursive: true, force: true });
if (report === null) finish(0, 1, exitCode === 0 ? 1 : exitCode);
saySkipped(report, missingTools);
const failed = count(report, 'failed') + brokenFiles(report).length;
say(`\n${((performance.now() - startMs) / 1000).toFixed(0)} s in total`);
finish(count(report, 'passed'), failed, failed > 0 ? 1 : exitCode);
