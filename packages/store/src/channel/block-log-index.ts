/**
 * Converts between block numbers and log indexes. The terms and the config blocks are sufficient
 * for this, because every term begins with a no-op and all other entries are blocks.
 */
import type { Index, TermRun } from '@cairn/raft';
import type { LogRecord } from '../format/records.ts';
import type { ChannelView } from '../types.ts';

/** The log index of the genesis block. The first term has no no-op. */
const GENESIS_INDEX = 1;

/** Returns how many items at the start of a sorted list match, by binary search. */
function countLeading<Item>(items: readonly Item[], matches: (item: Item, at: number) => boolean) {
  let [low, high] = [0, items.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (matches(items[middle]!, middle)) low = middle + 1;
    else high = middle;
  }
  return low;
}

const termsUpTo = (terms: readonly TermRun[], index: Index): number =>
  countLeading(terms, ({ first }) => first <= index);

/** Returns the latest block number at or below a log index. */
export const numberOfIndex = (terms: readonly TermRun[], index: Index): number =>
  index - termsUpTo(terms, index);

export function indexOfNumber(terms: readonly TermRun[], number: number): Index {
  // The term at position `at` follows `at - 1` no-ops, so its first block is `first - at`.
  const begun = countLeading(terms, ({ first }, at) => first - at <= number);
  return (number + Math.max(GENESIS_INDEX, begun)) as Index;
}

/** Returns the number of the first config block from `number` on, or infinity if there is none. */
export const configNumberAtOrAfter = (
  configBlocks: ChannelView['configBlocks'],
  number: number,
): number =>
  configBlocks[countLeading(configBlocks, (config) => config.number < number)]?.number ??
  Number.POSITIVE_INFINITY;

export function deriveLogRecord(
  { terms, configBlocks }: Pick<ChannelView, 'terms' | 'configBlocks'>,
  index: Index,
): LogRecord {
  const { first, term } = terms[termsUpTo(terms, index) - 1]!;
  const newestNumber = numberOfIndex(terms, index);
  if (first === index && index !== GENESIS_INDEX) return { term, kind: 'noop', newestNumber };
  const isConfig = configNumberAtOrAfter(configBlocks, newestNumber) === newestNumber;
  return { term, kind: isConfig ? 'config' : 'data', newestNumber };
}
