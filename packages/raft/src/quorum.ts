/**
 * Pure functions that compute the index replicated on a quorum and the outcome of a vote.
 *
 * Invariants:
 * Q1 An index counts only if a majority of the set has it (paper 5.3).
 * Q2 A joint configuration requires a majority of both sets (thesis 4.3).
 * Q3 The empty set agrees to everything, so an empty half of a joint configuration has no effect.
 */

export type VoteResult = 'won' | 'lost' | 'pending';
export type Ballot = boolean | null;

export interface Matched {
  readonly match: number;
}

export const majorityOf = (count: number): number => Math.floor(count / 2) + 1;

/** Returns the highest index that a majority of `members` has, or Infinity for the empty set. */
export function majorityIndex(members: readonly Matched[]): number {
  const matches = members.map(({ match }) => match).sort((a, b) => a - b);
  return matches.at(-majorityOf(matches.length)) ?? Number.POSITIVE_INFINITY;
}

export function jointIndex(incoming: readonly Matched[], outgoing: readonly Matched[]): number {
  return Math.min(majorityIndex(incoming), majorityIndex(outgoing));
}

/** Returns the outcome for one set of voters. A null ballot is a vote that has not arrived. */
export function majorityVote(ballots: readonly Ballot[]): VoteResult {
  if (ballots.length === 0) return 'won';
  const quorum = majorityOf(ballots.length);
  let granted = 0;
  let missing = 0;
  for (const ballot of ballots) {
    if (ballot === null) missing++;
    else if (ballot) granted++;
  }
  if (granted >= quorum) return 'won';
  return granted + missing >= quorum ? 'pending' : 'lost';
}

export function jointVote(incoming: readonly Ballot[], outgoing: readonly Ballot[]): VoteResult {
  const first = majorityVote(incoming);
  const second = majorityVote(outgoing);
  if (first === second) return first;
  return first === 'lost' || second === 'lost' ? 'lost' : 'pending';
}
