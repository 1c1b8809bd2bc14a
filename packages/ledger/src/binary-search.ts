/** Searches sorted data that is accessed by index. */

/**
 * Returns the first index below `count` for which `holds` is true, or `count` if there is none.
 * `holds` must be false up to some index and true from there on.
 */
export function findFirstIndex(count: number, holds: (index: number) => boolean): number {
  let [low, high] = [0, count];
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    if (holds(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
