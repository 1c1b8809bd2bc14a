/**
 * A process that cannot outlive the test or benchmark. A small shell script in its own session
 * starts the process, and kills it when this process exits and closes the script's standard input.
 *
 * The script prints the process id, and exits with the process's exit code, or 128 plus the signal
 * number. Output goes to a file, so it never blocks and remains available afterward.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, fstatSync, openSync, readFileSync } from 'node:fs';

export interface GuardedCommand {
  readonly command: string;
  readonly parameters: readonly string[];
  /** Standard output and standard error are appended to this file. */
  readonly outputFile: string;
  readonly environment?: NodeJS.ProcessEnv;
  readonly workingDirectory?: string;
}

export interface GuardedProcess {
  readonly pid: number;
  /** Resolves to the exit code, or to 128 plus the signal number. */
  readonly ended: Promise<number>;
  isRunning(): boolean;
  signal(name: NodeJS.Signals): void;
  /** Returns the output so far, without that of earlier processes in the same file. */
  output(): string;
  /** Sends SIGKILL, and resolves when the process has exited. */
  kill(): Promise<void>;
}

/** The script sets no traps, which could swallow a signal sent before the program starts. */
const guardScript = `
  output="$1"; shift
  exec 3<&0
  "$@" >>"$output" 2>&1 </dev/null 3<&- &
  child=$!
  echo "$child"
  exec >/dev/null
  ( cat <&3 >/dev/null; kill -KILL "$child" 2>/dev/null ) &
  watcher=$!
  exec 3<&-
  wait "$child"
  code=$?
  kill -KILL "$watcher" 2>/dev/null
  exit "$code"
`;

export async function startGuarded(command: GuardedCommand): Promise<GuardedProcess> {
  const { outputFile, environment = process.env } = command;
  const log = openSync(outputFile, 'a');
  const start = fstatSync(log).size;
  const guard = spawn(
    '/bin/sh',
    ['-c', guardScript, 'guard', outputFile, command.command, ...command.parameters],
    {
      stdio: ['pipe', 'pipe', log],
      detached: true,
      env: environment,
      cwd: command.workingDirectory,
    },
  );
  closeSync(log);
  guard.stdin?.on('error', () => {});
  const ended = once(guard, 'exit').then(([code]) => {
    guard.stdin?.end();
    return code as number;
  });
  const pid = Number(String((await once(guard.stdout!, 'data'))[0]));
  const signal = (name: NodeJS.Signals) => {
    if (guard.exitCode === null) sendSignal(pid, name);
  };
  return {
    pid,
    ended,
    signal,
    isRunning: () => guard.exitCode === null && guard.signalCode === null,
    output: () => (existsSync(outputFile) ? readFileSync(outputFile).toString('utf8', start) : ''),
    async kill() {
      signal('SIGKILL');
      await ended;
    },
  };
}

function sendSignal(pid: number, name: NodeJS.Signals): void {
  try {
    process.kill(pid, name);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ESRCH') throw error;
  }
}
