/** Quotes records in messages. */

const EXCERPT_LENGTH = 100;

/** Returns part of a record on one line. Invisible characters are escaped. */
export function excerptOf(record: Buffer, start = 0): string {
  const text = record.toString('utf8');
  const end = start + EXCERPT_LENGTH;
  const part = text
    .slice(start, end)
    .replace(/(?! )[\p{C}\p{Z}]/gu, (sign) => `\\u{${sign.codePointAt(0)!.toString(16)}}`);
  return `${start > 0 ? '...' : ''}${part}${end < text.length ? '...' : ''}`;
}

const WORD = /[^\t,;":{}[\]]+/g;

/** Returns an excerpt of `record` that shows its first value that is missing from `other`. */
function excerptOfDifference(record: Buffer, other: Buffer): string {
  const words = new Set(`${other}`.match(WORD));
  const found = [...`${record}`.matchAll(WORD)].find(([word]) => !words.has(word));
  const end = found === undefined ? 0 : found.index + found[0].length;
  return excerptOf(record, end <= EXCERPT_LENGTH ? 0 : end - EXCERPT_LENGTH / 2);
}

export const bothSpellings = (record: Buffer, earlier: Buffer): string =>
  `<${excerptOfDifference(record, earlier)}>, but the ledger has <${excerptOfDifference(earlier, record)}>`;
