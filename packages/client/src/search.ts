/** Searches a sequence of unknown length with as few requests as possible. */

/**
 * Returns the largest `n` from 1 to `limit` for which `holds(n)` is true, or 0 if there is none.
 * `holds` must be true up to some number and false above it.
 *
 * This is an exponential search, which probes nothing beyond twice the result.
 */
export async function findLast(
  limit: number,
  holds: (n: number) => Promise<boolean>,
): Promise<number> {
  let low = 0;
  let high = 1;
  while (high <= limit && (await holds(high))) [low, high] = [high, 2 * high];
  high = Math.min(high, limit + 1);
  while (high - low > 1) {
    const middle = Math.floor((low + high) / 2);
    if (await holds(middle)) low = middle;
    else high = middle;
  }
  return low;
}
