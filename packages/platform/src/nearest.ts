/** Suggests the known name that is closest to a mistyped one. */

/** Returns the edit distance: insertions, deletions, substitutions and adjacent transpositions. */
export function editDistance(left: string, right: string): number {
  let beforeLast: readonly number[] = [];
  let last = Array.from({ length: right.length + 1 }, (_, i) => i);
  for (let i = 1; i <= left.length; i++) {
    const row = [i];
    for (let j = 1; j <= right.length; j++) {
      const isSame = left[i - 1] === right[j - 1];
      const isSwapped = left[i - 1] === right[j - 2] && left[i - 2] === right[j - 1];
      const edited = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + (isSame ? 0 : 1));
      row.push(isSwapped ? Math.min(edited, beforeLast[j - 2]! + 1) : edited);
    }
    [beforeLast, last] = [last, row];
  }
  return last[right.length]!;
}

/** Returns the closest name, or null if even that name differs in over a third of its letters. */
export function nearestOf(word: string, names: readonly string[]): string | null {
  // Input this long is not a typo, and would be slow to compare.
  if (word.length > 64) return null;
  const close = names
    .map((name) => ({ name, edits: editDistance(word.toLowerCase(), name.toLowerCase()) }))
    .filter(({ name, edits }) => edits <= Math.max(1, Math.floor(name.length / 3)))
    .sort((left, right) => left.edits - right.edits);
  return close[0]?.name ?? null;
}
