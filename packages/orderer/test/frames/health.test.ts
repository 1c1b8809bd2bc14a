import { assessHealth } from '@cairn/transport';
import { expect, test } from 'vitest';
import {
  decodeHealth,
  encodeHealth,
  envelopeBytes,
  type Frame,
  type HealthFrame,
  openFrame,
} from '../../src/frames/index.ts';

const reports = Array.from({ length: 40 }, (_, at) => ({
  channelId: new Uint8Array(32).fill(at),
  term: at + 1,
  health: assessHealth({
    leader: 'a',
    voterSets: [[{ name: 'a', isUp: at < 30 }]],
    learners: [],
    problems: [],
  }),
}));
const encode = (count: number, bytesMax: number) =>
  encodeHealth(
    5,
    reports.slice(0, count).map((it) => ({ ...it, json: JSON.stringify(it.health) })),
    bytesMax,
  );
const decode = (bytes: Uint8Array) => decodeHealth(openFrame(bytes) as Frame);

test('a summary is split into frames that fit, and only the first replaces the previous summary', () => {
  const frames = encode(40, 900);
  const decoded = frames.map(decode) as HealthFrame[];
  expect(Math.max(...frames.map(({ length }) => length))).toBeLessThanOrEqual(900);
  expect(decoded.map(({ continues }) => continues)).toEqual([false, true, true]);
  expect(decoded.flatMap((frame) => frame.reports)).toEqual(reports);
});

test('an empty summary is one frame', () => {
  expect(encode(0, 900).map(decode)).toEqual([{ continues: false, reports: [] }]);
});

test('a truncated or corrupted group is rejected', () => {
  const frame = encode(2, 900)[0]!;
  for (let length = envelopeBytes + 2; length < frame.length; length++) {
    expect(decode(frame.subarray(0, length))).toBe('truncated');
  }
  expect(decode(frame.with(envelopeBytes + 5, 0xff))).toBe('badField');
});
