/** The observations that leaders and followers share: this orderer's own state, and its peers'. */
import type { ChannelConfig } from '@cairn/ledger';
import type { MemberId } from '@cairn/raft';
import type { HealthProblem, ObservedVoter, ProblemCode } from '@cairn/transport';
import type { Channel } from '../../channel/channel.ts';
import type { ReceivedReport } from '../../peers/health-summaries.ts';
import type { ChannelProblem } from '../../state/problem.ts';

export interface PeerView {
  readonly name: string;
  readonly silentSeconds: number;
  /** Whether the peer's process has sent a frame recently, for any channel. */
  readonly isHeard: boolean;
  readonly isDiskFull: boolean;
  /** Undefined if the peer has nothing to report, or its report has expired. */
  readonly report: ReceivedReport | undefined;
}

export interface MemberView {
  readonly channel: Channel;
  readonly self: string;
  readonly own: readonly HealthProblem[];
  readonly others: readonly PeerView[];
}

export const problem = (code: ProblemCode, ...members: string[]): HealthProblem => ({
  code,
  members,
});

export const hasProblem = (
  problems: readonly HealthProblem[],
  code: ProblemCode,
  name: string,
): boolean => problems.some((each) => each.code === code && each.members.includes(name));

/** Returns the problems of a member that has stopped the channel or cannot open it. */
export function stoppedCodes(why: ChannelProblem | null): ProblemCode[] {
  const code = why?.code;
  const hasOwnCode = code === 'CHANNEL_FORKED' || code === 'DATA_DAMAGED';
  return hasOwnCode ? [code, 'CHANNEL_STOPPED'] : ['CHANNEL_STOPPED'];
}

/** A member is believed only about itself, and none of these problems stops a channel alone. */
const selfReportedCodes: ReadonlySet<ProblemCode> = new Set<ProblemCode>([
  'CHANNEL_FORKED',
  'CHANNEL_STOPPED',
  'BLOCK_REJECTED',
  'DATA_DAMAGED',
  'DATA_UNVERIFIED',
  'DISK_SLOW',
  'DISK_LOW',
  'OLD_BLOCKS_STAY',
  'CLOCK_OFF',
]);

/** Returns the problems that the members, including this one, have stated about themselves. */
export function statedProblems({ channel, own, others }: MemberView): HealthProblem[] {
  const problems = [...own];
  for (const { name, isDiskFull, report } of others) {
    if (isDiskFull) problems.push(problem('DISK_FULL', name));
    for (const { code, members } of report?.health.problems ?? []) {
      if (selfReportedCodes.has(code) && members.includes(name)) problems.push(problem(code, name));
    }
  }
  for (const { name } of channel.incompatibleMembers)
    problems.push(problem('RELEASES_APART', name));
  return problems;
}

export const learnersIn = ({ members }: ChannelConfig): string[] =>
  members.filter(({ role }) => role === 'learner').map(({ name }) => name);

export function voterSetsIn(
  { nodes, outgoing }: ChannelConfig,
  isUp: (id: MemberId, name: string) => boolean,
): ObservedVoter[][] {
  const sets = [nodes.filter(({ votes }) => votes)];
  if (outgoing.length > 0) sets.push(nodes.filter(({ id }) => outgoing.includes(id)));
  return sets.map((set) => set.map(({ id, name }) => ({ name, isUp: isUp(id as MemberId, name) })));
}
