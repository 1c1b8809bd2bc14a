/**
 * Reads log entries for Raft. Applied entries are needed only by members that lag, so they are read
 * like a client's blocks: within the time slices, and without waiting for the disk. Raft sends such
 * a member nothing while its next entry is unavailable, and retries on each heartbeat.
 */
import { type Entry, type EntryReader, type Index, toIndex } from '@cairn/raft';
import type { ChannelStore, StoredEntry } from '@cairn/store';
import { CacheMiss, type Prefetcher } from '../resources/prefetcher.ts';
import type { RequestSlices } from '../resources/request-slices.ts';
import type { BlockFetcher } from './archive/block-fetcher.ts';
import type { ChainLog } from './chain-log.ts';
import { prunedBlockIn } from './damage.ts';

/**
 * The pseudo-user under which other members get their fair share of reads. The leading space keeps
 * it distinct from every real user name.
 */
export const MEMBERS_USER = ' members';

const NO_BYTES = new Uint8Array(0);

export interface LogSources {
  readonly log: ChainLog;
  readonly store: ChannelStore;
  readonly fetcher: Pick<BlockFetcher, 'find'>;
  readonly slices: RequestSlices;
  readonly prefetcher: Prefetcher;
  /** Called for each damaged entry that a member needs. */
  unreadable(error: unknown): void;
  /** Called for each pruned block that must be fetched before it can be sent to a member. */
  missing(number: number): void;
  /** Called when a postponed read can be repeated, and never from within `entries`. */
  readable(): void;
}

export class LogReader implements EntryReader {
  readonly #sources: LogSources;
  /** The first index of each read that is waiting for a time slice or for the disk. */
  readonly #postponed = new Set<Index>();

  constructor(sources: LogSources) {
    this.#sources = sources;
  }

  entries(low: Index, high: Index, bytesMax: number): readonly Entry[] | null {
    const { log, slices, prefetcher } = this.#sources;
    if (low > log.base.index) {
      return entriesWithinLimit(low, high, bytesMax, (at) => {
        const { index, term, kind, block } = log.entryAt(at)!;
        return { index, term, kind, data: block?.bytes ?? NO_BYTES };
      });
    }
    if (this.#postponed.has(low)) return null;
    if (!slices.hasTime()) {
      slices.resume(MEMBERS_USER, this.#postpone(low));
      return null;
    }
    const upTo = Math.min(high, log.base.index + 1) as Index;
    try {
      const { store } = this.#sources;
      return prefetcher
        .attempt('sequential', () => store.entries(low, upTo, bytesMax))
        .map(entryOf);
    } catch (error) {
      if (!(error instanceof CacheMiss)) return this.#availableEntries(low, upTo, bytesMax);
      const rejection = prefetcher.load(MEMBERS_USER, error, this.#postpone(low));
      if (rejection !== null) this.#postponed.delete(low);
      return null;
    }
  }

  /** Returns the function that ends the postponement. */
  #postpone(low: Index): () => void {
    this.#postponed.add(low);
    return () => {
      this.#postponed.delete(low);
      this.#sources.readable();
    };
  }

  /** Reads entries individually, stopping at the first that is damaged or must be fetched. */
  #availableEntries(low: Index, high: Index, bytesMax: number): readonly Entry[] | null {
    const entries = entriesWithinLimit(low, high, bytesMax, (at) => this.#storedAt(at));
    return entries.length === 0 ? null : entries;
  }

  #storedAt(at: Index): Entry | null {
    const { store, fetcher, unreadable, missing } = this.#sources;
    try {
      return entryOf(store.entries(at, toIndex(at + 1), 0)[0]!);
    } catch (error) {
      const number = prunedBlockIn(error);
      const block = number === null ? null : fetcher.find(number);
      if (block !== null) return entryOf({ ...store.entryAt(at)!, block });
      if (number === null) unreadable(error);
      else missing(number);
      return null;
    }
  }
}

function entryOf({ index, term, kind, block }: StoredEntry): Entry {
  return { index, term, kind, data: block ?? NO_BYTES };
}

/**
 * Returns the entries in [low, high), stopping at one that is missing or would exceed `bytesMax`.
 * The size limit does not apply to the first entry.
 */
function entriesWithinLimit(
  low: Index,
  high: Index,
  bytesMax: number,
  entryAt: (index: Index) => Entry | null,
): readonly Entry[] {
  const entries: Entry[] = [];
  let bytes = 0;
  for (let at = low; at < high; at = toIndex(at + 1)) {
    const entry = entryAt(at);
    bytes += entry?.data.length ?? 0;
    if (entry === null || (entries.length > 0 && bytes > bytesMax)) break;
    entries.push(entry);
  }
  return entries;
}
