/**
 * Derives a channel's status and verdict from the replies to a survey.
 *
 * Invariants:
 * - If the leader reports its health, the status is no more optimistic than that report.
 * - No height, setting or voter of the channel comes from a fenced or disputed copy.
 */
import { assessHealth, type ProblemCode, rateProblems } from '@cairn/transport';
import { isUnrepresented } from './fenced-copies.ts';
import { formerMemberProblems } from './former-members.ts';
import { noBetterThan, reportedProblems } from './leader-report.ts';
import {
  currentAnswers,
  isVoting,
  leaderAmong,
  leaderReport,
  membersOf,
  newestReply,
  type Voter,
  votersOf,
} from './members.ts';
import {
  disputeProblems,
  duplicateProcessProblems,
  fencedProblems,
  forkProblems,
  isDispute,
  leaderlessProblems,
  namesakeProblems,
  noReplyProblems,
  problemsOf,
  problemsOfOrderer,
  quorumProblems,
  timeProblems,
} from './problems.ts';
import { findDispute } from './two-histories.ts';
import type { ChannelAnswers, ChannelStatus, Problem, Summary } from './types.ts';

/** Derives a channel's status from the result of `surveyChannel`. It sends no request. */
export function channelStatus(survey: ChannelAnswers): ChannelStatus {
  const { channel } = survey;
  const answers = currentAnswers(survey.answers);
  const newest = newestReply(answers)?.info;
  const leader = leaderAmong(answers);
  const height = Math.max(0, ...answers.map(({ info }) => info.height));
  const newestTimestampMs = Math.max(0, ...answers.map(({ info }) => info.newestTimestampMs));
  const certifiedHeight = Math.max(0, ...answers.map(({ info }) => info.certifiedHeight ?? 0));
  const archived = answers.flatMap(({ info }) => info.archivedHeight ?? []);
  const voters = votersOf(survey);
  const summary = {
    channel,
    channelId: (newest ?? survey.answers[0]?.info)?.channelId ?? null,
    leader: leader?.orderer ?? null,
    term: Math.max(0, ...answers.map(({ info }) => info.term)),
    height,
    ...(newestTimestampMs > 0 && { newestTimestampMs }),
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
  const disputes = disputeProblems(survey);
  // The other history explains why its members do not take part, and other advice would be wrong.
  const isUnexplained = (problem: Problem): boolean =>
    disputes.length === 0 ||
    !(isDispute(problem) || problem.members.some((name) => disputes[0]!.members.includes(name)));
  if (findDispute(answers) !== null && isUnrepresented(answers))
    return { ...rateProblems(disputes, [], null), problems: disputes };
  const removals = formerMemberProblems(summary, voters, answers);
  if (removals.length > 0) {
    const problems = [...removals, ...answers.flatMap(problemsOfOrderer)];
    return { ...rateProblems(problems, [], null), problems };
  }
  // With any of these problems, counting the voters that responded would be misleading.
  const overriding =
    answers.length === 0
      ? noReplyProblems(survey)
      : isUnrepresented(answers)
        ? fencedProblems(summary, answers)
        : leaderlessProblems(summary, voters, currentAnswers(answers));
  const first = [
    ...disputes,
    ...duplicateProcessProblems(survey, summary),
    ...forkProblems(summary, answers).filter(isUnexplained),
    ...answers.flatMap(problemsOfOrderer),
    ...overriding,
  ];
  const last = [
    ...problemsOf(summary, voters, survey).filter(isUnexplained),
    ...namesakeProblems(survey),
    ...timeProblems(survey, summary),
  ];
  const report = leaderReport(answers);
  const observed = [...first, ...last];
  const reported =
    report === null
      ? []
      : reportedProblems(report, observed, summary.members).filter(isUnexplained);
  const voterSet = voters.map((voter) => ({ name: voter.name, isUp: isVoting(voter, answers) }));
  const health = assessHealth({
    leader: summary.leader,
    voterSets: overriding.length > 0 ? [] : [voterSet],
    learners: learnersOf(summary),
    problems: [...observed, ...reported],
  });
  const described = quorumProblems(summary);
  const has = (code: ProblemCode) => health.problems.some((problem) => problem.code === code);
  // The leader and this survey may count different voters, and a lost quorum implies no spare.
  const ofQuorum = described.filter(
    ({ code }) => has(code) && !(code === 'NO_SPARE' && (has('NO_QUORUM') || has('MAJORITY_FULL'))),
  );
  const others = reported.filter(
    ({ code, members }) => members.length > 0 || !described.some((it) => it.code === code),
  );
  const all = [...first, ...ofQuorum, ...others, ...last].map((problem) => ({
    ...problem,
    nextStep: problem.nextStep.replace('-c CHANNEL', `-c ${survey.channel}`),
  }));
  const { verdict, cause, failuresTolerated } = report ? noBetterThan(report, health) : health;
  return { verdict, cause, failuresTolerated, problems: all };
}

const learnersOf = ({ members }: Summary): string[] =>
  members.filter(({ role }) => role === 'learner').map(({ name }) => name);

/** Replaces the problems of a status, and updates its verdict. */
export function withProblems(status: ChannelStatus, problems: readonly Problem[]): ChannelStatus {
  const rating = rateProblems(problems, learnersOf(status), status.failuresTolerated);
  return { ...status, ...rating, problems };
}
