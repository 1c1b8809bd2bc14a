import { execFileSync } from 'node:child_process';
import {
  closeSync,
  constants,
  existsSync,
  openSync,
  readFileSync,
  readSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { until } from '@cairn/test/support/until';
import { expect, test, vi } from 'vitest';
import { AccessLogFile } from '../../src/access/access-log-file.ts';

const makeLog = () => ({ debug: vi.fn(), info: vi.fn(), error: vi.fn() });

test('a rotation and a shutdown lose no line', async () => {
  const path = join(temporaryFolder(), 'logs', 'access.log');
  const file = new AccessLogFile(path, makeLog());
  file.append('one');
  await until('the line is written', () => readFileSync(path, 'utf8') !== '');
  renameSync(path, `${path}.1`);
  file.append('two');
  file.reopen();
  file.append('three');
  await file.close();
  expect(readFileSync(`${path}.1`, 'utf8')).toBe('one\n');
  expect(readFileSync(path, 'utf8')).toBe('two\nthree\n');
});

test.skipIf(!existsSync('/dev/full'))('a full disk drops lines, and is reported once', async () => {
  const log = makeLog();
  const file = new AccessLogFile('/dev/full', log);
  file.append('one');
  await until('the line is dropped', () => file.droppedLines === 1);
  file.append('two');
  file.append('three');
  await file.close();
  expect(file.droppedLines).toBe(3);
  expect(log.error).toHaveBeenCalledExactlyOnceWith(
    expect.anything(),
    expect.stringMatching(/ENOSPC/),
  );
});

test('a pipe without a reader, or with a stalled one, blocks nothing', async () => {
  const path = join(temporaryFolder(), 'pipe');
  execFileSync('mkfifo', [path]);
  expect(() => new AccessLogFile(path, makeLog())).toThrow(/Cannot open the access log/);
  const reader = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const file = new AccessLogFile(path, makeLog());
  for (let count = 0; count < 10_000; count++) file.append('x'.repeat(1_023));
  expect(file.droppedLines).toBeGreaterThan(1_000);
  const start = Buffer.alloc(1_024);
  await until('the pipe has a line', async () => {
    try {
      return readSync(reader, start) === start.length;
    } catch {
      return false;
    }
  });
  expect(`${start}`).toBe(`${'x'.repeat(1_023)}\n`);
  closeSync(reader);
  await until('the rest is dropped', () => file.droppedLines > 8_000);
  await file.close();
});

test('a deleted log is created again, and lines count as dropped while that fails', async () => {
  const path = join(temporaryFolder(), 'logs', 'access.log');
  const file = new AccessLogFile(path, makeLog());
  rmSync(dirname(path), { recursive: true });
  writeFileSync(dirname(path), '');
  file.append('one');
  await until('the line is dropped', () => file.droppedLines === 1);
  rmSync(dirname(path));
  file.append('two');
  await file.close();
  expect(readFileSync(path, 'utf8')).toBe('two\n');
});

test.each([
  ['-', 'stdout'],
  ['/dev/stdout', 'stdout'],
  ['/dev/stderr', 'stderr'],
] as const)('%s uses the inherited descriptor of %s, and leaves it open', async (name, stream) => {
  const path = join(temporaryFolder(), 'inherited');
  const fd = openSync(path, 'w');
  const inherited = vi.spyOn(process, stream, 'get').mockReturnValue({ fd } as never);
  const file = new AccessLogFile(name, makeLog());
  file.reopen();
  inherited.mockRestore();
  file.append('one');
  await file.close();
  closeSync(fd);
  expect(readFileSync(path, 'utf8')).toBe('one\n');
});
