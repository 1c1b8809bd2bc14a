/**
 * Converts between block numbers and log indexes. The terms and the config blocks are sufficient
 * for this, because every term begins with a no-op and all other entries are blocks.
 */
import type { Index, TermRun } from '@cairn/raft';
import type { LogRecord } from './records.ts';
import type { ChannelView } from './types.ts';

/** The log index of the genesis block. The first term has no no-op. */
const GENESIS_INDEX = 1;

/** Returns the latest block number at or below a log index. */
export const numberOfIndex = (terms: readonly TermRun[], index: Index): number =>
  index - terms.filter(({ first }) => first <= index).length;

export function indexOfNumber(terms: readonly TermRun[], number: number): Index {
  let index = number + GENESIS_INDEX;
  for (const { first } of terms.slice(1)) if (first <= index) index += 1;
  return index as Index;
}

export function entryFrom(
  { terms, configBlocks }: Pick<ChannelView, 'terms' | 'configBlocks'>,
  index: Index,
): LogRecord {
  const { first, term } = terms.findLast((run) => run.first <= index)!;
  const newestNumber = numberOfIndex(terms, index);
  if (first === index && index !== GENESIS_INDEX) return { term, kind: 'noop', newestNumber };
  const isConfig = configBlocks.some(({ number }) => number === newestNumber);
  return { term, kind: isConfig ? 'config' : 'data', newestNumber };
}
