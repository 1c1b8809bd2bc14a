/** Observes a channel from its leader, the only member that sees every node replicate. */
import { nodeOf } from '@cairn/ledger';
import type { MemberId, RaftStatus } from '@cairn/raft';
import {
  assessHealth,
  type ChannelHealth,
  CLOCK_SKEW_MS_MAX,
  isLongSilent,
  type ProblemCode,
  problemTable,
  SILENT_SECONDS_MIN,
} from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';
import {
  hasProblem,
  learnersIn,
  type MemberView,
  type PeerView,
  problem,
  statedProblems,
  voterSetsIn,
} from './member-view.ts';
import type { LeaderTrends } from './trends.ts';

/** The verdict waits twice as long as the leader's decisions, so that one late message cannot change it. */
const PATIENCE_ELECTIONS = 2;

export function assessAsLeader(view: MemberView, trends: LeaderTrends): ChannelHealth {
  const { channel, self, others } = view;
  const { config, status } = channel;
  const problems = statedProblems(view);
  for (const peer of others) {
    const code = participationProblem(peer, view, trends, status);
    if (code === null) continue;
    const isExplained =
      peer.isHeard &&
      problems.some(
        (each) => problemTable[each.code].isNoSpare && each.members.includes(peer.name),
      );
    if (!isExplained) problems.push(problem(code, peer.name));
  }
  for (const { name, votes } of config.nodes) {
    const isLeaving = votes && !config.members.some((member) => member.name === name);
    if (isLeaving) problems.push(problem('MEMBER_LEAVING', name));
  }
  for (const code of [...trends.codes, ...ledgerCodes(channel)]) problems.push(problem(code));
  const voterSets = voterSetsIn(config, (id) => isResponding(channel, id));
  return assessHealth({ leader: self, voterSets, learners: learnersIn(config), problems });
}

/** A new leader has not heard from every node yet, which is no sign of a fault. */
const isResponding = ({ peers, leader }: Channel, id: MemberId): boolean =>
  peers.isActive(id, PATIENCE_ELECTIONS) || (leader.knownForMs ?? 0) < peers.electionTimeoutMs;

/** Returns only the member's most severe problem, because the others are consequences of it. */
function participationProblem(
  peer: PeerView,
  { channel, others }: MemberView,
  trends: LeaderTrends,
  { progress }: RaftStatus,
): ProblemCode | null {
  if (!peer.isHeard) {
    const isHeardElsewhere = others.some((other) => other.report && !reportsSilence(other, peer));
    return isHeardElsewhere && isLongSilent(peer.silentSeconds) ? 'ROUTE_DOWN' : 'MEMBER_DOWN';
  }
  const { config, peers } = channel;
  const node = nodeOf(config, peer.name);
  const shouldVote = config.members.some(
    ({ name, role }) => name === peer.name && role === 'voter',
  );
  if (node === undefined) return shouldVote ? 'NO_VOTE' : 'MEMBER_APART';
  const id = node.id as MemberId;
  if (!isResponding(channel, id)) {
    // A process that has exited counts as heard for slightly longer than its node.
    const elections = ((SILENT_SECONDS_MIN + 1) * 1_000) / peers.electionTimeoutMs;
    return peers.isActive(id, elections) ? 'MEMBER_DOWN' : 'MEMBER_APART';
  }
  if (others.some((other) => reportsSilence(other, peer) && reportsSilence(peer, other)))
    return 'ROUTE_DOWN';
  if (!peers.isAcknowledging(id)) return 'MEMBER_APART';
  // Until a node first acknowledges entries to this leader, its lag is unknown.
  const hasAcknowledged = progress.some((each) => each.id === id && each.match > 0);
  const lags = hasAcknowledged && !peers.isCaughtUp(id, PATIENCE_ELECTIONS);
  if (lags && trends.isFallingBehind(id)) return 'MEMBER_SLOW';
  if (shouldVote && !node.votes) return 'NO_VOTE';
  return lags ? 'MEMBER_LAGS' : null;
}

const reportsSilence = ({ report }: PeerView, { name }: PeerView): boolean =>
  report !== undefined && hasProblem(report.health.problems, 'MEMBER_DOWN', name);

function ledgerCodes({ config, certification, time }: Channel): ProblemCode[] {
  const codes: ProblemCode[] = [];
  if (config.frozen) codes.push('FROZEN');
  if (certification.delay() !== null) codes.push('NOT_CERTIFIED');
  if (certification.handovers.lost.length > 0) codes.push('EXCHANGE_UNPROVED');
  if (time.aheadMs > CLOCK_SKEW_MS_MAX) codes.push('TIME_AHEAD');
  return codes;
}
