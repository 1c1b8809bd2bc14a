/**
 * Computes a channel's next state from an update, without side effects. The invariants that protect
 * the log are checked before anything is written:
 *
 * I1  The term and the commit index never decrease, and a vote never changes within its term.
 * I2  No entry at or below the commit index is removed, and the commit index is within the log.
 * I3  Entries are contiguous. Their terms never decrease and never exceed the current term.
 * I4  Block numbers are contiguous. A no-op has no block, and every other entry has one.
 * I5  The id index never covers a block that is not committed.
 * I6  The root of a subtree is written only after all of its blocks are committed.
 */

import type { HardState, Index } from '@cairn/raft';
import { assert } from '../errors.ts';
import type { ChannelState, ChannelUpdate, EntryToWrite } from '../types.ts';

/**
 * Returns the latest block number at or below a log index, including updates that are not durable
 * yet.
 */
export type BlockNumberLookup = (index: Index) => number;

export function advance(
  before: ChannelState,
  update: ChannelUpdate,
  lookUpBlockNumber: BlockNumberLookup,
): ChannelState {
  const hard = update.hard ?? before.hard;
  checkHardState(before.hard, hard);
  let state =
    update.truncateFrom === 0
      ? before
      : applyTruncation(before, update.truncateFrom, lookUpBlockNumber);
  for (const { term, kind, block } of update.entries) {
    assert(term <= hard.term, "an entry's term is not beyond the current term");
    const isWhole = (kind === 'noop') === (block === null);
    assert(isWhole, 'every entry except a no-op must have a block');
  }
  state = applyAppend(state, hard, update);
  assert(hard.commit <= state.last, 'the commit index is within the log');
  if (update.index !== null) {
    const committed = newestCommitted(state, update.entries, lookUpBlockNumber);
    const { mark } = update.index;
    assert(mark <= committed, 'the index mark never passes the newest committed block');
  }
  return state;
}

function checkHardState(before: HardState, after: HardState): void {
  assert(after.term >= before.term, 'the term never decreases');
  const mayVote = after.term > before.term || before.vote === 0;
  assert(mayVote || after.vote === before.vote, 'a vote never changes within its term');
  assert(after.commit >= before.commit, 'the commit index never decreases');
}

function applyTruncation(
  state: ChannelState,
  from: Index,
  lookUpBlockNumber: BlockNumberLookup,
): ChannelState {
  assert(from > state.hard.commit, 'nothing at or below the commit index is truncated');
  assert(from >= state.first && from <= state.last + 1, 'a truncation begins within the log');
  return {
    ...state,
    last: (from - 1) as Index,
    newestNumber: lookUpBlockNumber((from - 1) as Index),
    terms: state.terms.filter(({ first }) => first < from),
    configBlocks: state.configBlocks.filter(({ index }) => index < from),
  };
}

function applyAppend(
  state: ChannelState,
  hard: HardState,
  { entries }: ChannelUpdate,
): ChannelState {
  let { last, newestNumber, terms, configBlocks } = state;
  for (const { index, term, kind, block } of entries) {
    const newestTerm = terms.at(-1)!.term;
    assert(index === last + 1, 'entries are contiguous and begin where the log ends');
    assert(term >= newestTerm, 'terms never decrease along the log');
    if (term > newestTerm) terms = [...terms, { first: index, term }];
    if (block !== null) {
      assert(block.number === newestNumber + 1, 'block numbers are contiguous');
      newestNumber = block.number;
      if (kind === 'config') configBlocks = [...configBlocks, { number: block.number, index }];
    }
    last = index;
  }
  const { first, legacyIndex } = state;
  return { hard, first, legacyIndex, terms, last, newestNumber, configBlocks };
}

function newestCommitted(
  { hard: { commit }, last, newestNumber }: ChannelState,
  entries: readonly EntryToWrite[],
  lookUpBlockNumber: BlockNumberLookup,
): number {
  if (commit === last) return newestNumber;
  const own = entries.findLast(({ index, block }) => index <= commit && block !== null);
  if (own !== undefined) return own.block!.number;
  const before = (entries[0]?.index ?? commit + 1) - 1;
  return lookUpBlockNumber(Math.min(commit, before) as Index);
}
