/**
 * Checks the order of system calls and the handling of their errors. Without strace, these tests
 * are skipped with a warning.
 */

import { readFileSync } from 'node:fs';
import { fatal } from '@cairn/test/support/fatal';
import { temporaryFolder } from '@cairn/test/support/folder';
import { canTrace } from '@cairn/test/support/sync-trace';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { openLmdbDisk } from '../src/index.ts';
import { bundleChild, type ChildEnd, startChild } from './support/children.ts';
import { firstWrong, openStore } from './support/fixture.ts';

if (!canTrace)
  process.stderr.write(
    'SKIPPED: strace is missing or may not trace; durability is not proved here.\n',
  );

const directory = temporaryFolder(afterAll);
let writer = '';

beforeAll(async () => {
  writer = await bundleChild('writer', directory);
});

/** A real sync can exceed a short write timeout, which would hide the injected error. */
const chooseWriteTimeout = (code: string, shortMs: number): string =>
  `${code.endsWith('WRITE_STALLED') ? shortMs : 30_000}`;

const traced = (data: string, parameters: readonly string[], strace: readonly string[]) =>
  startChild(['strace', '-f', '-qq', ...strace, process.execPath, writer, data, ...parameters])
    .ended;

describe.skipIf(!canTrace)('the order of system calls', () => {
  test('pages are synced, then the header is written synchronously, then done is called', async () => {
    const trace = `${directory}/trace`;
    const calls = 'trace=openat,pwrite64,pwritev,writev,write,fdatasync,fsync,ftruncate';
    const { code } = await traced(
      `${directory}/order`,
      ['12', '2'],
      ['-y', '-e', calls, '-o', trace],
    );
    expect(code).toBe(0);
    expect(orderOf(readFileSync(trace, 'utf8'))).toEqual({ reported: 12, problems: [] });
  });

  test('the directory entries of the new file and every new parent directory are synced', async () => {
    const trace = `${directory}/names`;
    const data = `${directory}/new/deeper`;
    await traced(data, ['1', '1'], ['-y', '-e', 'trace=fsync', '-o', trace]);
    const synced = [...readFileSync(trace, 'utf8').matchAll(/fsync\(\d+<([^>]+)>\) += 0/g)];
    const names = synced.map(([, name]) => name);
    expect(names).toEqual(expect.arrayContaining([data, `${directory}/new`, directory]));
  });
});

describe.skipIf(!canTrace)('a failing disk', () => {
  test.each([
    ['a failed sync', 'fdatasync:error=EIO:when=4', 'fatal WRITE_FAILED', /Input\/output error/],
    ['a full disk', 'pwrite64:error=ENOSPC:when=9+', 'fatal WRITE_FAILED', /No space left/],
    ['a failed header', 'pwrite64:error=EIO:when=8+', 'fatal WRITE_FAILED', /Input\/output error/],
    ['a stalled sync', 'fdatasync:delay_enter=2000000:when=4', 'fatal WRITE_STALLED', /400 ms/],
  ])(
    '%s is fatal, is reported once, and nothing is acknowledged afterwards',
    async (name, fault, told, why) => {
      const data = `${directory}/${name.replaceAll(' ', '-')}`;
      const end = await traced(
        data,
        ['1000', '3', chooseWriteTimeout(told, 400)],
        ['-e', `inject=${fault}`, '-o', '/dev/null'],
      );
      expect(end.code).toBe(3);
      const lines = end.output.trim().split('\n');
      expect(lines.filter((line) => line.startsWith('fatal'))).toHaveLength(1);
      expect(lines.at(-1)).toMatch(new RegExp(`^${told}`));
      expect(lines.at(-1)).toMatch(why);
      await expectAcknowledged(data, end);
    },
  );
});

describe.skipIf(!canTrace)('with a write-ahead log', () => {
  test.each([
    ['a failed append', 'data.wal', 'pwrite64:error=EIO:when=4', 'WRITE_FAILED'],
    ['a stalled append', 'data.wal', 'pwrite64:delay_enter=6000000:when=4', 'WRITE_STALLED'],
    ['a full disk during a transfer', 'data.mdb', 'fdatasync:error=ENOSPC:when=4', 'WRITE_FAILED'],
  ])('%s is fatal, and loses nothing', async (name, file, fault, code) => {
    const data = `${directory}/${name.replaceAll(' ', '-')}`;
    const strace = [
      'strace',
      '-f',
      '-qq',
      '-o',
      '/dev/null',
      '-P',
      `${data}/${file}`,
      '-e',
      `inject=${fault}`,
    ];
    const program = [
      process.execPath,
      await bundleChild('logged-writer', directory),
      data,
      '1000',
      'stop',
      `${1024 * 1024}`,
      chooseWriteTimeout(code, 3_000),
    ];
    // strace counts the calls of each thread separately.
    const end = await startChild([...strace, ...program], {
      UV_THREADPOOL_SIZE: '1',
      UV_USE_IO_URING: '0',
    }).ended;
    expect(end.output).toMatch(new RegExp(`^done 3$[^f]*^fatal ${code} .*\\n(?!.)`, 'm'));
    await expectAcknowledged(data, end);
  });
});

async function expectAcknowledged(data: string, { output }: ChildEnd): Promise<void> {
  const acknowledged = [...output.matchAll(/^done (\d+)$/gm)].length;
  const disk = await openLmdbDisk({ directory: data, mapBytes: 2 ** 34, fatal });
  const channel = await openStore(disk);
  const { newestNumber } = channel.load();
  expect(newestNumber).toBeGreaterThanOrEqual(acknowledged);
  expect(firstWrong(channel, newestNumber + 1)).toBeNull();
  await disk.close();
}

/**
 * Follows the data file through a trace. Syncs and header writes count when they end, page writes
 * when they start.
 */
function orderOf(trace: string): { reported: number; problems: string[] } {
  const synchronous = new Set<string>();
  const problems: string[] = [];
  let state: 'pages' | 'synced' | 'header' | 'reported' = 'reported';
  let reported = 0;
  for (const line of joined(trace)) {
    const opened = /openat\(.*data\.mdb".*O_DSYNC.* = (\d+)</.exec(line);
    if (opened !== null) synchronous.add(opened[1]!);
    const [, call, descriptor] = /(\w+)\((\d+)</.exec(line) ?? [];
    if (/"done \d+/.test(line)) {
      if (state !== 'header' && state !== 'reported') problems.push(`done after ${state}`);
      reported += 1;
      state = 'reported';
    } else if (line.includes('data.mdb>') && call !== 'ftruncate' && opened === null) {
      if (call === 'fdatasync') state = 'synced';
      else if (!synchronous.has(descriptor!)) state = 'pages';
      else if (state === 'synced') state = 'header';
      else problems.push(`header after ${state}`);
    }
  }
  return { reported, problems };
}

/**
 * Joins the halves of calls that other threads interrupted, and places each call at the line where
 * it ended.
 */
function joined(trace: string): string[] {
  const begun = new Map<string, string>();
  const lines: string[] = [];
  for (const line of trace.split('\n')) {
    const [thread = ''] = line.split(' ', 1);
    if (line.includes('<unfinished ...>')) {
      begun.set(thread, line.replace(/ *<unfinished \.\.\.>/, ''));
      if (!/fdatasync|pwrite64/.test(line)) lines.push(line);
    } else if (line.includes('resumed>')) {
      const start = begun.get(thread) ?? '';
      if (/fdatasync|pwrite64/.test(start)) lines.push(start + line.replace(/.*resumed>/, ''));
    } else {
      lines.push(line);
    }
  }
  return lines;
}
