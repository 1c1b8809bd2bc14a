/**
 * The terms of the entire log, run-length encoded. Terms change rarely, so a few numbers in memory
 * are enough to look up the term of any entry.
 *
 * Invariants:
 * T1 Runs are sorted by `first`, and their terms strictly increase.
 * T2 The first run covers `first - 1`, the index before the log's first entry. Index 0 has term 0.
 */

import { assert, indexBefore, lowerIndex, NO_INDEX, NO_TERM } from './assert.ts';
import type { Index, Term, TermRun } from './types.ts';

/** An index and its term. The term is 0 if it is unknown. */
export interface EntryId {
  readonly index: Index;
  readonly term: Term;
}

export class TermRuns {
  #runs: TermRun[];

  /** `base` is the index before the log's first entry; T2 always holds if it is 0. */
  constructor(runs: readonly TermRun[], base: Index) {
    const covered = runs[0] !== undefined && runs[0].first <= base;
    assert(covered || base === 0, `the terms do not reach back to index ${base}`);
    this.#runs = covered ? [...runs] : [{ first: NO_INDEX, term: NO_TERM }, ...runs];
    for (let slot = 1; slot < this.#runs.length; slot++) {
      this.#assertAscending(this.#runs[slot - 1] as TermRun, this.#runs[slot] as TermRun);
    }
  }

  /** Returns the term at `index`. The caller must have checked that the index is in the log. */
  at(index: Index): Term {
    return (this.#runs[this.#slotOf(index)] as TermRun).term;
  }

  append(index: Index, term: Term): void {
    const newest = this.#runs[this.#runs.length - 1] as TermRun;
    if (newest.term === term) return;
    const run = { first: index, term };
    this.#assertAscending(newest, run);
    this.#runs.push(run);
  }

  /** Discards the terms at and above `index`. */
  cut(index: Index): void {
    while (this.#runs.length > 1 && (this.#runs.at(-1) as TermRun).first >= index) this.#runs.pop();
  }

  /** Returns the largest index between `floor` and `index` whose term is at most `term`. */
  lastAtMost(index: Index, term: Term, floor: Index): EntryId {
    let end = index;
    for (let slot = this.#slotOf(index); end >= floor; slot--) {
      const run = this.#runs[slot] as TermRun;
      if (run.term <= term) return { index: end, term: run.term };
      end = lowerIndex(end, indexBefore(run.first));
    }
    return { index: end, term: NO_TERM };
  }

  /** Searches backward from the newest run, because most lookups are for recent entries. */
  #slotOf(index: Index): number {
    return this.#runs.findLastIndex((run) => run.first <= index);
  }

  #assertAscending(before: TermRun, after: TermRun): void {
    assert(before.first < after.first, `term runs overlap at index ${after.first}`);
    assert(before.term < after.term, `terms decrease from ${before.term} to ${after.term}`);
  }
}
