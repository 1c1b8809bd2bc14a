/**
 * Keys and their versions. Version 12 of the key `account-7` is the transaction `account-7@12`.
 *
 * The searches here are generators that yield their lookups, because an orderer resolves them from
 * its id index, and a client of an older orderer resolves them with requests. Each search makes a
 * logarithmic number of lookups, whatever ids the channel contains.
 */

/**
 * Matches the name of a key: 1 to 52 letters, digits or `_.:-`, starting with a letter or digit. A
 * key, `@` and a version then fit into a transaction id, and need no escaping in a URL.
 */
export const KEY_PATTERN = /^[A-Za-z0-9][\w.:-]{0,51}$/;
export const VERSION_MAX = 9_999_999_999;

export const versionId = (key: string, version: number): string => `${key}@${version}`;

/** The inverse of `versionId`. Returns null if the id is not a version of a key. */
export function parseVersionId(id: string): { key: string; version: number } | null {
  const [, key = '', version] = /^([^@]+)@([1-9]\d{0,9})$/.exec(id) ?? [];
  return KEY_PATTERN.test(key) ? { key, version: Number(version) } : null;
}

/** Selects versions by number and by Unix time. Only `since` is inclusive. */
export interface VersionRange {
  readonly after: number;
  readonly before: number;
  readonly since?: number | undefined;
  readonly until?: number | undefined;
  /** True to read from the highest version to the lowest. */
  readonly reverse: boolean;
}

/**
 * A query for whether a version is committed and, if a time is given, whether its block is older.
 */
export interface VersionProbe {
  readonly version: number;
  readonly olderThanMs?: number;
}

type Search<Result> = Generator<VersionProbe, Result, boolean>;

/**
 * Finds the version at which a read starts. The result may be outside the range, or not committed.
 * A search by time assumes that versions were written in order.
 */
export function* findFirstVersion(range: VersionRange): Search<number> {
  const { after, before, since, until } = range;
  if (!range.reverse) {
    if (since === undefined) return after + 1;
    const older = yield* findLast(before - 1 - after, (n) => probe(after + n, since));
    return after + older + 1;
  }
  const top = (yield* probe(before - 1)) ? before - 1 : yield* findNewest(before - 1);
  if (until === undefined) return top;
  // Search backward, so that a recent range does not depend on pruned blocks.
  const newer = yield* findLast(top - after, function* (n) {
    return !(yield* probe(top + 1 - n, until));
  });
  return top - newer;
}

function* findNewest(versionMax: number): Search<number> {
  const found = yield* findLast(versionMax, probe);
  if (found <= 1 || (yield* probe(found - 1))) return found;
  // A plain `submit` can create a stray version after a gap, which is not part of the history.
  return yield* findLast(found - 2, function* (version) {
    return (yield* probe(version)) && (version === 1 || (yield* probe(version - 1)));
  });
}

function* probe(version: number, olderThanMs?: number): Search<boolean> {
  return yield olderThanMs === undefined ? { version } : { version, olderThanMs };
}

/** An exponential search for the largest `n` from 1 to `limit` that holds. Returns 0 if none does. */
function* findLast(limit: number, holds: (n: number) => Search<boolean>): Search<number> {
  let low = 0;
  let high = 1;
  while (high <= limit && (yield* holds(high))) [low, high] = [high, 2 * high];
  high = Math.min(high, limit + 1);
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (yield* holds(middle)) low = middle;
    else high = middle;
  }
  return low;
}
