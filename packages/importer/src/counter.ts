/** Counts keys, in at most 48 bytes a key, because a text may have a hundred million records. */

const FIRST_SLOTS = 1024;
/** Two halves of the key, and how often it came. */
const SLOT_WORDS = 3;

export class Counter {
  #slots = FIRST_SLOTS;
  #table = new Uint32Array(FIRST_SLOTS * SLOT_WORDS);
  #used = 0;

  /** `key` is random, so its first 8 bytes tell it from all others. Returns how often it has come, this time included. */
  add(key: Buffer): number {
    if (2 * this.#used >= this.#slots) this.#grow();
    const at = this.#placeOf(key.readUInt32LE(0), key.readUInt32LE(4));
    if (this.#table[at + 2] === 0) this.#used++;
    return ++this.#table[at + 2]!;
  }

  countOf(key: Buffer): number {
    return this.#table[this.#placeOf(key.readUInt32LE(0), key.readUInt32LE(4)) + 2]!;
  }

  /** That of a new key is free, and gets the key. */
  #placeOf(low: number, high: number): number {
    const table = this.#table;
    for (let slot = low % this.#slots; ; slot = (slot + 1) % this.#slots) {
      const at = slot * SLOT_WORDS;
      if (table[at + 2] === 0) {
        table[at] = low;
        table[at + 1] = high;
        return at;
      }
      if (table[at] === low && table[at + 1] === high) return at;
    }
  }

  #grow(): void {
    const old = this.#table;
    this.#slots *= 2;
    this.#table = new Uint32Array(this.#slots * SLOT_WORDS);
    for (let at = 0; at < old.length; at += SLOT_WORDS) {
      const count = old[at + 2]!;
      if (count > 0) this.#table[this.#placeOf(old[at]!, old[at + 1]!) + 2] = count;
    }
  }
}
