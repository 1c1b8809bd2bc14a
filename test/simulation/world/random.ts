/**
 * Seeded random numbers, with an independent named stream for each actor.
 *
 * Each stream is seeded with a hash of the run's seed and its name, so an extra draw by one actor
 * does not affect the others.
 */
import type { Random } from '@cairn/orderer';
import { sfc32 } from '../../support/sfc32.ts';

export interface Rng extends Random {
  /** Returns a real number in [0, 1). */
  real(): number;
  /** Returns an integer from `least` to `most`, inclusive. */
  between(least: number, most: number): number;
  /** Returns true with this probability. */
  happens(probability: number): boolean;
  pick<T>(from: readonly T[]): T;
  /** Returns an exponentially distributed integer with this mean. */
  around(mean: number): number;
}

/** Computes FNV-1a over the name, with the seed mixed into the initial state. */
function hashedWith(seed: number, name: string): number {
  let hash = (0x811c9dc5 ^ seed) | 0;
  for (let at = 0; at < name.length; at++) {
    hash = Math.imul(hash ^ name.charCodeAt(at), 0x01000193);
  }
  return hash;
}

export function createRng(seed: number, name: string): Rng {
  const next = sfc32(seed, hashedWith(seed, name));
  const real = () => next() / 0x1_0000_0000;
  const below = (limit: number) => next() % limit;
  return {
    real,
    below,
    between: (least, most) => least + below(most - least + 1),
    happens: (probability) => probability > 0 && real() < probability,
    pick: (from) => from[below(from.length)]!,
    around: (mean) => Math.round(-Math.log(1 - real()) * mean),
    bytes: (count) => Uint8Array.from({ length: count }, () => next() & 0xff),
  };
}
