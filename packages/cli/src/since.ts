/** Parses a duration such as `1h`, or a time such as `2026-12-24T18:00`. */
import { parseTime } from '@cairn/ledger';
import { z } from 'zod';

const unitsMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Returns NaN unless the text is a duration. */
function parseDurationMs(text: string): number {
  const [, count, unit] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
  return Number(count) * unitsMs[unit as keyof typeof unitsMs];
}

export const durationMsSchema = z
  .string()
  .transform(parseDurationMs)
  .refine(Number.isFinite, 'must be a duration such as 30m, 12h or 90d');

/** Returns null for a local time that a daylight saving change skips or repeats. */
function resolveLocalTime(date: string, time: string | undefined): number | null {
  if (time === undefined) return Date.parse(`${date}T00:00`);
  const asUtcMs = Date.parse(`${date}T${time}Z`);
  const offsetMsAt = (atMs: number) => new Date(atMs).getTimezoneOffset() * unitsMs.m;
  const offsetsMs = new Set([offsetMsAt(asUtcMs - unitsMs.d), offsetMsAt(asUtcMs + unitsMs.d)]);
  const valid = [...offsetsMs].filter((offsetMs) => offsetMsAt(asUtcMs + offsetMs) === offsetMs);
  return valid.length === 1 ? asUtcMs + valid[0]! : null;
}

/**
 * Converts a relative time (`1h` means an hour ago), a date or a timestamp to a `Date`. The default
 * time zone is the local one.
 */
export const timeSchema = z
  .string()
  .transform((text) => {
    const agoMs = parseDurationMs(text);
    return Number.isNaN(agoMs)
      ? (parseTime(text, resolveLocalTime) ?? Number.NaN)
      : Date.now() - agoMs;
  })
  .refine(
    Number.isFinite,
    'must be a duration such as 30m or 2d, or a valid date or time such as 2026-12-24T18:00. Use an offset such as +08:00 instead of a zone name, and for a local time that daylight saving skips or repeats',
  )
  .transform((timeMs) => new Date(timeMs));
