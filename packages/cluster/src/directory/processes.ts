/**
 * Processes that outlive the command, recorded in `run/<name>.json`. One is identified by its id
 * and its start time, because later the same id can belong to another process. If the command that
 * starts it is killed, the process records itself.
 */
import { execFileSync, spawn } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { listFileStems, until, writeFileAtomically } from '@cairn/toolkit';
import type { ClusterDirectory } from './paths.ts';

export interface ProcessIdentity {
  readonly pid: number;
  /** Opaque text that differs between two processes that have the same id one after the other. */
  readonly startTime: string;
}

interface Status {
  /** Begins with Z for a process that has ended and is not reaped, and with T for a paused one. */
  readonly state: string;
  readonly startTime: string;
}

/** The start time of a process that runs but whose start time cannot be read. */
const UNKNOWN = 'unknown';

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/** Fields of /proc/<pid>/stat after the command, which may itself contain spaces and brackets: proc(5). */
function statusFromProc(pid: number): Status {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  return { state: fields[0]!, startTime: fields[19] ?? UNKNOWN };
}

/** Uses a fixed language and time zone, because the text is compared with that of other calls. */
export function statusFromPs(pid: number): Status {
  const text = execFileSync('ps', ['-o', 'stat=,lstart=', '-p', `${pid}`], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, LC_ALL: 'C', TZ: 'UTC0' },
  });
  const [state = '', ...start] = text.trim().split(/\s+/);
  return { state: state || 'Z', startTime: start.join(' ') };
}

/** Null if no such process runs. */
export function statusOf(pid: number): Status | null {
  if (pid <= 0 || !exists(pid)) return null;
  try {
    const status = process.platform === 'linux' ? statusFromProc(pid) : statusFromPs(pid);
    return /^[XZ]/.test(status.state) ? null : status;
  } catch {
    return exists(pid) ? { state: '', startTime: UNKNOWN } : null;
  }
}

/** Whether the process waits for SIGCONT. */
export const isPaused = ({ pid }: ProcessIdentity): boolean =>
  statusOf(pid)?.state.startsWith('T') === true;

/** In doubt a process counts as running, because a forgotten process would never be ended. */
export function isRunning({ pid, startTime }: ProcessIdentity): boolean {
  const found = statusOf(pid)?.startTime;
  return found !== undefined && (found === startTime || [found, startTime].includes(UNKNOWN));
}

function readIdentity(path: string): ProcessIdentity | null {
  if (!existsSync(path)) return null;
  try {
    const { pid, startTime = UNKNOWN } = JSON.parse(readFileSync(path, 'utf8')) as ProcessIdentity;
    return Number.isInteger(pid) && typeof startTime === 'string' ? { pid, startTime } : null;
  } catch {
    return null;
  }
}

/** The running process of this name in this home; forgets one that has ended. */
export function runningProcess(clusterDir: ClusterDirectory, name: string): ProcessIdentity | null {
  const identity = readIdentity(clusterDir.run(name));
  if (identity !== null && isRunning(identity)) return identity;
  rmSync(clusterDir.run(name), { force: true });
  return null;
}

/** The names of all running processes of this home. */
export const runningNames = (clusterDir: ClusterDirectory): string[] =>
  listFileStems(clusterDir.runDirectory, '.json').filter(
    (name) => runningProcess(clusterDir, name) !== null,
  );

export interface Launch {
  readonly name: string;
  readonly command: string;
  readonly parameters: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

export interface StartedProcess extends ProcessIdentity {
  /** To its exit code, or to null for a signal. Missing if another command started the process. */
  readonly ended?: Promise<number | null>;
}

/** The exit code of a shell that cannot start a program. */
const NOT_FOUND = 127;

/** The shell that runs this becomes the program, and keeps its process id. */
const RECORD_AND_START = `[ -e "$0" ] || printf '{"pid":%s}' $$ > "$0"; exec "$@"`;

/** Starts a process in a session of its own, with its output appended to `logs/<name>.log`. */
export function launch(
  clusterDir: ClusterDirectory,
  { name, command, parameters, environment }: Launch,
): StartedProcess {
  mkdirSync(dirname(clusterDir.log(name)), { recursive: true });
  const log = openSync(clusterDir.log(name), 'a');
  mkdirSync(clusterDir.runDirectory, { recursive: true });
  const words = ['-c', RECORD_AND_START, clusterDir.run(name), command, ...parameters];
  const child = spawn('/bin/sh', words, {
    detached: true,
    stdio: ['ignore', log, log],
    env: environment,
  });
  const ended = new Promise<number | null>((resolve) => {
    child.once('exit', (exitCode) => resolve(exitCode === NOT_FOUND ? null : exitCode));
    child.once('error', () => resolve(null));
  });
  closeSync(log);
  child.unref();
  const pid = child.pid ?? 0;
  const identity = { pid, startTime: statusOf(pid)?.startTime ?? '' };
  writeFileAtomically(clusterDir.run(name), `${JSON.stringify(identity)}\n`);
  return { ...identity, ended };
}

function signal(identity: ProcessIdentity, name: NodeJS.Signals): void {
  if (!isRunning(identity)) return;
  try {
    process.kill(identity.pid, name);
    // A paused process acts on the signal only after SIGCONT.
    process.kill(identity.pid, 'SIGCONT');
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}

export type StopResult = 'stopped' | 'killed' | 'notRunning';

const STOP_TIMEOUT_MS = 20_000;
const KILL_TIMEOUT_MS = 10_000;

/** With SIGTERM, and with SIGKILL if it still runs after 20 s. Returns when it has ended. */
export async function stopProcess(
  clusterDir: ClusterDirectory,
  name: string,
  { isKilled = false, identity = runningProcess(clusterDir, name) } = {},
): Promise<StopResult> {
  if (identity === null) return 'notRunning';
  const hasEnded = async () => (isRunning(identity) ? null : true);
  signal(identity, isKilled ? 'SIGKILL' : 'SIGTERM');
  const timeoutMs = isKilled ? KILL_TIMEOUT_MS : STOP_TIMEOUT_MS;
  const isOver = await until(timeoutMs, hasEnded, { everyMs: 20 });
  if (!isOver && !isKilled)
    return await stopProcess(clusterDir, name, { isKilled: true, identity });
  rmSync(clusterDir.run(name), { force: true });
  return isKilled ? 'killed' : 'stopped';
}

/** Continues a paused process; a running one is not affected. */
export function resumeProcess(clusterDir: ClusterDirectory, name: string): void {
  const identity = runningProcess(clusterDir, name);
  if (identity !== null) signal(identity, 'SIGCONT');
}
