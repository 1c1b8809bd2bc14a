/** Derives a channel's status and verdict from the replies to a survey. */
import { assessHealth, rateProblems } from '@cairn/transport';
import { isVoting, leaderAmong, membersOf, newestReply, type Voter, votersOf } from './members.ts';
import {
  duplicateProcessProblems,
  isFork,
  leaderlessProblems,
  namesakeProblems,
  noReplyProblems,
  problemsOf,
  problemsOfOrderer,
  quorumProblems,
  reportedProblems,
  timeProblems,
} from './problems.ts';
import type { ChannelAnswers, ChannelStatus, Problem, Summary } from './types.ts';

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

const learnersOf = ({ members }: Summary): string[] =>
  members.filter(({ role }) => role === 'learner').map(({ name }) => name);

/** Replaces the problems of a status, and updates its verdict. */
export function withProblems(status: ChannelStatus, problems: readonly Problem[]): ChannelStatus {
  const rating = rateProblems(problems, learnersOf(status), status.failuresTolerated);
  return { ...status, ...rating, problems };
}
