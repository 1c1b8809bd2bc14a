/**
 * Turns observations of a channel into a verdict. Orderers and `cairn status` observe different
 * things, but only this module rates them.
 *
 * A verdict is advice: no vote, deletion or membership change may depend on it.
 */
import { type ProblemCode, problemCodes, problemTable, type Verdict } from './problem-table.ts';

export interface HealthProblem {
  readonly code: ProblemCode;
  /** The members at fault. Empty if the problem concerns the whole channel. */
  readonly members: readonly string[];
}

export interface Rating {
  readonly verdict: Verdict;
  /** The problem that best explains the verdict, or null if the channel is healthy. */
  readonly cause: ProblemCode | null;
  /** How many more voters can fail before ordering stops. Null if the verdict is `unknown`. */
  readonly failuresTolerated: number | null;
}

export interface ChannelHealth extends Rating {
  readonly leader: string | null;
  /** One entry per code, in the order of `problemTable`. */
  readonly problems: readonly HealthProblem[];
}

export interface ObservedVoter {
  readonly name: string;
  /** Whether the voter counts toward the quorum now. */
  readonly isUp: boolean;
}

export interface HealthObservations {
  readonly leader: string | null;
  /** One set, or two during a membership change. Empty if the observer cannot see the voters. */
  readonly voterSets: readonly (readonly ObservedVoter[])[];
  /** The members that are not meant to vote. */
  readonly learners: readonly string[];
  /** The problems that were observed directly. Those of the quorum are derived from them. */
  readonly problems: readonly HealthProblem[];
}

export function assessHealth(observations: HealthObservations): ChannelHealth {
  const { leader, voterSets, learners, problems: observed } = observations;
  const quorums = voterSets.map((voters) => assessQuorum(voters, observed));
  const derived = quorums.flatMap(({ codes }) => codes);
  if (leader === null && voterSets.length > 0) derived.push('NO_LEADER');
  const problems = mergeProblems([...observed, ...derived.map((code) => ({ code, members: [] }))]);
  const spares = quorums.length === 0 ? null : Math.min(...quorums.map((each) => each.spares));
  const { verdict, cause, failuresTolerated } = rateProblems(problems, learners, spares);
  return { verdict, cause, failuresTolerated, leader, problems };
}

function assessQuorum(voters: readonly ObservedVoter[], problems: readonly HealthProblem[]) {
  const has = ({ name }: ObservedVoter, test: (code: ProblemCode) => boolean | undefined) =>
    problems.some(({ code, members }) => test(code) && members.includes(name));
  const quorum = Math.floor(voters.length / 2) + 1;
  const up = voters.filter(({ isUp }) => isUp);
  const withSpace = voters.filter((voter) => !has(voter, (code) => code === 'DISK_FULL'));
  const reliable = up.filter((voter) => !has(voter, (code) => problemTable[code].isNoSpare));
  const spares = Math.max(0, reliable.length - quorum);
  const codes: ProblemCode[] = [];
  if (withSpace.length < quorum) codes.push('MAJORITY_FULL');
  if (up.length < quorum) codes.push('NO_QUORUM');
  if (codes.length === 0 && spares === 0 && reliable.length < voters.length) codes.push('NO_SPARE');
  return { codes, spares };
}

const byTableOrder = (one: HealthProblem, other: HealthProblem): number =>
  problemCodes.indexOf(one.code) - problemCodes.indexOf(other.code);

/** Returns one problem per code, in the order of the table. */
export function mergeProblems(problems: readonly HealthProblem[]): readonly HealthProblem[] {
  if (problems.length === 0) return problems;
  const byCode = new Map<ProblemCode, readonly string[]>();
  for (const { code, members } of problems.toSorted(byTableOrder)) {
    byCode.set(code, [...(byCode.get(code) ?? []), ...members]);
  }
  return Array.from(byCode, ([code, members]) => ({ code, members: [...new Set(members)].sort() }));
}

/**
 * Rates a complete list of problems. `spares` is null if the voters were not observed, in which
 * case the channel is never reported as working.
 */
export function rateProblems(
  problems: readonly HealthProblem[],
  learners: readonly string[],
  spares: number | null,
): Rating {
  const affectsVerdict = ({ code, members }: HealthProblem): boolean => {
    const { verdict, severity } = problemTable[code];
    if (verdict !== 'degraded' || severity === 'error') return verdict !== 'healthy';
    return members.length === 0 || members.some((name) => !learners.includes(name));
  };
  const cause = problems.filter(affectsVerdict).sort(byTableOrder)[0]?.code ?? null;
  const verdict = cause === null ? 'healthy' : problemTable[cause].verdict;
  // A frozen channel still has its quorum, which it needs for reads and to be unfrozen.
  if (cause === 'FROZEN') return { verdict, cause, failuresTolerated: spares ?? 0 };
  if (verdict === 'unavailable') return { verdict, cause, failuresTolerated: 0 };
  if (verdict === 'unknown' || spares === null) {
    return { verdict: 'unknown', cause, failuresTolerated: null };
  }
  return { verdict, cause, failuresTolerated: spares };
}
