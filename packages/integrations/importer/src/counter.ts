/**
 * A hash table that counts keys in at most 48 bytes each, because an input can have 100 million
 * records.
 */

const INITIAL_SLOTS = 1024;
/** Each slot holds the two halves of the key and its count. */
const SLOT_WORDS = 3;

export class Counter {
  #slots = INITIAL_SLOTS;
  #table = new Uint32Array(INITIAL_SLOTS * SLOT_WORDS);
  #used = 0;

  /**
   * Increments the key's count and returns the new count. Keys must be random, because only their
   * first 8 bytes are compared.
   */
  add(key: Buffer): number {
    if (2 * this.#used >= this.#slots) this.#grow();
    const at = this.#slotOffsetOf(key.readUInt32LE(0), key.readUInt32LE(4));
    if (this.#table[at + 2] === 0) this.#used++;
    return ++this.#table[at + 2]!;
  }

  countOf(key: Buffer): number {
    return this.#table[this.#slotOffsetOf(key.readUInt32LE(0), key.readUInt32LE(4)) + 2]!;
  }

  /** Returns the offset of the key's slot. A new key is written to a free slot. */
  #slotOffsetOf(low: number, high: number): number {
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
      if (count > 0) this.#table[this.#slotOffsetOf(old[at]!, old[at + 1]!) + 2] = count;
    }
  }
}
