/** The position of the scrub, which is stored so that the scrub resumes after a restart. */
import { fields, text, u32, u64 } from './records.ts';

/** The id index comes first, because it is the smallest part and every submission depends on it. */
export const SCRUB_PARTS = {
  legacyTable: 0,
  pages: 1,
  segments: 2,
  entries: 3,
  blocks: 4,
} as const;

export interface ScrubPosition {
  readonly part: number;
  /** Identifies the record within its part. The legacy table uses `id` instead. */
  readonly number: number;
  readonly id?: string;
}

/** A record's position, and a function that verifies the record and returns its size. */
export type ScrubRead = readonly [ScrubPosition, () => number];

export const SCRUB_START: ScrubPosition = { part: 0, number: 0 };

export const scrubPositionCodec = fields({ channel: text, part: u32, number: u64(), id: text });

/**
 * Returns the number of the first record in a part of the store that a scrub resuming at `from` has
 * yet to verify.
 */
export function resumeIn(part: number, from: ScrubPosition): number {
  if (from.part === part) return from.number;
  return from.part < part ? 0 : Number.POSITIVE_INFINITY;
}
