/**
 * Ends the process when the reader of standard output has gone, as in `cairn follow | head -1`.
 *
 * A write then fails with EPIPE. A command may have nothing to write for hours, so it also tries
 * writes of no bytes, which fail on sockets, and on macOS on pipes. Linux accepts such a write on
 * any pipe, and Node.js cannot poll one: there `tail` of GNU coreutils watches the pipe, and
 * SIGPIPE ends it.
 */
import { spawn } from 'node:child_process';
import { fstatSync, writeSync } from 'node:fs';
import { systemReason } from '@cairn/toolkit';
import { exitCodes } from '@cairn/transport';

const STANDARD_OUTPUT = 1;
const LOOK_EVERY_MS = 250;

/**
 * Returns a function for commands that print as long as they run: when the reader has gone, the process exits
 * with `exitCode`.
 */
export function watchOutputReader(): (exitCode: number) => void {
  let exitCode: number = exitCodes.done;
  const end = () => process.exit(exitCode);
  process.stdout.on('error', (error: NodeJS.ErrnoException) => {
    if (error.code === 'EPIPE') end();
    process.stderr.write(`cairn: Cannot write to standard output: ${systemReason(error)}.\n`);
    process.exit(exitCodes.refused);
  });
  return (code) => {
    exitCode = code;
    const output = fstatSync(STANDARD_OUTPUT);
    if (output.isFIFO() || output.isSocket()) whenWriteFails(end);
    if (output.isFIFO() && process.platform === 'linux') whenTailEnds(end);
  };
}

function whenWriteFails(end: () => void): void {
  const look = () => {
    try {
      writeSync(STANDARD_OUTPUT, '');
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === 'EPIPE') end();
    }
  };
  setInterval(look, LOOK_EVERY_MS).unref();
}

/** Watches the pipe through `tail`. If `tail` cannot do that, the next write fails instead. */
function whenTailEnds(end: () => void): void {
  const parameters = ['-f', '/dev/null', `--pid=${process.pid}`];
  const tail = spawn('tail', parameters, { stdio: ['ignore', 'inherit', 'ignore'] });
  tail.on('error', () => {});
  tail.on('exit', (_code, signal) => {
    if (signal === 'SIGPIPE') end();
  });
  tail.unref();
  // `tail` keeps standard output open too, and the reader would wait for it.
  process.on('exit', () => tail.kill());
}
