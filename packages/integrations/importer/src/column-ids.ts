/**
 * Takes transaction ids from a table column or a JSON property, such as a payment number.
 *
 * Two records with the same id would be merged into one transaction or rejected midway through the
 * import, so all ids are checked before the first record is sent.
 */

import { transactionIdOf } from '@cairn/client';
import { trimmed } from '@cairn/platform';
import { formatCount, type Line, usageError } from '@cairn/toolkit';
import { cellsOf, isJson, type Separator, separatorIn } from './cells.ts';
import { InputError } from './input-error.ts';
import { parseTagged } from './json-records.ts';
import { filterKnown, type LookupOptions, type Transactions } from './ledger-lookup.ts';
import type { LineInput } from './line-input.ts';
import { matchesColumnName } from './records.ts';

/** Matches a column number, starting at 1. Any other value is a column name. */
const COLUMN_NUMBER = /^[1-9]\d{0,3}$/;

export const headerNameIn = (column: string | undefined): string | undefined =>
  column === undefined || COLUMN_NUMBER.test(column) ? undefined : column;

/** Returns a record's value in the id column, or the reason why the record has no such value. */
type Reader = (record: string) => string | { readonly fault: string };

function propertyOf(record: string, name: string): ReturnType<Reader> {
  let value: unknown;
  try {
    value = Reflect.get(Object(parseTagged(record)), `s${name}`);
  } catch {
    return { fault: 'is not valid JSON' };
  }
  if (value === undefined) return { fault: 'has no such top-level property' };
  const [type, text] = typeof value === 'string' ? [value[0], value.slice(1)] : ['', ''];
  if (type === 'n' && Number.isSafeInteger(Number(text))) return String(Number(text));
  if (type === 's' || /^-?\d+$/.test(text)) return text;
  const found =
    text || (typeof value === 'object' && value !== null ? 'an object or array' : value);
  return { fault: `has ${found} instead of a string or an integer` };
}

/** `namesakes` are the other columns with the same name, as in the export of a SQL join. */
const cellReader =
  (position: number, separator: Separator | null, namesakes: readonly number[] = []): Reader =>
  (record) => {
    const cells = cellsOf(record, separator);
    const other = namesakes.find((each) => cells[each] !== cells[position]);
    if (other === undefined) return cells[position] ?? { fault: `has no column ${position + 1}` };
    return {
      fault: `has different values in columns ${position + 1} and ${other + 1}, which both have this name (pass a column number instead)`,
    };
  };

function readerFor(column: string, { name, reader }: LineInput): Reader {
  const { sample, headerRows, hasUnnamedColumns } = reader();
  const separator = separatorIn(sample);
  if (COLUMN_NUMBER.test(column)) return cellReader(Number(column) - 1, separator);
  if (isJson(sample[0] ?? '')) return (record) => propertyOf(record, column);
  // The unnamed column can be the first, as in the tables that R writes.
  if (hasUnnamedColumns) {
    throw new InputError(
      `${name} has more columns than column names, so the position of "${column}" is ambiguous`,
      'Pass a column number to --id-column, and skip the header with --header-rows.',
    );
  }
  // A row of units may follow the column names.
  const rows = sample.slice(0, headerRows).map((row) => cellsOf(row, separator));
  const names = rows.findLast((row) => row.some((cell) => matchesColumnName(cell, column)));
  const cells = names ?? rows.at(-1) ?? [];
  const [position, ...namesakes] = cells.flatMap((cell, at) =>
    matchesColumnName(cell, column) ? [at] : [],
  );
  if (position !== undefined) return cellReader(position, separator, namesakes);
  const known =
    headerRows === 0
      ? 'it has no header row'
      : `its columns are ${cells.map((cell) => `"${cell}"`).join(', ')}`;
  throw new InputError(
    `${name} has no column "${column}"; ${known}`,
    `Pass a column name or number to --id-column.`,
  );
}

/** Matches the rounded form in which Excel saves a number with more than 11 digits. */
const EXCEL_ROUNDED_NUMBER = /^\d(?:[.,]\d+)?E\+\d+$/;

/**
 * Returns the digits of an integer, even if written as 1001.0 or 1,001. Returns null for other
 * text.
 */
const digitsOf = (text: string): string | null =>
  /^(\d{1,3}(?:[\s.,]\d{3})+|\d+)(?:[.,]00?)?$/.exec(text)?.[1]?.replace(/\D/g, '') ?? null;

/** The number of significant digits that spreadsheets preserve. */
const SPREADSHEET_DIGITS_MAX = 15;

export class ColumnIds {
  readonly #read: Reader;
  readonly #idPrefix: string;
  /**
   * The lowest numeric id. Of all ids, it is the most likely to have lost leading zeros, and to be
   * in the ledger already.
   */
  #lowest: { readonly text: string; readonly value: number; readonly line: number } | null = null;

  private constructor(read: Reader, idPrefix: string | null) {
    this.#read = read;
    this.#idPrefix = idPrefix === null ? '' : `${idPrefix}-`;
  }

  /**
   * Reads all ids. Throws a usage error that lists the lines with a missing, rounded or duplicate
   * id.
   */
  static async of(column: string, input: LineInput): Promise<ColumnIds> {
    const ids = new ColumnIds(readerFor(column, input), input.idPrefix);
    const lineOf = new Map<string, number>();
    const faults: string[] = [];
    for await (const record of input.records()) {
      const text = ids.#textOf(record);
      if (typeof text !== 'string') {
        faults.push(`line ${record.number} ${text.fault}`);
        continue;
      }
      const id = ids.#idFor(text);
      const other = lineOf.get(id);
      if (EXCEL_ROUNDED_NUMBER.test(text))
        faults.push(`line ${record.number} has the rounded number "${text}"`);
      else if (other === undefined) lineOf.set(id, record.number);
      else faults.push(`lines ${other} and ${record.number} both have "${text}"`);
      const value = Number(digitsOf(text) ?? Number.NaN);
      if (value < (ids.#lowest?.value ?? 10 ** SPREADSHEET_DIGITS_MAX)) {
        ids.#lowest = { text, value, line: record.number };
      }
    }
    if (faults.length === 0) return ids;
    const omitted = faults.length - FAULTS_SHOWN_MAX;
    const more = omitted > 0 ? `, and ${formatCount(omitted, 'more error')}` : '';
    throw usageError(
      `Nothing was submitted, because each record needs a unique id in column "${column}": ${faults.slice(0, FAULTS_SHOWN_MAX).join('; ')}${more}.`,
    );
  }

  /**
   * Throws a usage error if the channel has the ids in a different spelling. For example, Excel
   * saves 00123 as 123.
   */
  async rejectReformatted(channel: Transactions, options: LookupOptions): Promise<void> {
    if (this.#lowest === null) return;
    const { text, value, line } = this.#lowest;
    const padded = Array.from({ length: SPREADSHEET_DIGITS_MAX }, (_, at) =>
      `${value}`.padStart(at + 1, '0'),
    );
    const spellings = [...new Set([text, ...padded])];
    const lookups = spellings.map((each) => ({ id: this.#idFor(each), text: each }));
    for await (const known of filterKnown(channel, lookups, options)) {
      if (known.text === text) return;
      throw usageError(
        `Nothing was submitted: line ${line} has the id "${text}", but the ledger has "${known.text}". If a spreadsheet reformatted the column, restore the ids and save the column as text. If these are different transactions, add a new --id-prefix.`,
      );
    }
  }

  idOf(record: Line): string {
    const text = this.#textOf(record);
    if (typeof text === 'string') return this.#idFor(text);
    throw usageError(`The file changed during the import: line ${record.number} ${text.fault}.`);
  }

  #textOf({ bytes }: Line): ReturnType<Reader> {
    const text = this.#read(bytes.toString('utf8'));
    if (typeof text !== 'string') return text;
    return trimmed(text).normalize('NFC') || { fault: 'has an empty id' };
  }

  #idFor(text: string): string {
    return transactionIdOf(`${this.#idPrefix}${text}`);
  }
}

const FAULTS_SHOWN_MAX = 5;
