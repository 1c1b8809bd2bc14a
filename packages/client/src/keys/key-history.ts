/**
 * Reads a range of a key's versions, with several pages in flight.
 *
 * An orderer of release 0.6 or earlier rejects key requests. The rest of the call then looks up one
 * version at a time, and verifies its whole block.
 */
import { findFirstVersion, toHex, VERSION_MAX, type VersionProbe, versionId } from '@cairn/ledger';
import type { KeyQuery } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import { throwIfAborted } from '../call/signals.ts';
import type { KeyPage } from '../read/key-replies.ts';
import { type CommittedTransaction, createLookup, detach, type Lookup } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { VerifiedExcerpt } from '../verify/channel-verifier.ts';
import { hasCode } from '../verify/fork-error.ts';

/** One version of a key. Decode its payload with `jsonOf` or `textOf`. */
export interface KeyEntry extends CommittedTransaction {
  /** Versions count from 1. */
  readonly version: number;
}

type Page = KeyPage<CommittedTransaction>;

/** Small pages spread the hashing over the orderers. */
const PAGE_LIMITS = { entriesMax: 50, aheadMax: 4 };
const LOOKUP_LIMITS = { entriesMax: 1, aheadMax: 16 };

export class KeyHistory {
  readonly #reader: ChannelReader;
  readonly #deadline: Deadline;
  readonly #lookup: Lookup;
  #mode = PAGE_LIMITS;
  /** Shrinks to what the orderers return, because the rest of a short page is read serially. */
  #pageEntries = PAGE_LIMITS.entriesMax;
  /** The requests for the pages that follow the last page received, in order. */
  #ahead: { readonly limit: number; readonly page: Promise<Page> }[] = [];

  constructor(reader: ChannelReader, deadline: Deadline) {
    this.#reader = reader;
    this.#deadline = deadline;
    this.#lookup = createLookup(reader, deadline);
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
        // An entry that was read ahead has not seen the signal.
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
    // An empty page may be older than its predecessor, and would then split an atomic batch.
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
      if (!hasCode(error, 'BAD_NUMBER', 'MALFORMED_REQUEST', 'REPLY_TOO_LARGE')) throw error;
      this.#mode = LOOKUP_LIMITS;
    }
    const search = findFirstVersion(query);
    let step = search.next();
    while (step.done !== true) step = search.next(await this.#probe(query.key, step.value));
    const version = step.value;
    if (version <= query.after || version >= query.before) return EMPTY_LAST_PAGE;
    const found = await this.#lookup(versionId(query.key, version));
    if (found !== null) return { entries: [{ ...found, version }], truncated: true };
    // The search has seen this version, so `cairn recover` has just discarded its block.
    return query.reverse && query.until === undefined ? this.#fetchPage(query) : EMPTY_LAST_PAGE;
  }

  async #probe(key: string, { version, olderThanMs }: VersionProbe): Promise<boolean> {
    const id = versionId(key, version);
    const { state, timestampMs } = await this.#reader.transaction(id, this.#deadline);
    if (state !== 'committed' || olderThanMs === undefined) return state === 'committed';
    // The reply has no timestamp if the block is pruned.
    return (timestampMs ?? (await this.#lookup(id))?.timestampMs ?? olderThanMs) < olderThanMs;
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

const EMPTY_LAST_PAGE: Page = { entries: [], truncated: false };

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
