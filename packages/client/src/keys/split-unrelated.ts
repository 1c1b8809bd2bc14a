/** Divides a batch of updates into parts that can run concurrently. */
import { getOrCreate } from '@cairn/platform';

interface Call {
  readonly keys: readonly string[];
}

/**
 * Returns parts of at least `callsMin` calls, apart from the last. No key occurs in two parts,
 * because its later calls would have to wait for another batch, which would lower the capacity.
 */
export function splitUnrelated<T extends Call>(calls: readonly T[], callsMin: number): T[][] {
  const parts: T[][] = [];
  for (const group of groupRelated(calls)) {
    const last = parts.at(-1);
    if (last !== undefined && last.length < callsMin) last.push(...group);
    else parts.push(group);
  }
  return parts;
}

/** Groups the calls that shared keys connect, with union-find. Each group keeps its calls in order. */
function groupRelated<T extends Call>(calls: readonly T[]): Iterable<T[]> {
  const parents = calls.map((_, at) => at);
  const rootOf = (at: number): number => (parents[at] === at ? at : rootOf(parents[at]!));
  const lastUses = new Map<string, number>();
  for (const [at, { keys }] of calls.entries()) {
    for (const key of keys) {
      parents[rootOf(lastUses.get(key) ?? at)] = at;
      lastUses.set(key, at);
    }
  }
  const groups = new Map<number, T[]>();
  for (const [at, call] of calls.entries()) getOrCreate(groups, rootOf(at), () => []).push(call);
  return groups.values();
}
