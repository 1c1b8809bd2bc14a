/**
 * Recognizes a channel for which only removed orderers reply, as in an organization that the others
 * have removed and disconnected.
 *
 * Invariant: a former member does not know the current voters, so it never reports a lost quorum.
 */
import { isFenced } from '@cairn/transport';
import type { Voter } from './members.ts';
import { describeProblem } from './problems.ts';
import type { InfoAnswer, Problem, Summary } from './types.ts';

/** Returns no problem if a current member responds, even without its data. */
export function formerMemberProblems(
  { channel, leader, up, quorum }: Summary,
  voters: readonly Voter[],
  answers: readonly InfoAnswer[],
): Problem[] {
  const areAllFormer = answers.every(({ info }) => info.formerMember && !isFenced(info));
  // A removed member votes until its replacement is ready, so such members may still be ordering.
  if (answers.length === 0 || !areAllFormer || leader !== null || up >= quorum) return [];
  const names = answers.map(({ orderer }) => orderer).sort();
  if (voters.some(({ name, part }) => part !== 'down' && !names.includes(name))) return [];
  const subject = `${names.join(', ')} ${names.length === 1 ? 'was' : 'were'}`;
  const message = `${subject} removed from ${channel}. The remaining members cannot be reached from here, and may still be ordering.`;
  return [describeProblem('MEMBER_REMOVED', message, names)];
}
