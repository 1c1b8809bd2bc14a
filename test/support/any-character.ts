/**
 * Generates any Unicode scalar value. fast-check's `unit: 'binary'` has the same range, but first
 * builds a table of all 1.1 million values, which takes a second and stays in the worker's heap.
 */
import * as fc from 'fast-check';

const FIRST_SURROGATE = 0xd800;
const SURROGATES = 0x800;

export const anyCharacter: fc.Arbitrary<string> = fc
  .integer({ min: 0, max: 0x10ffff - SURROGATES })
  .map((at) => String.fromCodePoint(at < FIRST_SURROGATE ? at : at + SURROGATES));
