/** Decides whether a channel has a quorum, and whether an orderer can safely be stopped. */
import { channelStatus } from './channel-status.ts';
import { hasProblem, isVoting, leaderReport, type Voter, votersOf } from './members.ts';
import type { ChannelAnswers } from './types.ts';

export function hasVote(survey: ChannelAnswers, orderer: string): boolean {
  return votersOf(survey).some(({ name, part }) => name === orderer && part === 'up');
}

/**
 * Whether a majority of the voters is running with its data. Unlike the count of voters that are
 * up, this holds during an election, when a new leader has not heard from its followers yet.
 */
export function canFormQuorum(survey: ChannelAnswers): boolean {
  const voters = votersOf(survey);
  return 2 * voters.filter(({ part }) => part === 'up' || part === 'apart').length > voters.length;
}

/**
 * Whether ordering could stop without this orderer. False if ordering is known to have stopped. A
 * slow voter that acknowledges counts toward the quorum, although the verdict calls it no spare.
 */
export function isNeeded(survey: ChannelAnswers, orderer: string): boolean {
  const { answers, overdue } = survey;
  const { quorum, leader } = channelStatus(survey);
  const report = leaderReport(answers);
  const isCommitting =
    report !== null && (report.verdict !== 'unavailable' || report.cause === 'FROZEN');
  // In doubt, a voter is protected, but is not relied on. A channel that commits with too few voters
  // up depends on one whose acknowledgements are late.
  const mayVote = (voter: Voter) =>
    isVoting(voter, answers) ||
    overdue?.includes(voter.name) ||
    (voter.part === 'apart' && isCommitting);
  // Voters that reach only the leader cannot elect its successor.
  const isReliable = ({ name, part }: Voter) =>
    part === 'up' && !(orderer === leader && hasProblem(report, name, 'ROUTE_DOWN'));
  const possible = votersOf(survey).filter(mayVote);
  const mayBeOrdering = leader !== null || possible.length >= quorum;
  const remaining = possible.filter((voter) => voter.name !== orderer && isReliable(voter));
  return (
    mayBeOrdering && remaining.length < quorum && possible.some(({ name }) => name === orderer)
  );
}
