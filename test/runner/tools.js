/** Finds, and on request installs, the optional programs that the long tests need. */
import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { checkout } from '../../tools/build/build.js';

export const isStrict = process.argv.includes('--strict');

export const mayInstall =
  isStrict || process.argv.includes('--install') || process.env.CI === 'true';

const say = (line) => process.stdout.write(`${line}\n`);

/** Debian's package would start a server on the host, now and at every boot, unless this file exists. */
function disableNewSshServer() {
  if (existsSync('/usr/sbin/sshd')) return;
  const marker = '/etc/ssh/sshd_not_to_be_run';
  mkdirSync('/etc/ssh', { recursive: true });
  writeFileSync(marker, "Cairn's tests installed sshd only for their simulated machines.\n");
  say(`The SSH server will not run on this host unless you delete ${marker}.`);
}

function runApt(...parameters) {
  const options = { stdio: 'ignore', env: { ...process.env, DEBIAN_FRONTEND: 'noninteractive' } };
  return spawnSync('apt-get', parameters, options).status === 0;
}

/** Takes a list of each program's name and its entry in support/programs.ts. */
function installWithApt(programs) {
  if (programs.length === 0 || process.getuid?.() !== 0 || !runApt('--version')) return;
  const names = programs.map(([name]) => name);
  say(`Installing ${names.join(', ')}`);
  if (names.includes('sshd')) disableNewSshServer();
  const lists = programs.map(([, { packages }]) => packages.split(' '));
  const install = (packages) => runApt('install', '-y', '--no-install-recommends', ...packages);
  // One call reads the package lists and runs the triggers only once.
  if (install(lists.flat())) return;
  runApt('update');
  // A package that this distribution lacks must not prevent the installation of the others.
  if (!install(lists.flat())) for (const packages of lists) install(packages);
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
  if (!runApt('--version')) return;
  say('Installing the newest nats-server');
  spawnSync(join(checkout, '.ci', 'newest-nats'), [prefix], { stdio: 'inherit' });
}

/** Debian has no .NET. The tests find the SDK on the PATH. */
function provideDotnet() {
  const prefix = join(cache, 'dotnet');
  const root = join(prefix, 'lib', 'dotnet');
  const isInstalled = () => existsSync(join(root, 'dotnet'));
  if (isStrict && !isInstalled()) installWithMicromamba('.NET', prefix, ['dotnet=10']);
  if (isInstalled()) process.env.PATH = `${root}${delimiter}${process.env.PATH}`;
}

/** Debian has no kube-apiserver, so the Kubernetes programs come from conda-forge. */
function checkKubernetes() {
  const prefix = join(cache, 'kubernetes');
  const programs = process.env.KUBERNETES_BIN ?? join(prefix, 'bin');
  const isInstalled = () => existsSync(join(programs, 'kube-apiserver'));
  const packages = ['kubernetes-server', 'kubernetes-client', 'etcd'];
  if (!isInstalled()) installWithMicromamba('kube-apiserver', prefix, packages);
  if (isInstalled()) return [];
  return [
    'kube-apiserver is not installed (--install needs micromamba for it): the manifests are not applied to a real API server',
  ];
}

/** Replaces the host's nats-server with the one that was installed for the tests. */
async function useNewestNats() {
  const { newestNatsServer } = await import('@cairn/test/support/programs');
  if (newestNatsServer === undefined) return ["Debian unstable's nats-server is not installed"];
  process.env.NATS_SERVER_BIN = newestNatsServer;
  return [];
}

/** Some tests also need features of the kernel, which cannot be installed. */
async function checkKernel() {
  const { whyNoMachines } = await import('../dist/deploy/support/machines.js');
  const { canTrace } = await import('@cairn/test/support/sync-trace');
  const obstacle = whyNoMachines();
  return [
    ...(obstacle === null ? [] : [`simulated machines cannot run, because ${obstacle}`]),
    ...(canTrace ? [] : ['strace is not allowed to trace processes']),
    ...(existsSync('/dev/fuse') ? [] : ['/dev/fuse is needed for archives in a mounted bucket']),
  ];
}

/** Returns one message for each missing tool, which says which tests are skipped. */
export async function findMissingTools() {
  // These come first, because the list of programs refers to the files that they install.
  installCompose();
  installNewestNats();
  provideDotnet();
  const kubernetes = checkKubernetes();
  const { hasProgram, programs } = await import('@cairn/test/support/programs');
  const isMissing = ([name]) => !hasProgram(name);
  let missing = Object.entries(programs).filter(isMissing);
  if (mayInstall) {
    (await import('@cairn/grafana')).ensurePrometheus(process.env, say);
    installWithApt(missing.filter(([, it]) => it.packages && (isStrict || !it.isStrictOnly)));
    missing = missing.filter(isMissing);
  }
  return [
    ...missing.map(
      ([name, it]) => `${name} (${it.versionMin} or later) is needed for ${it.neededFor}`,
    ),
    ...kubernetes,
    ...(isStrict ? [...(await useNewestNats()), ...(await checkKernel())] : []),
  ];
}
