/** Helper for maps that are populated on demand. */

interface Table<Key, Value> {
  readonly size?: number;
  get(key: Key): Value | undefined;
  set(key: Key, value: Value): unknown;
  clear?(): void;
}

/**
 * Returns the value for a key, creating it with `create` on first use. A map that reaches
 * `entriesMax` is cleared, so that keys chosen by clients cannot exhaust memory.
 */
export function getOrCreate<Key, Value>(
  table: Table<Key, Value>,
  key: Key,
  create: () => Value,
  entriesMax = Number.POSITIVE_INFINITY,
): Value {
  const known = table.get(key);
  if (known !== undefined) return known;
  const created = create();
  if (table.size !== undefined && table.size >= entriesMax) table.clear?.();
  table.set(key, created);
  return created;
}
