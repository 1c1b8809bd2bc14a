/**
 * The members of the active configuration and their progress, in dense arrays sorted by id.
 *
 * Invariant: `members` contains exactly the voters, outgoing voters and learners of `conf`.
 * `incoming` and `outgoing` share its Progress objects, so counting a quorum needs no lookup.
 */

import { assertConf, membersOf } from './confchange.ts';
import { type FlowLimits, Progress } from './progress.ts';
import { type Ballot, jointIndex, jointVote, majorityOf, type VoteResult } from './quorum.ts';
import type { ConfState, Index, MemberId } from './types.ts';

export interface Tracker {
  readonly conf: ConfState;
  readonly members: readonly Progress[];
  readonly incoming: readonly Progress[];
  readonly outgoing: readonly Progress[];
  /** The node's own entry, or null if it is not a member. */
  readonly self: Progress | null;
}

/** Creates a tracker. Members of `before` keep their progress unless they are in `created`. */
export function trackerOf(
  id: MemberId,
  conf: ConfState,
  next: Index,
  limits: FlowLimits,
  before: Tracker | null = null,
  created: ReadonlySet<MemberId> = new Set(),
): Tracker {
  assertConf(conf);
  const members = membersOf(conf).map((member) => {
    const learner = conf.learners.includes(member);
    const known = before === null || created.has(member) ? undefined : find(before.members, member);
    const progress = known ?? new Progress(member, learner, next, limits);
    progress.learner = learner;
    return progress;
  });
  return {
    conf,
    members,
    incoming: members.filter((member) => conf.voters.includes(member.id)),
    outgoing: members.filter((member) => conf.outgoing.includes(member.id)),
    self: find(members, id) ?? null,
  };
}

export const find = (members: readonly Progress[], id: MemberId): Progress | undefined =>
  members.find((member) => member.id === id);

export const isVoter = (tracker: Tracker, member: Progress): boolean =>
  tracker.incoming.includes(member) || tracker.outgoing.includes(member);

/** Returns the highest index that a quorum has, or Infinity if there are no voters. */
export const quorumIndex = (tracker: Tracker): number =>
  jointIndex(tracker.incoming, tracker.outgoing);

const voteBy = (tracker: Tracker, ballotOf: (member: Progress) => Ballot): VoteResult =>
  jointVote(tracker.incoming.map(ballotOf), tracker.outgoing.map(ballotOf));

/** Returns the outcome of the current election, with vote counts for logging. */
export function tally(tracker: Tracker, round: 'ballot' | 'preBallot') {
  const voters = tracker.members.filter((member) => isVoter(tracker, member));
  return {
    result: voteBy(tracker, (member) => member[round]),
    granted: voters.filter((member) => member[round] === true).length,
    rejected: voters.filter((member) => member[round] === false).length,
    quorum: majorityOf(tracker.incoming.length),
  };
}

/** Returns true if a quorum has confirmed the given quorum check of the leader `self`. */
export const isQuorumConfirmed = (tracker: Tracker, self: MemberId, checkRound: number): boolean =>
  voteBy(tracker, (member) => member.id === self || member.confirmedRound >= checkRound) === 'won';

/** Returns true if a quorum has been active since the last check (CheckQuorum). */
export const quorumActive = (tracker: Tracker): boolean =>
  voteBy(tracker, (member) => member.active) === 'won';
