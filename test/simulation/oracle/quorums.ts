/** Decides whether two members could win the same term, by trying every subset of the voters. */

/** A potential candidate: the members that would vote for it, and its quorum rule. */
export interface Contender {
  readonly supporters: readonly number[];
  readonly isQuorum: (members: ReadonlySet<number>) => boolean;
}

/** Returns a quorum for `one` that leaves a disjoint quorum for `other`, or null if none exists. */
export function disjointQuorums(one: Contender, other: Contender): readonly number[] | null {
  const { supporters } = one;
  for (let bits = 1; bits < 1 << supporters.length; bits++) {
    const chosen = supporters.filter((_, at) => (bits & (1 << at)) !== 0);
    if (!one.isQuorum(new Set(chosen))) continue;
    const rest = other.supporters.filter((id) => !chosen.includes(id));
    if (other.isQuorum(new Set(rest))) return chosen;
  }
  return null;
}
