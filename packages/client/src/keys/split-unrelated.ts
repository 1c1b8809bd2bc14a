/** Divides a batch of updates into parts that can run concurrently. */

/**
 * Cuts the calls into runs of at least `callsMin`, apart from the last. No key occurs in two runs,
 * because its later calls would have to wait for another batch, which would lower the capacity.
 */
export function splitUnrelated<T extends { readonly keys: readonly string[] }>(
  calls: readonly T[],
  callsMin: number,
): T[][] {
  const lastUses = new Map(calls.flatMap(({ keys }, at) => keys.map((key) => [key, at])));
  const parts: T[][] = [];
  let lastOfPart = -1;
  for (const [at, call] of calls.entries()) {
    if (at > lastOfPart) {
      parts.push([]);
      lastOfPart = at + Math.ceil(callsMin) - 1;
    }
    parts.at(-1)!.push(call);
    for (const key of call.keys) lastOfPart = Math.max(lastOfPart, lastUses.get(key)!);
  }
  return parts;
}
