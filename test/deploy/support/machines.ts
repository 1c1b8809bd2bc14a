/**
 * Simulated machines on one switch. Each is a systemd-nspawn container that boots systemd and runs
 * sshd, and has Node.js, npm, nats-server and the host's other programs, but not Cairn.
 *
 * - Root of the machine `administrator` can log in to every machine as `root`, and as `ubuntu`, who
 *   can use sudo without a password.
 * - All machines share /mnt. They can read the checkout in /run/checkout.
 *
 * The containers run inside a PID namespace whose first process reads from the test. When the test
 * exits for any reason, the kernel kills their processes and removes their networks and disks. The
 * host is not modified. See machines.sh for the details.
 */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { realpathSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { checkout } from '../../docs/checkout.ts';
import { makeGuardedDirectory } from '../../support/guarded-directory.ts';
import { findNatsServer } from '../../support/nats-server.ts';
import { hasProgram, newestNatsServer } from '../../support/programs.ts';
import { runOnHost } from './packages.ts';

export interface Ended {
  readonly exitCode: number;
  /** Standard output and standard error, interleaved. */
  readonly output: string;
}

export interface Machines {
  /**
   * Runs shell commands as root in its home directory. Variables do not persist between calls. A
   * timeout of 0 disables the limit.
   */
  run(machine: string, script: string, timeoutS?: number): Promise<Ended>;
  /** Kills a machine without warning its peers, and keeps its disk. */
  stop(machine: string): Promise<void>;
  /** Boots a stopped machine from its disk, and waits until systemd has started the enabled units. */
  start(machine: string): Promise<void>;
  /** Destroys a machine without warning its peers, and boots an empty one with its address and host key. */
  replace(machine: string): Promise<void>;
  /** Stops all processes on all machines. */
  close(): Promise<void>;
}

/** Returns the reason why machines cannot be created here, or null. */
export function whyNoMachines(): string | null {
  if (process.platform !== 'linux') return 'only Linux has network namespaces';
  if (process.getuid?.() !== 0) return 'only root can create network namespaces';
  const programs = ['systemd-nspawn', 'sshd', 'sudo', 'ss', 'pkill', 'curl', 'Prometheus'] as const;
  const missing = programs.find((name) => !hasProgram(name));
  if (missing !== undefined) return `there is no ${missing}`;
  if (!hasProgram('nats-server')) return 'there is no recent nats-server';
  if (spawnSync('openssl', ['version']).status !== 0) return 'there is no openssl';
  const layers = 'mount -t tmpfs t /mnt && mkdir /mnt/a /mnt/b';
  const overlay = 'mount -t overlay o -o lowerdir=/etc,upperdir=/mnt/a,workdir=/mnt/b /etc';
  const bridge = 'ip link add switch type bridge && ip link add veth1 type veth peer name veth2';
  const cgroups = 'test -w "$(findmnt -nf -t cgroup2 -o TARGET)"';
  const script = [layers, overlay, bridge, cgroups].join(' && ');
  const { status } = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', script]);
  if (status === 0) return null;
  return 'this kernel or container allows no namespaces, bridges, overlays or control groups';
}

const machinesScript = join(checkout, 'test', 'deploy', 'support', 'machines.sh');

/**
 * The manual's loops wait forever. Ending them lets a test show their output. This is only a bound
 * against hangs: one command can take a minute alone, and several times as long beside other files.
 */
export const SCRIPT_TIMEOUT_S = 600;

/** The machines reach no registry, so their npm works offline from a cache that the host fills. */
async function prepareNpm(directory: string, tarballs: readonly string[]) {
  const cache = join(directory, 'cache');
  // The option --prefix would otherwise hide the host's global configuration.
  const config = await runOnHost(directory, 'npm', 'config', 'get', 'globalconfig');
  for (const [at, tarball] of tarballs.entries()) {
    const places = ['--cache', cache, '--prefix', join(directory, `prefix${at}`)];
    const options = [
      '--global',
      '--globalconfig',
      config,
      '--ignore-scripts',
      '--no-audit',
      '--no-fund',
    ];
    await runOnHost(directory, 'npm', 'install', ...places, ...options, tarball);
  }
  const executable = await runOnHost(directory, 'sh', '-c', 'command -v npm');
  return {
    NPM: join(realpathSync(executable), '..', '..'),
    NPM_CACHE: cache,
    NPM_REGISTRY: await runOnHost(directory, 'npm', 'config', 'get', 'registry'),
  };
}

/**
 * Boots the machines, which can read `packageDirectory` in /run/package. Their npm can install the
 * dependencies of `tarballs`, which are absolute paths on the host.
 */
export async function startMachines(
  names: readonly string[],
  packageDirectory: string,
  tarballs: readonly string[] = [],
): Promise<Machines> {
  const npmDirectory = makeGuardedDirectory('cairn-machines-npm-');
  const env = {
    PATH: process.env.PATH,
    NAMES: names.join(' '),
    CHECKOUT: checkout,
    PACKAGE: packageDirectory,
    NODE_PREFIX: join(process.execPath, '..', '..'),
    NATS_SERVER: newestNatsServer ?? findNatsServer(),
    ...(await prepareNpm(npmDirectory.path, tarballs)),
  };
  const room = spawn(machinesScript, ['guard'], { detached: true, env });
  const ended = once(room, 'close');
  let faults = '';
  room.stderr.on('data', (chunk: Buffer) => {
    faults += chunk.toString();
  });
  const line = once(createInterface(room.stdout), 'line').then(([text]) => `${text}`);
  const pid = await Promise.race([line, ended.then(() => null)]);
  if (pid === null) throw new Error(`There are no machines: ${faults}`);

  const inRoom = (command: string, machine: string): string[] => {
    if (!names.includes(machine)) throw new Error(`There is no machine "${machine}".`);
    return ['--target', pid, '--net', '--mount', '--pid', machinesScript, command, machine];
  };
  const control = (command: string) => async (machine: string) => {
    await promisify(execFile)('nsenter', inRoom(command, machine), { env });
  };
  const machines: Machines = {
    run: (machine, script, timeoutS = SCRIPT_TIMEOUT_S) =>
      runIn([...inRoom('run', machine), `${timeoutS}`, script]),
    stop: control('stop'),
    start: control('start'),
    replace: control('replace'),
    close: async () => {
      room.stdin.end();
      await ended;
      await npmDirectory.remove();
    },
  };
  try {
    await Promise.all(names.map(machines.replace));
  } catch (error) {
    await machines.close();
    throw error;
  }
  return machines;
}

async function runIn(parameters: readonly string[]): Promise<Ended> {
  const process = spawn('nsenter', parameters, { stdio: ['ignore', 'pipe', 'pipe'] });
  let output = '';
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  const [code] = await once(process, 'close');
  return { exitCode: (code as number | null) ?? -1, output };
}
