import { describe, expect, onTestFinished, test, vi } from 'vitest';
import { commands } from '../src/commands/index.ts';
import { timeSchema } from '../src/since.ts';

const parseMs = (text: string) => timeSchema.parse(text).getTime();

describe.each(['since', 'until'])('a value of --%s that is not a time', (flag) => {
  const check = (name: string, value: string) => () =>
    commands.find((each) => each.name === name)!.check({ [flag]: value }, [flag]);

  test('is suggested as an id by follow', () => {
    expect(check('follow', 'close-q2')).toThrow(/must be a duration.*write id:close-q2,/);
  });

  test.each([
    ['history', 'close-q2'],
    ['follow', ''],
  ])('is not suggested as an id by %s, which would reject id:%s', (name, value) => {
    expect(check(name, value)).toThrow(/^(?!.*id:).*must be a duration/);
  });
});

describe('a time', () => {
  test.each([
    ['90s', 90_000],
    ['30m', 1_800_000],
    ['1h', 3_600_000],
    ['2d', 172_800_000],
  ])('%s is relative to now', (text, agoMs) => {
    const ms = parseMs(text);
    expect(Math.abs(Date.now() - agoMs - ms)).toBeLessThan(60_000);
  });

  test('can be absolute', () => {
    expect(parseMs('2026-12-24T18:00:00Z')).toBe(Date.UTC(2026, 11, 24, 18));
  });

  test.each(['Asia/Tokyo', 'America/Los_Angeles'])('without a zone is local time in %s', (zone) => {
    vi.stubEnv('TZ', zone);
    onTestFinished(() => void vi.unstubAllEnvs());
    for (const text of ['2026-12-24', '2026-12-24T00:00', '2026-12-24 00:00:00']) {
      expect(parseMs(text)).toBe(new Date(2026, 11, 24).getTime());
    }
    expect(parseMs('2026-12-24')).not.toBe(Date.UTC(2026, 11, 24));
  });

  test('is rejected if daylight saving skips or repeats it', () => {
    vi.stubEnv('TZ', 'Europe/Berlin');
    onTestFinished(() => void vi.unstubAllEnvs());
    expect(timeSchema.safeParse('2026-03-29T02:30').success).toBe(false);
    expect(timeSchema.safeParse('2026-10-25T02:30').success).toBe(false);
    expect(parseMs('2026-10-25T02:30+01:00')).toBe(Date.UTC(2026, 9, 25, 1, 30));
    expect(parseMs('2026-10-25T01:59')).toBe(Date.UTC(2026, 9, 24, 23, 59));
    expect(parseMs('2026-10-25T03:00')).toBe(Date.UTC(2026, 9, 25, 2));
  });

  test.each([
    '2026-12-24 18:00:00 +0800 CST',
    '',
    '1',
    '1w',
    'yesterday',
    '24.12.2026',
    '2026-13-40',
    '2026-02-30',
  ])('is rejected: %j', (text) => {
    expect(timeSchema.safeParse(text).success).toBe(false);
  });
});
