/**
 * Pure functions that compute a cluster's status from each orderer's report on each channel. This
 * is the single source for whether an orderer is participating and whether it can safely be
 * stopped. `cairn status --json` and `GET /v1/cluster` return the result. Unknown numbers are null.
 */
import {
  assessHealth,
  type ChannelHealth,
  CLOCK_SKEW_MS_MAX,
  type ConsentState,
  type DiskOutlook,
  diskDaysLeft,
  formatDuration,
  type HealthProblem,
  type InfoReply,
  type InfoVoter,
  medianClock,
  type NetworkView,
  NORMAL_LAG_MAX,
  type ProblemCode,
  problemTable,
  type RaftState,
  type Rating,
  rateProblems,
  type Severity,
  withoutSecrets,
} from '@cairn/transport';

/** `lost` means that the orderer is running, but its data directory does not have the channel. */
export type MemberState = RaftState | ConsentState | 'lost' | 'down';

/** One member of a channel. A null field is unknown. */
export interface MemberStatus {
  readonly name: string;
  readonly id: number;
  readonly role: 'voter' | 'learner';
  readonly state: MemberState;
  readonly term: number | null;
  readonly height: number | null;
  /** The number of blocks by which the member is behind. */
  readonly lag: number | null;
  /** The oldest block that is still on the orderer's disk. Omitted if nothing has been pruned. */
  readonly kept?: number;
  /** Present if the orderer was removed, but keeps its vote until its replacement is ready. */
  readonly leaving?: true;
}

/** A problem of a channel, with the next step for an operator. */
export interface Problem extends HealthProblem {
  readonly message: string;
  readonly severity: Severity;
  readonly nextStep: string;
}

/** A channel's verdict, problems and members. `docs/reference/health.md` explains the verdicts. */
export interface ChannelStatus extends Rating {
  readonly channel: string;
  readonly channelId: string | null;
  readonly leader: string | null;
  readonly term: number;
  /** The highest number of blocks that any member reported. */
  readonly height: number;
  /** The number of blocks certified by a majority of voters. Omitted if none are known. */
  readonly certifiedHeight?: number;
  /**
   * The number of blocks that all archiving orderers have archived. Omitted if no orderer uses an
   * archive.
   */
  readonly archivedHeight?: number;
  readonly voters: number;
  /** The number of voters that count toward the quorum. */
  readonly up: number;
  /** The number of voters needed to order a transaction. */
  readonly quorum: number;
  readonly members: readonly MemberStatus[];
  /** Present if the channel is frozen, so that it serves blocks but rejects transactions. */
  readonly frozen?: true;
  readonly problems: readonly Problem[];
}

export interface OrdererStatus {
  readonly name: string;
  readonly up: boolean;
  /**
   * Present if the orderer is drained: it leads only as a last resort, until
   * `cairn orderer undrain` or a restart.
   */
  readonly drained?: true;
  /** Omitted if the orderer declares no site, or does not respond. */
  readonly site?: string;
  /** The name of the orderer's NATS server. Omitted if unknown. */
  readonly natsServer?: string;
  /** Null if the orderer does not respond. */
  readonly disk: DiskStatus | null;
}

export interface DiskStatus {
  /** Free bytes above the reserve. */
  readonly roomBytes: number;
  /** The growth rate, or null if it is not known yet. */
  readonly bytesPerDay: number | null;
  /** Days until only the reserve is left. Null if unknown or if the data is not growing. */
  readonly daysLeft: number | null;
}

/** The status of all orderers and channels. */
export interface ClusterStatus {
  /** The URLs of the NATS servers, separated by commas. */
  readonly nats: string;
  readonly orderers: readonly OrdererStatus[];
  readonly channels: readonly ChannelStatus[];
}

/** One orderer's reply to a survey. */
export interface InfoAnswer {
  readonly orderer: string;
  readonly info: InfoReply;
  readonly clockMs?: number | undefined;
  readonly isDrained?: boolean;
  readonly disk?: DiskOutlook | null;
  readonly network?: NetworkView;
  /** The orderer's own verdict. Releases up to 0.9 report none. */
  readonly health?: ChannelHealth | null;
}

/** The replies that `surveyChannel` collected. */
export interface ChannelAnswers {
  readonly channel: string;
  readonly answers: readonly InfoAnswer[];
  /** The wall clock of the requesting machine. Omitted if an orderer runs on that machine. */
  readonly ownClockMs?: number;
  /** Orderers that respond but have no data for the channel. */
  readonly without?: readonly string[];
  /** The orderers in `without` that are waiting for their owner's consent. */
  readonly consent?: ReadonlyMap<string, ConsentState>;
  /** Orderers that serve a ledger other than the expected one under this name. */
  readonly namesakes?: readonly string[];
  /** Orderers whose request timed out. Unlike those that NATS reports absent, they may be running. */
  readonly overdue?: readonly string[];
  /** Orderer names for which more than one process responds. */
  readonly runningTwice?: readonly string[];
}

/** Derives a channel's status from the result of `surveyChannel`. It sends no request. */
export function channelStatus(survey: ChannelAnswers): ChannelStatus {
  const { channel, answers } = survey;
  const newest = newestReply(answers)?.info;
  const leader = leaderAmong(answers);
  const height = Math.max(0, ...answers.map(({ info }) => info.height));
  const certifiedHeight = Math.max(0, ...answers.map(({ info }) => info.certifiedHeight ?? 0));
  const archived = answers.flatMap(({ info }) => info.archivedHeight ?? []);
  const voters = votersOf(survey);
  const summary = {
    channel,
    channelId: newest?.channelId ?? null,
    leader: leader?.orderer ?? null,
    term: Math.max(0, ...answers.map(({ info }) => info.term)),
    height,
    ...(certifiedHeight > 0 && { certifiedHeight }),
    ...(archived.length > 0 && { archivedHeight: Math.min(...archived) }),
    voters: voters.length,
    up: voters.filter(({ part }) => part === 'up').length,
    quorum: Math.floor(voters.length / 2) + 1,
    members: membersOf(survey, height),
    ...(newest?.frozen === true && { frozen: true as const }),
  };
  return { ...summary, ...assess(survey, summary, voters) };
}

function assess(survey: ChannelAnswers, summary: Summary, voters: readonly Voter[]) {
  const { answers } = survey;
  const own = answers.flatMap(problemsOfOrderer);
  // With any of these problems, counting the voters that responded would be misleading.
  const overriding =
    answers.length === 0 ? noReplyProblems(survey) : leaderlessProblems(summary, voters, answers);
  const first = [
    ...duplicateProcessProblems(survey, summary),
    ...own.filter(isFork),
    ...own.filter((problem) => !isFork(problem)),
    ...overriding,
  ];
  const last = [
    ...problemsOf(summary, voters, answers),
    ...reportedProblems(answers, own),
    ...namesakeProblems(survey),
    ...timeProblems(survey),
  ];
  const observed = [...first, ...last];
  const voterSet = voters.map((voter) => ({ name: voter.name, isUp: isVoting(voter, answers) }));
  const { verdict, cause, failuresTolerated, problems } = assessHealth({
    leader: summary.leader,
    voterSets: overriding.length > 0 ? [] : [voterSet],
    learners: learnersOf(summary),
    problems: observed,
  });
  const ofQuorum = quorumProblems(summary).filter(({ code }) =>
    problems.some((problem) => problem.code === code),
  );
  const all = [...first, ...ofQuorum, ...last].map((problem) => ({
    ...problem,
    nextStep: problem.nextStep.replace('-c CHANNEL', `-c ${survey.channel}`),
  }));
  return { verdict, cause, failuresTolerated, problems: all };
}

/** A voter that cannot be reached from here still votes if the leader hears it. */
function isVoting({ id, part }: Voter, answers: readonly InfoAnswer[]): boolean {
  if (part !== 'down') return part === 'up';
  return leaderAmong(answers)?.info.members.some((it) => it.id === id && it.active) ?? false;
}

const learnersOf = ({ members }: Summary): string[] =>
  members.filter(({ role }) => role === 'learner').map(({ name }) => name);

/** Replaces the problems of a status, and updates its verdict. */
export function withProblems(status: ChannelStatus, problems: readonly Problem[]): ChannelStatus {
  const rating = rateProblems(problems, learnersOf(status), status.failuresTolerated);
  return { ...status, ...rating, problems };
}

export function describeProblem(
  code: ProblemCode,
  message: string,
  members: readonly string[] = [],
): Problem {
  const { severity, nextStep } = problemTable[code];
  return { code, message, severity, members, nextStep };
}

/**
 * A voter's participation. Only `up` counts toward the quorum.
 * - `stopped`: The orderer reports that it has stopped the channel, has withdrawn from it, or
 *   serves another ledger under its name.
 * - `lost`: The orderer is running, but not with the data directory that holds the vote.
 * - `apart`: The leader is not receiving its acknowledgements.
 */
type Participation = 'up' | 'apart' | 'stopped' | 'lost' | 'down';

interface Voter extends InfoVoter {
  readonly part: Participation;
}

function votersOf(survey: ChannelAnswers): readonly Voter[] {
  const voters = newestReply(survey.answers)?.info.voters ?? [];
  return voters.map((voter) => ({ ...voter, part: participationOf(voter, survey) }));
}

function participationOf({ id, name }: InfoVoter, survey: ChannelAnswers): Participation {
  const { answers, without } = survey;
  const own = answers.find(({ orderer }) => orderer === name)?.info;
  if (survey.consent?.get(name) === 'withdrawn' || survey.namesakes?.includes(name))
    return 'stopped';
  if (own === undefined) return without?.includes(name) ? 'lost' : 'down';
  if (own.state === 'stopped') return 'stopped';
  if (own.node !== id) return 'lost';
  const leader = leaderAmong(answers);
  const isSilent = leader?.info.members.some((member) => member.name === name && !member.active);
  if (leader === null || name === leader.orderer || !isSilent) return 'up';
  // The leader reports this member as inactive, but a newly elected leader has not heard from every
  // member yet. Count the member as up if it follows that leader and has caught up.
  const follows = own.leader === leader.orderer && own.height >= leader.info.height;
  return follows ? 'up' : 'apart';
}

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

/** Combines the channels' statuses. Passwords are removed from the `servers` URLs. */
export function clusterStatus(
  servers: readonly string[],
  orderers: readonly string[],
  channels: readonly ChannelAnswers[],
): ClusterStatus {
  const statuses = channels.map(channelStatus);
  const members = statuses.flatMap((status) => status.members);
  const names = new Set([...orderers, ...members.map(({ name }) => name)]);
  return {
    nats: servers.map(withoutSecrets).join(','),
    // Sort numerically, so that orderer2 precedes orderer10.
    orderers: [...names]
      .sort((left, right) => left.localeCompare(right, 'en', { numeric: true }))
      .map((name) => ordererStatus(name, channels)),
    channels: statuses,
  };
}

function ordererStatus(name: string, channels: readonly ChannelAnswers[]): OrdererStatus {
  const own = channels.flatMap(({ answers }) => answers.filter(({ orderer }) => orderer === name));
  const disk = own.find((reply) => reply.disk != null)?.disk;
  const daysLeft = disk == null ? null : diskDaysLeft(disk);
  const { site, natsServer } = own[0]?.network ?? {};
  return {
    name,
    up:
      own.length > 0 ||
      channels.some((it) => it.without?.includes(name) || it.namesakes?.includes(name)),
    ...(own.some(({ isDrained }) => isDrained) && { drained: true }),
    ...(site && { site }),
    ...(natsServer && { natsServer }),
    disk: disk == null ? null : { ...disk, daysLeft: daysLeft === Infinity ? null : daysLeft },
  };
}

/** Returns the reply with the newest configuration, which determines the member list. */
export function newestReply(answers: readonly InfoAnswer[]): InfoAnswer | null {
  const order = (left: InfoAnswer, right: InfoAnswer): number =>
    right.info.configNumber - left.info.configNumber || right.info.height - left.info.height;
  return answers.toSorted(order)[0] ?? null;
}

function leaderAmong(answers: readonly InfoAnswer[]): InfoAnswer | null {
  const claims = answers.filter(({ orderer, info }) => info.leader === orderer);
  return claims.toSorted((left, right) => right.info.term - left.info.term)[0] ?? null;
}

/** Lists the members, followed by the former members that still vote. */
function membersOf(survey: ChannelAnswers, height: number): MemberStatus[] {
  const { members = [], voters = [] } = newestReply(survey.answers)?.info ?? {};
  const leaving = voters
    .filter(({ name }) => !members.some((member) => member.name === name))
    .map((voter) => memberStatus({ ...voter, role: 'voter' }, survey, height));
  return [
    ...members.map((member) => memberStatus(member, survey, height)),
    ...leaving.map((member) => ({ ...member, leaving: true as const })),
  ];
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
  const { term, height: held, state: ownState, kept = 0 } = own.info;
  const rest = { term, height: held, ...(kept > 0 && { kept }) };
  // Report no lag for the leader, even if other members have received a block since the leader
  // replied.
  if (own === leader) return { name, id, role, state: 'leader', ...rest, lag: 0 };
  // A leader of an older term that has not noticed its successor counts as a follower.
  const state = ownState === 'leader' ? 'follower' : ownState;
  return { name, id, role, state, ...rest, lag: height - held };
}

/** Whether the member will not participate until its owner runs `cairn channel join`. */
export const awaitsConsent = ({ state }: MemberStatus): boolean =>
  state === 'unjoined' || state === 'withdrawn';

/** Whether the member replied for the channel. If not, its height is the leader's last record. */
export const hasReported = (member: MemberStatus): boolean =>
  member.state !== 'down' && member.state !== 'lost' && !awaitsConsent(member);

type Summary = Omit<ChannelStatus, 'problems' | keyof Rating>;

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

/** Orderers without the channel prove nothing about the orderers that did not respond. */
function noReplyProblems({ channel, without = [], consent, namesakes }: ChannelAnswers): Problem[] {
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

const namesakeProblems = ({ channel, answers, namesakes = [] }: ChannelAnswers): Problem[] =>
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

function problemsOf(
  summary: Summary,
  voters: readonly Voter[],
  answers: readonly InfoAnswer[],
): Problem[] {
  const { channel } = summary;
  return [
    ...summary.members.flatMap((member) => problemsOfMember(member, summary, voters)),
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
    ...answers.flatMap(({ orderer, info: { staying } }) =>
      problemsIn(
        { OLD_BLOCKS_STAY: staying && `${orderer} cannot prune old blocks: ${staying}` },
        orderer,
      ),
    ),
    ...problemsIn({
      CHANNEL_REMOVED:
        answers.some(({ info }) => info.removed) &&
        `${channel} was removed and does not accept transactions: repeat "cairn channel remove -c ${channel}" to delete its blocks.`,
      FROZEN: summary.frozen && problemTable.FROZEN.message,
    }).slice(0, 1),
  ];
}

/** One round of `info` replies does not show these problems, so they are taken from the leader. */
const reportedCodes: ReadonlySet<ProblemCode> = new Set<ProblemCode>([
  'COMMIT_STALLED',
  'DISK_FULL',
  'DISK_LOW',
  'DISK_SLOW',
  'MEMBER_SLOW',
  'OVERLOADED',
  'SUBMISSIONS_REJECTED',
]);

function reportedProblems(answers: readonly InfoAnswer[], known: readonly Problem[]): Problem[] {
  const reported = leaderAmong(answers)?.health?.problems ?? [];
  return reported
    .filter(({ code }) => reportedCodes.has(code))
    .flatMap(({ code, members }) => {
      const { message } = problemTable[code];
      if (members.length === 0) return describeProblem(code, message);
      return members
        .filter((name) => !known.some((it) => it.code === code && it.members.includes(name)))
        .map((name) => describeProblem(code, `${name}: ${message}`, [name]));
    });
}

const duplicateProcessProblems = (survey: ChannelAnswers, { members }: Summary): Problem[] =>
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

function problemsOfOrderer({ orderer, info }: InfoAnswer): Problem[] {
  if (info.problem === null) return [];
  const { code, message } = info.problem;
  const hasStopped = info.state === 'stopped';
  const effect = hasStopped ? '. The orderer does not participate until then' : '';
  const stopped = `${orderer} has stopped ${info.channel} (${code}): ${message}`;
  return problemsIn(
    {
      CHANNEL_FORKED:
        code === 'CHANNEL_FORKED' && `${info.channel} has forked on ${orderer}: ${message}`,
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
function leaderlessProblems(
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
  const isHeard = (network?.peerSilence.get(leader) ?? Infinity) <= HEALTHY_SILENCE_SECONDS_MAX;
  const isSilentHere = members.some(({ name, state }) => name === leader && state === 'down');
  if (!isHeard || !isSilentHere) return [];
  const relayed =
    health && health.verdict !== 'unknown' ? `, and reports the channel as ${health.verdict}` : '';
  const message = `${leader}, the leader of ${channel}, cannot be reached from here. ${orderer} still follows it${relayed}.`;
  return [describeProblem('LEADER_UNREACHABLE', message, [leader])];
}

/** Describes every problem that `assessHealth` can derive, whether or not the channel has it. */
function quorumProblems({ channel, voters, up, quorum }: Summary): Problem[] {
  const standing = `${up} of ${voters} voters are up`;
  return problemsIn({
    MAJORITY_FULL: problemTable.MAJORITY_FULL.message,
    NO_LEADER: `${channel} has no leader now: nothing is ordered until one is elected. ${up < quorum ? 'Acknowledged transactions are safe if the voters that do not answer still have their data.' : 'Acknowledged transactions are safe.'}`,
    NO_QUORUM: `${standing} and ${quorum} are needed. Ordering is paused until enough voters return, but blocks can still be read.`,
    NO_SPARE:
      up === quorum
        ? `${standing}: one more failure stops ordering.`
        : 'No spare voter is known to be ready: one more failure may stop ordering.',
  });
}

/** Returns only the member's most severe problem, because the others are consequences of it. */
function problemsOfMember(
  { id, name, role, state, lag }: MemberStatus,
  { channel, leader }: Summary,
  voters: readonly Voter[],
): Problem[] {
  const remedy =
    leader === null
      ? 'mount or restore its data directory. A channel with a leader would send it the blocks.'
      : 'it receives them from the other members.';
  return problemsIn(
    {
      MEMBER_DOWN:
        state === 'down' && `${name} does not answer: it is down, or disconnected from NATS.`,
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
        lag !== null &&
        lag > NORMAL_LAG_MAX &&
        `${name} is ${lag} blocks behind: it cannot replace a failed member until it has caught up.`,
    },
    name,
  ).slice(0, 1);
}

/** Reports orderers that are running but not participating, possibly due to a release mismatch. */
function nonParticipantProblems(
  voters: readonly Voter[],
  answers: readonly InfoAnswer[],
): Problem[] {
  const unread = answers.flatMap(({ orderer, info }) =>
    (info.unread ?? []).map(({ name, message }) => ({ names: [orderer, name], message })),
  );
  const isExplained = (name: string) => unread.some(({ names }) => names.includes(name));
  return [
    ...unread.map(({ message, names }) => describeProblem('RELEASES_APART', message, names)),
    ...voters.flatMap(({ name, part }) =>
      problemsIn(
        {
          MEMBER_APART:
            part === 'apart' &&
            !isExplained(name) &&
            `${name} is running but not participating: the leader is not receiving its acknowledgements.`,
        },
        name,
      ),
    ),
  ];
}

/** Members exchange a message every second or two. */
const HEALTHY_SILENCE_SECONDS_MAX = 2;
const SILENT_SECONDS_MIN = 6;

/**
 * Reports each pair of running members that cannot reach each other. If one of them does not respond
 * here either, a third member that still hears it proves that it is running.
 */
function routeProblems(answers: readonly InfoAnswer[]): Problem[] {
  const views = new Map(answers.map(({ orderer, network }) => [orderer, network?.peerSilence]));
  const isSilent = (peer: string, at: string) =>
    (views.get(at)?.get(peer) ?? 0) >= SILENT_SECONDS_MIN;
  const isHeard = (peer: string) =>
    [...views.values()].some(
      (view) => (view?.get(peer) ?? Infinity) <= HEALTHY_SILENCE_SECONDS_MAX,
    );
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
            (views.get(peer)?.has(name) ? name < peer && isSilent(name, peer) : isHeard(peer)) &&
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
function timeProblems({ channel, answers, ownClockMs }: ChannelAnswers): Problem[] {
  const clocks = [ownClockMs, ...answers.map(({ clockMs }) => clockMs)];
  const rightMs = medianClock(clocks.filter((clockMs) => clockMs != null));
  if (rightMs === null) return [];
  const aheadMs = Math.max(0, ...answers.map(({ info }) => info.newestTimestampMs)) - rightMs;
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
