/**
 * Ids from a column of a table, or from a property of JSON objects: what its author calls the number of an order.
 *
 * Two records with the same id would be one order or a refusal in the middle of the import, so all of them are read before
 * the first is sent.
 */
import { type ChannelClient, transactionIdOf } from '@cairn/client';
import { trimmed } from '@cairn/platform';
import { formatCount, type Line, usageError } from '@cairn/toolkit';
import { cellsOf, type Separator, separatorIn } from './cells.ts';
import { knownOf } from './earlier-imports.ts';
import type { ImportIds } from './import-ids.ts';
import type { LineInput } from './line-input.ts';
import { isTitle } from './records.ts';

/** A position is a number from 1; everything else is a title. */
const POSITION = /^[1-9]\d{0,3}$/;

export const headerNameIn = (column: string | undefined): string | undefined =>
  column === undefined || POSITION.test(column) ? undefined : column;

/** The text of a column in a record; null: the record has none. */
type Reader = (record: string) => string | null;

function propertyOf(record: string, name: string): string | null {
  const value: unknown = Reflect.get(Object(JSON.parse(record)), name);
  // A larger number has lost its last digits.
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
  // Units may stand below the titles.
  const rows = beginning.slice(0, titles).map((row) => cellsOf(row, separator));
  const titled = rows.findLast((row) => row.some((cell) => isTitle(cell, column)));
  const cells = titled ?? rows.at(-1) ?? [];
  const position = cells.findIndex((cell) => isTitle(cell, column));
  if (position >= 0) return cellReader(position, separator);
  const known =
    titles === 0 ? 'no row of titles' : `only ${cells.map((cell) => `"${cell}"`).join(', ')}`;
  throw usageError(
    `${name} has no column "${column}", ${known}. Nothing was submitted. --id-column takes a title or the number of a column.`,
  );
}

/** What Excel saves of a number with more than 11 digits. */
const ROUNDED = /^\d(?:[.,]\d+)?E\+\d+$/;

/** The digits of a whole number, also as 1001.0 or 1,001; null: the text is none. */
const digitsOf = (text: string): string | null =>
  /^(\d{1,3}(?:[\s.,]\d{3})+|\d+)(?:[.,]00?)?$/.exec(text)?.[1]?.replace(/\D/g, '') ?? null;

/** Spreadsheets keep so many digits of a number. */
const DIGITS_MAX = 15;

export class ColumnIds implements ImportIds {
  readonly #read: Reader;
  readonly #idPrefix: string;
  /** The lowest number is the first to lose zeros, and the most likely to be ordered already. */
  #lowest: { readonly text: string; readonly value: number; readonly line: number } | null = null;

  private constructor(read: Reader, idPrefix: string | null) {
    this.#read = read;
    this.#idPrefix = idPrefix === null ? '' : `${idPrefix}-`;
  }

  /** Throws a usage error that names the lines if a record has no id, or the one of another. */
  static async of(column: string, input: LineInput): Promise<ColumnIds> {
    const ids = new ColumnIds(readerFor(column, input), input.idPrefix);
    const lineOf = new Map<string, number>();
    const faults: string[] = [];
    for await (const record of input.records()) {
      const text = ids.#textOf(record);
      const id = text && ids.#idFor(text);
      const other = lineOf.get(id);
      if (id === '') faults.push(`line ${record.number} has none`);
      else if (ROUNDED.test(text)) faults.push(`line ${record.number} has the rounded "${text}"`);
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
        ? `, and ${formatCount(faults.length - SHOWN_MAX, 'more fault')}`
        : '';
    throw usageError(
      `Nothing was submitted, because each record needs an id of its own in column "${column}": ${faults.slice(0, SHOWN_MAX).join('; ')}${more}.`,
    );
  }

  /** Throws a usage error if the channel has the numbers in another spelling: Excel saves 00123 as 123. */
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
    for await (const known of knownOf(channel, spellings, options)) {
      if (known.text === text) return;
      throw usageError(
        `Nothing was submitted: line ${line} has the id "${text}", and the ledger has "${known.text}". If a spreadsheet has rewritten the column, restore its ids and save it as text. If these are other orders, add a new --id-prefix.`,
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
