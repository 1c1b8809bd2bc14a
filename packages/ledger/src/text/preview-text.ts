/** Helpers that display and shorten a payload without changing its apparent meaning. */
import { utf8Decode } from '../encoding/bytes.ts';

/** Control and format characters, other than tabs and line breaks. */
const HIDDEN_CHARACTER = /(?![\t\n\r])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export const showCodePoint = (character: string): string =>
  `⟨U+${character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')}⟩`;

/**
 * Decodes a payload for display. Invisible characters become code points, because they could control
 * a terminal, or change the order or meaning of the visible text.
 *
 * Returns null for binary data: invalid UTF-8, or nothing but control characters. With a broader
 * rule, control characters in one field could hide a whole event from a search.
 */
export function readableText(payload: Uint8Array): string | null {
  const text = utf8Decode(payload);
  if (text === null) return null;
  const shown = text.replace(HIDDEN_CHARACTER, showCodePoint);
  return shown === text || /\P{Cc}/u.test(text) ? shown : null;
}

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
