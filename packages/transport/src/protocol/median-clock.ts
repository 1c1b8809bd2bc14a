/** The median of clocks that may be wrong or unknown. */

/** Clocks and block timestamps that are off by more than this are reported. */
export const CLOCK_SKEW_MS_MAX = 10_000;

/** Returns the lower median. An unknown clock (null) counts as the earliest time. */
export function medianClock(clocksMs: readonly (number | null)[]): number | null {
  const sorted = clocksMs.map((clockMs) => clockMs ?? Number.NEGATIVE_INFINITY);
  sorted.sort((left, right) => left - right);
  const median = sorted[Math.floor((sorted.length - 1) / 2)];
  return median === undefined || median === Number.NEGATIVE_INFINITY ? null : median;
}

/** Formats a duration, for example as `400 days`, `3 hours` or `11.0 s`. */
export function formatDuration(ms: number): string {
  const seconds = Math.abs(ms) / 1_000;
  if (seconds < 120) return `${seconds.toFixed(1)} s`;
  const units = [
    ['days', 86_400],
    ['hours', 3_600],
    ['minutes', 60],
  ] as const;
  const [name, size] = units.find(([, length]) => seconds >= 2 * length)!;
  return `${Math.round(seconds / size)} ${name}`;
}

/** Like `formatDuration`, but rounds up to whole seconds. */
export const formatEstimate = (ms: number): string =>
  ms < 120_000 ? `${Math.ceil(ms / 1_000)} s` : formatDuration(ms);
