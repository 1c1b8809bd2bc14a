/**
 * Delta debugging (Zeller and Hildebrandt, 2002): finds a minimal sublist that satisfies a
 * predicate.
 */

/**
 * Returns a sublist for which `holds` is true, assuming that it is true for `parts`. No single
 * element can be removed from the result, unless `holds` starts rejecting everything, which happens
 * when the time budget runs out.
 */
export function shortest<Part>(
  parts: readonly Part[],
  holds: (fewer: readonly Part[]) => boolean,
): readonly Part[] {
  if (parts.length === 0 || holds([])) return [];
  let kept = parts;
  let chunks = 2;
  while (kept.length > 1) {
    const fewer = withoutOneChunk(kept, chunks, holds);
    if (fewer !== null) {
      kept = fewer;
      chunks = Math.max(2, chunks - 1);
    } else if (chunks >= kept.length) {
      break;
    } else {
      chunks = Math.min(kept.length, chunks * 2);
    }
  }
  return kept;
}

/** Tries the last chunk first, because later actions are needed less often. */
function withoutOneChunk<Part>(
  parts: readonly Part[],
  chunks: number,
  holds: (fewer: readonly Part[]) => boolean,
): readonly Part[] | null {
  for (let chunk = chunks - 1; chunk >= 0; chunk--) {
    const start = Math.floor((chunk * parts.length) / chunks);
    const end = Math.floor(((chunk + 1) * parts.length) / chunks);
    const fewer = [...parts.slice(0, start), ...parts.slice(end)];
    if (holds(fewer)) return fewer;
  }
  return null;
}
