import { expect, test } from 'vitest';
import { parseTime, parseUrlTime } from '../../src/text/time-text.ts';

const EVENING_MS = Date.UTC(2026, 11, 24, 18);

test.each([
  '2026-12-24T18:00:00Z',
  '2026-12-24t18:00:00.000z',
  '2026-12-24T18:00:00.000999999Z',
  '2026-12-24T18:00Z',
  '2026-12-24 18:00:00 UTC',
  '2026-12-24T23:30:00+05:30',
  '2026-12-25 02:00:00 +0800',
  '2026-12-24 13:00:00-05',
  '2026-12-24T24:00+06:00',
  String(EVENING_MS),
])('%s has the same meaning in every interface', (text) => {
  expect(parseTime(text, () => 1)).toBe(EVENING_MS);
  expect(parseUrlTime(text)).toBe(EVENING_MS);
});

test.each([
  ...['', ' ', '-1', '00', '2026', '20261224', '1766530800', '1766530800000000', '1.7e12'],
  ...['2026-02-30T00:00Z', '2026-13-01', '2026-12-24T25:00Z', '2026-12-24T18:00+25:00'],
  ...['2026-12-24 18:00:00 CST', '2026-12-24 18:00:00 +0800 CST', '2026-12-24T18:00 (Tokyo)'],
  ...['12/01/2026', 'Dec 24 2026', '2026-12-24Z'],
])('%j is rejected in every interface', (text) => {
  expect(parseTime(text, () => 1)).toBeNull();
  expect(parseUrlTime(text)).toBeNull();
});

test('0 is the beginning of time', () => expect(parseTime('0')).toBe(0));

test.each(['2026-12-24', '2026-12-24T18:00', '2026-12-24 18:00'])(
  '%s requires a local time zone',
  (text) => {
    expect(parseTime(text, () => 1)).toBe(1);
    expect(parseUrlTime(text)).toBeNull();
  },
);

test('a space before an offset is read as a plus sign only in a URL', () => {
  expect(parseUrlTime('2026-12-25T03:00:00 09:00')).toBe(EVENING_MS);
  expect(parseTime('2026-12-25T03:00:00 09:00', () => 1)).toBeNull();
});
