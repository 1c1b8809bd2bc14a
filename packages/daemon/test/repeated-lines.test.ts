import type { Logger } from '@cairn/orderer';
import { expect, test } from 'vitest';
import { RepeatedLines } from '../src/repeated-lines.ts';

function recordLines() {
  const time = { nowMs: 0 };
  const lines: { level: string; fields: object; text: string }[] = [];
  const record = (level: string) => (fields: object, text: string) =>
    void lines.push({ level, fields, text });
  const target: Logger = {
    debug: record('debug'),
    info: record('info'),
    warn: record('warn'),
    error: record('error'),
  };
  const repeated = new RepeatedLines(target, { monotonicMs: () => time.nowMs });
  return { time, lines, logOf: (channel: string) => repeated.filter(channel, target) };
}

test('a line with a key is logged in full three times, and then at the debug level', () => {
  const { lines, logOf } = recordLines();
  for (let index = 0; index < 5; index++)
    logOf('orders').warn({ term: 2, repeatKey: 'ignored' }, `ignored at ${index}`);
  expect(lines).toEqual(
    ['warn', 'warn', 'warn', 'debug', 'debug'].map((level, index) => ({
      level,
      fields: { term: 2 },
      text: `ignored at ${index}`,
    })),
  );
});

test('another key, another channel and a line without a key are not repetitions', () => {
  const { lines, logOf } = recordLines();
  for (let count = 0; count < 5; count++) logOf('orders').info({ repeatKey: 'sent' }, 'sent');
  lines.length = 0;
  logOf('orders').info({ repeatKey: 'received' }, 'received');
  logOf('audit').info({ repeatKey: 'sent' }, 'sent');
  for (let count = 0; count < 4; count++) logOf('orders').info({}, 'sent');
  expect(lines.map(({ level }) => level)).toEqual(Array(6).fill('info'));
});

test('a later outage is logged in full again, and inherits no summary', () => {
  const { time, lines, logOf } = recordLines();
  for (const nowMs of [0, 90_000]) {
    time.nowMs = nowMs;
    for (let count = 0; count < 4; count++) logOf('orders').info({ repeatKey: 'sent' }, 'sent');
  }
  const outage = ['info', 'info', 'info', 'debug'];
  expect(lines.map(({ level }) => level)).toEqual([...outage, ...outage]);
});

test('an outage of 1,000 channels costs one summary a minute', () => {
  const { time, lines, logOf } = recordLines();
  const loggers = Array.from({ length: 1_000 }, (_, at) => logOf(`tenant${at}`));
  for (; time.nowMs < 200_000; time.nowMs += 5_000)
    for (const logger of loggers) logger.info({ repeatKey: 'sent' }, 'sent a pre-vote');
  const summaries = lines.filter(({ level }) => level === 'info').slice(3 * loggers.length);
  expect(summaries).toHaveLength(3);
  expect(summaries[0]).toMatchObject({
    fields: { repeatedLines: 12_001, channels: 1_000 },
    text: expect.stringContaining('tenant0: sent a pre-vote'),
  });
});
