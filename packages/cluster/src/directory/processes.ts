/**
 * Tracks processes that outlive the command, in `run/<name>.json`. A process is identified by its
 * pid and start time, because pids are reused. A new process also records itself, in case the
 * command that starts it is killed.
 */
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { closeSync, existsSync, readFileSync, readlinkSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { readInput } from '@cairn/platform';
import {
  makeDirectory,
  openFile,
  removeFile,
  resolveLinks,
  writeFile,
} from '@cairn/platform/files';
import { isLinux } from '@cairn/platform/system';
import { listFileStems, unavailable, until } from '@cairn/toolkit';
import { requireOwnDirectory } from './cluster-file.ts';
import { type ClusterDirectory, consoleName, natsServerName } from './paths.ts';

export interface ProcessIdentity {
  readonly pid: number;
  /** An opaque value that distinguishes successive processes with the same pid. */
  readonly startTime: string;
}

interface Status {
  /** Starts with Z for a zombie process and with T for a paused process. */
  readonly state: string;
  readonly startTime: string;
}

/** Stands in for the start time of a running process when it cannot be read. */
const UNKNOWN_START_TIME = 'unknown';

const UNSYNCED = { unsyncedBecause: 'no process outlives a power failure' };

function exists(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

/**
 * Parses the fields of /proc/<pid>/stat that follow the command name, which may itself contain
 * spaces and parentheses. See proc(5).
 */
function statusFromProc(pid: number): Status {
  const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  // The main thread can be a zombie while other threads still hold the ports and locks.
  const isExiting = fields[0] === 'Z' && Number(fields[17]) > 1;
  return { state: isExiting ? 'R' : fields[0]!, startTime: fields[19] ?? UNKNOWN_START_TIME };
}

/** Uses a fixed locale and time zone, because the start time is compared across calls. */
export function statusFromPs(pid: number): Status {
  const text = execFileSync('ps', ['-o', 'stat=,lstart=', '-p', `${pid}`], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
    env: { ...process.env, LC_ALL: 'C', TZ: 'UTC0' },
  });
  const [state = '', ...start] = text.trim().split(/\s+/);
  return { state: state || 'Z', startTime: start.join(' ') };
}

/** Returns null if no such process is running. */
export function statusOf(pid: number): Status | null {
  if (pid <= 0 || !exists(pid)) return null;
  try {
    const status = isLinux() ? statusFromProc(pid) : statusFromPs(pid);
    return /^[XZ]/.test(status.state) ? null : status;
  } catch {
    return exists(pid) ? { state: '', startTime: UNKNOWN_START_TIME } : null;
  }
}

/** Returns whether the process is waiting for SIGCONT. */
export const isPaused = ({ pid }: ProcessIdentity): boolean =>
  statusOf(pid)?.state.startsWith('T') === true;

/**
 * Treats an uncertain case as running, because a process that is forgotten would never be stopped.
 */
export function isRunning({ pid, startTime }: ProcessIdentity): boolean {
  const found = statusOf(pid)?.startTime;
  return (
    found !== undefined && (found === startTime || [found, startTime].includes(UNKNOWN_START_TIME))
  );
}

function readIdentity(path: string): ProcessIdentity | null {
  try {
    const { pid, startTime = UNKNOWN_START_TIME } = JSON.parse(
      `${readInput(path)}`,
    ) as ProcessIdentity;
    return Number.isInteger(pid) && typeof startTime === 'string' ? { pid, startTime } : null;
  } catch {
    return null;
  }
}

/** Matches the pid and the path in the command line of a NATS server, an orderer or a console. */
const COMMAND_LINE_PATTERN =
  /^ *(\d+) \S+ (?:--config|\S+ orderer --config|\S+ gateway --controls --dir) (\/.+?)(?: --port \d+)?$/gm;

/** Finds one of this user's processes by its command line, for when its record is lost. */
export function findProcess(clusterDir: ClusterDirectory, name: string): ProcessIdentity | null {
  let own = clusterDir.ordererFile(name);
  if (name === natsServerName) own = clusterDir.natsConfiguration;
  if (name === consoleName) own = clusterDir.directory;
  if (!existsSync(own)) return null;
  const options = ['-ww', '-U', `${process.geteuid?.()}`, '-o', 'pid=', '-o', 'args='];
  const { stdout } = spawnSync('ps', options, { encoding: 'utf8', maxBuffer: Infinity });
  for (const [, pid, path] of (stdout ?? '').matchAll(COMMAND_LINE_PATTERN)) {
    const status =
      existsSync(path!) && realpathSync(path!) === realpathSync(own) && statusOf(Number(pid));
    if (status) return { pid: Number(pid), startTime: status.startTime };
  }
  return null;
}

/**
 * Returns the running process with this name, or null. Deletes the record of a process that has
 * exited.
 */
export function runningProcess(clusterDir: ClusterDirectory, name: string): ProcessIdentity | null {
  if (!existsSync(clusterDir.run(name))) return null;
  const identity = readIdentity(clusterDir.run(name)) ?? findProcess(clusterDir, name);
  if (identity !== null && isRunning(identity)) return identity;
  removeFile(clusterDir.run(name), UNSYNCED);
  return null;
}

/** Returns the names of the cluster's running processes. */
export const runningNames = (clusterDir: ClusterDirectory): string[] =>
  listFileStems(clusterDir.runDirectory, '.json').filter(
    (name) => runningProcess(clusterDir, name) !== null,
  );

/**
 * Finds the cluster's running processes that have no file in `run/`. `isLaunched` is false for a
 * process that was started manually. On Linux, such a process is recognized because its output does
 * not go to the cluster's log file.
 */
export function unrecordedProcesses(clusterDir: ClusterDirectory) {
  const orderers = listFileStems(join(clusterDir.directory, 'orderers'), '.yaml');
  return [...orderers, consoleName, natsServerName].flatMap((name) => {
    const identity = runningProcess(clusterDir, name) ? null : findProcess(clusterDir, name);
    if (identity === null) return [];
    const output = `/proc/${identity.pid}/fd/1`;
    const log = resolveLinks(clusterDir.log(name));
    const isLaunched = !existsSync(output) || readlinkSync(output).startsWith(log);
    return [{ name, identity, isLaunched }];
  });
}

export interface Launch {
  readonly name: string;
  readonly command: string;
  readonly parameters: readonly string[];
  readonly environment: NodeJS.ProcessEnv;
}

export interface StartedProcess extends ProcessIdentity {
  /**
   * Resolves to the exit code, or to null if a signal killed the process. Absent if another command
   * started the process.
   */
  readonly ended?: Promise<number | null>;
}

/** The exit code of a shell that cannot find the executable. */
const NOT_FOUND_EXIT_CODE = 127;

/** Records the shell's pid. `exec` then replaces the shell with the program under the same pid. */
const LAUNCH_SCRIPT = `[ -e "$0" ] || printf '{"pid":%s}' $$ > "$0"; exec "$@"`;

/** Starts a process in its own session and appends its output to `logs/<name>.log`. */
export function launch(
  clusterDir: ClusterDirectory,
  { name, command, parameters, environment }: Launch,
): StartedProcess {
  makeDirectory(dirname(clusterDir.log(name)));
  const log = openFile(clusterDir.log(name), 'a');
  makeDirectory(clusterDir.runDirectory);
  const words = ['-c', LAUNCH_SCRIPT, clusterDir.run(name), command, ...parameters];
  const child = spawn('/bin/sh', words, {
    detached: true,
    stdio: ['ignore', log, log],
    env: environment,
  });
  const ended = new Promise<number | null>((resolve) => {
    child.once('exit', (exitCode) => resolve(exitCode === NOT_FOUND_EXIT_CODE ? null : exitCode));
    child.once('error', () => resolve(null));
  });
  closeSync(log);
  child.unref();
  const pid = child.pid ?? 0;
  const identity = { pid, startTime: statusOf(pid)?.startTime ?? '' };
  writeFile(clusterDir.run(name), `${JSON.stringify(identity)}\n`, UNSYNCED);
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

/** Sends SIGTERM, then SIGKILL if the process is still running after 20 s. Waits for it to exit. */
export async function stopProcess(
  clusterDir: ClusterDirectory,
  name: string,
  { isKilled = false, identity = runningProcess(clusterDir, name) } = {},
): Promise<StopResult> {
  if (identity === null) return 'notRunning';
  // If another user owned the directory, that user could record any pid in it and make root stop
  // that process.
  requireOwnDirectory(clusterDir);
  const hasEnded = async () => (isRunning(identity) ? null : true);
  signal(identity, isKilled ? 'SIGKILL' : 'SIGTERM');
  const timeoutMs = isKilled ? KILL_TIMEOUT_MS : STOP_TIMEOUT_MS;
  const isOver = await until(timeoutMs, hasEnded, { everyMs: 20 });
  if (!isOver && !isKilled)
    return await stopProcess(clusterDir, name, { isKilled: true, identity });
  if (!isOver) {
    // Keep the record, so that no second process is started on the same data.
    const message = `${name} (pid ${identity.pid}) is still running after SIGKILL. It may be waiting for a disk that does not respond. Check the disk and retry.`;
    throw unavailable('STOP_FAILED', message);
  }
  removeFile(clusterDir.run(name), UNSYNCED);
  return isKilled ? 'killed' : 'stopped';
}

/** Resumes a paused process. Has no effect on a running process. */
export function resumeProcess(clusterDir: ClusterDirectory, name: string): void {
  const identity = runningProcess(clusterDir, name);
  if (identity !== null) signal(identity, 'SIGCONT');
}
