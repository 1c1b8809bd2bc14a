/**
 * Reads a key's versions without key requests, which orderers of release 0.6 and earlier reject.
 * Each version is looked up by its id, and its whole block is verified. Later releases need this
 * fallback only if a reply would exceed the NATS message size.
 */
import { findFirstVersion, type VersionProbe, versionId } from '@cairn/ledger';
import type { KeyQuery } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import { EMPTY_LAST_PAGE, type KeyPage } from '../read/key-replies.ts';
import { type CommittedTransaction, createLookup, type Lookup } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import { hasCode } from '../verify/fork-error.ts';

export const LOOKUP_LIMITS = { entriesMax: 1, aheadMax: 16 };

/** Returns whether lookups can succeed where a key request has failed with this error. */
export const requiresLookups = (error: unknown): boolean =>
  hasCode(error, 'BAD_NUMBER', 'MALFORMED_REQUEST', 'REPLY_TOO_LARGE');

export class KeyLookups {
  readonly #reader: ChannelReader;
  readonly #deadline: Deadline;
  readonly #lookup: Lookup;

  constructor(reader: ChannelReader, deadline: Deadline) {
    this.#reader = reader;
    this.#deadline = deadline;
    this.#lookup = createLookup(reader, deadline);
  }

  /** Returns a page with only the first version that matches the query, if there is one. */
  async fetchPage(query: KeyQuery): Promise<KeyPage<CommittedTransaction>> {
    const search = findFirstVersion(query);
    let step = search.next();
    while (step.done !== true) step = search.next(await this.#probe(query.key, step.value));
    const version = step.value;
    if (version <= query.after || version >= query.before) return EMPTY_LAST_PAGE;
    const found = await this.#lookup(versionId(query.key, version));
    if (found !== null) return { entries: [{ ...found, version }], truncated: true };
    // The search has seen this version, so `cairn recover` has just discarded its block.
    return query.reverse && query.until === undefined ? this.fetchPage(query) : EMPTY_LAST_PAGE;
  }

  async #probe(key: string, { version, olderThanMs }: VersionProbe): Promise<boolean> {
    const id = versionId(key, version);
    const { state, timestampMs } = await this.#reader.transaction(id, this.#deadline);
    if (state !== 'committed' || olderThanMs === undefined) return state === 'committed';
    // The reply has no timestamp if the block is pruned.
    return (timestampMs ?? (await this.#lookup(id))?.timestampMs ?? olderThanMs) < olderThanMs;
  }
}
