import {
  closeSync,
  existsSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';
import { readCompleteLines } from '@cairn/test/support/complete-lines';
import { temporaryFolder } from '@cairn/test/support/folder';
import { isCollected } from '@cairn/test/support/garbage';
import { until } from '@cairn/test/support/until';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { createLog } from '../src/log.ts';
import { openLogFile } from '../src/log-file.ts';

let folder = '';
beforeEach(() => {
  folder = temporaryFolder();
});

describe('a log', () => {
  const file = () => join(folder, 'deep', 'orderer1.log');
  const create = () => createLog({ name: 'orderer1', log: { level: 'info', file: file() } });
  /** Another thread writes the file, so a poll can find part of a line. */
  const linesSoFar = (path = file()) =>
    existsSync(path) ? readCompleteLines(path).map((line) => JSON.parse(line)) : [];
  /** Reads a file after its last write. */
  const linesIn = (path: string) => {
    const texts = readFileSync(path, 'utf8').split('\n');
    expect(texts.pop(), 'the text after the last line feed').toBe('');
    return texts.map((line) => JSON.parse(line));
  };
  const lines = () => linesIn(file());

  test('includes the node and channel, and has written every line after a flush', async () => {
    const log = create();
    log.channelLog(null).info({}, 'of the process');
    for (let line = 0; line < 1000; line++)
      log.channelLog('mychannel').info({ term: 7 }, `${line}`);
    log.flush();
    await until('the lines are written', () => linesSoFar().length === 1001);
    // A write in progress may finish after the flush, so its lines may come last.
    expect(lines()).toContainEqual(
      expect.objectContaining({ node: 'orderer1', msg: 'of the process' }),
    );
    const ofChannel = { node: 'orderer1', channel: 'mychannel', term: 7 };
    const texts = new Set(lines().map(({ msg }) => msg));
    expect(texts.size).toBe(1001);
    expect(lines().filter(({ channel }) => channel !== undefined)).toEqual(
      Array.from({ length: 1000 }, () => expect.objectContaining(ofChannel)),
    );
  });

  test('does not rotate a stream such as /dev/stdout', async () => {
    const [stdout, redirected] = [join(folder, 'stdout'), join(folder, 'job.log')];
    const descriptor = openSync(redirected, 'a');
    symlinkSync(`/dev/fd/${descriptor}`, stdout);
    const log = openLogFile(stdout, 1);
    for (const count of [1, 2, 3]) {
      log.write('{}\n');
      log.flush();
      await until('the lines are written', () => linesSoFar(redirected).length === count);
      expect(linesIn(redirected)).toHaveLength(count);
    }
    closeSync(descriptor);
    expect(readdirSync(folder).sort()).toEqual(['job.log', 'stdout']);
  });

  test('can be flushed right after it is created, before anything is written', () => {
    create().flush();
    expect(lines()).toEqual([]);
  });

  test('flushes at every warning, because the process could be killed', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout'] });
    try {
      const log = create();
      log.channelLog(null).info({}, 'before');
      log.channelLog(null).warn({}, 'a warning');
      const deadlineMs = performance.now() + 15_000;
      while (linesSoFar().length < 2 && performance.now() < deadlineMs) {
        await new Promise((resolve) => setImmediate(resolve));
      }
      expect(lines().map(({ msg }) => msg)).toEqual(['before', 'a warning']);
    } finally {
      vi.useRealTimers();
    }
  });

  test('does not keep the logger of a removed channel', async () => {
    const log = create();
    expect(await isCollected(new WeakRef(log.channelLog('mychannel')))).toBe(true);
    log.flush();
  });

  test('changes its level at run time, including for existing channel loggers', async () => {
    const log = create();
    const channel = log.channelLog('mychannel');
    channel.debug({}, 'too quiet');
    log.level = 'debug';
    channel.debug({}, 'heard');
    log.level = 'error';
    channel.info({}, 'too quiet again');
    log.flush();
    await until('the lines are written', () => linesSoFar().length === 1);
    expect(lines()[0]).toMatchObject({ msg: 'heard' });
  });

  test('continues in a new file after its file was moved, and loses nothing', async () => {
    const log = create();
    const write = (from: number) => {
      for (let line = from; line < from + 1000; line++) log.channelLog(null).info({}, `${line}`);
    };
    write(0);
    renameSync(file(), `${file()}.old`);
    log.reopen();
    write(1000);
    const old = `${file()}.old`;
    await until(
      'the lines are written',
      () => linesSoFar(old).length + linesSoFar().length === 2001,
    );
    expect(linesIn(old).map(({ msg }) => Number(msg))).toEqual(
      Array.from({ length: 1000 }, (_, i) => i),
    );
    expect(lines()[0]).toMatchObject({ msg: 'Log file reopened' });
  });

  test('does not throw if a new file cannot be opened', async () => {
    const log = create();
    rmSync(join(folder, 'deep'), { recursive: true });
    writeFileSync(join(folder, 'deep'), 'in the way');
    expect(() => {
      log.reopen();
      log.channelLog(null).info({}, 'still no exception');
      log.flush();
    }).not.toThrow();
  });

  test('is rotated at its size limit, so that two files hold the latest lines', async () => {
    const limits = { level: 'info', file: file(), fileBytesMax: 65_536 } as const;
    const log = createLog({ name: 'orderer1', log: limits });
    const kept = (read: typeof linesIn) =>
      [...read(`${file()}.1`), ...read(file())].map(({ msg }) => Number(msg));
    for (let line = 0; line < 3000; line++) {
      log.channelLog(null).warn({}, `${line}`);
      // Lines that are still pending at a rotation go to the old file, so keep their number small.
      if (line % 200 === 199)
        await until('the lines are written', () => kept(linesSoFar).at(-1) === line);
    }
    const numbers = kept(linesIn);
    expect(numbers).toEqual(numbers.map((_, i) => numbers[0]! + i));
    expect(numbers.length).toBeGreaterThan(500);
    expect(readdirSync(join(folder, 'deep'))).toEqual(['orderer1.log', 'orderer1.log.1']);
    expect(statSync(`${file()}.1`).size).toBeLessThan(2 * 65_536);
  });

  test('that cannot be opened causes a short error with advice', () => {
    const log = { level: 'info', file: '/dev/null/orderer.log' } as const;
    expect(() => createLog({ name: 'orderer1', log })).toThrow(/log.file/);
  });
});
