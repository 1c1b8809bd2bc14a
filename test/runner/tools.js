/** Finds, and on request installs, the optional programs that some tests need. */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { checkout } from '../../deploy/local/build.js';

export const mayInstall = process.argv.includes('--install') || process.env.CI === 'true';

/** Debian installs servers in /usr/sbin, which is only on root's PATH. */
export const env = { ...process.env, PATH: `${process.env.PATH}${delimiter}/usr/sbin` };

const say = (line) => process.stdout.write(`${line}\n`);

/**
 * Checks for an optional tool. Returns null if it is available, and otherwise a message about the
 * tests that are skipped.
 */
function checkTool(name, purpose, packageName = name, probe = [name, '--version']) {
  const [program, ...probeArguments] = probe;
  const isInstalled = () =>
    spawnSync(program, probeArguments, { stdio: 'ignore', env }).status === 0;
  const canInstall = () =>
    process.getuid?.() === 0 && spawnSync('apt-get', ['--version']).status === 0;
  if (!isInstalled() && mayInstall && canInstall()) {
    say(`Installing ${name}`);
    const options = { stdio: 'ignore', env: { ...env, DEBIAN_FRONTEND: 'noninteractive' } };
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
  if (isInstalled()) return null;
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
  const isInstalled = () => existsSync(join(programs, 'kube-apiserver'));
  if (!isInstalled() && mayInstall && spawnSync('micromamba', ['--version']).status === 0) {
    say('Installing kube-apiserver');
    const source = ['--override-channels', '--channel', 'conda-forge'];
    const packages = ['kubernetes-server', 'kubernetes-client', 'etcd'];
    const parameters = ['create', '--yes', '--quiet', '--prefix', prefix, ...source, ...packages];
    spawnSync('micromamba', parameters, { stdio: 'inherit' });
  }
  if (isInstalled()) return null;
  return 'kube-apiserver is not installed (--install needs micromamba for it): the manifests are not applied to a real API server';
}

async function checkPrometheus() {
  const { ensurePrometheus, findPrometheus } = await import('@cairn/grafana');
  const path = mayInstall ? ensurePrometheus(process.env, say) : findPrometheus(process.env);
  if (path !== null) return null;
  return 'prometheus is not installed: the tests that need Prometheus or promtool cannot run';
}

/** Returns one message for each missing tool, which says which tests are skipped. */
export async function findMissingTools(isLong) {
  return [
    checkTool('git', 'the tests that read a git history cannot run'),
    checkTool('pkill', 'the cleanup after a killed test is not tested', 'procps', [
      'sh',
      '-c',
      'command -v pkill',
    ]),
    checkTool('strace', 'the tests that trace disk writes cannot run'),
    checkTool('faketime', 'the tests of orderers with wrong clocks cannot run'),
    checkTool('gcc', 'the tests that intercept disk calls cannot run'),
    checkTool('docker-compose', 'the compose file is not validated against its schema'),
    checkTool('systemd-analyze', 'the systemd units are not verified', 'systemd'),
    checkTool('chromium', 'the web console is not opened in a browser'),
    checkTool('PyNaCl', 'the example in Python cannot run', 'python3-nacl', [
      '/usr/bin/python3',
      '-c',
      'import nacl',
    ]),
    checkTool('nginx', 'archives are not read through a web server and its cache', 'nginx-light', [
      'nginx',
      '-v',
    ]),
    checkTool('rclone', 'no archive is written to a mounted bucket'),
    checkTool('fusermount3', 'no archive is written to a mounted bucket', 'fuse3'),
    checkTool('postgres', 'a channel in PostgreSQL is not tested', 'postgresql', [
      'sh',
      '-c',
      'ls /usr/lib/postgresql/*/bin/initdb || ls "$POSTGRES_BIN/initdb"',
    ]),
    checkTool('pgbouncer', 'PostgreSQL is not tested through PgBouncer'),
    checkTool('psycopg2', 'the shop in Python cannot run', 'python3-psycopg2', [
      '/usr/bin/python3',
      '-c',
      'import psycopg2',
    ]),
    checkTool('PHP with PDO', 'the shop in PHP cannot run', 'php-cli php-pgsql', [
      'php',
      '-r',
      'exit(extension_loaded("pdo_pgsql") ? 0 : 1);',
    ]),
    checkTool('ss', 'the commands for several machines cannot run', 'iproute2'),
    checkKubectl(),
    isLong ? checkKubernetes() : null,
    await checkPrometheus(),
  ].filter((sentence) => sentence !== null);
}
