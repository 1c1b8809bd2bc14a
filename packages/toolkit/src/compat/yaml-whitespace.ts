/**
 * Repairs the whitespace that editors and web pages put into YAML. Text without Unicode spaces or
 * tabs in its indentation is returned unchanged.
 */
import { parseDocument } from 'yaml';

/** Unicode spaces that YAML does not treat as whitespace. They often come from pasted text. */
const otherSpaces = /[\u00a0\u2000-\u200b\u202f\u205f\u3000]/g;
/**
 * Matches separating whitespace: at either end of a line, or after a colon, comma, bracket or dash.
 */
const separators =
  /(^|[:,[{-])[ \t\u00a0\u2000-\u200b\u202f\u205f\u3000]+|[ \t\u00a0\u2000-\u200b\u202f\u205f\u3000]+$/gm;

/** Replaces Unicode spaces between values with ASCII spaces. Spaces within a value are kept. */
export const withPlainSpaces = (text: string): string =>
  text.replace(separators, (spaces) => spaces.replace(otherSpaces, ' '));

const TAB_WIDTHS = [2, 4, 8, 1, 3];

/**
 * Expands tabs in indentation, which YAML forbids, provided that every common tab width that yields
 * valid YAML yields the same document.
 */
export function withPlainIndents(text: string): string {
  if (!/^ *\t/m.test(text) || parseDocument(text).errors.length === 0) return text;
  const readings = TAB_WIDTHS.map((width) =>
    text.replace(/^[ \t]+/gm, (indent) => indent.replaceAll('\t', ' '.repeat(width))),
  ).filter((each) => parseDocument(each).errors.length === 0);
  const meanings = new Set(readings.map((each) => JSON.stringify(parseDocument(each))));
  return meanings.size === 1 ? readings[0]! : text;
}
