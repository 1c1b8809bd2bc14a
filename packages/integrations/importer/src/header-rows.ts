/**
 * Detects how many header rows a table has, from its first rows.
 *
 * A header row has a word in every cell, and at least one column below it has values: numbers,
 * amounts, dates or times in any locale's format. Rows above it, such as a report title, and a row
 * of units below it also count as header rows.
 */
import { cellsOf, separatorIn } from './cells.ts';

/**
 * Matches letters that can appear in values: currencies, exponents, time zones, and a.m. or p.m.
 */
const LETTERS_OF_VALUES =
  /\b[A-Z]{3}\b|R\$|zł|Kč|kr\.?|(?<=\d)[TZEe](?=[\d+-]|$)|(?<=\d\s?)[ap]\.?m\.?(?=\W|$)/giu;

const isValue = (cell: string): boolean =>
  /\d/.test(cell) && !/\p{L}/u.test(cell.replace(LETTERS_OF_VALUES, ''));

/** Matches the placeholders that applications write for a missing or invalid value. */
export const isMissing = (cell: string): boolean =>
  /^(?:|[-–—?]|n\/?a|nan|null|none|#.*)$/i.test(cell);

const isUnit = (cell: string): boolean =>
  /^[([]?(?:\p{Sc}|%|°C|R\$|zł|kr|Kč|[A-Z]{3}|k?g|[kcm]?m|h|min|s|l)[)\]]?$/u.test(cell);

/** Detects consecutive years, which can be column names. */
function hasYears(cells: readonly string[]): boolean {
  const years = cells.filter((cell) => /^(?:19|20)\d\d$/.test(cell)).map(Number);
  return years.length > 1 && years.every((year, at) => at === 0 || year - years[at - 1]! === 1);
}

const VALUE_SHARE_MIN = 0.7;

/** Counts the columns that mostly contain values. */
export function valueColumnsIn(rows: readonly (readonly string[])[]): number {
  const width = Math.max(0, ...rows.map(({ length }) => length));
  return Array.from({ length: width }).filter((_, column) => {
    const cells = rows.map((row) => row[column] ?? '').filter((cell) => !isMissing(cell));
    const values = cells.filter(isValue).length;
    return values > 0 && values >= VALUE_SHARE_MIN * cells.length;
  }).length;
}

/** Returns whether every cell could be a column name. */
export function hasOnlyNames(cells: readonly string[]): boolean {
  const areYears = hasYears(cells);
  const isName = (cell: string, column: number): boolean =>
    cell !== '' && (!isValue(cell) || (areYears && column > 0 && /^\d{4}$/.test(cell)));
  return cells.every(isName);
}

const isHeaderRow = (cells: readonly string[], below: readonly (readonly string[])[]): boolean =>
  cells.length > 1 &&
  hasOnlyNames(cells) &&
  valueColumnsIn(below.map((row) => row.slice(0, cells.length))) > 0;

const hasValues =
  (width: number) =>
  (cells: readonly string[]): boolean =>
    cells.length >= width && cells.some(isValue);

/**
 * Returns whether a row holds only units, blanks and dashes. Database tools also underline column
 * names with dashes.
 */
const isUnitRow = (cells: readonly string[] | undefined): boolean => {
  const filled = cells?.filter((cell) => cell !== '') ?? [];
  return filled.length > 0 && filled.every((cell) => isUnit(cell) || /^[-–—]+$/.test(cell));
};

/**
 * Returns the number of header rows. If the file extension indicates a table (`isTable`), a first
 * row of only words is a header row.
 */
export function countHeaderRows(lines: readonly string[], isTable: boolean): number {
  const separator = separatorIn(lines);
  const rows = lines.map((line) => {
    const cells = cellsOf(line, separator);
    // Spreadsheets pad short rows with empty cells.
    while (cells.length > 1 && cells.at(-1) === '') cells.pop();
    return cells;
  });
  const filled = rows.map((cells) => cells.filter((cell) => cell !== '').length);
  const top = filled.findIndex((count) => count > 0);
  // A header row cannot follow a row of values, unless an empty row separates them in a table file.
  const followsValues = (at: number): boolean =>
    rows.slice(isTable ? filled.lastIndexOf(0, at) + 1 : 0, at).some(hasValues(rows[at]!.length));
  const startsWithWords = isTable && top >= 0 && !rows[top]!.some(isValue);
  const candidates = rows.flatMap((cells, at) =>
    isHeaderRow(cells, rows.slice(at + 1)) && !followsValues(at) ? [at] : [],
  );
  if (candidates.length === 0 && !startsWithWords) return 0;
  // The header ends no later than the first row that fills every column: group headings above the
  // column names leave some columns empty, and a later row of words may be a record. If no column
  // has values that identify the header, the number of columns is capped at the median row width,
  // so that a row with extra cells is not mistaken for the column names.
  const widths = lines.flatMap((line, at) => (filled[at] ? cellsOf(line, separator).length : []));
  const median = widths.sort((a, b) => a - b)[widths.length >> 1]!;
  const width = Math.min(Math.max(...filled), candidates.length > 0 ? Infinity : median);
  const full = filled.findIndex((count) => count >= width);
  let last = Math.min(full, candidates.find((at) => at >= full) ?? candidates[0] ?? full);
  // Without values, a wider row below a row of names is more likely a record than a second header.
  if (candidates.length === 0 && filled[top]! > 1 && hasOnlyNames(rows[top]!)) last = top;
  // If a column has no name, the header row has an empty cell, and the first row that fills every
  // column is a record. In that case, move back up to the header.
  while (last > top && !candidates.includes(last) && rows[last]!.some(isValue)) last--;
  // Cells such as JFK and LAX look like units, but are data unless later rows contain values.
  const hasValuesBelow = rows.slice(last + 1).some(hasValues(1));
  while (hasValuesBelow && isUnitRow(rows[last + 1])) last++;
  return last + 1;
}
