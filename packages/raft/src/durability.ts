/**
 * Tracks which log entries are on disk, using only the sequence numbers of writes.
 *
 * Writes are numbered 1, 2, 3, ..., applied in that order and acknowledged cumulatively. Each write
 * in flight records the last index that it covers (`last`). Truncation lowers `last`, so the
 * acknowledgement of overwritten entries never counts for the entries that replaced them. This
 * avoids the ABA race of acknowledging by index and term.
 *
 * Invariants:
 * D1 durable <= issued <= the log's last index.
 * D2 A write is acknowledged only after it was issued.
 * D3 Only a write with `truncateFrom` shortens the log on disk.
 */

import { higherIndex, indexBefore, lowerIndex, throwViolation } from './assert.ts';
import type { Index } from './types.ts';

interface PendingWrite {
  readonly seq: number;
  last: Index;
}

export class Durability {
  /** Entries up to this index are on disk and have not been overwritten since. */
  durable: Index;
  /** Entries up to this index have been issued in a write. */
  issued: Index;
  /** The log was truncated below `issued`; the next write must contain `truncateFrom`. */
  truncating = false;
  /** The sequence number of the most recently issued write. */
  seq = 0;
  #pending: PendingWrite[] = [];

  constructor(last: Index) {
    this.durable = last;
    this.issued = last;
  }

  cut(from: Index): void {
    const kept = indexBefore(from);
    if (this.issued > kept) this.truncating = true;
    this.durable = lowerIndex(this.durable, kept);
    this.issued = lowerIndex(this.issued, kept);
    for (const write of this.#pending) write.last = lowerIndex(write.last, kept);
  }

  issue(last: Index): number {
    this.seq++;
    this.issued = last;
    this.truncating = false;
    this.#pending.push({ seq: this.seq, last });
    return this.seq;
  }

  acknowledge(seq: number): void {
    if (seq > this.seq) {
      throwViolation(`write ${seq} is acknowledged but only ${this.seq} were issued`);
    }
    let done = 0;
    for (const write of this.#pending) {
      if (write.seq > seq) break;
      this.durable = higherIndex(this.durable, write.last);
      done++;
    }
    this.#pending.splice(0, done);
  }
}
