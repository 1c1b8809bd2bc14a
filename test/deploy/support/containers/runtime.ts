/**
 * Runs the image on simulated machines (../machines.ts), which provide each container's network. A
 * container gets its own root file system, mounts and user, and no capabilities. It has no seccomp
 * profile, resource limits or PID namespace.
 */
import { spawnSync } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';

export const imageRoot = '/run/package/root';

export const image: { User: string; Env: string[]; Entrypoint: string[]; WorkingDir: string } =
  JSON.parse(readFileSync('/run/package/config.json', 'utf8'));

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

export interface Container {
  readonly command: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** In the form `UID:GID`. */
  readonly user: string;
  readonly isRootReadOnly: boolean;
  readonly mounts: readonly Mount[];
}

const quote = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`;

/** Runs a script with this process's input and output. A failure becomes this process's exit code. */
export function shell(script: string, machine = 'administrator'): void {
  // Unlike a local shell, ssh would consume the input that is meant for a later script.
  const [program, word] = machine === 'administrator' ? ['sh', '-c'] : ['ssh', machine];
  const options = { stdio: 'inherit', cwd: '/root' } as const;
  const { status } = spawnSync(program, [word, `set -e\n${script}`], options);
  if (status !== 0) process.exit(status ?? 1);
}

function mountCommands({ source, target, isReadOnly }: Mount): string {
  const create = statSync(source).isDirectory() ? 'mkdir' : 'touch';
  return `mkdir -p root${dirname(target)}
    [ -e root${target} ] || ${create} root${target}
    mount --bind -o ${isReadOnly ? 'ro' : 'rw'} ${source} root${target}`;
}

/** Returns a shell command that runs the container in the foreground. */
export function commandFor(container: Container): string {
  const [uid, gid] = container.user.split(':');
  const variables = Object.entries(container.environment).map((entry) => entry.join('='));
  const words = [...image.Env, ...variables, ...container.command].map(quote);
  const directory = `/mnt/container-${randomUUID()}`;
  const script = `umask 022; mkdir ${directory}; cd ${directory}; mkdir root upper work
    mount -t overlay -o lowerdir=${imageRoot},upperdir=upper,workdir=work image root
    mount -t proc proc root/proc
    mount --rbind /dev root/dev
    cp /etc/hosts root/etc/hosts
    ${container.mounts.map(mountCommands).join('\n')}
    ${container.isRootReadOnly ? 'mount -o remount,bind,ro root' : ''}
    exec chroot root setpriv --reuid ${uid} --regid ${gid} --clear-groups --bounding-set -all \
      --no-new-privs env -i --chdir ${image.WorkingDir} ${words.join(' ')}`;
  writeFileSync(`${directory}.sh`, script);
  return `unshare --mount sh -e ${directory}.sh`;
}

/** Starts the machine's only background process. */
export function start(machine: string, script: string): void {
  const redirections = `</dev/null >>/mnt/${machine}.log 2>&1`;
  shell(`setsid sh -ec ${quote(script)} ${redirections} & echo $! >/mnt/${machine}.pid`, machine);
}

export function stop(machine: string): void {
  shell(
    `pid=$(cat /mnt/${machine}.pid)
    kill -TERM -$pid
    while kill -0 -$pid 2>/dev/null; do sleep 0.05; done
    rm /mnt/${machine}.pid`,
    machine,
  );
}

/** Starts or reloads the one NATS server that replaces a deployment's three. */
export function updateNats(usersFile: string): void {
  shell(
    `install -D ${usersFile} nats/users.conf
    if [ -e nats.pid ]; then kill -HUP $(cat nats.pid); exit; fi
    cp /run/checkout/deploy/nats/nats-server.conf .
    NATS_NAME=nats setsid nats-server -c nats-server.conf -P nats.pid </dev/null >>/mnt/nats.log 2>&1 &
    until curl -fso /dev/null http://127.0.0.1:8222/healthz; do sleep 0.1; done`,
    'nats',
  );
}
