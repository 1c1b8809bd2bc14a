/**
 * Reads an iterator with waits that can end early. `Promise.race` would attach another reaction to
 * the pending step for each wait, and an idle stream would retain them all.
 */
export class Prefetch<T> {
  readonly #source: AsyncIterator<T>;
  #step: IteratorResult<T> | 'pending' | null = null;
  #resolveWait = (): void => {};

  constructor(source: AsyncIterator<T>) {
    this.#source = source;
  }

  /** Ends the current wait, if there is one. */
  readonly interrupt = (): void => this.#resolveWait();

  /** Returns null if interrupted. An error of the source counts as its end. */
  async next(): Promise<IteratorResult<T> | null> {
    if (this.#step === null) {
      this.#step = 'pending';
      this.#source
        .next()
        .then(this.#arrived, () => this.#arrived({ done: true, value: undefined }));
    }
    if (this.#step === 'pending') {
      await new Promise<void>((resolve) => {
        this.#resolveWait = resolve;
      });
    }
    const step = this.#step;
    if (step === 'pending') return null;
    this.#step = null;
    return step;
  }

  readonly #arrived = (step: IteratorResult<T>): void => {
    this.#step = step;
    this.#resolveWait();
  };
}
