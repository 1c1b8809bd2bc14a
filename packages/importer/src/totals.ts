/** Notices a row of totals below a table: it is no order, but would be one in the ledger. */
import { cellsOf, type Separator } from './cells.ts';

/** In the languages of those who use Cairn: English, German, French, Spanish, Portuguese, Italian, Polish. */
const TITLE =
  /^(?:grand |sub-?)?(?:totals?|totaux|total général|sum|summe|gesamt(?:summe)?|somme|sumas?|soma|totale|somma|razem|ogółem|łącznie)\b/iu;

const HUNDREDTH = 0.01;

/** Null: no amount. A sign before one or two last digits divides whole and part, any other thousands. */
function amountIn(cell: string): number | null {
  const text = cell.replace(/[\s\p{Sc}']|\b[A-Z]{3}\b|R\$|zł/gu, '');
  if (!/^[+-]?\d[\d.,]*$/.test(text)) return null;
  const [, whole = text, part = '0'] = /^(.*)[.,](\d\d?)$/.exec(text) ?? [];
  return Number(`${whole.replace(/[.,]/g, '')}.${part}`);
}

export class TotalWatch {
  readonly #separator: Separator | null;
  readonly #sums: number[] = [];
  #rows = 0;
  /** Whether the last row has the sum of a column above it, and says so. */
  isTotal = false;

  constructor(separator: Separator | null) {
    this.#separator = separator;
  }

  see(record: string): void {
    const cells = cellsOf(record, this.#separator);
    const amounts = cells.map(amountIn);
    this.isTotal =
      this.#rows > 0 &&
      TITLE.test(cells.find((cell) => cell !== '') ?? '') &&
      amounts.some(
        (amount, at) => amount !== null && Math.abs(amount - (this.#sums[at] ?? 0)) < HUNDREDTH,
      );
    for (const [at, amount] of amounts.entries()) {
      this.#sums[at] = (this.#sums[at] ?? 0) + (amount ?? 0);
    }
    this.#rows++;
  }
}
