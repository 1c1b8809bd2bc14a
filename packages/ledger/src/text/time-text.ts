/**
 * The rules for times that users supply, shared by the library, the REST API, the CLI and the
 * console. Input that could mean more than one instant is rejected.
 */

const TIME_PATTERN =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d{1,9})?)?) ?(?:(Z|UTC|GMT)|([+-]\d\d)(?::?(\d\d))?)?)?$/i;

/** Completes the sentence "... must be" for input that `parseUrlTime` rejects. */
export const URL_TIME_RULE =
  'an RFC 3339 time with a zone, such as 2026-12-24T18:00:00Z, or a Unix time in milliseconds';

/**
 * Accepts 0 and numbers with 12 to 15 digits. A shorter number is a year, a date without hyphens or
 * a time in seconds, and a longer number is a time in microseconds or nanoseconds.
 */
export const isUnixMs = (value: number): boolean => value === 0 || (value >= 1e11 && value < 1e15);

const DAY_AND_MINUTE = '(0[1-9]|1[0-2])(0[1-9]|[12]\\d|3[01])([01]\\d|2[0-3])[0-5]\\d';
/** The digits of `date +%Y%m%d%H%M`, with or without seconds, and of `date +%y%m%d%H%M%S`. */
const COMPACT_TIME = new RegExp(
  `^(20\\d\\d${DAY_AND_MINUTE}([0-5]\\d)?|[23]\\d${DAY_AND_MINUTE}[0-5]\\d)$`,
);

/**
 * Like `isUnixMs`, for a number that a user chose. A timestamp without separators, such as
 * 20261224180000, would be a time before 1983 or in the 27th century, and select the wrong blocks.
 */
export const isPlausibleUnixMs = (value: number): boolean =>
  isUnixMs(value) && !COMPACT_TIME.test(String(value));

/** Converts a date (`2026-12-24`) and an optional time (`18:00`) to Unix milliseconds, or null. */
export type LocalTimeResolver = (date: string, time: string | undefined) => number | null;

/**
 * Parses an ISO 8601 time or a Unix time in milliseconds. Returns null if the text is invalid or
 * ambiguous. A time without a zone requires `resolveLocal`. Zone names such as CST are rejected,
 * because several zones share them.
 */
export function parseTime(text: string, resolveLocal?: LocalTimeResolver): number | null {
  if (/^(0|[1-9]\d*)$/.test(text)) return isPlausibleUnixMs(Number(text)) ? Number(text) : null;
  const [, date, time, utc, hours, minutes = '00'] = TIME_PATTERN.exec(text) ?? [];
  // Date.parse reads February 30 as March 2.
  if (date === undefined || !new Date(date).toJSON()?.startsWith(date)) return null;
  const zone = hours === undefined ? 'Z' : `${hours}:${minutes}`;
  const timeMs = Date.parse(`${date}T${time ?? '00:00'}${zone}`);
  if (Number.isNaN(timeMs)) return null;
  return utc === undefined && hours === undefined ? (resolveLocal?.(date, time) ?? null) : timeMs;
}

/**
 * Parses a time in a query string, where an unescaped plus sign arrives as a space. A zone is
 * required, because a URL must mean the same to everyone.
 */
export const parseUrlTime = (text: string): number | null =>
  parseTime(text.replace(/ (?=\d\d(:?\d\d)?$)/, '+'));
