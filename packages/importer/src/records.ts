/**
 * What a record of a text is: the one place that decides it.
 *
 * Whatever is submitted stays in the ledger, so a text that may mean something else than its lines raises a `Doubt`
 * before its first record. The doubt has the options that answer it, and `readingFor` tries them with the code that will
 * read the text when the user gives them.
 */
import { trimmed } from '@cairn/platform';
import { CommandError, formatCount, type Line, linesOf, usageError } from '@cairn/toolkit';
import { cellsOf, separatorIn } from './cells.ts';
import { RecordWatch, recordsOf } from './csv-records.ts';
import { jsonIn, jsonRecordsOf } from './json-records.ts';
import { isUnitRow, titleRowsIn } from './titles.ts';

export type Rows = AsyncGenerator<Line, void, undefined>;
export type Texts = AsyncIterable<Buffer>;

/** What one transaction is, and how many rows at the beginning are none. Undefined: what looks otherwise is refused. */
export interface Reading {
  readonly records?: 'lines' | 'csv' | 'json' | undefined;
  readonly titles?: number | undefined;
}

export interface Source {
  /** For messages. */
  readonly name: string;
  /** Whether the name of the file says that it has a table. */
  readonly isTable: boolean;
  /** A column with this title is needed, so the row that has it is the last one of titles. */
  readonly titled?: string | undefined;
}

/** A text may mean something else than its lines. */
export class Doubt extends Error {
  /** What the text seems to have, as the end of a sentence. */
  readonly what: string;
  readonly answer: Reading;

  constructor(what: string, answer: Reading) {
    super(what);
    this.what = what;
    this.answer = answer;
  }
}

/** Space, tab, and what `copy a+b c` of Windows writes behind the last line. */
const BLANKS: readonly number[] = [0x20, 0x09, 0x1a];

/** A line of spaces is as blank as an empty one. */
export const isBlank = ({ bytes }: Line): boolean => bytes.every((byte) => BLANKS.includes(byte));

/** A row of empty cells, as spreadsheets write for rows that somebody has cleared or formatted: `,,,` or `"";" "`. */
const NO_CELL = /^[\s,;]*(?:"\s*"(?=[\s,;]|$)[\s,;]*)*$/;

/** So much of a text shows whether it begins with titles. */
const JUDGED_BYTES = 64 * 1024;
const JUDGED_ROWS = 50;

/** How a block of code begins and ends on a page, in a chat or a README. */
const FENCE = /^\s*```\w*\s*$/;
const DATA_FENCE = /^\s*```(?:csv|tsv|jsonl?|ndjson)\s*$/i;

/** Without the marks of the block of code that the records were copied with. */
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

/** Notices what is no record by itself in a text that nobody has described. */
class LineWatch {
  readonly #csv = new RecordWatch();
  #filled = 0;
  #isFirstJson = false;
  /** A line that is an array of records is doubtful if there is no other. */
  #array: number | null = null;

  /** Whether the last line may go on in the next one. */
  get isOpen(): boolean {
    return this.#csv.isOpen || this.#array !== null;
  }

  see(line: Line): void {
    if (isBlank(line)) return this.#csv.see(line);
    this.#filled++;
    const json = jsonIn(line.bytes);
    // A comment or a mark above the values.
    const isBelowOther = this.#filled === 2 && !this.#isFirstJson && isJson(line);
    if (this.#filled === 1) this.#isFirstJson = isJson(line);
    if (json === 'part' || isBelowOther) {
      throw new Doubt(`is JSON whose values are not one a line, as line ${line.number} shows`, {
        records: 'json',
      });
    }
    this.#array = json === 'array' && this.#filled === 1 ? line.number : null;
    this.#csv.see(line);
    if (this.#csv.found === null) return;
    const what = `has a record of several lines, which begins in line ${this.#csv.found}`;
    throw new Doubt(what, { records: 'csv' });
  }

  end(): void {
    if (this.#array !== null) throw new Doubt('is one JSON array', { records: 'json' });
  }
}

/** The beginning of an object, or of an array of records. */
const isJson = ({ bytes }: Line): boolean =>
  /^\s*(?:\{\s*"|\[\s*[{[])/.test(bytes.toString('latin1', 0, 100));

async function* watched(lines: AsyncIterable<Line>): Rows {
  const watch = new LineWatch();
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

/** The first rows, as far as the beginning of a text has them whole. */
async function firstRows(
  lines: AsyncIterable<Line>,
  records: Reading['records'],
  name: string,
): Promise<string[]> {
  const rows: string[] = [];
  try {
    for await (const { bytes } of lineReaders[records ?? 'lines'](lines, name)) {
      if (rows.push(bytes.toString('utf8')) === JUDGED_ROWS) break;
    }
  } catch (error) {
    // The last record is cut off, or the text is not what it should be: whoever reads all of it says so.
    if (!(error instanceof CommandError)) throw error;
  }
  return rows;
}

/** Titles are compared as people copy them. */
export const isTitle = (cell: string, title: string): boolean =>
  cell.normalize('NFKC').toLowerCase() === trimmed(title).normalize('NFKC').toLowerCase();

const hasCell = (row: string, title: string): boolean =>
  cellsOf(row, separatorIn([row])).some((cell) => isTitle(cell, title));

export class RecordReader {
  readonly #source: Source;
  readonly #reading: Reading;
  /** Number of rows that were left out because all their cells are empty. */
  emptyRows = 0;
  /** The first rows, titles included. */
  beginning: readonly string[] = [];
  /** Number of rows that were taken for titles. */
  titles = 0;

  constructor(source: Source, reading: Reading) {
    this.#source = source;
    this.#reading = reading;
  }

  /**
   * The records that are not blank, after the titles. Throws a `Doubt` before the first one that may mean something
   * else than the user thinks.
   */
  async *records(texts: Texts): Rows {
    const rows = this.#rowsOf(this.#linesOf(this.#judged(texts)));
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
      `${this.#source.name} has ${formatCount(this.titles - left, 'row')}, fewer than --titles ${this.titles} leaves out, so nothing was submitted.`,
    );
  }

  /** With --records lines each line is submitted, whatever it has. */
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

  async *#judged(texts: Texts): AsyncGenerator<Buffer, void, undefined> {
    let isFirst = true;
    this.titles = this.#reading.titles ?? 0;
    for await (const text of texts) {
      if (isFirst) await this.#judge(text);
      isFirst = false;
      yield text;
    }
  }

  /** Throws for a first row with marks that are no part of any record. */
  #refuseMarks(first: string): void {
    const isTable = this.#source.isTable || this.#reading.records === 'csv';
    const found = first.startsWith('```')
      ? 'begins with the mark of a block of code (```): delete it, and the one at the end'
      : isTable && /\r(?!\n)/.test(first)
        ? 'ends its lines in two ways, with carriage returns and with line feeds: save it again with one'
        : null;
    if (found === null) return;
    throw usageError(
      `${this.#source.name} ${found}. Nothing was submitted. To submit each line as it stands, add --records lines.`,
    );
  }

  async #judge(text: Buffer): Promise<void> {
    const { records, titles } = this.#reading;
    const { isTable, titled } = this.#source;
    const beginning = (async function* () {
      yield text.subarray(0, JUDGED_BYTES);
    })();
    this.beginning = await firstRows(this.#linesOf(beginning), records, this.#source.name);
    if (records !== 'lines') this.#refuseMarks(this.beginning[0] ?? '');
    if (titles !== undefined || records === 'json') return;
    const named =
      titled === undefined ? -1 : this.beginning.findIndex((row) => hasCell(row, titled));
    this.titles = named + 1;
    const below = cellsOf(this.beginning[this.titles] ?? '', separatorIn(this.beginning));
    if (named >= 0 && isUnitRow(below)) {
      throw new Doubt('seems to have units below its titles', { titles: this.titles + 1 });
    }
    if (named >= 0 || /^\s*[[{]/.test(this.beginning[0] ?? '')) return;
    const count = titleRowsIn(this.beginning, isTable);
    if (count > 0)
      throw new Doubt('seems to begin with titles, which are no transaction', { titles: count });
  }
}

const SHOWN_MAX = 60;

/** In one line, because it is only to be recognised. */
const shown = (record: string): string => {
  const text = record.replace(/[\s\p{Cc}]+/gu, ' ');
  return text.length > SHOWN_MAX ? `${text.slice(0, SHOWN_MAX)}...` : text;
};

const flagsOf = ({ records, titles }: Reading): string =>
  [
    ...(records === undefined ? [] : [`--records ${records}`]),
    ...(titles === undefined ? [] : [`--titles ${titles}`]),
  ].join(' ');

/**
 * The refusal of a doubtful text, with the options to add. They were tried: the text is read with them as it will be
 * when the user adds them. `isWhole`: the texts are not only a beginning.
 */
export async function refusalOf(
  doubt: Doubt,
  open: () => Texts,
  isWhole: boolean,
  source: Source,
  given: Reading,
): Promise<CommandError> {
  const found = new Set<string>();
  let next: unknown = doubt;
  let answer: Reading = {};
  let count = 0;
  let first = '';
  while (next instanceof Doubt) {
    found.add(next.what);
    // What a row is decides how many rows have titles.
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
    // The row that names the column of ids is a title in any case.
    ...(answer.titles && { titles: source.titled === undefined ? 0 : answer.titles - 1 }),
  };
  const advice = `Add ${flagsOf(answer)} to submit ${isWhole ? formatCount(count, 'transaction') : 'its records'}, or ${flagsOf(others)} to submit each line as it stands.`;
  const example = first === '' ? '' : ` The first transaction would be: ${shown(first)}`;
  return usageError(
    `${source.name} ${[...found].join(', and ')}. Nothing was submitted. ${advice}${example}`,
  );
}
