/** A harness node's storage: an in-memory log that starts after a base index. */

import { type Entry, type Index, toIndex } from '@cairn/raft';

export class Storage {
  #entries: Entry[] = [];
  readonly #base: Index;

  constructor(base: Index) {
    this.#base = base;
  }

  get firstIndex(): Index {
    return toIndex(this.#base + 1);
  }
  get lastIndex(): Index {
    return toIndex(this.#base + this.#entries.length);
  }
  get entries(): readonly Entry[] {
    return this.#entries;
  }

  /** Returns as many entries in [low, high) as fit, but at least one. */
  read(low: Index, high: Index, bytesMax: number): readonly Entry[] {
    const entries = this.#entries.slice(low - this.#base - 1, high - this.#base - 1);
    let bytes = 0;
    const end = entries.findIndex((entry, at) => {
      bytes += entry.data.byteLength;
      return at > 0 && bytes > bytesMax;
    });
    return end === -1 ? entries : entries.slice(0, end);
  }

  append(entries: readonly Entry[]): void {
    const first = entries[0];
    if (first === undefined) return;
    this.#entries = [...this.#entries.slice(0, first.index - this.#base - 1), ...entries];
  }
}
