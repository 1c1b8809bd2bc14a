/** Parses a time such as `1h` or `2026-12-24T18:00`. */
import { z } from 'zod';

const unitsMs = { s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 } as const;

/** Converts a duration ago or a date or timestamp (local time by default) to Unix milliseconds. */
export const timeSchema = z
  .string()
  .transform((text) => {
    const [, count, unit] = /^(\d{1,6})([smhd])$/.exec(text) ?? [];
    if (unit !== undefined)
      return Date.now() - Number(count) * unitsMs[unit as keyof typeof unitsMs];
    // Date.parse reads February 30 as March 2, and a date without a time as UTC.
    if (!z.iso.date().safeParse(text.slice(0, 10)).success) return Number.NaN;
    return Date.parse(text.length === 10 ? `${text}T00:00` : text);
  })
  .refine(
    Number.isFinite,
    'must be a duration such as 30m, 1h or 2d, or a valid date or time such as 2026-12-24T18:00',
  );
