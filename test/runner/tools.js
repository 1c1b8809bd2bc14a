/** Finds, and on request installs, the optional programs that the long tests need. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../../tools/build/build.js';

export const mayInstall = process.argv.includes('--install') || process.env.CI === 'true';

const say = (line) => process.stdout.write(`${line}\n`);

/** Debian's package would start a server on the host, now and at every boot, unless this file exists. */
function disableNewSshServer() {
  if (existsSync('/usr/sbin/sshd')) return;
  const marker = '/etc/ssh/sshd_not_to_be_run';
  mkdirSync('/etc/ssh', { recursive: true });
  writeFileSync(marker, "Cairn's tests installed sshd only for their simulated machines.\n");
  say(`The SSH server will not run on this host unless you delete ${marker}.`);
}

function installWithApt(name, packages) {
  if (process.getuid?.() !== 0 || spawnSync('apt-get', ['--version']).status !== 0) return;
  say(`Installing ${name}`);
  if (name === 'sshd') disableNewSshServer();
  const options = { stdio: 'ignore', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } };
  const parameters = ['install', '-y', '-q', '--no-install-recommends', ...packages.split(' ')];
  if (spawnSync('apt-get', parameters, options).status === 0) return;
  spawnSync('apt-get', ['update', '-q'], options);
  spawnSync('apt-get', parameters, options);
}

const cache = join(checkout, 'node_modules', '.cache');

function installWithMicromamba(name, prefix, packages) {
  if (!mayInstall || spawnSync('micromamba', ['--version']).status !== 0) return;
  say(`Installing ${name}`);
  const source = ['--override-channels', '--channel', 'conda-forge'];
  const parameters = ['create', '--yes', '--quiet', '--prefix', prefix, ...source, ...packages];
  spawnSync('micromamba', parameters, { stdio: 'inherit' });
}

/** Debian 12 has only Compose 1, which lacks `up --wait`. */
function installCompose() {
  const prefix = join(cache, 'compose');
  if (existsSync(join(prefix, 'bin', 'docker-compose'))) return;
  installWithMicromamba('docker-compose', prefix, ['docker-compose']);
}

/** Debian 12's nats-server is too old for a cluster, and conda-forge has none. */
function installNewestNats() {
  const prefix = join(cache, 'nats');
  if (!mayInstall || existsSync(join(prefix, 'nats-server'))) return;
  if (spawnSync('apt-get', ['--version']).status !== 0) return;
  say('Installing nats-server for simulated machines');
  spawnSync(join(checkout, '.ci', 'newest-nats'), [prefix], { stdio: 'inherit' });
}

/** Debian has no kube-apiserver, so the Kubernetes programs come from conda-forge. */
function checkKubernetes() {
  const prefix = join(cache, 'kubernetes');
  const programs = process.env.KUBERNETES_BIN ?? join(prefix, 'bin');
  const isInstalled = () => existsSync(join(programs, 'kube-apiserver'));
  const packages = ['kubernetes-server', 'kubernetes-client', 'etcd'];
  if (!isInstalled()) installWithMicromamba('kube-apiserver', prefix, packages);
  if (isInstalled()) return null;
  return 'kube-apiserver is not installed (--install needs micromamba for it): the manifests are not applied to a real API server';
}

/** Returns one message for each missing tool, which says which tests are skipped. */
export async function findMissingTools() {
  // These come first, because the list of programs refers to the files that they install.
  installCompose();
  installNewestNats();
  const kubernetes = checkKubernetes();
  const { hasProgram, programs } = await import('@cairn/test/support/programs');
  if (mayInstall) (await import('@cairn/grafana')).ensurePrometheus(process.env, say);
  const messages = Object.entries(programs).map(([name, { packages, versionMin, neededFor }]) => {
    if (hasProgram(name)) return null;
    if (mayInstall && packages !== undefined) installWithApt(name, packages);
    return hasProgram(name) ? null : `${name} (${versionMin} or later) is needed for ${neededFor}`;
  });
  return [...messages, kubernetes].filter((message) => message !== null);
}
