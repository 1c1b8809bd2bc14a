/**
 * Decides how an input is split into records.
 *
 * Submitted data stays in the ledger permanently. If the lines of an input may not correspond to
 * its records, the reader therefore throws an `AmbiguousInput` before the first record. The error
 * carries the options that resolve the ambiguity. `explainAmbiguity` tests those options by reading
 * the input exactly as a real import would.
 */

import { trimmed } from '@cairn/platform';
import { CommandError, formatCount, type Line, linesOf, usageError } from '@cairn/toolkit';
import { cellsOf, isJson, separatorIn } from './cells.ts';
import { MultilineDetector, recordsOf } from './csv-records.ts';
import { excerptOf } from './excerpts.ts';
import { countHeaderRows } from './header-rows.ts';
import { InputError } from './input-error.ts';
import { classifyJson, jsonRecordsOf } from './json-records.ts';
import { SUSPECTED_HEADER, TableShape } from './table-shape.ts';

export type Rows = AsyncGenerator<Line>;
export type ByteChunks = AsyncIterable<Buffer> | Iterable<Buffer>;

/**
 * How to split the input. If it looks like CSV or JSON, or seems to have a header row, the matching
 * option is required. With `lines`, header rows are never detected.
 */
export interface Format {
  readonly records?: 'lines' | 'csv' | 'json' | undefined;
  readonly headerRows?: number | undefined;
}

export interface Source {
  /** The name to use in messages. */
  readonly name: string;
  /** Whether the file extension indicates a table. */
  readonly isTable: boolean;
  /** The name of a required column. The row that contains it is the last header row. */
  readonly columnName?: string | undefined;
}

/**
 * Thrown if the lines of an input may not correspond to its records. The message is worded to
 * follow the name of the input.
 */
export class AmbiguousInput extends Error {
  readonly suggestion: Format;

  constructor(description: string, suggestion: Format) {
    super(description);
    this.suggestion = suggestion;
  }
}

/** Space, tab, and the end-of-file character that `copy a+b c` appends on Windows. */
const BLANK_BYTES: readonly number[] = [0x20, 0x09, 0x1a];

/** Returns whether a line is empty or contains only whitespace. */
export const isBlank = ({ bytes }: Line): boolean =>
  bytes.every((byte) => BLANK_BYTES.includes(byte));

/**
 * Matches a row of empty cells, such as `,,,` or `"";" "`. Spreadsheets write these for rows that
 * were cleared or formatted.
 */
const EMPTY_ROW = /^[\s,;]*(?:"\s*"(?=[\s,;]|$)[\s,;]*)*$/;

/** Header detection examines this much of the input. */
const SAMPLE_BYTES = 64 * 1024;
const SAMPLE_ROWS = 50;

/** Matches a Markdown code fence, as copied from a web page, a chat or a README. */
const FENCE = /^\s*```\w*\s*$/;
const DATA_FENCE = /^\s*```(?:csv|tsv|jsonl?|ndjson)\s*$/i;

/** Removes a code fence that surrounds the records. */
async function* stripCodeFence(lines: AsyncIterable<Line>, fence: RegExp): Rows {
  let isFenced: boolean | null = null;
  const held: Line[] = [];
  for await (const line of lines) {
    if (isFenced === null && !isBlank(line)) {
      isFenced = line.bytes.length < 20 && fence.test(line.bytes.toString('latin1'));
      if (isFenced) continue;
    }
    if (!isFenced) yield line;
    else if (isBlank(line) || line.bytes.toString('latin1').trim() === '```') held.push(line);
    else yield* [...held.splice(0), line];
  }
  const end = held.findIndex((line) => !isBlank(line));
  yield* end < 0 ? held : held.slice(0, end);
}

/** Returns whether the line starts an object or an array of records. */
const startsJsonRecord = ({ bytes }: Line): boolean =>
  /^\s*(?:\{\s*"|\[\s*[{[])/.test(bytes.toString('latin1', 0, 100));

/** Detects lines that are not complete records, when the user has not specified a format. */
class FormatDetector {
  readonly #csv = new MultilineDetector();
  #filled = 0;
  #isFirstJson = false;
  /** Whether the first line is a JSON record, in which case every line must be JSON. */
  #isJsonLines = false;
  /** A line with an array of records is ambiguous if it is the only line. */
  #array: number | null = null;

  /** Whether the last line may continue on the next line. */
  get isOpen(): boolean {
    return this.#csv.isOpen || this.#array !== null;
  }

  see(line: Line): void {
    if (isBlank(line)) return this.#csv.see(line);
    this.#filled++;
    const json = classifyJson(line.bytes);
    // True if JSON records start on the second line, so that the first line is a comment or a
    // marker.
    const isBelowOther = this.#filled === 2 && !this.#isFirstJson && startsJsonRecord(line);
    if (this.#filled === 1) {
      this.#isFirstJson = startsJsonRecord(line);
      this.#isJsonLines = json !== 'text' && /^\s*(?:\{|\[.*[,{])/.test(line.bytes.toString());
    }
    if (json === 'part' || isBelowOther || (json === 'text' && this.#isJsonLines)) {
      const description = `is JSON that does not have one value per line (see line ${line.number})`;
      throw new AmbiguousInput(description, { records: 'json' });
    }
    // Detect a line that is not an object or array, such as the null that `jq` prints for a missing
    // record.
    if (this.#isJsonLines && !isJson(line.bytes.toString())) {
      const description = `has a line that is not a JSON object or array (see line ${line.number})`;
      throw new AmbiguousInput(description, { records: 'json' });
    }
    this.#array = json === 'array' && this.#filled === 1 ? line.number : null;
    this.#csv.see(line);
    if (this.#csv.found === null) return;
    const what = `has a multi-line record that starts on line ${this.#csv.found}`;
    throw new AmbiguousInput(what, { records: 'csv' });
  }

  end(): void {
    if (this.#array !== null) throw new AmbiguousInput('is one JSON array', { records: 'json' });
  }
}

/** Throws at a line that is not a complete record. */
async function* checkedLines(lines: AsyncIterable<Line>): Rows {
  const detector = new FormatDetector();
  const held: Line[] = [];
  for await (const line of lines) {
    held.push(line);
    detector.see(line);
    if (!detector.isOpen) yield* held.splice(0);
  }
  detector.end();
  yield* held;
}

const lineReaders = {
  lines: (lines: AsyncIterable<Line>) => lines,
  csv: recordsOf,
  json: jsonRecordsOf,
};

/** Compares column names, ignoring case, surrounding whitespace and Unicode variants. */
export const matchesColumnName = (cell: string, name: string): boolean =>
  cell.normalize('NFKC').toLowerCase() === trimmed(name).normalize('NFKC').toLowerCase();

const hasCell = (row: string, name: string): boolean =>
  cellsOf(row, separatorIn([row])).some((cell) => matchesColumnName(cell, name));

export class RecordReader {
  readonly #source: Source;
  readonly #format: Format;
  /** The number of rows that were skipped because all their cells are empty. */
  emptyRows = 0;
  /** The first rows, including header rows. */
  sample: readonly string[] = [];
  /** The number of rows that were treated as header rows. */
  headerRows = 0;
  /** Whether the records have more columns than the header row. */
  hasUnnamedColumns = false;

  constructor(source: Source, format: Format) {
    this.#source = source;
    this.#format = format;
  }

  /**
   * Yields the non-blank records after the header rows. Throws an `AmbiguousInput` before the first
   * ambiguous record.
   */
  async *records(texts: ByteChunks): Rows {
    const { records } = this.#format;
    const readRows = records === undefined ? checkedLines : lineReaders[records];
    const rows = readRows(this.#linesOf(this.#inspectRecords(texts)), this.#source.name);
    let left: number | null = null;
    let shape: TableShape | null = null;
    for await (const row of rows) {
      left ??= this.headerRows;
      if (this.hasCells)
        shape ??= new TableShape(this.sample, left, this.#isDeclaredTable, this.#isExplicit);
      if (left > 0) {
        left--;
        shape?.addHeader(row);
      } else if (isBlank(row)) continue;
      else if (this.hasCells && EMPTY_ROW.test(row.bytes.toString('utf8'))) this.emptyRows++;
      else {
        this.#rejectZeroFilled(row);
        this.#rejectFault(row, shape?.faultOf(row) ?? null);
        yield row;
      }
    }
    this.hasUnnamedColumns = shape?.hasUnnamedColumns === true;
    left ??= this.headerRows;
    if (left === 0) return;
    throw usageError(
      `${this.#source.name} has ${formatCount(this.headerRows - left, 'row')}, fewer than --header-rows ${this.headerRows} skips, so nothing was submitted.`,
    );
  }

  /**
   * Whether the input is a table. With --records lines, every line is submitted regardless of its
   * content.
   */
  get hasCells(): boolean {
    const { records } = this.#format;
    return records === undefined ? this.headerRows > 0 || this.#source.isTable : records === 'csv';
  }

  get #isDeclaredTable(): boolean {
    return this.#source.isTable || this.#format.records === 'csv';
  }

  /** Whether the user has specified both the CSV format and the number of header rows. */
  get #isExplicit(): boolean {
    return this.#format.records === 'csv' && this.#format.headerRows !== undefined;
  }

  /** After a crash, a file system can leave zeros in place of the lines that were last appended. */
  #rejectZeroFilled({ number, bytes }: Line): void {
    if (bytes[0] !== 0 || this.#format.records === 'lines') return;
    throw new InputError(
      `${this.#source.name} may be damaged: line ${number} starts with a NUL byte`,
      `Fix the line, or use --records lines to submit each line as is.`,
    );
  }

  #rejectFault({ number, bytes }: Line, fault: string | null): void {
    if (fault === null) return;
    const advice =
      fault === SUSPECTED_HEADER
        ? `If the line is a record, use ${flagsOf({ records: 'csv', headerRows: this.headerRows })}. Otherwise, delete the line, or skip leading rows with --header-rows.`
        : 'If the file is still being written, wait until it is complete. Otherwise, fix the line.';
    throw new InputError(
      `${this.#source.name} is not a consistent table: line ${number} ${fault}: <${excerptOf(bytes)}>`,
      `${advice} If the input is not a table, use --records lines to submit each line as is.`,
    );
  }

  #linesOf(texts: ByteChunks): AsyncIterable<Line> {
    const { records } = this.#format;
    if (records === 'lines') return linesOf(texts);
    const isData = records !== undefined || this.#source.isTable;
    return stripCodeFence(linesOf(texts), isData ? FENCE : DATA_FENCE);
  }

  async *#inspectRecords(texts: ByteChunks): AsyncGenerator<Buffer, void, undefined> {
    let isFirst = true;
    this.headerRows = this.#format.headerRows ?? 0;
    for await (const text of texts) {
      if (isFirst) await this.#inspectStart(text);
      isFirst = false;
      yield text;
    }
  }

  /** Throws if the first row contains a code fence or mixed line endings. */
  #rejectMarkup(first: string): void {
    const { name } = this.#source;
    const advice = 'To submit each line as is, add --records lines.';
    const fence = 'starts with a code fence (```): delete the opening and closing fences';
    if (first.startsWith('```')) throw new InputError(`${name} ${fence}`, advice);
    const mixed =
      'mixes carriage returns and line feeds as line endings: save it with only one kind';
    if (this.#isDeclaredTable && /\r(?!\n)/.test(first))
      throw new InputError(`${name} ${mixed}`, advice);
  }

  /** Returns the first complete rows in a prefix of the input. */
  async #firstRows(start: Buffer): Promise<string[]> {
    const readRows = lineReaders[this.#format.records ?? 'lines'];
    const rows: string[] = [];
    try {
      for await (const { bytes } of readRows(this.#linesOf([start]), this.#source.name)) {
        if (rows.push(bytes.toString('utf8')) === SAMPLE_ROWS) break;
      }
    } catch (error) {
      // The last record is truncated, or the input is invalid. The full pass reports any real error.
      if (!(error instanceof CommandError)) throw error;
    }
    return rows;
  }

  async #inspectStart(text: Buffer): Promise<void> {
    const { records, headerRows } = this.#format;
    const { isTable, columnName } = this.#source;
    this.sample = await this.#firstRows(text.subarray(0, SAMPLE_BYTES));
    if (records !== 'lines') this.#rejectMarkup(this.sample[0] ?? '');
    if (records === 'json' || headerRows === 0 || isJson(this.sample[0] ?? '')) return;
    if (headerRows === undefined && columnName !== undefined) {
      this.headerRows = this.sample.findIndex((row) => hasCell(row, columnName)) + 1;
    }
    if (records === 'lines') return;
    // A row with a single value is a title, so it cannot be the end of a wider table's header.
    const names = cellsOf(this.sample[this.headerRows - 1] ?? '', separatorIn(this.sample));
    if (this.#isExplicit && names.filter((name) => name !== '').length > 1) return;
    const isKnownTable = isTable || (records === 'csv' && this.headerRows > 0);
    const count = countHeaderRows(this.sample, isKnownTable);
    if (count <= this.headerRows) return;
    const rows = count === 1 ? 'a header row' : `${count} header rows, including titles and units`;
    throw new AmbiguousInput(`appears to start with ${rows}`, { headerRows: count });
  }
}

const flagsOf = ({ records, headerRows }: Format): string =>
  [
    ...(records === undefined ? [] : [`--records ${records}`]),
    ...(headerRows === undefined ? [] : [`--header-rows ${headerRows}`]),
  ].join(' ');

/** A detected header row may be a record, so the choice that keeps every row comes first. */
function describeChoices(
  suggestion: Format,
  result: string,
  source: Source,
  given: Format,
): string {
  const suggested = `Add ${flagsOf(suggestion)} to submit ${result}`;
  const hasStatedHeader = given.headerRows !== undefined || source.columnName !== undefined;
  if (suggestion.headerRows === undefined || hasStatedHeader) {
    return `${suggested}, or --records lines to submit each line as is.`;
  }
  const isTable = source.isTable || (suggestion.records ?? given.records) === 'csv';
  const keepAll = flagsOf(isTable ? { ...suggestion, headerRows: 0 } : { records: 'lines' });
  return `If there is no header, add ${keepAll} to submit every row. ${suggested} without the header.`;
}

/**
 * Builds the error for an ambiguous input, including the options to add. The suggestion is tested
 * by reading the input with those options. `isComplete` is false if `open` returns only the start of
 * the input.
 */
export async function explainAmbiguity(
  ambiguity: AmbiguousInput,
  open: () => ByteChunks,
  isComplete: boolean,
  source: Source,
  given: Format,
): Promise<CommandError> {
  const found = new Set<string>();
  let next: unknown = ambiguity;
  let suggestion: Format = {};
  let count = 0;
  let first = '';
  while (next instanceof AmbiguousInput) {
    found.add(next.message);
    // A change of record format invalidates the number of header rows.
    const kept = next.suggestion.records === undefined ? suggestion : {};
    suggestion = { ...kept, ...next.suggestion };
    [next, count, first] = [null, 0, ''];
    const reader = new RecordReader(source, { ...given, ...suggestion });
    try {
      for await (const { bytes } of reader.records(open())) {
        if (count++ === 0) first = excerptOf(bytes);
      }
    } catch (error) {
      next = error;
    }
  }
  if (next instanceof CommandError && isComplete) return next;
  if (next !== null && !(next instanceof CommandError)) throw next;
  const result = isComplete ? formatCount(count, 'transaction') : 'its records';
  const advice = describeChoices(suggestion, result, source, given);
  const example = first === '' ? '' : ` The first transaction would be: ${first}`;
  return new InputError(`${source.name} ${[...found].join(', and ')}`, `${advice}${example}`);
}
