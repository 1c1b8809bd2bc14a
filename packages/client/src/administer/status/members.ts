/** Derives each member's state, and each voter's participation, from the replies to a survey. */
import {
  type ChannelHealth,
  type InfoVoter,
  isFenced,
  isForked,
  NORMAL_LAG_MAX,
  type ProblemCode,
  problemTable,
} from '@cairn/transport';
import { isUnrepresented, recoveredOrderers, representativesAmong } from './fenced-copies.ts';
import { isDisputed, opponentsOf } from './two-histories.ts';
import type { ChannelAnswers, InfoAnswer, MemberStatus } from './types.ts';

/** Null if no leader responded, or if the leader runs release 0.9 or earlier. */
export const leaderReport = (answers: readonly InfoAnswer[]): ChannelHealth | null =>
  leaderAmong(answers)?.health ?? null;

/** A leader's report, or a channel's status. */
type Findings = Pick<ChannelHealth, 'problems'> | null;

export const hasProblem = (findings: Findings, name: string, ...codes: ProblemCode[]): boolean =>
  findings?.problems.some((it) => codes.includes(it.code) && it.members.includes(name)) ?? false;

/** Whether the member has a problem that keeps it from replacing a failed voter. */
export const isImpaired = (findings: Findings, name: string): boolean =>
  findings?.problems.some((it) => problemTable[it.code].isNoSpare && it.members.includes(name)) ??
  false;

/** A voter that cannot be reached from here still votes if the leader hears it. */
export function isVoting({ id, part }: Voter, answers: readonly InfoAnswer[]): boolean {
  if (part !== 'down') return part === 'up';
  return leaderAmong(answers)?.info.members.some((it) => it.id === id && it.active) ?? false;
}

/**
 * A voter's participation. Only `up` counts toward the quorum, and it includes a slow voter that
 * acknowledges.
 * - `stopped`: The orderer reports that it has stopped the channel, has withdrawn from it, is
 *   fenced or disputed, or serves another ledger under its name.
 * - `lost`: The orderer is running, but not with the data directory that holds the vote.
 * - `apart`: The leader is not receiving its acknowledgements.
 */
type Participation = 'up' | 'apart' | 'stopped' | 'lost' | 'down';

export interface Voter extends InfoVoter {
  readonly part: Participation;
}

export function votersOf(survey: ChannelAnswers): readonly Voter[] {
  const voters = newestReply(survey.answers)?.info.voters ?? [];
  return voters.map((voter) => ({ ...voter, part: participationOf(voter, survey) }));
}

function participationOf({ id, name }: InfoVoter, survey: ChannelAnswers): Participation {
  const { answers, without } = survey;
  const own = answers.find(({ orderer }) => orderer === name)?.info;
  if (survey.consent?.get(name) === 'withdrawn' || survey.namesakes?.includes(name))
    return 'stopped';
  if (own === undefined) return without?.includes(name) ? 'lost' : 'down';
  if (own.state === 'stopped' || isDisputed(answers, name)) return 'stopped';
  if (own.node !== id) return 'lost';
  if (isFenced(own)) return 'stopped';
  const leader = leaderAmong(answers);
  if (leader === null || name === leader.orderer) return 'up';
  const report = leaderReport(answers);
  if (hasProblem(report, name, 'MEMBER_DOWN', 'MEMBER_APART')) return 'apart';
  if (!leader.info.members.some((member) => member.name === name && !member.active)) return 'up';
  // A new leader lists the members that it has not heard yet as inactive. Its report tells them from
  // impaired members. Without a report, only the heights do.
  const isSound = report === null ? own.height >= leader.info.height : !isImpaired(report, name);
  return own.leader === leader.orderer && isSound ? 'up' : 'apart';
}

/**
 * Returns the replies that describe the channel's history. Release 0.13 does not fence a copy that a
 * recovery has abandoned, but such a copy is ahead of a leader that does not replicate to it.
 */
export function currentAnswers(answers: readonly InfoAnswer[]): InfoAnswer[] {
  const leader = leaderAmong(answers);
  const isAbandoned = ({ orderer, info }: InfoAnswer): boolean =>
    leader !== null &&
    (info.height > leader.info.height || info.configNumber > leader.info.configNumber) &&
    leader.info.members.some(({ name, active }) => name === orderer && !active);
  return representativesAmong(answers).filter((answer) => !isAbandoned(answer));
}

/**
 * Returns the reply with the newest configuration, which determines the member list. Returns null if
 * only fenced copies have replied.
 */
export function newestReply(answers: readonly InfoAnswer[]): InfoAnswer | null {
  const order = (left: InfoAnswer, right: InfoAnswer): number =>
    right.info.configNumber - left.info.configNumber || right.info.height - left.info.height;
  return currentAnswers(answers).toSorted(order)[0] ?? null;
}

export function leaderAmong(answers: readonly InfoAnswer[]): InfoAnswer | null {
  const claims = representativesAmong(answers).filter(
    ({ orderer, info }) => info.leader === orderer,
  );
  return claims.toSorted((left, right) => right.info.term - left.info.term)[0] ?? null;
}

/** Lists the members, followed by the former members that still vote. */
export function membersOf(survey: ChannelAnswers, height: number): MemberStatus[] {
  if (isUnrepresented(survey.answers)) return knownOrderersOf(survey);
  const { members = [], voters = [] } = newestReply(survey.answers)?.info ?? {};
  const leaving = voters
    .filter(({ name }) => !members.some((member) => member.name === name))
    .map((voter) => memberStatus({ ...voter, role: 'voter' }, survey, height));
  return [
    ...members.map((member) => memberStatus(member, survey, height)),
    ...leaving.map((member) => ({ ...member, leaving: true as const })),
  ];
}

/** Without the channel's settings, lists the orderers that replied, and those that they defer to. */
function knownOrderersOf(survey: ChannelAnswers): MemberStatus[] {
  const { answers } = survey;
  const listed = answers.flatMap(({ info }) => info.members);
  const names = new Set([
    ...answers.flatMap(({ orderer, info }) => [orderer, ...opponentsOf(info)]),
    ...recoveredOrderers(answers),
  ]);
  return [...names].map((name) => {
    const { id = 0, role = 'voter' } = listed.find((member) => member.name === name) ?? {};
    return { ...memberStatus({ id, name, role }, survey, 0), lag: null };
  });
}

function memberStatus(
  { id, name, role }: Pick<MemberStatus, 'id' | 'name' | 'role'>,
  { answers, without, consent, namesakes }: ChannelAnswers,
  height: number,
): MemberStatus {
  const leader = leaderAmong(answers);
  const own = answers.find(({ orderer }) => orderer === name);
  if (own === undefined) {
    const isRunning = without?.includes(name) || namesakes?.includes(name);
    const state = consent?.get(name) ?? (isRunning ? 'lost' : 'down');
    const known = leader?.info.members.find((member) => member.id === id)?.height || null;
    return { name, id, role, state, term: null, height: known, lag: known && height - known };
  }
  // An orderer that cannot open the channel lists no members. Its numbers are placeholders.
  if (own.info.members.length === 0)
    return { name, id, role, state: own.info.state, term: null, height: null, lag: null };
  const { term, height: held, state: ownState, kept = 0, fence, newestTimestampMs } = own.info;
  const rest = {
    term,
    height: held,
    ...(kept > 0 && { kept }),
    ...(fence && { fence }),
    ...(isFenced(own.info) && { newestTimestampMs }),
  };
  // Report no lag for the leader, even if other members have received a block since the leader
  // replied.
  if (own === leader) return { name, id, role, state: 'leader', ...rest, lag: 0 };
  // A leader of an older term that has not noticed its successor counts as a follower.
  const state = ownState === 'leader' ? 'follower' : ownState;
  return {
    name,
    id,
    role,
    state,
    ...rest,
    lag: isForked(own.info) || isDisputed(answers, name) || held > height ? null : height - held,
  };
}

/** Whether the member will not participate until its owner runs `cairn channel join`. */
export const awaitsConsent = ({ state }: MemberStatus): boolean =>
  state === 'unjoined' || state === 'withdrawn';

/** Whether the member replied for the channel. If not, its height is the leader's last record. */
export const hasReported = (member: MemberStatus): boolean =>
  member.state !== 'down' && member.state !== 'lost' && !awaitsConsent(member);

/** Without the leader's measurement of a member's lag in time, the number of blocks must do. */
export const lacksManyBlocks = ({ lag }: MemberStatus): boolean => (lag ?? 0) > NORMAL_LAG_MAX;

/** Whether a running member is behind by more than its distance from the leader explains. */
export function isCatchingUp(status: NonNullable<Findings>, member: MemberStatus): boolean {
  const { name, state, lag } = member;
  if (!hasReported(member) || state === 'stopped' || !lag) return false;
  if (hasProblem(status, name, 'MEMBER_LAGS', 'MEMBER_SLOW')) return true;
  // Only a member's most severe problem is reported, which may hide its lag.
  return isImpaired(status, name) && lacksManyBlocks(member);
}
