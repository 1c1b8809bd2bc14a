/**
 * Runs shell scripts as root on a machine, through the system's `ssh`.
 *
 * The remote command line is constant, and the script travels on standard input. No path, name or
 * secret therefore reaches an argument list, the login shell or the log of `sudo`. A script runs
 * only once it has arrived completely, and then finishes even if the connection is lost.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { pipeline } from 'node:stream/promises';
import { errnoOf } from '@cairn/platform/files';
import { interrupted, readAtMost, unavailable } from '@cairn/toolkit';
import type { Machine } from '../directory/machines-file.ts';

/** Quotes a value for a POSIX shell. */
export const quote = (value: string): string => `'${value.replaceAll("'", "'\\''")}'`;

const READ_SCRIPT = 'read -r script && eval "$(printf %s "$script" | base64 -d)"';
const AS_ROOT = '[ "$(id -u)" = 0 ] && exec sh -c "$0"; exec sudo -n sh -c "$0"';
const REMOTE_COMMAND = `sh -c ${quote(AS_ROOT)} ${quote(READ_SCRIPT)}`;

const SSH_OPTIONS = ['-T', '-o', 'ConnectTimeout=10', '-o', 'ServerAliveInterval=10'];
/** `ssh` reserves this exit code for its own failures. */
const SSH_FAILED = 255;
const OUTPUT_BYTES_MAX = 16 * 1024 * 1024;
const ERROR_LINES_MAX = 8;
const LOCK_WAIT_S = 600;

/** Holds the lock and the unfinished work. A reboot clears it, and also restarts every service. */
export const RUN_DIRECTORY = '/run/cairn-deploy';

/**
 * The PATH is that of systemd, so a script finds the same programs as the units. `report NAME`
 * returns its input to the caller, in a form that the output of a login script cannot disturb.
 */
const PRELUDE = `set -eu
trap '' HUP PIPE
umask 022
export PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin LC_ALL=C
cd /
report() { printf '\\ncairn-report %s %s\\n' "$1" "$(base64 | tr -d '\\n')" || true; }
fail() { printf '%s\\n' "$1" >&2 || true; exit 1; }
`;

/** A repeated command waits here for the script that its killed predecessor left running. */
const LOCK = `mkdir -p ${RUN_DIRECTORY}
exec 9>${RUN_DIRECTORY}/lock
flock -w ${LOCK_WAIT_S} 9 || fail 'Another command is still changing this machine.'
`;

export type Host = Pick<Machine, 'name' | 'host' | 'user'>;

/** Names a machine in a message. */
export const labelOf = ({ name, host }: Host): string =>
  name === host ? name : `${name} (${host})`;

const destinationOf = ({ user, host }: Host): string => (user ? `${user}@${host}` : host);

/** Returns the text that a script reported under a name, or '' if it reported none. */
export type Reports = (name: string) => string;

export interface ScriptOptions {
  readonly signal: AbortSignal;
  /**
   * The script's standard input. Such a script takes no lock, because a stalled transfer would hold
   * the lock for as long as the machine takes to notice a dead connection.
   */
  readonly input?: AsyncIterable<Uint8Array>;
}

/** Throws `UNREACHABLE` if `ssh` fails, and `DEPLOY_FAILED` if the script does. */
export async function runScript(
  machine: Host,
  script: string,
  { signal, input }: ScriptOptions,
): Promise<Reports> {
  const text = `${PRELUDE}${input === undefined ? LOCK : ''}${script}`;
  async function* content() {
    yield Buffer.from(`${Buffer.from(text).toString('base64')}\n`);
    if (input !== undefined) yield* input;
  }
  const destination = destinationOf(machine);
  const ssh = spawn('ssh', [...SSH_OPTIONS, '--', destination, REMOTE_COMMAND], { signal });
  // A write fails if `ssh` has exited, and its exit code explains why.
  const sending = pipeline(content(), ssh.stdin).catch((error: unknown) => error);
  const [[exitCode], output, errors] = await Promise.all([
    once(ssh, 'close'),
    readAtMost(ssh.stdout, OUTPUT_BYTES_MAX),
    readAtMost(ssh.stderr, OUTPUT_BYTES_MAX),
  ]).catch((error: unknown) => {
    if (signal.aborted) throw interrupted();
    if (errnoOf(error) !== 'ENOENT') throw error;
    throw unavailable('DEPLOY_FAILED', 'There is no "ssh" on the PATH. Install an OpenSSH client.');
  });
  if (exitCode === 0 && output !== null) return parseReports(`${Buffer.from(output)}`);
  const sendError = await sending;
  if (['EISDIR', 'EACCES', 'EIO', 'ENOENT'].includes(errnoOf(sendError))) throw sendError;
  const cause = lastLinesOf(`${Buffer.from(errors ?? [])}`) || `ssh exited with ${exitCode}.`;
  if (exitCode === SSH_FAILED) {
    const message = `Cannot reach ${labelOf(machine)}: ${cause} Check that "ssh ${destination}" works.`;
    throw unavailable('UNREACHABLE', message);
  }
  const advice = /\bsudo: /.test(cause) ? ' Log in as root, or allow sudo without a password.' : '';
  throw unavailable('DEPLOY_FAILED', `${labelOf(machine)}: ${cause}${advice}`);
}

function parseReports(output: string): Reports {
  const found = [...output.matchAll(/^cairn-report (\S+) (\S*)$/gm)];
  const encoded = new Map(found.map(([, name, value]) => [name, value]));
  return (name) => `${Buffer.from(encoded.get(name) ?? '', 'base64')}`;
}

/** Joins the end of a program's output into sentences that are safe to print. */
export function lastLinesOf(output: string): string {
  const lines = output
    .split('\n')
    .map((line) => line.replace(/\p{Cc}/gu, '').trim())
    .filter((line) => line !== '');
  return lines
    .slice(-ERROR_LINES_MAX)
    .map((line) => (/[.!:]$/.test(line) ? line : `${line}.`))
    .join(' ');
}
