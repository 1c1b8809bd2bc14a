/**
 * Accepts results in any order, and passes them on in numerical order without gaps.
 *
 * A killed process can therefore resume after the last number, without skipping or repeating any.
 */
export class InOrder<T> {
  #next: number;
  readonly #take: (number: number, result: T) => void;
  readonly #early = new Map<number, T>();

  constructor(first: number, take: (number: number, result: T) => void) {
    this.#next = first;
    this.#take = take;
  }

  add(number: number, result: T): void {
    this.#early.set(number, result);
    for (let at = this.#next; this.#early.has(at); at++) {
      const next = this.#early.get(at) as T;
      this.#early.delete(at);
      this.#next = at + 1;
      this.#take(at, next);
    }
  }
}
