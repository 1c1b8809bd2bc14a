/**
 * Observes a channel from a member that does not lead it.
 *
 * Invariants:
 * - Such a member reports a working channel only by relaying its current leader's report.
 * - A fenced copy never rates the channel by its own voters or settings.
 */
import { assessHealth, type ChannelHealth, type HealthProblem, isHeard } from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';
import {
  hasProblem,
  learnersIn,
  type MemberView,
  problem,
  statedProblems,
  voterSetsIn,
} from './member-view.ts';

/** Returns the health of a channel whose voters this member cannot observe. */
export const assessUnobserved = (
  leader: string | null,
  problems: readonly HealthProblem[],
): ChannelHealth => assessHealth({ leader, voterSets: [], learners: [], problems });

export function assessAsFollower(view: MemberView): ChannelHealth {
  const { channel, self, own, others } = view;
  const leader = activeLeaderOf(channel);
  const isReplicating = channel.takesPart && channel.membership.isMember;
  let leaderOfOthers: string | null = null;
  for (const { name, report } of others) {
    if (report === undefined || report.term < channel.term) continue;
    const { health } = report;
    // A member that is not replicating learns of its leader only from the report.
    if (health.leader === name && (name === leader || !isReplicating)) return health;
    if (health.leader !== self) leaderOfOthers ??= health.leader;
  }
  if (leader !== null) return assessUnobserved(leader, [problem('NOT_REPORTED', leader), ...own]);
  if (leaderOfOthers !== null) {
    return assessUnobserved(null, [problem('LEADER_UNREACHABLE', leaderOfOthers), ...own]);
  }
  if (channel.problem?.code === 'CHANNEL_FORKED') return assessAsFenced(view);
  // A joining member may have replayed only a part of the history, so it does not know the voters.
  if (!channel.membership.isMember)
    return assessUnobserved(null, [problem('NO_VOTE', self), ...own]);
  if (channel.fence.isFenced) return assessAsFenced(view);
  const health = assessWithoutLeader(view);
  // A removed member may miss the block that ends its vote, so its voters may be outdated.
  const isAlone = !others.some((peer) => peer.isHeard);
  if (health.cause === 'NO_QUORUM' && isAlone && channel.membership.wasRemoved)
    return assessUnobserved(null, [problem('MEMBER_REMOVED', self), ...own]);
  // A member that ignores Raft messages would not notice a leader.
  return health.cause === 'NO_LEADER' && !isReplicating ? assessUnobserved(null, own) : health;
}

function activeLeaderOf({ takesPart, leaderName, peers, statusSummary }: Channel): string | null {
  return takesPart && peers.isActive(statusSummary.leader, 2) ? leaderName : null;
}

function assessAsFenced({ channel, own, others }: MemberView): ChannelHealth {
  if (channel.fence.info?.recovery?.isTied)
    return assessUnobserved(null, [problem('RECOVERIES_TIED'), ...own]);
  // A member of the current history that has no leader gives the better explanation.
  const isAnyCurrent = others.some(
    ({ name, report }) => report && !hasProblem(report.health.problems, 'CHANNEL_FORKED', name),
  );
  return assessUnobserved(null, isAnyCurrent ? own : [problem('HISTORY_UNREACHABLE'), ...own]);
}

function assessWithoutLeader(view: MemberView): ChannelHealth {
  const { channel, self, others } = view;
  const { config } = channel;
  const problems = statedProblems(view);
  for (const peer of others) if (!peer.isHeard) problems.push(problem('MEMBER_DOWN', peer.name));
  if (config.frozen) problems.push(problem('FROZEN'));
  const voterSets = voterSetsIn(config, (id, name) =>
    name === self
      ? id === channel.nodeId && channel.takesPart
      : !hasProblem(problems, 'MEMBER_DOWN', name) &&
        !hasProblem(problems, 'CHANNEL_STOPPED', name),
  );
  return assessHealth({ leader: null, voterSets, learners: learnersIn(config), problems });
}

/**
 * Returns the observations that the other members lack, or null if there are none. While the leader
 * misses a member, even a report without problems matters: it tells the leader that the member is
 * running, and tells the member that there is a leader.
 */
export function followerReport(
  { own, others }: MemberView,
  { leader, problems }: ChannelHealth,
): ChannelHealth | null {
  const silent = others.filter(({ silentSeconds }) => !isHeard(silentSeconds));
  const isMemberMissing = problems.some(
    ({ code }) => code === 'MEMBER_DOWN' || code === 'MEMBER_APART' || code === 'ROUTE_DOWN',
  );
  if (own.length === 0 && silent.length === 0 && !isMemberMissing) return null;
  return assessUnobserved(leader, [
    ...own,
    ...silent.map(({ name }) => problem('MEMBER_DOWN', name)),
  ]);
}
