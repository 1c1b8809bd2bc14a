/**
 * A set of block numbers or log indexes in bounded memory. At the limit, it grows to include the
 * numbers between two ranges rather than forget any, so it is always a superset.
 */

export interface NumberRange {
  first: number;
  last: number;
}

const RANGES_MAX = 10_000;

export class NumberRanges {
  /** In ascending order. No two ranges are adjacent. */
  readonly #ranges: NumberRange[] = [];
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get ranges(): readonly Readonly<NumberRange>[] {
    return this.#ranges;
  }

  has(number: number): boolean {
    return this.below(number + 1)?.last === number;
  }

  /** Returns the highest consecutive numbers below `end`, or null if there are none. */
  below(end: number): NumberRange | null {
    const range = this.#ranges[this.#countBelow(end) - 1];
    return range === undefined ? null : { first: range.first, last: Math.min(range.last, end - 1) };
  }

  /** Returns false if the set already has the number. */
  add(number: number): boolean {
    if (this.has(number)) return false;
    const at = this.#countBelow(number);
    const [before, after] = [this.#ranges[at - 1], this.#ranges[at]];
    const toBefore = before === undefined ? Infinity : number - before.last;
    const toAfter = after === undefined ? Infinity : after.first - number;
    const reach = this.#ranges.length < RANGES_MAX ? 1 : Math.min(toBefore, toAfter);
    const [joinsBefore, joinsAfter] = [toBefore <= reach, toAfter <= reach];
    const range = {
      first: joinsBefore ? before!.first : number,
      last: joinsAfter ? after!.last : number,
    };
    this.#replace(at - Number(joinsBefore), Number(joinsBefore) + Number(joinsAfter), [range]);
    return true;
  }

  delete(number: number): void {
    if (!this.has(number)) return;
    const at = this.#countBelow(number + 1) - 1;
    const { first, last } = this.#ranges[at]!;
    const rest = [
      { first, last: number - 1 },
      { first: number + 1, last },
    ].filter((range) => range.first <= range.last);
    if (this.#ranges.length + rest.length - 1 <= RANGES_MAX) this.#replace(at, 1, rest);
  }

  #replace(at: number, count: number, added: readonly NumberRange[]): void {
    this.#count += sizeOf(added) - sizeOf(this.#ranges.splice(at, count, ...added));
  }

  /** Returns how many ranges start below `end`. */
  #countBelow(end: number): number {
    let [low, high] = [0, this.#ranges.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.#ranges[middle]!.first < end) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

const sizeOf = (ranges: readonly NumberRange[]): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);
