/**
 * Checks the structure of a table: every row has the header's columns, and no header appears as
 * data. This catches truncated rows, titles, footers and concatenated files. Records may have more
 * columns than the header if they all have the same number, as in exports of Windows Event Viewer.
 */
import { formatCount, type Line } from '@cairn/toolkit';
import { cellsOf, isJson, type Separator, separatorIn } from './cells.ts';
import { endsInsideQuotes } from './csv-records.ts';
import { hasOnlyNames, isMissing, valueColumnsIn } from './header-rows.ts';

const widthWithoutPadding = (cells: readonly string[]): number =>
  cells.findLastIndex((cell) => cell !== '') + 1;

/** The only fault that is a guess, so the user can overrule it. */
export const SUSPECTED_HEADER = 'appears to be a header row';

interface Columns {
  readonly line: number;
  readonly min: number;
  readonly max: number;
}

export class TableShape {
  readonly #separator: Separator | null;
  readonly #isDeclared: boolean;
  readonly #isRectangular: boolean;
  /**
   * Whether a row that contains only words counts as a header row. `first` applies to the first
   * record, and `later` to all other records.
   */
  readonly #areWordsHeader: { readonly first: boolean; readonly later: boolean };
  readonly #headers: { readonly line: number; readonly names: ReadonlySet<string> }[] = [];
  /** The row that defines the columns: the last header row, or else the first record. */
  #columns: Columns | null = null;
  #isFirst = true;
  /** The number of cells in every record so far, or null if the records differ. */
  #sharedWidth: number | null | undefined;
  /** Whether a record has a value beyond the last column of the header. */
  hasUnnamedColumns = false;

  /**
   * `sample` holds the first rows, including the header rows. `isDeclared` is true if the input is
   * known to be a table. Otherwise, the input may be plain text or JSON below a title.
   * If `isExplicit` is true, a row is never taken for a header just because it has only words.
   */
  constructor(
    sample: readonly string[],
    headerRows: number,
    isDeclared: boolean,
    isExplicit: boolean,
  ) {
    this.#separator = separatorIn(sample);
    this.#isDeclared = isDeclared;
    const rows = sample.map((row) => cellsOf(row, this.#separator));
    const filled = rows.filter((cells) => widthWithoutPadding(cells) > 0);
    this.#isRectangular = 2 * filled.filter(({ length }) => length > 1).length >= filled.length;
    // Look ahead, so that a damaged first record is rejected before it defines the width.
    const [, second] = sample.filter(
      (_, at) => at >= headerRows && widthWithoutPadding(rows[at]!) > 0,
    );
    if (second !== undefined && !endsInsideQuotes(Buffer.from(second))) {
      this.#sharedWidth = cellsOf(second, this.#separator).length;
    }
    this.#areWordsHeader = {
      first: !isExplicit && headerRows > 0 && valueColumnsIn(rows.slice(headerRows + 1)) > 0,
      // Require two value columns: with only one, a word in place of a number is more likely to be
      // a value such as "unknown".
      later:
        !isExplicit &&
        valueColumnsIn(rows.slice(headerRows).filter((cells) => !hasOnlyNames(cells))) > 1,
    };
  }

  addHeader({ number, bytes }: Line): void {
    const cells = cellsOf(bytes.toString('utf8').toLowerCase(), this.#separator);
    const width = widthWithoutPadding(cells);
    if (width === 0) return;
    this.#headers.push({ line: number, names: new Set(cells.filter((cell) => cell !== '')) });
    // A row of units has as many cells as the column names above it, but some cells may be empty.
    const above = this.#columns?.max === cells.length ? this.#columns.min : 0;
    this.#columns = { line: number, min: Math.max(width, above), max: cells.length };
  }

  /**
   * Returns why the row cannot be a record, such as "has a quote that is never closed", or null if
   * the row is valid.
   */
  faultOf({ number, bytes }: Line): string | null {
    const text = bytes.toString('utf8');
    if (!this.#isDeclared && isJson(text)) return null;
    const cells = cellsOf(text, this.#separator);
    const areWordsHeader = this.#areWordsHeader[this.#isFirst ? 'first' : 'later'];
    this.#isFirst = false;
    const repeated = this.#headers.find(({ names }) => {
      const filled = cells.filter((cell) => cell !== '');
      const shared = new Set(filled.map((cell) => cell.toLowerCase()).filter((c) => names.has(c)));
      // A row counts as a repeated header if most of the column names match, because a later export
      // may have renamed or reordered some columns.
      const isMost = 2 * shared.size > Math.max(names.size, filled.length);
      return isMost && (shared.size === filled.length || hasOnlyNames(filled));
    });
    if (repeated !== undefined) return `repeats the header row on line ${repeated.line}`;
    this.#columns ??= { line: number, min: widthWithoutPadding(cells), max: cells.length };
    const { max } = this.#columns;
    if (!this.#isDeclared && (max === 1 || !this.#isRectangular)) return null;
    if (endsInsideQuotes(bytes)) return 'has a quote that is never closed';
    if (!this.#isRectangular) return null;
    const widthFault = this.#checkWidth(cells, number, this.#columns);
    if (widthFault !== null) return widthFault;
    const isHeader = areWordsHeader && hasOnlyNames(cells) && !cells.some(isMissing);
    return isHeader ? SUSPECTED_HEADER : null;
  }

  #checkWidth(
    cells: readonly string[],
    number: number,
    { line, min, max }: Columns,
  ): string | null {
    const { length } = cells;
    const agrees = this.#sharedWidth === undefined || this.#sharedWidth === length;
    this.#sharedWidth = agrees ? length : null;
    if (length >= min && widthWithoutPadding(cells) <= max) return null;
    if (length < min || !agrees) {
      return `has ${formatCount(length, 'column')}, but line ${line} has ${max}`;
    }
    this.#columns = { line: number, min: length, max: length };
    this.hasUnnamedColumns = true;
    return null;
  }
}
