/**
 * Runs Prometheus or Grafana in the background. The server cannot outlive this process, because a
 * guard shell stops it when the shell's standard input closes.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

export interface ServerOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly environment?: NodeJS.ProcessEnv;
  /** The path of the log file. */
  readonly log: string;
  readonly port: number;
  /** The path that returns 200 once the server is ready. */
  readonly readyPath: string;
  readonly readyTimeoutMs: number;
  /** Cancels the start. */
  readonly signal?: AbortSignal;
}

export interface RunningServer extends Pick<ServerOptions, 'name' | 'log'> {
  readonly url: string;
  readonly ended: Promise<unknown>;
  stop(): Promise<void>;
}

const POLL_INTERVAL_MS = 50;
const RESPONSE_TIMEOUT_MS = 1_000;

/**
 * Sends SIGTERM when the input closes, and SIGKILL half a second later. Both servers recover from
 * their journals. The guard then kills its own process group, which includes Grafana's plugins.
 */
const guardScript = `
  output="$1"; shift
  exec 3<&0
  "$@" >"$output" 2>&1 </dev/null 3<&- &
  child=$!
  ( cat <&3 >/dev/null; kill -TERM "$child" 2>/dev/null; sleep 0.5; kill -KILL "$child" 2>/dev/null ) &
  exec 3<&-
  wait "$child"
  kill -s KILL -- "-$$"
`;

/** If the server does not become ready, throws the error that it logged. */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const { name, command, log, port, signal } = options;
  const guard = spawn('/bin/sh', ['-c', guardScript, 'guard', log, ...command], {
    env: options.environment,
    stdio: ['pipe', 'ignore', 'ignore'],
    detached: true,
  });
  guard.stdin.on('error', () => {});
  const ended = once(guard, 'exit');
  const isRunning = (): boolean => guard.exitCode === null && guard.signalCode === null;
  const stop = async (): Promise<void> => {
    guard.stdin.end();
    await ended;
  };
  const url = `http://127.0.0.1:${port}`;
  const deadlineMs = performance.now() + options.readyTimeoutMs;
  while (isRunning() && !signal?.aborted && performance.now() < deadlineMs) {
    const timeout = { signal: AbortSignal.timeout(RESPONSE_TIMEOUT_MS) };
    const response = await fetch(`${url}${options.readyPath}`, timeout).catch(() => null);
    // Another server on the same port would also respond, but then this one would exit.
    await sleep(POLL_INTERVAL_MS);
    if (response?.ok && isRunning()) return { name, url, log, ended, stop };
  }
  const reason = isRunning() ? 'it timed out' : reasonIn(readFileSync(log, 'utf8'));
  await stop();
  throw new Error(`${name} did not start: ${reason} (${log})`);
}

/** Extracts the last error from a logfmt log. Grafana prints a fatal error as a plain line. */
function reasonIn(log: string): string {
  const reasons = [...log.matchAll(/^Error: (.+)|\berr(?:or)?=(?:"((?:[^"\\]|\\.)*)"|(\S+))/gm)];
  const [, fatal, quoted, bare] = reasons.at(-1) ?? [];
  return fatal ?? quoted ?? bare ?? (log.trim().split('\n').at(-1) || 'it logged no error');
}
