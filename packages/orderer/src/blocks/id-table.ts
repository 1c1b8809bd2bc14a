/**
 * Maps transaction ids to numbers, called places. Ids are read in place from their buffers, so no
 * string or object is allocated for them. With a `Map` of strings, a leader takes a third longer
 * (`npm run bench -- peers --size 256`).
 *
 * This is an open-addressing hash table with linear probing that stores only hashes and places.
 * When two hashes are equal, the table's owner supplies the id's bytes for comparison, so results
 * are exact. The hash has a secret seed, so that clients cannot choose colliding ids.
 *
 * Invariants: each id appears at most once, no empty slot lies between an entry and its home slot,
 * and the table is at most half full.
 */
import { equalBytes, TRANSACTIONS_MAX } from '@cairn/ledger';
import { assert } from '../errors.ts';

export const NO_PLACE = -1;

/**
 * Exceeds every position in a block or a request, so that its number and a position pack into one
 * place.
 */
export const POSITION_LIMIT = 8192;
assert(TRANSACTIONS_MAX <= POSITION_LIMIT, 'every position must fit into a packed place');

/** The exclusive upper bound for a seed, which is a non-negative integer. */
export const SEED_LIMIT = 0x1_0000_0000;
const SLOTS_MIN = 64;

export class IdTable {
  readonly #seed: number;
  readonly #idAt: (place: number) => Uint8Array;
  #hashes = new Uint32Array(SLOTS_MIN);
  #places = new Float64Array(SLOTS_MIN).fill(NO_PLACE);
  #count = 0;

  /** `idAt` returns the id that is stored at a place. */
  constructor(seed: number, idAt: (place: number) => Uint8Array) {
    this.#seed = seed;
    this.#idAt = idAt;
  }

  get count(): number {
    return this.#count;
  }

  find(bytes: Uint8Array, start: number, length: number): number {
    if (this.#count === 0) return NO_PLACE;
    return this.#places[this.#slotOf(this.#hash(bytes, start, length), bytes, start, length)]!;
  }

  set(bytes: Uint8Array, start: number, length: number, place: number): void {
    assert(place >= 0, 'a packed position must not be negative');
    if (this.#count * 2 >= this.#places.length) this.#grow();
    const hash = this.#hash(bytes, start, length);
    const slot = this.#slotOf(hash, bytes, start, length);
    if (this.#places[slot] === NO_PLACE) this.#count += 1;
    this.#hashes[slot] = hash;
    this.#places[slot] = place;
  }

  /** Removes the id if it maps to this place. */
  delete(bytes: Uint8Array, start: number, length: number, place: number): void {
    const slot = this.#slotWith(place, this.#hash(bytes, start, length));
    if (this.#places[slot] === NO_PLACE) return;
    this.#count -= 1;
    this.#closeGap(slot);
  }

  /**
   * Returns the slot that stores the value `place`, or an empty slot. Each value belongs to exactly
   * one id, so ids need not be compared.
   */
  #slotWith(place: number, hash: number): number {
    const mask = this.#places.length - 1;
    let slot = hash & mask;
    while (this.#places[slot] !== place && this.#places[slot] !== NO_PLACE) {
      slot = (slot + 1) & mask;
    }
    return slot;
  }

  /** Returns the slot that holds the id, or the empty slot where it would be inserted. */
  #slotOf(hash: number, bytes: Uint8Array, start: number, length: number): number {
    const mask = this.#places.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const place = this.#places[slot]!;
      if (place === NO_PLACE) return slot;
      if (this.#hashes[slot] !== hash) continue;
      if (equalBytes(this.#idAt(place), bytes.subarray(start, start + length))) return slot;
    }
  }

  /** Backward-shift deletion: moves entries that the gap would otherwise hide from a lookup. */
  #closeGap(emptied: number): void {
    const mask = this.#places.length - 1;
    let gap = emptied;
    for (let slot = (gap + 1) & mask; this.#places[slot] !== NO_PLACE; slot = (slot + 1) & mask) {
      const distanceFromHome = (slot - this.#hashes[slot]!) & mask;
      if (distanceFromHome < ((slot - gap) & mask)) continue;
      this.#hashes[gap] = this.#hashes[slot]!;
      this.#places[gap] = this.#places[slot]!;
      gap = slot;
    }
    this.#places[gap] = NO_PLACE;
  }

  #grow(): void {
    const [hashes, places] = [this.#hashes, this.#places];
    this.#hashes = new Uint32Array(2 * places.length);
    this.#places = new Float64Array(2 * places.length).fill(NO_PLACE);
    const mask = this.#places.length - 1;
    for (let old = 0; old < places.length; old++) {
      if (places[old] === NO_PLACE) continue;
      let slot = hashes[old]! & mask;
      while (this.#places[slot] !== NO_PLACE) slot = (slot + 1) & mask;
      this.#hashes[slot] = hashes[old]!;
      this.#places[slot] = places[old]!;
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
