/**
 * Exits when the reader of standard output closes it, as in `cairn follow | head -1`.
 *
 * The next write would fail with EPIPE, but a command can go hours without output. So this module
 * also attempts empty writes, which fail on closed sockets and on closed macOS pipes. Linux accepts
 * empty writes on any pipe, and Node.js cannot poll a pipe, so on Linux a GNU `tail` child process
 * watches the pipe and is killed by SIGPIPE.
 */
import { spawn } from 'node:child_process';
import { fstatSync, writeFileSync, writeSync } from 'node:fs';
import { exitCodes } from '@cairn/platform';
import { isLinux } from '@cairn/platform/system';
import { systemReason } from '@cairn/toolkit';

const STANDARD_OUTPUT = 1;
const PROBE_INTERVAL_MS = 250;

/**
 * Returns a function for streaming commands. Once it has been called, the process exits with
 * `exitCode` when the reader goes away.
 */
export function watchOutputReader(): (exitCode: number) => void {
  let exitCode: number = exitCodes.done;
  const end = () => process.exit(exitCode);
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') end();
    process.stderr.write(`cairn: Cannot write to standard output: ${systemReason(error)}.\n`);
    process.exit(exitCodes.rejected);
  });
  return (code) => {
    exitCode = code;
    const output = fstatSync(STANDARD_OUTPUT);
    if (output.isFIFO() || output.isSocket()) onWriteFailure(end);
    if (output.isFIFO() && isLinux()) onTailExit(end);
  };
}

/**
 * Returns standard output. Node.js ignores a short write to a file, so a disk that fills up during the
 * last write would otherwise leave a truncated file behind a successful command.
 */
export function standardOutput(): Pick<NodeJS.WriteStream, 'write' | 'isTTY' | 'columns'> {
  const { stdout } = process;
  if (!fstatSync(STANDARD_OUTPUT).isFile()) return stdout;
  const write = (chunk: string | Uint8Array): boolean => {
    try {
      writeFileSync(STANDARD_OUTPUT, chunk);
    } catch (error) {
      stdout.emit('error', error);
    }
    return true;
  };
  return { write, isTTY: false, columns: stdout.columns };
}

function onWriteFailure(end: () => void): void {
  const probe = () => {
    try {
      writeSync(STANDARD_OUTPUT, '');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EPIPE') end();
    }
  };
  setInterval(probe, PROBE_INTERVAL_MS).unref();
}

/** Watches the pipe with `tail`. If `tail` does not support this, the next write fails instead. */
function onTailExit(end: () => void): void {
  // Passing the pipe as standard output would switch it to blocking mode for this process too. A
  // slow reader would then stall the event loop, including its signal handlers.
  const script = `exec tail -f /dev/null --pid=${process.pid} >&3`;
  const tail = spawn('/bin/sh', ['-c', script], {
    stdio: ['ignore', 'ignore', 'ignore', STANDARD_OUTPUT],
  });
  tail.on('error', () => {});
  tail.on('exit', (_code, signal) => {
    if (signal === 'SIGPIPE') end();
  });
  tail.unref();
  // Kill `tail` on exit, because it holds standard output open and the reader would keep waiting.
  process.on('exit', () => tail.kill());
}
