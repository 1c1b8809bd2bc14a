/** Formats numbers and lists for messages. */

const wholeNumber = new Intl.NumberFormat('en-US', { maximumFractionDigits: 0 });

/** Formats 1234567 as `1,234,567`. */
export const formatNumber = (value: number): string => wholeNumber.format(value);

/** Formats a count with its noun: `1 block`, `2 blocks`. */
export const formatCount = (count: number, noun: string): string =>
  `${formatNumber(count)} ${noun}${count === 1 ? '' : 's'}`;

/** Formats a range with its noun: `block 7`, `blocks 7 to 9`. */
export const formatRange = (noun: string, first: number, last: number): string =>
  first === last ? `${noun} ${first}` : `${noun}s ${first} to ${last}`;

/** Lists the first `shownMax` items and counts the rest: `a, b and 3 more`. */
export function formatList(items: readonly unknown[], shownMax: number): string {
  const shown = items.slice(0, shownMax).join(', ');
  return items.length > shownMax ? `${shown} and ${items.length - shownMax} more` : shown;
}

/** Formats 1073741824 as `1.0 GiB`. */
export function formatBytes(bytes: number): string {
  const units = ['bytes', 'KiB', 'MiB', 'GiB', 'TiB'] as const;
  const power = Math.min(units.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  const value = bytes / 1024 ** power;
  return `${power === 0 ? value : value.toFixed(1)} ${units[power]}`;
}
