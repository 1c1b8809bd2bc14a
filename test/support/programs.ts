/**
 * The optional programs of the long tests. A test is skipped if its program is missing or older than
 * the version that the test was written for.
 */
import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { checkout } from '../docs/checkout.ts';

/** `npm test -- --long --install` installs the Kubernetes programs in the default directory. */
export const kubernetesBin =
  process.env.KUBERNETES_BIN ?? join(checkout, 'node_modules', '.cache', 'kubernetes', 'bin');

export const kubectl = [join(kubernetesBin, 'kubectl')].find(existsSync) ?? 'kubectl';

/** The first path is where `--install` puts Compose. The second is Docker's own plugin. */
export const dockerCompose =
  [
    join(checkout, 'node_modules', '.cache', 'compose', 'bin', 'docker-compose'),
    '/usr/libexec/docker/cli-plugins/docker-compose',
  ].find(existsSync) ?? 'docker-compose';

/** The server that `--install` adds, if it is present. `--strict` uses it for all tests. */
export const newestNatsServer = [
  join(checkout, 'node_modules', '.cache', 'nats', 'nats-server'),
].find(existsSync);

interface Program {
  /** A command that prints the version. */
  readonly probe: readonly [string, ...string[]];
  readonly versionMin: string;
  /** The Debian packages that `--install` adds. Other programs must be installed by hand. */
  readonly packages?: string;
  /** No essential test needs the program, so only `--strict` installs it. */
  readonly isStrictOnly?: true;
  /** Completes the sentence "It is needed for ...". */
  readonly neededFor: string;
}

const usual = (name: string, versionMin: string, neededFor: string, packages = name): Program => ({
  probe: [name, '--version'],
  versionMin,
  packages,
  neededFor,
});

const pythonWith = (module: string, neededFor: string): Program => ({
  probe: ['/usr/bin/python3', '-c', `import sys, ${module}; print(sys.version)`],
  versionMin: '3.9',
  packages: `python3-${module}`,
  neededFor,
});

export const programs = {
  git: usual('git', '2.20', 'the tests of earlier releases'),
  pkill: usual('pkill', '3.3', 'the tests that pause or kill groups of processes', 'procps'),
  curl: usual('curl', '7.60', 'downloads through a proxy'),
  strace: usual('strace', '5.3', 'the traces of disk writes'),
  faketime: usual('faketime', '0.9.8', 'orderers with wrong clocks'),
  gcc: usual('gcc', '8', 'the tests that intercept disk calls', 'gcc libc6-dev'),
  'docker-compose': {
    // Debian's is too old, and conda-forge's prints no version. This option is new in 2.17.
    probe: ['sh', '-c', '"$0" up --help | grep -qe --wait-timeout && echo 2.17', dockerCompose],
    versionMin: '2.17',
    neededFor: 'the tests of the Compose file',
  },
  podman: {
    probe: ['sh', '-c', 'podman --version && command -v runc iptables catatonit'],
    versionMin: '4.3',
    packages: 'podman runc netavark aardvark-dns iptables catatonit',
    neededFor: 'the tests of the Compose file without Docker',
  },
  busybox: {
    probe: ['sh', '-c', 'busybox | head -n 1'],
    versionMin: '1.30',
    packages: 'busybox-static',
    neededFor: 'the substitute images of the Compose tests',
  },
  buildah: usual('buildah', '1.28', 'the build of the image without Docker'),
  debootstrap: usual('debootstrap', '1.0', 'the build of the image without Docker'),
  systemd: usual('systemd-analyze', '251', 'the validation of the systemd units', 'systemd'),
  'systemd-nspawn': usual('systemd-nspawn', '251', 'simulated machines', 'systemd-container dbus'),
  sshd: {
    // Older servers have no option that prints their version.
    probe: ['sh', '-c', 'test -x /usr/sbin/sshd && ssh -V'],
    versionMin: '8',
    packages: 'openssh-server',
    neededFor: 'simulated machines',
  },
  'nats-server': {
    probe: [newestNatsServer ?? process.env.NATS_SERVER_BIN ?? 'nats-server', '--version'],
    // The manual requires this version in a cluster. Older ones keep the route to a lost machine,
    // and requests then time out at random.
    versionMin: '2.9.16',
    neededFor: 'simulated machines',
  },
  sudo: usual('sudo', '1.8', 'simulated machines'),
  chromium: usual('/usr/bin/chromium', '120', 'the tests in a browser', 'chromium'),
  rclone: usual('rclone', '1.53', 'archives in a mounted bucket'),
  fusermount3: usual('fusermount3', '3', 'archives in a mounted bucket', 'fuse3'),
  ssconvert: usual('ssconvert', '1.12', 'the test of CSV in a spreadsheet', 'gnumeric'),
  zsh: usual('zsh', '5', 'the test of shell completion'),
  pgbouncer: usual('pgbouncer', '1.16', 'the tests of PostgreSQL behind a pooler'),
  ss: usual('ss', '5', 'the commands for several machines', 'iproute2'),
  alertmanager: usual('prometheus-alertmanager', '0.22', 'the tests of the inhibition rules'),
  'Python with PyNaCl': pythonWith('nacl', 'the examples in Python'),
  'Python with psycopg2': pythonWith('psycopg2', 'the shop in Python'),
  'PHP with PDO': {
    probe: ['php', '-r', 'echo extension_loaded("pdo_pgsql") ? PHP_VERSION : "";'],
    versionMin: '8',
    packages: 'php-cli php-pgsql',
    neededFor: 'the shop in PHP',
  },
  nginx: {
    probe: ['nginx', '-v'],
    versionMin: '1.18',
    packages: 'nginx-light',
    neededFor: 'archives behind a web server and its cache',
  },
  PostgreSQL: {
    probe: [
      'sh',
      '-c',
      'bin=$POSTGRES_BIN; [ -n "$bin" ] || bin=$(ls -dv /usr/lib/postgresql/*/bin | tail -n 1); "$bin/initdb" --version',
    ],
    versionMin: '13',
    packages: 'postgresql',
    neededFor: 'the tests of the PostgreSQL connector',
  },
  Prometheus: {
    probe: ['promtool', '--version'],
    versionMin: '2.42',
    neededFor: 'the tests of dashboards and alerts',
  },
  VictoriaMetrics: {
    // Debian's build prints an empty version.
    probe: [
      'sh',
      '-c',
      'victoria-metrics --version 2>&1 && { dpkg-query -W victoria-metrics || :; }',
    ],
    versionMin: '1.79',
    packages: 'victoria-metrics',
    neededFor: 'the tests of the dashboards on VictoriaMetrics',
  },
  Go: {
    probe: ['/usr/bin/go', 'version'],
    versionMin: '1.18',
    packages: 'golang-go',
    isStrictOnly: true,
    neededFor: 'the examples in Go',
  },
  '.NET': {
    probe: ['dotnet', '--list-sdks'],
    versionMin: '10',
    neededFor: 'the client that NSwag generates',
  },
  age: { ...usual('age', '1', "the manual's encrypted payloads"), isStrictOnly: true },
  jq: { ...usual('jq', '1.5', "the manual's commands that edit JSON"), isStrictOnly: true },
  OpenSSL: {
    probe: ['openssl', 'version'],
    versionMin: '3',
    packages: 'openssl',
    isStrictOnly: true,
    neededFor: "the manual's certificates and timestamps",
  },
  // This version is the first with Kustomize 5. Debian's is older.
  kubectl: {
    probe: [kubectl, 'version', '--client'],
    versionMin: '1.27',
    neededFor: 'the tests of the Kubernetes overlays',
  },
} as const satisfies Record<string, Program>;

/** Digits at the end of a name, as in `fusermount3 version: 3.14`, are not a version. */
const versionIn = (output: string): string | null =>
  /\d+(?:\.\d+)+|\b\d+\b/.exec(output.replace(/"\d+"/g, ''))?.[0] ?? null;

export function hasProgram(name: keyof typeof programs): boolean {
  const { probe, versionMin }: Program = programs[name];
  const [program, ...words] = probe;
  const options = { encoding: 'utf8', timeout: 60_000 } as const;
  const { status, stdout, stderr } = spawnSync(program, words, options);
  const version = status === 0 ? versionIn(stdout + stderr) : null;
  return version !== null && version.localeCompare(versionMin, 'en', { numeric: true }) >= 0;
}
