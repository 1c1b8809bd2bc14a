/** Finds and describes the problems that the replies to a survey show. */
import {
  CLOCK_SKEW_MS_MAX,
  formatDuration,
  isForked,
  isHeard,
  isLongSilent,
  medianClock,
  type ProblemCode,
  problemTable,
} from '@cairn/transport';
import {
  describeFork,
  describeTie,
  describeUnreachableHistory,
  isUnrepresented,
  representativesAmong,
} from './fenced-copies.ts';
import {
  currentAnswers,
  hasProblem,
  isImpaired,
  lacksManyBlocks,
  leaderAmong,
  leaderReport,
  type Voter,
} from './members.ts';
import { describeDispute } from './two-histories.ts';
import type { ChannelAnswers, InfoAnswer, MemberStatus, Problem, Summary } from './types.ts';

export function describeProblem(
  code: ProblemCode,
  message: string,
  members: readonly string[] = [],
): Problem {
  const { severity, nextStep } = problemTable[code];
  return { code, message, severity, members, nextStep };
}

/**
 * Possible problems in display order. Each maps to a message if the problem is present, and
 * otherwise to false.
 */
type ProblemTable = { readonly [Code in ProblemCode]?: string | false | undefined };

const problemsIn = (table: ProblemTable, ...members: string[]): Problem[] =>
  Object.entries(table).flatMap(([code, message]) =>
    message ? [describeProblem(code as ProblemCode, message, members)] : [],
  );

const withdrawnMessage = (name: string, channel: string): string =>
  `${name} has withdrawn from ${channel}, and keeps its blocks: it resumes when its owner runs "cairn channel join".`;

/** NATS reports an absent orderer immediately, so a timeout means that it still has a connection. */
const overdueMessage = (name: string): string =>
  `${name} does not answer in time, and may be overloaded, hung or cut off.`;

/** Orderers without the channel prove nothing about the orderers that did not respond. */
export function noReplyProblems({
  channel,
  without = [],
  consent,
  namesakes,
  overdue,
}: ChannelAnswers): Problem[] {
  if (overdue !== undefined)
    return problemsIn({ NO_ANSWER: overdue.map(overdueMessage).join(' ') });
  const withdrawn = without.find((name) => consent?.get(name) === 'withdrawn');
  return problemsIn({
    NO_CONSENT: withdrawn && withdrawnMessage(withdrawn, channel),
    NOT_FOUNDED:
      namesakes === undefined &&
      without.length > 0 &&
      `No running orderer has ${channel}: it has not started on ${without.join(', ')}. If it existed before, start its members, or mount or restore their data directories. Otherwise, create it with "cairn channel create", or among organizations with "cairn channel join". To replace a permanently lost ledger, first delete channels/${channel}.genesis.`,
    NO_ANSWER:
      namesakes !== undefined
        ? `No orderer answers for the ledger in channels/${channel}.genesis. If ${channel} was removed and re-created from another directory, delete that file. Otherwise, start its members.`
        : `No orderer answers for ${channel}: all are down, it does not exist, or this user may not read it.`,
  }).slice(0, 1);
}

export const namesakeProblems = ({ channel, answers, namesakes = [] }: ChannelAnswers): Problem[] =>
  problemsIn(
    {
      CHANNEL_ID_DIFFERS:
        namesakes.length > 0
          ? `Another ledger named ${channel} runs on ${namesakes.join(', ')}. Requests that reach it fail with CHANNEL_MISMATCH, or use the wrong ledger if they carry no channel id.`
          : new Set(answers.map(({ info }) => info.channelId)).size > 1 &&
            `Orderers serve different channels under the name ${channel}: their genesis blocks differ.`,
    },
    ...namesakes,
  );

export function problemsOf(
  summary: Summary,
  voters: readonly Voter[],
  survey: ChannelAnswers,
): Problem[] {
  const { channel, answers } = survey;
  const current = currentAnswers(answers);
  // The other problems of a member are relative to settings and a height, which are then unknown.
  const members = isUnrepresented(answers) ? [] : summary.members;
  return [
    ...members.flatMap((member) => problemsOfMember(member, summary, voters, survey)),
    ...summary.members.flatMap(({ name, leaving }) =>
      problemsIn(
        {
          MEMBER_LEAVING:
            leaving &&
            `${name} was removed, but still votes and can lead until the new voters have joined and caught up.`,
        },
        name,
      ),
    ),
    ...nonParticipantProblems(voters, answers),
    ...routeProblems(answers),
    ...certificationProblems(summary, answers),
    ...current.flatMap(({ orderer, info: { staying } }) =>
      problemsIn(
        { OLD_BLOCKS_STAY: staying && `${orderer} cannot prune old blocks: ${staying}` },
        orderer,
      ),
    ),
    ...problemsIn({
      CHANNEL_REMOVED:
        current.some(({ info }) => info.removed) &&
        `${channel} was removed and does not accept transactions: repeat "cairn channel remove -c ${channel}" to delete its blocks.`,
      FROZEN: summary.frozen && problemTable.FROZEN.message,
    }).slice(0, 1),
  ];
}

export const duplicateProcessProblems = (survey: ChannelAnswers, { members }: Summary): Problem[] =>
  (survey.runningTwice ?? [])
    .filter((name) => members.some((member) => member.name === name))
    .map((name) =>
      describeProblem(
        'RUNS_TWICE',
        `Several processes run as ${name}, and a request for that name may reach any of them: stop all but the one with the right data directory.`,
        [name],
      ),
    );

export const isFork = ({ code }: Pick<Problem, 'code' | 'message'>): boolean =>
  code === 'CHANNEL_FORKED';

export const forkProblems = (summary: Summary, answers: readonly InfoAnswer[]): Problem[] =>
  answers
    .filter(({ info }) => isForked(info))
    .map((answer) => ({
      ...describeProblem('CHANNEL_FORKED', '', [answer.orderer]),
      ...describeFork(answer, summary),
    }));

export const isDispute = ({ code }: Pick<Problem, 'code'>): boolean =>
  code === 'TWO_HISTORIES' || code === 'RECOVERY_IGNORED';

export function disputeProblems({ channel, answers }: ChannelAnswers): Problem[] {
  const found = describeDispute(channel, answers, representativesAmong(answers));
  return found === null ? [] : [{ ...describeProblem(found.code, ''), ...found }];
}

/** Explains the state of a channel for which only fenced copies have replied. */
export function fencedProblems(summary: Summary, answers: readonly InfoAnswer[]): Problem[] {
  const tie = describeTie(summary.channel, answers);
  const problem = describeProblem(tie === null ? 'HISTORY_UNREACHABLE' : 'RECOVERIES_TIED', '');
  return [{ ...problem, ...(tie ?? describeUnreachableHistory(summary, answers)) }];
}

export function problemsOfOrderer({ orderer, info }: InfoAnswer): Problem[] {
  if (info.problem === null || isForked(info)) return [];
  const { code, message } = info.problem;
  const hasStopped = info.state === 'stopped';
  const effect = hasStopped ? '. The orderer does not participate until then' : '';
  const stopped = `${orderer} has stopped ${info.channel} (${code}): ${message}`;
  return problemsIn(
    {
      DISK_FULL:
        code === 'DISK_FULL' &&
        `The disk of ${orderer} is full: free some space or enlarge it${effect}.`,
      DATA_UNVERIFIED: code === 'DATA_UNVERIFIED' && `${orderer} has unverified data. ${message}`,
      DATA_DAMAGED: hasStopped
        ? code === 'DATA_DAMAGED' && stopped
        : `${orderer} has damaged data. ${message}`,
      CHANNEL_STOPPED: stopped,
    },
    orderer,
  ).slice(0, 1);
}

/**
 * Explains why no leader responded, unless an election or a missing quorum is the reason. An orderer
 * that is down does not count as having lost its data, because its disk may be intact.
 */
export function leaderlessProblems(
  summary: Summary,
  all: readonly Voter[],
  answers: readonly InfoAnswer[],
): Problem[] {
  const { channel, leader, voters, quorum } = summary;
  if (leader !== null) return [];
  const lost = all.filter(({ part }) => part === 'lost').map(({ name }) => name);
  if (voters === 0) {
    const message = `No running orderer can open ${channel}. Start its other members. If it has none, keep the data directory and see "Recover a channel with one voter" in docs/operations/recover.md.`;
    return [describeProblem('MAJORITY_LOST', message)];
  }
  if (voters === 1 && lost.length === 1) {
    const message = `${lost[0]}, the only voter of ${channel}, cannot vote with its current data directory, so nothing is ordered. If the original directory is just not mounted, mount it and restart. Otherwise, follow "Recover a channel with one voter" in docs/operations/recover.md before you run "cairn recover -c ${channel}".`;
    return [describeProblem('MAJORITY_LOST', message, lost)];
  }
  if (voters - lost.length < quorum) {
    const what = `A majority of the voters of ${channel} has lost its data (${lost.join(', ')}): it can no longer elect a leader, and nothing is ordered.`;
    const remedy = `If their data directories are just not mounted, mount them and restart these orderers. Otherwise, run "cairn recover -c ${channel}" to continue with the data on the remaining orderers.`;
    return [describeProblem('MAJORITY_LOST', `${what} ${remedy}`, lost)];
  }
  return answers.flatMap((reply) => unreachableLeaderProblems(reply, summary)).slice(0, 1);
}

/** Reports a leader that did not respond here, but that a follower still hears. */
function unreachableLeaderProblems(
  { orderer, info, network, health }: InfoAnswer,
  { channel, members, term }: Summary,
): Problem[] {
  const { leader } = health ?? info;
  if (leader === null || info.term < term) return [];
  const hearsLeader = isHeard(network?.peerSilence.get(leader) ?? Infinity);
  const isSilentHere = members.some(({ name, state }) => name === leader && state === 'down');
  if (!hearsLeader || !isSilentHere) return [];
  const relayed =
    health && health.verdict !== 'unknown' ? `, and reports the channel as ${health.verdict}` : '';
  const message = `${leader}, the leader of ${channel}, cannot be reached from here. ${orderer} still follows it${relayed}.`;
  return [describeProblem('LEADER_UNREACHABLE', message, [leader])];
}

/** Describes every problem that `assessHealth` can derive, whether or not the channel has it. */
export function quorumProblems({ channel, voters, up, quorum }: Summary): Problem[] {
  const summary = `${up} of ${voters} voters are up`;
  return problemsIn({
    MAJORITY_FULL: problemTable.MAJORITY_FULL.message,
    NO_LEADER: `${channel} has no leader now: nothing is ordered until one is elected. ${up < quorum ? 'Acknowledged transactions are safe if the voters that do not answer still have their data.' : 'Acknowledged transactions are safe.'}`,
    // The leader also counts the outgoing voters of a membership change.
    NO_QUORUM:
      up < quorum
        ? `${summary} and ${quorum} are needed. Ordering is paused until enough voters return, but blocks can still be read.`
        : problemTable.NO_QUORUM.message,
    NO_SPARE:
      up === quorum
        ? `${summary}: one more failure stops ordering.`
        : 'No spare voter is known to be ready: one more failure may stop ordering.',
  });
}

/** Returns only the member's most severe problem, because the others are consequences of it. */
function problemsOfMember(
  member: MemberStatus,
  { channel, leader }: Summary,
  voters: readonly Voter[],
  { answers, overdue }: ChannelAnswers,
): Problem[] {
  const { id, name, role, state, lag } = member;
  if (answers.some(({ orderer, info }) => orderer === name && isForked(info))) return [];
  const remedy =
    leader === null
      ? 'mount or restore its data directory. A channel with a leader would send it the blocks.'
      : 'it receives them from the other members.';
  return problemsIn(
    {
      MEMBER_DOWN:
        state === 'down' &&
        (overdue?.includes(name)
          ? overdueMessage(name)
          : `${name} does not answer: it is down, or disconnected from NATS.`),
      NO_CONSENT:
        state === 'unjoined'
          ? `${name} is waiting for its owner's consent: it receives no blocks until its owner runs "cairn channel join -f ${channel}.genesis".`
          : state === 'withdrawn' && withdrawnMessage(name, channel),
      DATA_LOST: state === 'lost' && `${name} does not have the blocks of this channel: ${remedy}`,
      NO_VOTE:
        role === 'voter' &&
        // Only a leader can give a vote to a new data directory.
        !voters.some((voter) => voter.id === id && (voter.part !== 'lost' || leader === null)) &&
        `${name} has no vote yet: it gets one when it has received all blocks. Do not stop another orderer until then.`,
      MEMBER_LAGS:
        isLagging(member, answers) &&
        `${name} is ${lag} ${lag === 1 ? 'block' : 'blocks'} behind: it cannot replace a failed member until it has caught up.`,
    },
    name,
  ).slice(0, 1);
}

/** The leader measures a member's lag in time, starting with the member's first acknowledgement. */
function isLagging(member: MemberStatus, answers: readonly InfoAnswer[]): boolean {
  const { name, lag } = member;
  const report = leaderReport(answers);
  if (report === null) return lacksManyBlocks(member);
  if (isImpaired(report, name)) return Boolean(lag) && hasProblem(report, name, 'MEMBER_LAGS');
  const known = leaderAmong(answers)?.info.members.find((each) => each.name === name);
  return known?.height === 0 && lacksManyBlocks(member);
}

export const apartMessage = (name: string): string =>
  `${name} is running but not participating: the leader is not receiving its acknowledgements.`;

/** Reports orderers that are running but not participating, possibly due to a release mismatch. */
function nonParticipantProblems(
  voters: readonly Voter[],
  answers: readonly InfoAnswer[],
): Problem[] {
  const unread = answers.flatMap(({ orderer, info }) =>
    (info.unread ?? []).map(({ name, message }) => ({ names: [orderer, name], message })),
  );
  const isExplained = (name: string) =>
    unread.some(({ names }) => names.includes(name)) || isImpaired(leaderReport(answers), name);
  return [
    ...unread.map(({ message, names }) => describeProblem('RELEASES_APART', message, names)),
    ...voters.flatMap(({ name, part }) =>
      problemsIn(
        {
          MEMBER_APART: part === 'apart' && !isExplained(name) && apartMessage(name),
        },
        name,
      ),
    ),
  ];
}

/**
 * Reports each pair of running members that cannot reach each other. If one of them does not respond
 * here either, a third member that still hears it proves that it is running.
 */
function routeProblems(answers: readonly InfoAnswer[]): Problem[] {
  const views = new Map(answers.map(({ orderer, network }) => [orderer, network?.peerSilence]));
  const isSilent = (peer: string, at: string) => isLongSilent(views.get(at)?.get(peer) ?? 0);
  const isHeardByAny = (peer: string) =>
    [...views.values()].some((view) => isHeard(view?.get(peer) ?? Infinity));
  const caveat = (peer: string) =>
    views.has(peer)
      ? ''
      : ` ${peer} only appears to be down, because this report was made through a server that cannot reach it. Use another server to see its state and the leader.`;
  return [...views].flatMap(([name, view]) =>
    [...(view?.keys() ?? [])].flatMap((peer) =>
      problemsIn(
        {
          ROUTE_DOWN:
            isSilent(peer, name) &&
            (views.get(peer)?.has(name)
              ? name < peer && isSilent(name, peer)
              : isHeardByAny(peer)) &&
            `${name} receives nothing from ${peer}, although both are running: the route between their NATS servers is probably down.${caveat(peer)}`,
        },
        ...[name, peer].filter((end) => end !== leaderAmong(answers)?.orderer),
      ),
    ),
  );
}

/**
 * Returns certification problems as the leader sees them, because checkpoint signatures reach some
 * orderers later than others.
 */
function certificationProblems(
  { channel, leader }: Summary,
  answers: readonly InfoAnswer[],
): Problem[] {
  const info = answers.find(({ orderer }) => orderer === leader)?.info;
  return [
    ...problemsIn({ NOT_CERTIFIED: info?.uncertified?.message }),
    ...(info?.unproved ?? []).map(({ block, voters }): Problem => {
      const needed = Math.floor(voters.length / 2) + 1;
      const what = `Block ${block} changed the voters of ${channel}, and no member can prove the change. Verifying a proof therefore requires a trusted state; the genesis block is not enough.`;
      const remedy = `If ${needed} of ${voters.join(', ')} still have the keys they used then, add them with "cairn member add", wait until this message disappears, and remove them again.`;
      return describeProblem('EXCHANGE_UNPROVED', `${what} ${remedy}`);
    }),
  ];
}

/** Compares clocks with the median of all responding orderers' clocks and the local clock. */
export function timeProblems(
  { answers, ownClockMs }: ChannelAnswers,
  { channel, newestTimestampMs = 0 }: Summary,
): Problem[] {
  const clocks = [ownClockMs, ...answers.map(({ clockMs }) => clockMs)];
  const rightMs = medianClock(clocks.filter((clockMs) => clockMs != null));
  if (rightMs === null) return [];
  const aheadMs = newestTimestampMs - rightMs;
  const wrong = answers.flatMap(({ orderer, clockMs = rightMs }) => {
    const offMs = clockMs - rightMs;
    const side = offMs > 0 ? 'ahead' : 'behind';
    return problemsIn(
      {
        CLOCK_OFF:
          Math.abs(offMs) > CLOCK_SKEW_MS_MAX &&
          `The clock of ${orderer} is ${formatDuration(offMs)} ${side}.`,
      },
      orderer,
    );
  });
  return [
    ...problemsIn({
      TIME_AHEAD:
        aheadMs > CLOCK_SKEW_MS_MAX &&
        `The timestamps of ${channel} are ${formatDuration(aheadMs)} ahead: its blocks repeat the newest timestamp until the real time has passed it. Ordering continues.`,
    }),
    ...wrong,
  ];
}
