/** Combines the leader's report of a channel's health with the findings of a survey. */
import {
  type ChannelHealth,
  type ProblemCode,
  problemTable,
  type Rating,
  verdicts,
} from '@cairn/transport';
import { hasProblem, hasReported } from './members.ts';
import { apartMessage, describeProblem } from './problems.ts';
import type { MemberStatus, Problem } from './types.ts';

/** The leader sees that such a member does not keep up, but a survey can also see why. */
const symptoms: ReadonlySet<ProblemCode> = new Set<ProblemCode>([
  'CHANNEL_STOPPED',
  'MEMBER_DOWN',
  'MEMBER_APART',
  'MEMBER_SLOW',
  'NO_VOTE',
  'MEMBER_LAGS',
]);

/** Whether the problem explains why the member does not keep up. */
function isCause({ code, members }: Problem, { name, state }: MemberStatus): boolean {
  // A missing vote is a consequence, and its advice to wait would be wrong for a stuck member.
  if (!members.includes(name) || code === 'NO_VOTE') return false;
  if (code === 'DATA_DAMAGED') return state === 'stopped';
  return code === 'RELEASES_APART' || problemTable[code].isNoSpare === true;
}

/** Returns every problem in the report, except those that the `observed` problems describe better. */
export function reportedProblems(
  report: ChannelHealth,
  observed: readonly Problem[],
  members: readonly MemberStatus[],
): Problem[] {
  const describe = (code: ProblemCode, name: string): Problem[] => {
    if (hasProblem({ problems: observed }, name, code)) return [];
    // The survey also has this machine's clock, so it knows better which side of a skew is wrong.
    if (code === 'CLOCK_OFF' && observed.some((problem) => problem.code === code)) return [];
    const member = members.find((each) => each.name === name);
    if (member && symptoms.has(code) && observed.some((it) => isCause(it, member))) return [];
    // The advice to start a member is wrong if the member has just replied.
    const isApart =
      code === 'MEMBER_APART' || (code === 'MEMBER_DOWN' && member && hasReported(member));
    if (isApart) return [describeProblem('MEMBER_APART', apartMessage(name), [name])];
    return [describeProblem(code, `${name}: ${problemTable[code].message}`, [name])];
  };
  return report.problems.flatMap(({ code, members: names }) => {
    if (names.length > 0) return names.flatMap((name) => describe(code, name));
    const isObserved = observed.some((problem) => problem.code === code);
    return isObserved ? [] : describeProblem(code, problemTable[code].message);
  });
}

/**
 * Limits a rating to the leader's. The problems alone do not ensure that, because the leader also
 * counts outgoing voters, and a later release can report problems that this one does not know.
 */
export function noBetterThan(report: Rating, rating: Rating): Rating {
  const isReportWorse = verdicts.indexOf(report.verdict) > verdicts.indexOf(rating.verdict);
  const { verdict, cause } = isReportWorse ? report : rating;
  const spares = Math.min(report.failuresTolerated ?? 0, rating.failuresTolerated ?? 0);
  return { verdict, cause, failuresTolerated: verdict === 'unknown' ? null : spares };
}
