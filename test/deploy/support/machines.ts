/**
 * Simulated machines on one switch, each with its own network, host name and system directories.
 *
 * They are anonymous Linux namespaces inside a PID namespace whose first process reads from the
 * test. When the test exits for any reason, the kernel kills their processes and removes their
 * networks and files. The host is not modified.
 */
import { execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { promisify } from 'node:util';
import { checkout } from '../../docs/checkout.ts';
import { findNatsServer } from '../../support/nats-server.ts';

export interface Ended {
  readonly exitCode: number;
  /** Standard output and standard error, interleaved. */
  readonly output: string;
}

export interface Machines {
  /** Runs shell commands as root in its home directory. Variables do not persist between calls. */
  run(machine: string, script: string): Promise<Ended>;
  /** Destroys a machine without warning its peers, and boots an empty one with the same address. */
  replace(machine: string): Promise<void>;
  /** Stops all processes on all machines. */
  close(): Promise<void>;
}

/** Returns the reason why machines cannot be created here, or null. */
export function whyNoMachines(): string | null {
  if (process.platform !== 'linux') return 'only Linux has network namespaces';
  if (process.getuid?.() !== 0) return 'only root can create network namespaces';
  for (const tool of ['ip -V', 'systemd-sysusers --version', 'curl --version', 'openssl version']) {
    const [command = '', ...parameters] = tool.split(' ');
    if (spawnSync(command, parameters).status !== 0) return `there is no ${command}`;
  }
  const layers = 'mount -t tmpfs t /mnt && mkdir /mnt/a /mnt/b';
  const overlay = 'mount -t overlay o -o lowerdir=/etc,upperdir=/mnt/a,workdir=/mnt/b /etc';
  const bridge = 'ip link add switch type bridge && ip link add veth1 type veth peer name veth2';
  const script = `${layers} && ${overlay} && ${bridge}`;
  const { status } = spawnSync('unshare', ['--net', '--mount', 'sh', '-c', script]);
  return status === 0 ? null : 'this kernel or container allows no namespaces, bridges or overlays';
}

/** All machines share /mnt, which holds each machine's process id and the stand-ins. */
const roomScript = `
  set -e
  read -r pid rest </proc/self/stat
  mount -t proc proc /proc
  mount -t tmpfs room /mnt
  ip link add switch type bridge
  ip link set switch up
  printf '%s' "$SSH" >/mnt/ssh
  printf '%s' "$NPM" >/mnt/npm
  chmod +x /mnt/ssh /mnt/npm
  echo "$pid"
  # Not "exec": the shell also waits for processes that lost their parent.
  cat >/dev/null
`;

/** Runs in the room. The cable is pulled first, so that no connection is closed properly. */
const bootScript = `
  number=$1 name=$2
  if [ -e "/mnt/$name" ]; then
    ip link delete "port$number"
    old=$(readlink "/proc/$(cat "/mnt/$name")/ns/uts")
    rm "/mnt/$name"
    for process in /proc/[0-9]*; do
      if [ "$(readlink "$process/ns/uts")" = "$old" ]; then kill -KILL "\${process#/proc/}" || true; fi
    done
  fi
  unshare --net --mount --uts sh -ec "$MACHINE" machine "$@" </dev/null >"/mnt/$name.log" 2>&1 &
  until [ -e "/mnt/$name" ]; do
    [ -e /proc/$! ] || { cat "/mnt/$name.log" >&2; exit 1; }
    sleep 0.02
  done
`;

/**
 * Changes to system directories stay on the machine. Cairn is not installed: the package is in
 * /run/package, and the checkout is in /run/checkout, for the tests' own programs.
 */
const machineScript = `
  number=$1 name=$2
  shift 2
  hostname "$name"
  ip link set lo up
  ip link add eth0 type veth peer name "port$number" netns 1
  nsenter --target 1 --net ip link set "port$number" master switch up
  ip address add "10.0.0.$number/24" dev eth0
  # The peers of a replaced machine have cached this address.
  ip link set eth0 address "02:00:00:00:00:0$number" up

  mount -t tmpfs run /run
  mkdir /run/checkout /run/package
  mount --bind -o ro "$CHECKOUT" /run/checkout
  mount --bind -o ro "$PACKAGE" /run/package
  # Node.js may need the shared libraries that are installed beside it.
  mkdir /run/nodejs
  mount --bind "$(dirname "$NODE")/.." /run/nodejs
  touch /run/nats-server
  mount --bind "$NATS_SERVER" /run/nats-server
  for directory in /etc /opt /usr /var; do
    mkdir -p "/run/changed$directory" "/run/work$directory"
    mount -t overlay overlay -o "lowerdir=$directory,upperdir=/run/changed$directory,workdir=/run/work$directory" "$directory"
  done
  mount -t tmpfs tmp /tmp
  chmod 1777 /tmp
  mount -t tmpfs root /root
  mkdir -p /etc/systemd/system
  # Hide an installation on the host. This changes only the overlays.
  rm -rf --one-file-system /etc/cairn /opt/cairn /var/lib/cairn /usr/local/lib/node_modules/@cairn
  cd /usr/local/bin
  rm -f cairn node nats-server npm ssh systemctl
  ln -s /run/nodejs/bin/node /run/nats-server /mnt/npm /mnt/ssh .
  ln -s /run/checkout/test/deploy/support/systemctl.sh systemctl

  echo 127.0.0.1 localhost >/etc/hosts
  number=1
  for each; do
    echo "10.0.0.$number $each" >>/etc/hosts
    number=$((number + 1))
  done
  echo $$ >/run/holder
  mv /run/holder "/mnt/$name"
  exec sleep infinity
`;

const sshScript = `#!/bin/sh
host=\${1#*@}
shift
path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
exec nsenter --target "$(cat "/mnt/$host")" --net --mount --uts \\
  env -i PATH=$path HOME=/root sh -c "cd && $*"
`;

/** The machines cannot reach a registry, so this copies what the real npm installed on the host. */
const npmScript = `#!/bin/sh
set -ex
[ "$*" = "install --global --prefix /usr/local ./cairn-cli-VERSION.tgz" ]
[ ! -e /usr/local/bin/cairn ] || [ -e /usr/local/lib/node_modules/@cairn/cli ]
cp -R --remove-destination /run/package/. /usr/local
`;

/** `installedPackage` is the npm prefix into which the CLI package was installed. */
export async function startMachines(
  names: readonly string[],
  installedPackage: string,
): Promise<Machines> {
  const env = {
    PATH: process.env.PATH,
    CHECKOUT: checkout,
    PACKAGE: installedPackage,
    NODE: process.execPath,
    NATS_SERVER: findNatsServer(),
    MACHINE: machineScript,
    SSH: sshScript,
    NPM: npmScript,
  };
  const namespaces = ['--net', '--mount', '--pid', '--fork', '--kill-child'];
  const room = spawn('unshare', [...namespaces, 'sh', '-c', roomScript], {
    stdio: ['pipe', 'pipe', 'pipe'],
    detached: true,
    env,
  });
  const ended = once(room, 'exit');
  let faults = '';
  room.stderr.on('data', (chunk: Buffer) => {
    faults += chunk.toString();
  });
  const line = once(createInterface(room.stdout), 'line').then(([text]) => `${text}`);
  const pid = await Promise.race([line, ended.then(() => null)]);
  if (pid === null) throw new Error(`There are no machines: ${faults}`);
  const boot = async (name: string): Promise<void> => {
    const inRoom = ['--target', pid, '--net', '--mount', '--pid', 'sh', '-ec', bootScript, 'boot'];
    const number = `${names.indexOf(name) + 1}`;
    await promisify(execFile)('nsenter', [...inRoom, number, name, ...names], { env });
  };
  await Promise.all(names.map(boot));
  return {
    run: (machine, script) => runIn(pid, machine, script),
    replace: boot,
    close: async () => {
      room.stdin.end();
      await ended;
    },
  };
}

/** The manual's loops wait forever. Ending them lets a test show their output. */
const SCRIPT_TIMEOUT_S = 300;

async function runIn(room: string, machine: string, script: string): Promise<Ended> {
  const command = ['timeout', `${SCRIPT_TIMEOUT_S}`, '/mnt/ssh', machine, script];
  const parameters = ['--target', room, '--mount', '--pid', ...command];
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
