/**
 * Runs the CLI in tests, either as a separate process or in the test's process, which saves a
 * second of startup time.
 */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { run, terminalOn } from '@cairn/cli';

const checkout = fileURLToPath(
  new URL(import.meta.url.includes('/dist/') ? '../../..' : '../..', import.meta.url),
);

/** The built CLI. */
export const cairnProgram = join(checkout, 'packages', 'cli', 'bin', 'cairn.js');

export interface CommandResult {
  /** -1 if the process was killed. */
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

const isSetting = (name: string): boolean =>
  /^(CAIRN|NATS)_/.test(name) && name !== 'NATS_SERVER_BIN';

/** Keeps the developer's own settings out of the processes that tests start. */
export function environmentWithoutSettings(): NodeJS.ProcessEnv {
  const kept = Object.entries(process.env).filter(([name]) => !isSetting(name));
  return Object.fromEntries(kept);
}

export interface CommandOptions {
  readonly environment?: NodeJS.ProcessEnv;
  /** The standard input. */
  readonly input?: string;
  readonly timeoutMs?: number;
  /** The working directory. */
  readonly directory?: string;
  /** Defaults to the CLI built from this checkout. */
  readonly program?: string;
}

/** Runs the CLI as a process and waits for it to exit. A nonzero exit code does not throw. */
export function cairn(
  words: readonly string[],
  options: CommandOptions = {},
): Promise<CommandResult> {
  const { environment, input = '', timeoutMs = 300_000, program = cairnProgram } = options;
  const { directory } = options;
  const child = spawn(process.execPath, [program, ...words], {
    env: { ...environmentWithoutSettings(), ...environment },
    ...(directory !== undefined && { cwd: directory }),
    timeout: timeoutMs,
    killSignal: 'SIGKILL',
  });
  child.stdout.setEncoding('utf8');
  child.stderr.setEncoding('utf8');
  let stdout = '';
  let stderr = '';
  child.stdout.on('data', (chunk) => (stdout += chunk));
  child.stderr.on('data', (chunk) => (stderr += chunk));
  child.stdin.on('error', () => {});
  child.stdin.end(input);
  return new Promise((resolve) => {
    child.on('close', (exitCode) => resolve({ exitCode: exitCode ?? -1, stdout, stderr }));
  });
}

export interface CallOptions {
  readonly environment?: NodeJS.ProcessEnv;
  readonly signal?: AbortSignal;
  /** Without a `signal`, interrupts the command once it has written this text to stderr. */
  readonly interruptAfter?: string;
  /** Receives each write to stdout while the command is running. */
  readonly stdout?: string[];
}

/** Runs the CLI in this process, with the same arguments and result as `cairn`. */
export async function cairnHere(
  words: readonly string[],
  options: CallOptions = {},
): Promise<CommandResult> {
  const { environment = {}, interruptAfter, stdout = [] } = options;
  const interruption = new AbortController();
  const { signal = interruption.signal } = options;
  const stderr: string[] = [];
  const keep = (kept: string[]) => ({
    isTTY: false,
    columns: 100,
    write: (text: string | Uint8Array) => {
      kept.push(typeof text === 'string' ? text : Buffer.from(text).toString('latin1'));
      if (interruptAfter && stderr.join('').includes(interruptAfter)) interruption.abort();
      return true;
    },
  });
  const streams = { stdout: keep(stdout), stderr: keep(stderr), env: environment };
  const terminal = terminalOn(streams);
  const exitCode = await run(words, { terminal, signal });
  return { exitCode, stdout: stdout.join(''), stderr: stderr.join('') };
}

/**
 * The option for a command that is expected to wait until its timeout, and then to name the cause.
 * The timeout also limits the requests that reveal the cause, so it must outlast a stall of a busy
 * machine.
 */
export const shortTimeout = ['--timeout-ms', '5000'] as const;
