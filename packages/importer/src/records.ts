/**
 * Decides how an input is split into records.
 *
 * Submitted data stays in the ledger permanently, so an input whose lines may not be its records
 * raises a `AmbiguousInput` before the first record. The error carries the options that resolve the
 * ambiguity. `explainAmbiguity` tests them with the same code that reads the input when the user passes
 * them.
 */
import { trimmed } from '@cairn/platform';
import { CommandError, formatCount, type Line, linesOf, usageError } from '@cairn/toolkit';
import { cellsOf, separatorIn } from './cells.ts';
import { MultilineDetector, recordsOf } from './csv-records.ts';
import { countHeaderRows, isUnitRow } from './header-rows.ts';
import { jsonIn, jsonRecordsOf } from './json-records.ts';

export type Rows = AsyncGenerator<Line, void, undefined>;
export type Texts = AsyncIterable<Buffer>;

/**
 * The record format and the number of header rows. If an option is undefined, input that appears to
 * need it is rejected.
 */
export interface Reading {
  readonly records?: 'lines' | 'csv' | 'json' | undefined;
  readonly titles?: number | undefined;
}

export interface Source {
  /** The name to use in messages. */
  readonly name: string;
  /** Whether the file extension indicates a table. */
  readonly isTable: boolean;
  /** The name of a required column. The row that contains it is the last header row. */
  readonly titled?: string | undefined;
}

/** Thrown if the lines of an input may not be its records. */
export class AmbiguousInput extends Error {
  /** Describes the input, as the predicate of a sentence. */
  readonly what: string;
  readonly answer: Reading;

  constructor(what: string, answer: Reading) {
    super(what);
    this.what = what;
    this.answer = answer;
  }
}

/** Space, tab, and the end-of-file character that `copy a+b c` appends on Windows. */
const BLANKS: readonly number[] = [0x20, 0x09, 0x1a];

/** Returns whether a line is empty or contains only whitespace. */
export const isBlank = ({ bytes }: Line): boolean => bytes.every((byte) => BLANKS.includes(byte));

/**
 * Matches a row of empty cells, such as `,,,` or `"";" "`. Spreadsheets write these for rows that
 * were cleared or formatted.
 */
const NO_CELL = /^[\s,;]*(?:"\s*"(?=[\s,;]|$)[\s,;]*)*$/;

/** Header detection examines this much of the input. */
const SAMPLE_BYTES = 64 * 1024;
const SAMPLE_ROWS = 50;

/** Matches a Markdown code fence, as copied from a web page, a chat or a README. */
const FENCE = /^\s*```\w*\s*$/;
const DATA_FENCE = /^\s*```(?:csv|tsv|jsonl?|ndjson)\s*$/i;

/** Removes a code fence that surrounds the records. */
async function* unfenced(lines: AsyncIterable<Line>, fence: RegExp): Rows {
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

/** Detects lines that are not complete records, when the user has not specified a format. */
class FormatDetector {
  readonly #csv = new MultilineDetector();
  #filled = 0;
  #isFirstJson = false;
  /** A line with an array of records is ambiguous if it is the only line. */
  #array: number | null = null;

  /** Whether the last line may continue on the next line. */
  get isOpen(): boolean {
    return this.#csv.isOpen || this.#array !== null;
  }

  see(line: Line): void {
    if (isBlank(line)) return this.#csv.see(line);
    this.#filled++;
    const json = jsonIn(line.bytes);
    // The first line was a comment or a marker above the JSON values.
    const isBelowOther = this.#filled === 2 && !this.#isFirstJson && isJson(line);
    if (this.#filled === 1) this.#isFirstJson = isJson(line);
    if (json === 'part' || isBelowOther) {
      throw new AmbiguousInput(
        `is JSON that does not have one value per line (see line ${line.number})`,
        {
          records: 'json',
        },
      );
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

/** Returns whether the line starts an object or an array of records. */
const isJson = ({ bytes }: Line): boolean =>
  /^\s*(?:\{\s*"|\[\s*[{[])/.test(bytes.toString('latin1', 0, 100));

async function* watched(lines: AsyncIterable<Line>): Rows {
  const watch = new FormatDetector();
  const held: Line[] = [];
  for await (const line of lines) {
    held.push(line);
    watch.see(line);
    if (!watch.isOpen) yield* held.splice(0);
  }
  watch.end();
  yield* held;
}

const lineReaders = {
  lines: (lines: AsyncIterable<Line>) => lines,
  csv: recordsOf,
  json: jsonRecordsOf,
};

/** Returns the first complete rows in a prefix of the input. */
async function firstRows(
  lines: AsyncIterable<Line>,
  records: Reading['records'],
  name: string,
): Promise<string[]> {
  const rows: string[] = [];
  try {
    for await (const { bytes } of lineReaders[records ?? 'lines'](lines, name)) {
      if (rows.push(bytes.toString('utf8')) === SAMPLE_ROWS) break;
    }
  } catch (error) {
    // The last record is truncated, or the input is invalid. The full pass reports any real error.
    if (!(error instanceof CommandError)) throw error;
  }
  return rows;
}

/** Compares column names, ignoring case, surrounding whitespace and Unicode variants. */
export const matchesColumnName = (cell: string, title: string): boolean =>
  cell.normalize('NFKC').toLowerCase() === trimmed(title).normalize('NFKC').toLowerCase();

const hasCell = (row: string, title: string): boolean =>
  cellsOf(row, separatorIn([row])).some((cell) => matchesColumnName(cell, title));

export class RecordReader {
  readonly #source: Source;
  readonly #reading: Reading;
  /** The number of rows that were skipped because all their cells are empty. */
  emptyRows = 0;
  /** The first rows, including header rows. */
  beginning: readonly string[] = [];
  /** The number of rows that were treated as header rows. */
  titles = 0;

  constructor(source: Source, reading: Reading) {
    this.#source = source;
    this.#reading = reading;
  }

  /**
   * Yields the non-blank records after the header rows. Throws a `AmbiguousInput` before the first ambiguous
   * record.
   */
  async *records(texts: Texts): Rows {
    const rows = this.#rowsOf(this.#linesOf(this.#inspected(texts)));
    let left: number | null = null;
    for await (const row of rows) {
      left ??= this.titles;
      if (left > 0) left--;
      else if (isBlank(row)) continue;
      else if (this.hasCells && NO_CELL.test(row.bytes.toString('utf8'))) this.emptyRows++;
      else yield row;
    }
    left ??= this.titles;
    if (left === 0) return;
    throw usageError(
      `${this.#source.name} has ${formatCount(this.titles - left, 'row')}, fewer than --header-rows ${this.titles} skips, so nothing was submitted.`,
    );
  }

  /**
   * Whether the input is a table. With --records lines, every line is submitted regardless of its
   * content.
   */
  get hasCells(): boolean {
    const { records } = this.#reading;
    return records === undefined ? this.titles > 0 || this.#source.isTable : records === 'csv';
  }

  #linesOf(texts: Texts): AsyncIterable<Line> {
    const { records } = this.#reading;
    if (records === 'lines') return linesOf(texts);
    const isData = records !== undefined || this.#source.isTable;
    return unfenced(linesOf(texts), isData ? FENCE : DATA_FENCE);
  }

  #rowsOf(lines: AsyncIterable<Line>): AsyncIterable<Line> {
    const { records } = this.#reading;
    return records === undefined ? watched(lines) : lineReaders[records](lines, this.#source.name);
  }

  async *#inspected(texts: Texts): AsyncGenerator<Buffer, void, undefined> {
    let isFirst = true;
    this.titles = this.#reading.titles ?? 0;
    for await (const text of texts) {
      if (isFirst) await this.#inspectStart(text);
      isFirst = false;
      yield text;
    }
  }

  /** Throws if the first row contains a code fence or mixed line endings. */
  #refuseMarks(first: string): void {
    const isTable = this.#source.isTable || this.#reading.records === 'csv';
    const found = first.startsWith('```')
      ? 'starts with a code fence (```): delete the opening and closing fences'
      : isTable && /\r(?!\n)/.test(first)
        ? 'mixes carriage returns and line feeds as line endings: save it with only one kind'
        : null;
    if (found === null) return;
    throw usageError(
      `${this.#source.name} ${found}. Nothing was submitted. To submit each line as is, add --records lines.`,
    );
  }

  async #inspectStart(text: Buffer): Promise<void> {
    const { records, titles } = this.#reading;
    const { isTable, titled } = this.#source;
    const beginning = (async function* () {
      yield text.subarray(0, SAMPLE_BYTES);
    })();
    this.beginning = await firstRows(this.#linesOf(beginning), records, this.#source.name);
    if (records !== 'lines') this.#refuseMarks(this.beginning[0] ?? '');
    if (titles !== undefined || records === 'json') return;
    const named =
      titled === undefined ? -1 : this.beginning.findIndex((row) => hasCell(row, titled));
    this.titles = named + 1;
    const below = cellsOf(this.beginning[this.titles] ?? '', separatorIn(this.beginning));
    if (named >= 0 && isUnitRow(below)) {
      throw new AmbiguousInput('appears to have a row of units below its header row', {
        titles: this.titles + 1,
      });
    }
    if (named >= 0 || /^\s*[[{]/.test(this.beginning[0] ?? '')) return;
    const count = countHeaderRows(this.beginning, isTable);
    if (count > 0)
      throw new AmbiguousInput('appears to start with a header row', { titles: count });
  }
}

const SHOWN_MAX = 60;

/** Shortens a record to one line, which is enough for the user to recognize it. */
const shown = (record: string): string => {
  const text = record.replace(/[\s\p{Cc}]+/gu, ' ');
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
};

const flagsOf = ({ records, titles }: Reading): string =>
  [
    ...(records === undefined ? [] : [`--records ${records}`]),
    ...(titles === undefined ? [] : [`--header-rows ${titles}`]),
  ].join(' ');

/**
 * Builds the error for an ambiguous input, including the options to add. The suggestion is tested
 * by reading the input with those options. `isWhole` is false if `open` returns only the start of
 * the input.
 */
export async function explainAmbiguity(
  ambiguity: AmbiguousInput,
  open: () => Texts,
  isWhole: boolean,
  source: Source,
  given: Reading,
): Promise<CommandError> {
  const found = new Set<string>();
  let next: unknown = ambiguity;
  let answer: Reading = {};
  let count = 0;
  let first = '';
  while (next instanceof AmbiguousInput) {
    found.add(next.what);
    // A change of record format invalidates the number of header rows.
    answer = next.answer.records === undefined ? { ...answer, ...next.answer } : next.answer;
    [next, count, first] = [null, 0, ''];
    try {
      for await (const { bytes } of new RecordReader(source, { ...given, ...answer }).records(
        open(),
      )) {
        if (count++ === 0) first = bytes.toString('utf8', 0, 4 * SHOWN_MAX);
      }
    } catch (error) {
      next = error;
    }
  }
  if (next instanceof CommandError && isWhole) return next;
  if (next !== null && !(next instanceof CommandError)) throw next;
  const others = {
    ...(answer.records && { records: 'lines' as const }),
    // The row that names the id column is always a header row.
    ...(answer.titles && { titles: source.titled === undefined ? 0 : answer.titles - 1 }),
  };
  const advice = `Add ${flagsOf(answer)} to submit ${isWhole ? formatCount(count, 'transaction') : 'its records'}, or ${flagsOf(others)} to submit each line as is.`;
  const example = first === '' ? '' : ` The first transaction would be: ${shown(first)}`;
  return usageError(
    `${source.name} ${[...found].join(', and ')}. Nothing was submitted. ${advice}${example}`,
  );
}
