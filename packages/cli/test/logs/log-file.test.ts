import { appendFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryFolder } from '@cairn/test/support/folder';
import { expect, test } from 'vitest';
import { LogFile } from '../../src/logs/log-file.ts';
import { mergeLogs, prettyLine } from '../../src/logs/log-line.ts';
import { withoutColor } from '../../src/terminal/terminal.ts';

test('tail also reads the previous log file, and follow continues across a rotation', () => {
  const path = join(temporaryFolder(), 'orderer1.log');
  const log = new LogFile(path);
  expect(log.last(10)).toEqual([]);
  writeFileSync(`${path}.1`, 'a\nb\nc\n');
  writeFileSync(path, 'd\ne\nhalf');
  expect(log.last(4)).toEqual(['b', 'c', 'd', 'e']);
  expect(log.next()).toEqual([]);
  appendFileSync(path, ' a line\nf\n');
  expect(log.next()).toEqual(['half a line', 'f']);
  appendFileSync(path, 'last\n');
  renameSync(path, `${path}.1`);
  expect(log.next()).toEqual(['last']);
  writeFileSync(path, 'first\n');
  expect(log.next()).toEqual(['first']);
  log.close();
});

test('long lines and many lines are found across chunk boundaries', () => {
  const path = join(temporaryFolder(), 'orderer1.log');
  const lines = Array.from({ length: 300 }, (_, i) => `${i} ${'é'.repeat((i * 37) % 2_000)}`);
  writeFileSync(path, lines.map((line) => `${line}\n`).join(''));
  for (const count of [0, 1, 150, 300, 1_000]) {
    const log = new LogFile(path);
    expect(log.last(count)).toEqual(count === 0 ? [] : lines.slice(-count));
    expect(log.next()).toEqual([]);
    log.close();
  }
});

test('logs are merged by time, and a line without a timestamp stays after the line that preceded it', () => {
  const at = (time: number, msg: string) => JSON.stringify({ level: 30, time, msg });
  expect(mergeLogs([[at(1, 'a'), '  at stack', at(5, 'b')], [at(3, 'c')]])).toEqual([
    ...[at(1, 'a'), '  at stack', at(3, 'c'), at(5, 'b')],
  ]);
});

test('the human-readable format shows time, severity, orderer, channel and message', () => {
  const record = { level: 40, time: 0, node: 'orderer1', channel: 'audit', term: 2, msg: 'hello' };
  expect(withoutColor(prettyLine(JSON.stringify(record)))).toBe(
    '1970-01-01T00:00:00.000Z warn  orderer1 audit hello term=2',
  );
  for (const other of ['[INF] Starting nats-server', '{"time":', '{"time":99999999999999999}']) {
    expect(prettyLine(other)).toBe(other);
  }
});
