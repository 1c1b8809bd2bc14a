/**
 * With how many rows of titles a table begins, judged by its first rows.
 *
 * A row of titles has a word in each cell, and a column below it has values: numbers, amounts, dates or times, as
 * programs of any country write them. Rows above it, such as the name of a report, and units below it count, too.
 */
import { cellsOf, separatorIn } from './cells.ts';

/** Letters that numbers, dates and times may have: currencies, exponents, zones, halves of a day. */
const LETTERS_OF_VALUES =
  /\b[A-Z]{3}\b|R\$|zł|Kč|kr\.?|(?<=\d)[TZEe](?=[\d+-]|$)|(?<=\d\s?)[ap]\.?m\.?(?=\W|$)/giu;

const isValue = (cell: string): boolean =>
  /\d/.test(cell) && !/\p{L}/u.test(cell.replace(LETTERS_OF_VALUES, ''));

/** What programs write where a value is missing or wrong. */
const isMissing = (cell: string): boolean => /^(?:|[-–—?]|n\/?a|nan|null|none|#.*)$/i.test(cell);

const isUnit = (cell: string): boolean =>
  /^[([]?(?:\p{Sc}|%|°C|R\$|zł|kr|Kč|[A-Z]{3}|k?g|[kcm]?m|h|min|s|l)[)\]]?$/u.test(cell);

/** Columns may be titled with years. */
function hasYears(cells: readonly string[]): boolean {
  const years = cells.filter((cell) => /^(?:19|20)\d\d$/.test(cell)).map(Number);
  return years.length > 1 && years.every((year, at) => at === 0 || year - years[at - 1]! === 1);
}

const MOSTLY = 0.7;

/** Whether each cell of the row is a title, and a column below has values. */
function isTitled(titles: readonly string[], following: readonly (readonly string[])[]): boolean {
  const areYears = hasYears(titles);
  const isTitle = (cell: string): boolean =>
    cell !== '' && (!isValue(cell) || (areYears && /^\d{4}$/.test(cell)));
  if (titles.length < 2 || !titles.every(isTitle) || isValue(titles[0]!)) return false;
  return titles.some((_, column) => {
    const cells = following.map((row) => row[column]!).filter((cell) => !isMissing(cell));
    const values = cells.filter(isValue).length;
    return values > 0 && values >= MOSTLY * cells.length;
  });
}

const hasValues =
  (width: number) =>
  (cells: readonly string[]): boolean =>
    cells.length >= width && cells.some(isValue);

/** A column without a unit has nothing there, or a dash. Tools of databases underline each title with dashes. */
export const isUnitRow = (cells: readonly string[] | undefined): boolean => {
  const filled = cells?.filter((cell) => cell !== '') ?? [];
  return filled.length > 0 && filled.every((cell) => isUnit(cell) || /^[-–—]+$/.test(cell));
};

/** `isTable`: the name of the file says so, and a first row of mere words is taken for titles. */
export function titleRowsIn(lines: readonly string[], isTable: boolean): number {
  const separator = separatorIn(lines);
  const rows = lines.map((line) => {
    const cells = cellsOf(line, separator);
    // Spreadsheets fill up short rows.
    while (cells.length > 1 && cells.at(-1) === '') cells.pop();
    return cells;
  });
  const width = Math.max(0, ...rows.map(({ length }) => length));
  const padded = rows.map((cells) => [...cells, ...Array<string>(width - cells.length).fill('')]);
  const filled = rows.map((cells) => cells.filter((cell) => cell !== '').length);
  const top = filled.findIndex((count) => count > 0);
  // Behind a row with values there are no titles, unless a spreadsheet has an empty row between.
  const isBehindValues = (at: number): boolean =>
    rows.slice(isTable ? filled.lastIndexOf(0, at) + 1 : 0, at).some(hasValues(rows[at]!.length));
  const isWordy = isTable && top >= 0 && !rows[top]!.some(isValue);
  const titledRows = rows.flatMap((cells, at) =>
    isTitled(cells, padded.slice(at + 1)) && !isBehindValues(at) ? [at] : [],
  );
  if (titledRows.length === 0 && !isWordy) return 0;
  // Names of groups stand above the titles, and not in each column. Behind the first full row, words may be a record.
  const full = filled.indexOf(Math.max(...filled));
  let last = Math.min(full, titledRows.find((at) => at >= full) ?? titledRows[0] ?? full);
  while (isUnitRow(rows[last + 1])) last++;
  return last + 1;
}
