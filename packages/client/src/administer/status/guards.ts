/** Decides whether a channel has a quorum, and whether an orderer can safely be stopped. */
import { channelStatus } from './channel-status.ts';
import { votersOf } from './members.ts';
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

/** Whether ordering could stop without this orderer. False if ordering is known to have stopped. */
export function isNeeded(survey: ChannelAnswers, orderer: string): boolean {
  const { quorum, leader } = channelStatus(survey);
  const possible = votersOf(survey).filter(
    ({ name, part }) => part === 'up' || survey.overdue?.includes(name),
  );
  const mayBeOrdering = leader !== null || possible.length >= quorum;
  const remaining = possible.filter(({ name, part }) => part === 'up' && name !== orderer);
  return (
    mayBeOrdering && remaining.length < quorum && possible.some(({ name }) => name === orderer)
  );
}
