/**
 * Detects a row of totals at the end of a table, which would otherwise be submitted as a
 * transaction.
 */
import { cellsOf, type Separator } from '../cells.ts';

/** Matches "total" in English, German, French, Spanish, Portuguese, Italian and Polish. */
const TOTAL_LABEL =
  /^(?:grand |sub-?)?(?:totals?|totaux|total général|sum|summe|gesamt(?:summe)?|somme|sumas?|soma|totale|somma|razem|ogółem|łącznie)\b/iu;

const HUNDREDTH = 0.01;

/**
 * Parses an amount, or returns null. A separator before the last one or two digits is a decimal
 * mark. Any other is a thousands separator.
 */
function amountIn(cell: string): number | null {
  const text = cell.replace(/[\s\p{Sc}']|\b[A-Z]{3}\b|R\$|zł/gu, '');
  if (!/^[+-]?\d[\d.,]*$/.test(text)) return null;
  const [, whole = text, part = '0'] = /^(.*)[.,](\d\d?)$/.exec(text) ?? [];
  return Number(`${whole.replace(/[.,]/g, '')}.${part}`);
}

export class TotalsDetector {
  readonly #separator: Separator | null;
  readonly #sums: number[] = [];
  #rows = 0;
  /** Whether the last row is labeled as a total and contains the sum of a column. */
  isTotal = false;

  constructor(separator: Separator | null) {
    this.#separator = separator;
  }

  see(record: string): void {
    const cells = cellsOf(record, this.#separator);
    const amounts = cells.map(amountIn);
    this.isTotal =
      this.#rows > 0 &&
      TOTAL_LABEL.test(cells.find((cell) => cell !== '') ?? '') &&
      amounts.some(
        (amount, at) => amount !== null && Math.abs(amount - (this.#sums[at] ?? 0)) < HUNDREDTH,
      );
    for (const [at, amount] of amounts.entries()) {
      this.#sums[at] = (this.#sums[at] ?? 0) + (amount ?? 0);
    }
    this.#rows++;
  }
}
