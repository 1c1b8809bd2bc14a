/** Caches the analysis of header names and values, which clients repeat in every request. */

/** Callers choose the keys, so the cache must be small. It is emptied when it is full. */
const ENTRIES_MAX = 64;

/** The result of `compute` must depend only on its argument. */
export function memoize<Key, Value>(compute: (key: Key) => Value): (key: Key) => Value {
  const values = new Map<Key, Value>();
  return (key) => {
    if (values.size > ENTRIES_MAX) values.clear();
    if (!values.has(key)) values.set(key, compute(key));
    return values.get(key)!;
  };
}
