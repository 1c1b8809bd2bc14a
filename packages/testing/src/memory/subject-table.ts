/**
 * Matches subjects against patterns, in which `*` matches one token and a trailing `>` matches one
 * or more tokens.
 *
 * For a given subject, a table returns the values of all matching patterns in registration order.
 */

import { getOrCreate } from '@cairn/platform';

export function matchesSubject(pattern: string, subject: string): boolean {
  return matchesTokens(pattern.split('.'), subject.split('.'));
}

function matchesTokens(pattern: readonly string[], subject: readonly string[]): boolean {
  for (let position = 0; position < pattern.length; position++) {
    const token = pattern[position]!;
    if (position >= subject.length) return false;
    if (token === '>') return position === pattern.length - 1;
    // `subject` may itself be a pattern. A `*` does not cover a `>`, which can match several
    // tokens.
    if (token === '*' ? subject[position] === '>' : token !== subject[position]) return false;
  }
  return pattern.length === subject.length;
}

interface Row<T> {
  readonly order: number;
  readonly pattern: readonly string[];
  readonly value: T;
}

const cachedSubjectsMax = 1_000;

export class SubjectTable<T> {
  /**
   * `exact` holds the rows without wildcards, keyed by subject. `under` holds the patterns whose
   * only wildcard is a trailing `*`, keyed by the tokens before the wildcard.
   */
  private readonly exact = new Map<string, Row<T>[]>();
  private readonly under = new Map<string, Row<T>[]>();
  /** All other patterns, keyed by their first token. These are searched linearly. */
  private readonly patterns = new Map<string, Row<T>[]>();
  /** Recent results, valid until a row is added or removed. */
  private readonly found = new Map<string, readonly T[]>();
  private added = 0;

  /** Returns a function that removes the value. */
  add(subject: string, value: T): () => void {
    this.added += 1;
    this.found.clear();
    const row = { order: this.added, pattern: subject.split('.'), value };
    const wildcards = row.pattern.filter((token) => token === '*' || token === '>').length;
    if (wildcards === 0) return this.addTo(this.exact, subject, row);
    if (wildcards === 1 && row.pattern.length > 1 && row.pattern.at(-1) === '*') {
      return this.addTo(this.under, subject.slice(0, -2), row);
    }
    return this.addTo(this.patterns, row.pattern[0]!, row);
  }

  find(subject: string): readonly T[] {
    const known = this.found.get(subject);
    if (known !== undefined) return known;
    const under = this.rowsUnder(subject);
    // Each inbox subject is used only once, so its single match needs no sorting or caching.
    if (under?.length === 1 && !this.exact.has(subject) && this.patterns.size === 0) {
      return [under[0]!.value];
    }
    const rows = [
      ...(this.exact.get(subject) ?? []),
      ...(under ?? []),
      ...this.searchPatterns(subject),
    ];
    const values = rows.sort((a, b) => a.order - b.order).map((row) => row.value);
    if (this.found.size >= cachedSubjectsMax) this.found.clear();
    this.found.set(subject, values);
    return values;
  }

  /** `a.*` does not cover `a.>`, because `*` matches only one token. */
  private rowsUnder(subject: string): readonly Row<T>[] | undefined {
    const end = subject.lastIndexOf('.');
    return end < 0 || subject.endsWith('.>') ? undefined : this.under.get(subject.slice(0, end));
  }

  private *searchPatterns(subject: string): Generator<Row<T>, void, undefined> {
    if (this.patterns.size === 0) return;
    const tokens = subject.split('.');
    for (const first of [tokens[0]!, '*', '>']) {
      for (const row of this.patterns.get(first) ?? []) {
        if (matchesTokens(row.pattern, tokens)) yield row;
      }
    }
  }

  private addTo(rowsOf: Map<string, Row<T>[]>, name: string, row: Row<T>): () => void {
    getOrCreate(rowsOf, name, () => []).push(row);
    return () => {
      this.found.clear();
      const rows = rowsOf.get(name) ?? [];
      // A closing connection removes thousands of rows in insertion order, so the search finds each
      // row immediately.
      const at = rows.indexOf(row);
      if (at >= 0) rows.splice(at, 1);
      if (rows.length === 0) rowsOf.delete(name);
    };
  }
}
