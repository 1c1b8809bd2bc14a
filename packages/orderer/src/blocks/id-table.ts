/**
 * Maps transaction ids to numbers, called locations. Ids are read in place from their buffers, so
 * no string or object is allocated for them. With a `Map` of strings, a leader takes a third longer
 * (`npm run bench -- peers --size 256`).
 *
 * This is an open-addressing hash table with linear probing that stores only hashes and locations.
 * When two hashes are equal, the table's owner supplies the id's bytes for comparison, so results
 * are exact. The hash has a secret seed, so that clients cannot choose colliding ids.
 *
 * Invariants: each id appears at most once, no empty slot lies between an entry and its home slot,
 * and the table is at most half full.
 */
import { equalBytes, TRANSACTIONS_MAX } from '@cairn/ledger';
import { assert } from '../errors.ts';

export const NO_LOCATION = -1;

/**
 * Exceeds every position in a block or a request, so that its number and a position pack into one
 * location.
 */
export const POSITION_LIMIT = 8192;
assert(TRANSACTIONS_MAX <= POSITION_LIMIT, 'every position must fit into a packed location');

/** The exclusive upper bound for a seed, which is a non-negative integer. */
export const SEED_LIMIT = 0x1_0000_0000;
const SLOTS_MIN = 64;

export class IdTable {
  readonly #seed: number;
  readonly #idAt: (location: number) => Uint8Array;
  #hashes = new Uint32Array(SLOTS_MIN);
  #locations = new Float64Array(SLOTS_MIN).fill(NO_LOCATION);
  #count = 0;

  /** `idAt` returns the id that is stored at a location. */
  constructor(seed: number, idAt: (location: number) => Uint8Array) {
    this.#seed = seed;
    this.#idAt = idAt;
  }

  get count(): number {
    return this.#count;
  }

  find(bytes: Uint8Array, start: number, length: number): number {
    if (this.#count === 0) return NO_LOCATION;
    return this.#locations[this.#slotOf(this.#hash(bytes, start, length), bytes, start, length)]!;
  }

  set(bytes: Uint8Array, start: number, length: number, location: number): void {
    assert(location >= 0, 'a packed position must not be negative');
    if (this.#count * 2 >= this.#locations.length) this.#grow();
    const hash = this.#hash(bytes, start, length);
    const slot = this.#slotOf(hash, bytes, start, length);
    if (this.#locations[slot] === NO_LOCATION) this.#count += 1;
    this.#hashes[slot] = hash;
    this.#locations[slot] = location;
  }

  /** Removes the id if it maps to this location. */
  delete(bytes: Uint8Array, start: number, length: number, location: number): void {
    const slot = this.#slotWith(location, this.#hash(bytes, start, length));
    if (this.#locations[slot] === NO_LOCATION) return;
    this.#count -= 1;
    this.#closeGap(slot);
  }

  /**
   * Returns the slot that stores the value `location`, or an empty slot. Each value belongs to
   * exactly one id, so ids need not be compared.
   */
  #slotWith(location: number, hash: number): number {
    const mask = this.#locations.length - 1;
    let slot = hash & mask;
    while (this.#locations[slot] !== location && this.#locations[slot] !== NO_LOCATION) {
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  /** Returns the slot that holds the id, or the empty slot where it would be inserted. */
  #slotOf(hash: number, bytes: Uint8Array, start: number, length: number): number {
    const mask = this.#locations.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const location = this.#locations[slot]!;
      if (location === NO_LOCATION) return slot;
      if (this.#hashes[slot] !== hash) continue;
      if (equalBytes(this.#idAt(location), bytes.subarray(start, start + length))) return slot;
    }
  }

  /** Backward-shift deletion: moves entries that the gap would otherwise hide from a lookup. */
  #closeGap(emptied: number): void {
    const mask = this.#locations.length - 1;
    let gap = emptied;
    for (
      let slot = (gap + 1) & mask;
      this.#locations[slot] !== NO_LOCATION;
      slot = (slot + 1) & mask
    ) {
      const distanceFromHome = (slot - this.#hashes[slot]!) & mask;
      if (distanceFromHome < ((slot - gap) & mask)) continue;
      this.#hashes[gap] = this.#hashes[slot]!;
      this.#locations[gap] = this.#locations[slot]!;
      gap = slot;
    }
    this.#locations[gap] = NO_LOCATION;
  }

  #grow(): void {
    const [hashes, locations] = [this.#hashes, this.#locations];
    this.#hashes = new Uint32Array(2 * locations.length);
    this.#locations = new Float64Array(2 * locations.length).fill(NO_LOCATION);
    const mask = this.#locations.length - 1;
    for (let old = 0; old < locations.length; old++) {
      if (locations[old] === NO_LOCATION) continue;
      let slot = hashes[old]! & mask;
      while (this.#locations[slot] !== NO_LOCATION) slot = (slot + 1) & mask;
      this.#hashes[slot] = hashes[old]!;
      this.#locations[slot] = locations[old]!;
    }
  }

  /** FNV-1a with a final mix, so that the low bits depend on every byte. */
  #hash(bytes: Uint8Array, start: number, length: number): number {
    let hash = this.#seed;
    for (let at = start; at < start + length; at++) {
      hash = Math.imul(hash ^ bytes[at]!, 0x0100_0193);
    }
    hash = Math.imul(hash ^ (hash >>> 15), 0x85eb_ca6b);
    return (hash ^ (hash >>> 13)) >>> 0;
  }
}
