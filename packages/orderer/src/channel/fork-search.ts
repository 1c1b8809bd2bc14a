/** Locates the first block at which the local copy differs from a member's history. */
import { type Block, type CompareBlocks, equalBytes, type ForkBounds } from '@cairn/ledger';
import { fetchWalkedBlock } from '../blocks/member-history.ts';
import type { CheckedMember, HistoryChecks } from './history-checks.ts';

/** The member must have a config block that the local copy, of this `height`, lacks. */
export function forkBoundsOf(
  checks: HistoryChecks,
  { history: { common, later } }: CheckedMember,
  height: number,
): ForkBounds {
  const ownNext = checks.configAfter(common.number) ?? Infinity;
  return { low: common.number + 1, high: Math.min(height, later[0]!.block.header.number, ownNext) };
}

export function comparerOf(
  checks: HistoryChecks,
  { history, source }: CheckedMember,
): CompareBlocks {
  const theirs = history.later[0]!.block.header;
  return (number, done) => {
    const compareWith = (hash: Block['hash'] | undefined): void => {
      const own = checks.hashOf(number);
      done(hash === undefined || own === null ? null : !equalBytes(hash, own));
    };
    if (number === theirs.number - 1) compareWith(theirs.previousHash);
    else fetchWalkedBlock(source, number, (block) => compareWith(block?.hash));
  };
}
