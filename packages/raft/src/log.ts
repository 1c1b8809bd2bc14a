/**
 * The Raft log. It tracks which entries exist, and which are durable, committed, handed to the host
 * and applied. Terms are run-length encoded. Only recent entries are kept in memory; older entries
 * come from the `EntryReader`.
 *
 * Invariants:
 * L1 first - 1 <= commit <= last.
 * L2 applied <= handed <= min(commit, durable).
 * L3 An entry at or below the commit index is never truncated.
 * L4 commit, handed and applied never decrease.
 * L5 The in-memory tail is contiguous, ends at last, and starts at or below durable + 1.
 */

import {
  assert,
  higherIndex,
  indexAfter,
  indexBefore,
  lowerIndex,
  NO_INDEX,
  NO_TERM,
  throwViolation,
  toIndex,
} from './assert.ts';
import { Durability } from './durability.ts';
import { type EntryId, TermRuns } from './terms.ts';
import type { Entry, EntryReader, Index, RaftInit, Term, Write } from './types.ts';

/**
 * The limit on durable entries that stay in memory until the host takes them. Keeping these entries
 * saves disk reads.
 */
const tailBytesMax = 8 * 1024 * 1024;
const scanBytes = 1024 * 1024;

export class RaftLog {
  readonly disk: Durability;
  readonly #reader: EntryReader;
  readonly #terms: TermRuns;
  readonly first: Index;
  #last: Index;
  #commit: Index;
  #applying: Index;
  #applied: Index;
  #tail: Entry[] = [];
  /** Unapplied config entries, in log order. */
  #configs: Entry[] = [];
  /** Payload bytes of the entries in (applied, handed], in order. */
  #applyingSizes: number[] = [];

  constructor(init: RaftInit, reader: EntryReader) {
    this.#reader = reader;
    this.first = toIndex(init.first);
    this.#terms = new TermRuns(init.terms, indexBefore(this.first));
    this.#last = toIndex(init.last);
    this.#commit = toIndex(init.hard.commit);
    this.#applied = toIndex(init.applied);
    this.#applying = this.#applied;
    this.disk = new Durability(this.#last);
    assert(this.first <= this.#last + 1, 'the last index is before the start of the log');
    assert(this.#commit <= this.#last, 'the stored commit index is beyond the log');
    assert(this.#applied <= this.#commit, 'the stored applied index is beyond commit');
    assert(this.#applied >= this.first - 1, 'the applied index is before the log');
    this.#scanConfigs();
  }

  get last(): Index {
    return this.#last;
  }
  get commit(): Index {
    return this.#commit;
  }
  get applied(): Index {
    return this.#applied;
  }
  get lastTerm(): Term {
    return this.#terms.at(this.#last);
  }
  get lastId(): EntryId {
    return { index: this.#last, term: this.lastTerm };
  }
  /** The oldest config entry not yet applied, or null. */
  get nextConfig(): Entry | null {
    return this.#configs[0] ?? null;
  }
  /** Whether a committed configuration is not applied yet (guard G3 in `membership.ts`). */
  get hasUnappliedConfig(): boolean {
    const next = this.nextConfig;
    return next !== null && next.index <= this.#commit;
  }

  /** Returns the term at `index`, or null if the index is outside the log. */
  termAt(index: Index): Term | null {
    if (index < this.first - 1 || index > this.#last) return null;
    return this.#terms.at(index);
  }

  matches(index: Index, term: Term): boolean {
    return this.termAt(index) === term;
  }

  /**
   * Applies the election restriction (paper 5.4.1): compares last terms first, then log lengths.
   */
  isUpToDate(candidate: EntryId): boolean {
    const term = this.lastTerm;
    return candidate.term > term || (candidate.term === term && candidate.index >= this.#last);
  }

  /**
   * Returns the last position at which two logs can match. If `index` is past the end of this log,
   * returns `index` with term 0.
   */
  lastAtMost(index: Index, term: Term): EntryId {
    if (index > this.#last) return { index, term: NO_TERM };
    return this.#terms.lastAtMost(index, term, indexBefore(this.first));
  }

  /** Returns the index of the first of `entries` that is not in this log, or 0 if all are. */
  firstNew(entries: readonly Entry[]): Index {
    for (const entry of entries) {
      if (!this.matches(entry.index, entry.term)) return entry.index;
    }
    return NO_INDEX;
  }

  /** Appends entries, truncating any that conflict. Returns the first truncated index, or 0. */
  append(entries: readonly Entry[]): Index {
    const from = entries[0]?.index ?? indexAfter(this.#last);
    if (from > this.#last + 1)
      throwViolation(`entry ${from} would leave a gap after ${this.#last}`);
    const cut = from <= this.#last ? from : NO_INDEX;
    if (cut !== 0) this.#cut(cut);
    for (const entry of entries) this.#push(entry);
    return cut;
  }

  #push(entry: Entry): void {
    if (entry.index !== this.#last + 1) {
      throwViolation(`entry ${entry.index} does not follow ${this.#last}`);
    }
    this.#terms.append(entry.index, entry.term);
    this.#tail.push(entry);
    if (entry.kind === 'config') this.#configs.push(entry);
    this.#last = entry.index;
  }

  #cut(from: Index): void {
    assert(from > this.#commit, `truncation at ${from} would remove committed entries`);
    this.disk.cut(from);
    this.#terms.cut(from);
    this.#tail.splice(Math.max(0, from - this.#tailFirst));
    this.#last = indexBefore(from);
    this.#configs = this.#configs.filter((entry) => entry.index < from);
  }

  get #tailFirst(): Index {
    return toIndex(this.#last - this.#tail.length + 1);
  }

  /** Advances the commit index. Returns false if it was already at or above `index`. */
  commitTo(index: Index): boolean {
    if (index <= this.#commit) return false;
    if (index > this.#last)
      throwViolation(`commit ${index} is beyond the last index ${this.#last}`);
    this.#commit = index;
    return true;
  }

  /**
   * Returns entries from `low`: at least one, and up to `entriesMax` and `bytesMax`. Returns null
   * if the entry at `low` cannot be read.
   */
  from(low: Index, entriesMax: number, bytesMax: number): readonly Entry[] | null {
    const high = lowerIndex(indexAfter(this.#last), indexAfter(low, entriesMax));
    return this.#slice(low, high, bytesMax);
  }

  #slice(low: Index, high: Index, bytesMax: number): readonly Entry[] | null {
    if (low >= high) return [];
    const tailFirst = this.#tailFirst;
    if (low >= tailFirst) return this.#tailSlice(low, high, bytesMax);
    const stored = this.#read(low, lowerIndex(high, tailFirst), bytesMax);
    if (stored === null) return null;
    const next = indexAfter(low, stored.length);
    const rest = bytesMax - payloadBytes(stored);
    if (next < tailFirst || next >= high || rest <= 0) return stored;
    const recent = this.#tailSlice(next, high, rest);
    return payloadBytes(recent) > rest ? stored : [...stored, ...recent];
  }

  #read(low: Index, high: Index, bytesMax: number): readonly Entry[] | null {
    const entries = this.#reader.entries(low, high, bytesMax);
    if (entries === null) {
      // `#applied` trails the host while a batch's configurations take effect, which can send appends.
      assert(low <= this.#applying, `entry ${low} cannot be read and was not handed to the host`);
      return null;
    }
    assert(
      entries.length > 0 && entries.length <= high - low,
      `the reader returned no entry at ${low}`,
    );
    for (let offset = 0; offset < entries.length; offset++) {
      assert(entries[offset]?.index === low + offset, `the reader skipped an entry after ${low}`);
    }
    return entries;
  }

  #tailSlice(low: Index, high: Index, bytesMax: number): readonly Entry[] {
    const begin = low - this.#tailFirst;
    const end = high - this.#tailFirst;
    let bytes = this.#tail[begin]?.data.byteLength ?? 0;
    let stop = begin + 1;
    while (stop < end) {
      bytes += this.#tail[stop]?.data.byteLength ?? 0;
      if (bytes > bytesMax) break;
      stop++;
    }
    return this.#tail.slice(begin, stop);
  }

  get #applicable(): Index {
    return lowerIndex(this.#commit, this.disk.durable);
  }

  canTakeCommitted(bytesMax: number): boolean {
    if (this.#applicable <= this.#applying) return false;
    return this.#applying === this.#applied || this.#applyingBytes < bytesMax;
  }

  get #applyingBytes(): number {
    return this.#applyingSizes.reduce((sum, bytes) => sum + bytes, 0);
  }

  /**
   * Returns the next committed, durable entries for the host to apply. The total size of the
   * entries that have been returned but not yet applied is limited to about `bytesMax`.
   */
  takeCommitted(bytesMax: number): readonly Entry[] {
    if (!this.canTakeCommitted(bytesMax)) return [];
    const low = indexAfter(this.#applying);
    const entries =
      this.#slice(low, indexAfter(this.#applicable), bytesMax - this.#applyingBytes) ?? [];
    for (const entry of entries) this.#applyingSizes.push(entry.data.byteLength);
    this.#applying = indexAfter(this.#applying, entries.length);
    this.#trim();
    return entries;
  }

  appliedTo(index: Index): void {
    if (index <= this.#applied) return;
    if (index > this.#applying) {
      throwViolation(`applied ${index} but only ${this.#applying} was handed out`);
    }
    this.#applyingSizes.splice(0, index - this.#applied);
    this.#applied = index;
    while (this.#configs[0] !== undefined && this.#configs[0].index <= index) this.#configs.shift();
  }

  get hasUnwritten(): boolean {
    return this.disk.issued < this.#last || this.disk.truncating;
  }

  /** Returns the log changes for the next write. The caller assigns the sequence number. */
  takeUnwritten(): Pick<Write, 'truncateFrom' | 'entries'> {
    const low = indexAfter(this.disk.issued);
    return {
      truncateFrom: this.disk.truncating ? low : NO_INDEX,
      entries: low > this.#last ? [] : this.#tail.slice(low - this.#tailFirst),
    };
  }

  persisted(seq: number): void {
    this.disk.acknowledge(seq);
    this.#trim();
  }

  /**
   * Evicts durable entries from memory, except for a bounded number of entries that the host will
   * take next.
   */
  #trim(): void {
    const keepRecent = payloadBytes(this.#tail) <= tailBytesMax;
    const upTo = keepRecent ? lowerIndex(this.disk.durable, this.#applying) : this.disk.durable;
    const count = Math.min(this.#tail.length, upTo - this.#tailFirst + 1);
    if (count > 0) this.#tail.splice(0, count);
  }

  #scanConfigs(): void {
    let next = indexAfter(this.#applied);
    while (next <= this.#last) {
      const entries = this.#read(next, indexAfter(this.#last), scanBytes) ?? [];
      for (const entry of entries) if (entry.kind === 'config') this.#configs.push(entry);
      next = indexAfter(next, entries.length);
    }
  }

  /** Asserts invariants L1 (above) and D1 (`durability.ts`) at the end of every processing pass. */
  assertInvariants(): void {
    assert(this.#commit <= this.#last, 'commit is beyond the log');
    assert(this.first - 1 <= this.#commit, 'the log begins beyond commit');
    assert(
      this.#applied <= this.#applying && this.#applying <= this.#commit,
      'applied beyond commit',
    );
    assert(this.disk.durable <= this.disk.issued, 'durable beyond issued');
    assert(this.disk.issued <= this.#last, 'issued beyond the log');
    assert(this.#tailFirst <= higherIndex(this.disk.durable, this.first) + 1, 'entries lost');
  }
}

export function payloadBytes(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const entry of entries) bytes += entry.data.byteLength;
  return bytes;
}
