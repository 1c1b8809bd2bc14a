/**
 * Decides whether a record is the same as a transaction in the ledger.
 *
 * The comparison ignores only differences that cannot change a value. The lossy normalization in
 * `cells.ts` never proves that two records are the same: it only finds candidates to show to the
 * user.
 */
import {
  DATE,
  decimalMarksOf,
  isJson,
  normalizeDate,
  normalizeRecord,
  rawCellsOf,
  separatorIn,
  unquote,
  withDayFirst,
} from './cells.ts';
import { parseTagged } from './json-records.ts';

const VALID_DATE = /^(?:19|20)\d\d-(?:0[1-9]|1[0-2])-(?:0[1-9]|[12]\d|3[01])/;
const MONTHS = 12;

/** Normalizes a date. An ambiguous date equals only dates that are written in the same style. */
function canonicalCell(cell: string): string | string[] {
  const [, first, mark, second] = DATE.exec(cell) ?? [];
  if (mark === undefined || !VALID_DATE.test(normalizeDate(cell))) return cell;
  const [a, b] = [Number(first), Number(second)];
  const isAmbiguous = mark !== '.' && a <= MONTHS && b <= MONTHS && a !== b;
  return isAmbiguous ? [mark, normalizeDate(cell)] : normalizeDate(cell);
}

const withSortedKeys = (_: string, value: unknown): unknown =>
  typeof value !== 'object' || value === null || Array.isArray(value)
    ? value
    : Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));

/** Returns null if the text is not JSON, or is nested too deeply to compare. */
function canonicalJson(text: string): string | null {
  try {
    return isJson(text) ? JSON.stringify(parseTagged(text), withSortedKeys) : null;
  } catch {
    return null;
  }
}

/**
 * Returns the exact values of a record, independent of its format. The format consists of the
 * encoding, line ending, separators, quoting and unambiguous date formats, and in JSON the
 * whitespace, escapes and key order. With `isVerbatim`, text is not split into cells. Stored
 * `exact-` ids depend on the result, so it must never change.
 */
export function exactValuesOf(record: Uint8Array, isVerbatim: boolean): string {
  const text = Buffer.from(record)
    .toString('utf8')
    .replace(/^\ufeff/, '')
    .trimEnd();
  const json = canonicalJson(text);
  if (json !== null) return `json ${json}`;
  if (isVerbatim) return JSON.stringify([text]);
  const cells = rawCellsOf(text.normalize('NFC'), separatorIn([text])).map(unquote);
  // Spreadsheets pad short rows with empty cells.
  while (cells.at(-1) === '') cells.pop();
  return JSON.stringify(cells.map(canonicalCell));
}

/** Returns the sorted keys and strings of a JSON record, or an empty array for any other record. */
function stringsOf(record: Uint8Array): string[] {
  const strings = canonicalJson(Buffer.from(record).toString('utf8'))?.match(/"(?:[^"\\]|\\.)*"/g);
  return (strings ?? []).filter((each) => each.startsWith('"s')).sort();
}

/**
 * Returns whether two records with different exact values may be two spellings of the same data,
 * such as 1.10 and 1.1, or 03/11/2026 and 2026-11-03. Only the user can decide such a case.
 */
export function isSimilar(record: Buffer, earlier: Buffer): boolean {
  const readings = [record, withDayFirst(record)].map(normalizeRecord);
  if (!readings.includes(normalizeRecord(earlier))) return false;
  // Records with different decimal marks are different records, because no application turns
  // 1300.00 into 1300,00 while leaving the other cells unchanged.
  const marks = [record, earlier].map(decimalMarksOf);
  if (marks.every(({ length }) => length === 1) && marks[0] !== marks[1]) return false;
  // JSON strings must match exactly. The exception is records with different string counts, which
  // occur when an application has put a number in quotes.
  const [strings, others] = [stringsOf(record), stringsOf(earlier)];
  return strings.length !== others.length || strings.every((each, at) => each === others[at]);
}
