/**
 * The keyed hash that places an id in the index: HalfSipHash-1-3 with 64 bits of output. Clients
 * choose their ids, so an unkeyed hash would let them overfill one segment or saturate its filter.
 * The function is part of the store format.
 */
import { readU32 } from '@cairn/ledger';

export const HASH_KEY_BYTES = 8;

const FINAL_ROUNDS = 3;

const rotate = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

/**
 * Leaves its result in `high` and `low`, because an allocation per id would cost more than the
 * hash.
 */
export class IdHash {
  /** Selects the segment and the filter block in every run. A signed 32-bit integer. */
  high = 0;
  /** 24 more bits, which select the bits within the filter block. */
  low = 0;
  readonly #key0: number;
  readonly #key1: number;

  constructor(key: Uint8Array) {
    this.#key0 = readU32(key, 0) | 0;
    this.#key1 = readU32(key, 4) | 0;
  }

  compute(bytes: Uint8Array, start: number, length: number): void {
    let v0 = this.#key0;
    let v1 = this.#key1 ^ 0xee;
    let v2 = this.#key0 ^ 0x6c796765;
    let v3 = this.#key1 ^ 0x74656462;
    const lastWord = length >>> 2;
    // One round per message word, then the finalization rounds of each output word.
    for (let round = 0, at = start; round <= lastWord + 2 * FINAL_ROUNDS; round += 1, at += 4) {
      let word = 0;
      if (round < lastWord) {
        word = bytes[at]! | (bytes[at + 1]! << 8) | (bytes[at + 2]! << 16) | (bytes[at + 3]! << 24);
      } else if (round === lastWord) {
        word = length << 24;
        for (let rest = 0; rest < (length & 3); rest += 1) word |= bytes[at + rest]! << (8 * rest);
      } else if (round === lastWord + 1) {
        v2 ^= 0xee;
      } else if (round === lastWord + 1 + FINAL_ROUNDS) {
        this.high = v1 ^ v3;
        v1 ^= 0xdd;
      }
      v3 ^= word;
      v0 = (v0 + v1) | 0;
      v1 = rotate(v1, 5) ^ v0;
      v2 = (v2 + v3) | 0;
      v3 = rotate(v3, 8) ^ v2;
      v0 = (rotate(v0, 16) + v3) | 0;
      v3 = rotate(v3, 7) ^ v0;
      v2 = (v2 + v1) | 0;
      v1 = rotate(v1, 13) ^ v2;
      v2 = rotate(v2, 16);
      v0 ^= word;
    }
    this.low = (v1 ^ v3) >>> 8;
  }
}
