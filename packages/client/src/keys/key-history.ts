/**
 * Reads a range of a key's versions, with several pages in flight. If an orderer cannot serve pages,
 * the rest of the call looks up one version at a time (`compat/key-lookups.ts`).
 */
import { toHex, VERSION_MAX } from '@cairn/ledger';
import type { KeyQuery } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import { throwIfAborted } from '../call/signals.ts';
import { KeyLookups, LOOKUP_LIMITS, requiresLookups } from '../compat/key-lookups.ts';
import { EMPTY_LAST_PAGE, type KeyPage } from '../read/key-replies.ts';
import { type CommittedTransaction, detach } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { VerifiedExcerpt } from '../verify/channel-verifier.ts';

/** One version of a key. Decode its payload with `jsonOf` or `textOf`. */
export interface KeyEntry extends CommittedTransaction {
  /** Versions count from 1. */
  readonly version: number;
}

type Page = KeyPage<CommittedTransaction>;

/** Small pages spread the hashing over the orderers. */
const PAGE_LIMITS = { entriesMax: 50, aheadMax: 4 };

export class KeyHistory {
  readonly #reader: ChannelReader;
  readonly #deadline: Deadline;
  readonly #fallback: KeyLookups;
  #mode = PAGE_LIMITS;
  /**
   * If an orderer returns fewer entries than requested, the rest costs another round trip. The page
   * size therefore shrinks to the number that the orderers return.
   */
  #pageEntries = PAGE_LIMITS.entriesMax;
  /** The requests for the pages that follow the last page received, in order. */
  #ahead: { readonly limit: number; readonly page: Promise<Page> }[] = [];

  constructor(reader: ChannelReader, deadline: Deadline) {
    this.#reader = reader;
    this.#deadline = deadline;
    this.#fallback = new KeyLookups(reader, deadline);
  }

  /** Yields up to `query.limit` versions, which may be infinite. Call this only once. */
  async *read(query: KeyQuery): AsyncGenerator<KeyEntry, void, undefined> {
    const { since = 0, until = Number.POSITIVE_INFINITY, reverse } = query;
    for (let rest = query, pages = 1; !isEmpty(rest); pages++) {
      const { entries, truncated } = await this.#nextPage(rest, rest !== query);
      const last = entries.at(-1);
      if (last === undefined) return;
      rest = continueAfter(rest, last.version, entries.length);
      // The read-ahead grows gradually, because a page beyond the end costs a quorum check.
      if (truncated) this.#readAhead(rest, Math.min(2 * pages, this.#mode.aheadMax));
      for (const entry of entries) {
        // The signal may have been aborted since this page arrived.
        throwIfAborted(this.#deadline.signal);
        if (reverse ? entry.timestampMs < since : entry.timestampMs >= until) return;
        if (entry.timestampMs >= since && entry.timestampMs < until) yield entry;
      }
      if (!truncated) return;
    }
  }

  async #nextPage(rest: KeyQuery, isContinued: boolean): Promise<Page> {
    const early = this.#ahead.shift();
    const { limit, page } = early ?? this.#request(rest);
    const { entries, truncated } = await page;
    if (entries.length === 0) this.#ahead = [];
    // A page that was read ahead may have been served before its predecessor. If it is empty,
    // ending here could split an atomic batch, so the page is requested again.
    if (early !== undefined && entries.length === 0) return this.#nextPage(rest, isContinued);
    // Like a forward read, a read in reverse ends at a missing version.
    if (isContinued && rest.reverse && entries[0]?.version !== rest.before - 1)
      return EMPTY_LAST_PAGE;
    const missing = limit - entries.length;
    if (truncated && missing > 0 && this.#ahead.length > 0) {
      const gap = continueAfter(rest, entries.at(-1)!.version, entries.length);
      this.#ahead.unshift(this.#request(gap, missing));
    }
    const size = missing > 0 ? entries.length : this.#pageEntries + 1;
    this.#pageEntries = Math.max(1, Math.min(size, this.#mode.entriesMax));
    return { entries, truncated };
  }

  #readAhead(rest: KeyQuery, pagesMax: number): void {
    while (this.#ahead.length < pagesMax) {
      const count = this.#ahead.reduce((sum, { limit }) => sum + limit, 0);
      const version = rest.reverse ? rest.before - count : rest.after + count;
      const next = continueAfter(rest, version, count);
      if (isEmpty(next)) return;
      this.#ahead.push(this.#request(next));
    }
  }

  #request(rest: KeyQuery, limit = Math.min(rest.limit, this.#pageEntries)) {
    const page = this.#fetchPage({ ...rest, limit });
    // If the iteration ends first, nobody awaits this page.
    page.catch(() => {});
    return { limit, page };
  }

  async #fetchPage(query: KeyQuery): Promise<Page> {
    try {
      if (this.#mode === PAGE_LIMITS) {
        const { entries, truncated } = await this.#reader.keyPage(query, this.#deadline);
        return { entries: entries.map((each) => toEntry(this.#reader, each)), truncated };
      }
    } catch (error) {
      if (!requiresLookups(error)) throw error;
      this.#mode = LOOKUP_LIMITS;
    }
    return this.#fallback.fetchPage(query);
  }
}

/** Returns the version that was the newest at some moment during the call, or null. */
export async function readNewest(
  reader: ChannelReader,
  key: string,
  deadline: Deadline,
): Promise<KeyEntry | null> {
  const query = { key, after: 0, before: VERSION_MAX + 1, reverse: true, limit: 1 };
  for await (const entry of new KeyHistory(reader, deadline).read(query)) return entry;
  return null;
}

function toEntry(reader: ChannelReader, excerpt: VerifiedExcerpt & { version: number }): KeyEntry {
  const { transaction, head, index, certified, version } = excerpt;
  const { number: block, timestampMs } = head.header;
  const timestamp = new Date(timestampMs).toISOString();
  const position = { block, index, blockHash: toHex(head.hash), timestamp, timestampMs, certified };
  return Object.assign(detach(reader, transaction), position, { version });
}

const isEmpty = ({ after, before, limit }: KeyQuery): boolean => limit <= 0 || before - after <= 1;

/** Returns the query for the page after `version`. `count` versions have been read so far. */
function continueAfter(query: KeyQuery, version: number, count: number): KeyQuery {
  const start = query.reverse
    ? { before: version, until: undefined }
    : { after: version, since: undefined };
  return { ...query, ...start, limit: query.limit - count };
}
