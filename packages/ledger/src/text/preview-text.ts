/** Helpers that shorten a payload for display without changing its apparent meaning. */

const separatorSymbols: Readonly<Record<string, string>> = { '\t': '⇥', '\n': '↵', '\r': '⇤' };

/**
 * Puts text on one line by replacing separators with visible symbols. If they were replaced with
 * spaces, an empty column in a table would be invisible.
 */
export const showSeparators = (text: string): string =>
  text.replaceAll(/[\t\n\r]/g, (separator) => separatorSymbols[separator]!);

/** Includes the sign, the exponent, and decimal and thousands separators. */
const NUMBER = /[-+−]?\p{Nd}(?:[.,'’_]?\p{Nd}|\s\d{3}|[eE][-+]?\d)*/gu;

/** How many characters past the truncation point are needed to tell whether it splits a number. */
export const LOOKAHEAD_CHARACTERS = 4;

/**
 * Marks the omission with `…`. Never cuts inside a number, because the result would read as a
 * different amount.
 */
export function abbreviate(text: string, charactersMax: number): string {
  const end = [...text.slice(0, 2 * charactersMax)].slice(0, charactersMax).join('').length;
  if (end === text.length) return text;
  const numbers = [...text.slice(0, end + LOOKAHEAD_CHARACTERS).matchAll(NUMBER)];
  const cut = numbers.find(({ index, 0: number }) => index < end && end < index + number.length);
  return `${text.slice(0, cut?.index ?? end)} …`;
}
