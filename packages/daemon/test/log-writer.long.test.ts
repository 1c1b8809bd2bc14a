/** A log that accepts no more lines must not keep its process from exiting. */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, existsSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, onTestFinished, test } from 'vitest';

const LINES = 2_000;
const LINE_BYTES = 1_000;

/** Logs far more than a pipe holds, to a file or to standard output, and exits. */
function logAndExit(file?: string) {
  const program = `
    const { openLogFile, standardOutput } = await import(process.argv[1]);
    const log = process.argv[2] ? openLogFile(process.argv[2], Infinity) : standardOutput();
    for (let line = 0; line < ${LINES}; line++) log.write('x'.repeat(${LINE_BYTES - 1}) + '\\n');
    process.exit(0);`;
  const module = new URL('../dist/log-file.js', import.meta.url).href;
  const child = spawn(
    process.execPath,
    ['--input-type=module', '-e', program, module, file ?? ''],
    { timeout: 60_000, killSignal: 'SIGKILL' },
  );
  return { output: child.stdout, exitCode: once(child, 'exit').then(([code]) => code as number) };
}

test('a process exits although nobody reads its standard output', async () => {
  expect(await logAndExit().exitCode).toBe(0);
});

test('a process exits although nobody reads the named pipe of its log', async () => {
  const pipe = join(temporaryFolder(), 'pipe');
  execFileSync('mkfifo', [pipe]);
  const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  onTestFinished(() => closeSync(reader));
  expect(await logAndExit(pipe).exitCode).toBe(0);
});

test.runIf(existsSync('/dev/full'))('a process exits although its log disk is full', async () => {
  expect(await logAndExit('/dev/full').exitCode).toBe(0);
});

test('a slow reader receives every line that was waiting at the exit', async () => {
  let bytes = 0;
  for await (const chunk of logAndExit().output) {
    bytes += (chunk as Buffer).length;
    await sleep(150);
  }
  // The first line was already in flight, and may have found the pipe full.
  expect(bytes).toBeGreaterThanOrEqual((LINES - 1) * LINE_BYTES);
});

test('an exit during a write keeps the backlog behind that write', async () => {
  // The first line's callback starts the next write, and the process exits before that one ends.
  const program = `
    const { LogWriter } = await import(process.argv[1]);
    const log = new LogWriter(process.stdout.fd, () => queueMicrotask(() => process.exit(0)));
    for (let line = 0; line < ${LINES}; line++) log.write('x'.repeat(${LINE_BYTES - 1}) + '\\n');`;
  const module = new URL('../dist/log-writer.js', import.meta.url).href;
  const child = spawn(process.execPath, ['--input-type=module', '-e', program, module]);
  let bytes = 0;
  for await (const chunk of child.stdout) {
    bytes += (chunk as Buffer).length;
    await sleep(20);
  }
  expect(bytes).toBeGreaterThanOrEqual(LINES * LINE_BYTES - 16 * 1024);
});
