/**
 * Takes transaction ids from a table column or a JSON property, such as a payment number.
 *
 * Two records with the same id would be merged into one transaction or rejected midway through the
 * import, so all ids are checked before the first record is sent.
 */
import { type ChannelClient, transactionIdOf } from '@cairn/client';
import { trimmed } from '@cairn/platform';
import { formatCount, type Line, usageError } from '@cairn/toolkit';
import { cellsOf, type Separator, separatorIn } from './cells.ts';
import { filterKnown } from './earlier-imports.ts';
import type { ImportIds } from './import-ids.ts';
import type { LineInput } from './line-input.ts';
import { matchesColumnName } from './records.ts';

/** Matches a column number, starting at 1. Any other value is a column name. */
const POSITION = /^[1-9]\d{0,3}$/;

export const headerNameIn = (column: string | undefined): string | undefined =>
  column === undefined || POSITION.test(column) ? undefined : column;

/** Returns a record's value in the id column, or null if it has none. */
type Reader = (record: string) => string | null;

function propertyOf(record: string, name: string): string | null {
  const value: unknown = Reflect.get(Object(JSON.parse(record)), name);
  // An unsafe integer has already lost its last digits in parsing.
  const isText = typeof value === 'string' || Number.isSafeInteger(value);
  return isText ? String(value) : null;
}

const cellReader =
  (position: number, separator: Separator | null): Reader =>
  (record) =>
    cellsOf(record, separator)[position] ?? null;

function readerFor(column: string, { name, reader }: LineInput): Reader {
  const { beginning, titles } = reader();
  const separator = separatorIn(beginning);
  if (POSITION.test(column)) return cellReader(Number(column) - 1, separator);
  if (/^\s*[[{]/.test(beginning[0] ?? '')) return (record) => propertyOf(record, column);
  // A row of units may follow the column names.
  const rows = beginning.slice(0, titles).map((row) => cellsOf(row, separator));
  const titled = rows.findLast((row) => row.some((cell) => matchesColumnName(cell, column)));
  const cells = titled ?? rows.at(-1) ?? [];
  const position = cells.findIndex((cell) => matchesColumnName(cell, column));
  if (position >= 0) return cellReader(position, separator);
  const known =
    titles === 0
      ? 'it has no header row'
      : `its columns are ${cells.map((cell) => `"${cell}"`).join(', ')}`;
  throw usageError(
    `${name} has no column "${column}"; ${known}. Nothing was submitted. Pass a column name or number to --id-column.`,
  );
}

/** Matches the rounded form in which Excel saves a number with more than 11 digits. */
const ROUNDED = /^\d(?:[.,]\d+)?E\+\d+$/;

/**
 * Returns the digits of an integer, even if written as 1001.0 or 1,001. Returns null for other
 * text.
 */
const digitsOf = (text: string): string | null =>
  /^(\d{1,3}(?:[\s.,]\d{3})+|\d+)(?:[.,]00?)?$/.exec(text)?.[1]?.replace(/\D/g, '') ?? null;

/** The number of significant digits that spreadsheets preserve. */
const DIGITS_MAX = 15;

export class ColumnIds implements ImportIds {
  readonly #read: Reader;
  readonly #idPrefix: string;
  /**
   * The lowest numeric id. It is the most likely to have lost leading zeros and to be in the ledger
   * already.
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
      const id = text && ids.#idFor(text);
      const other = lineOf.get(id);
      if (id === '') faults.push(`line ${record.number} has none`);
      else if (ROUNDED.test(text))
        faults.push(`line ${record.number} has the rounded number "${text}"`);
      else if (other === undefined) lineOf.set(id, record.number);
      else faults.push(`lines ${other} and ${record.number} both have "${text}"`);
      const value = Number(digitsOf(text) ?? Number.NaN);
      if (value < (ids.#lowest?.value ?? 10 ** DIGITS_MAX)) {
        ids.#lowest = { text, value, line: record.number };
      }
    }
    if (faults.length === 0) return ids;
    const more =
      faults.length > SHOWN_MAX
        ? `, and ${formatCount(faults.length - SHOWN_MAX, 'more error')}`
        : '';
    throw usageError(
      `Nothing was submitted, because each record needs a unique id in column "${column}": ${faults.slice(0, SHOWN_MAX).join('; ')}${more}.`,
    );
  }

  /**
   * Throws a usage error if the channel has the ids in a different spelling. For example, Excel
   * saves 00123 as 123.
   */
  async refuseRewritten(
    channel: Pick<ChannelClient, 'transaction'>,
    options: { readonly signal: AbortSignal },
  ): Promise<void> {
    if (this.#lowest === null) return;
    const { text, value, line } = this.#lowest;
    const padded = Array.from({ length: DIGITS_MAX }, (_, at) => `${value}`.padStart(at + 1, '0'));
    const spellings = [...new Set([text, ...padded])].map((each) => ({
      id: this.#idFor(each),
      text: each,
    }));
    for await (const known of filterKnown(channel, spellings, options)) {
      if (known.text === text) return;
      throw usageError(
        `Nothing was submitted: line ${line} has the id "${text}", but the ledger has "${known.text}". If a spreadsheet reformatted the column, restore the ids and save the column as text. If these are different transactions, add a new --id-prefix.`,
      );
    }
  }

  idOf(record: Line): string {
    return this.#idFor(this.#textOf(record));
  }

  #textOf({ bytes }: Line): string {
    return trimmed(this.#read(bytes.toString('utf8')) ?? '').normalize('NFC');
  }

  #idFor(text: string): string {
    return transactionIdOf(`${this.#idPrefix}${text}`);
  }
}

const SHOWN_MAX = 5;
