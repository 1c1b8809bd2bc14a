/**
 * Finds a channel's earlier leaders from its block headers, which record the term and the proposer.
 * Terms never decrease along the chain, so a binary search finds the first block of each term.
 */
import type { HeaderJson } from '@cairn/ledger';

export type HeaderAt = (number: number) => Promise<HeaderJson>;

export const LEADERS_MAX = 8;

/** Returns the first block of each recent term that has blocks, newest term first. */
export async function firstBlocksOfTerms(
  height: number,
  headerAt: HeaderAt,
): Promise<readonly HeaderJson[]> {
  const found: HeaderJson[] = [];
  // Block 0 has no proposer.
  for (let newest = height - 1; newest > 0 && found.length < LEADERS_MAX;) {
    const first = await firstOfTerm(await headerAt(newest), headerAt);
    found.push(first);
    newest = first.number - 1;
  }
  return found;
}

/** Starts with an exponential search, because most terms are either very short or very long. */
async function firstOfTerm(newest: HeaderJson, headerAt: HeaderAt): Promise<HeaderJson> {
  let first = newest;
  let before = 0;
  for (let step = 1; first.number - step > before; step *= 2) {
    const header = await headerAt(first.number - step);
    if (header.term === newest.term) first = header;
    else before = header.number;
  }
  while (first.number - before > 1) {
    const header = await headerAt(Math.floor((before + first.number) / 2));
    if (header.term === newest.term) first = header;
    else before = header.number;
  }
  return first;
}
