/**
 * Explains whether `cairn recover` applies to a channel that has no leader.
 *
 * Invariant: silence never justifies a recovery. A silent majority may only be cut off and still be
 * ordering, so the advice states the condition that only the operator can check.
 */
import type { ChannelStatus, MemberStatus } from '@cairn/client/administration';
import { hasProblem, hasReported } from '@cairn/client/internal';

/** Quotes no command, because a hurried reader runs every command that the advice quotes. */
const NOT_APPLICABLE = 'Do not recover the channel';

function isKnownToHaveData(status: ChannelStatus, member: MemberStatus): boolean {
  const { name, state, fence } = member;
  if (fence !== undefined || hasProblem(status, name, 'CHANNEL_FORKED', 'NO_VOTE')) return false;
  if (state === 'withdrawn' || hasProblem(status, name, 'DISK_FULL', 'ROUTE_DOWN')) return true;
  return hasReported(member) && state !== 'stopped';
}

/** Returns null unless the lack of a leader is the cause of the channel's verdict. */
export function adviseOnRecovery(status: ChannelStatus): string | null {
  const { cause, members, voters, quorum } = status;
  if (cause === 'LEADER_UNREACHABLE') return `${NOT_APPLICABLE}: the channel has a leader.`;
  if (cause !== 'NO_QUORUM' && cause !== 'NO_LEADER') return null;
  const listed = members.filter(({ role }) => role === 'voter');
  const missing = listed.filter((member) => !isKnownToHaveData(status, member));
  if (cause === 'NO_LEADER' || listed.length - missing.length >= quorum)
    return `${NOT_APPLICABLE}: a majority of the voters still has its data.`;
  const names = missing.map(({ name }) => name).join(', ');
  const lostMin = voters - quorum + 1;
  const subject =
    missing.length === 1
      ? `${names} has permanently lost its`
      : `${lostMin < missing.length ? `at least ${lostMin}` : 'all'} of ${names} have permanently lost their`;
  return `Recovery applies only if ${subject} data: see "Recover from quorum loss" in docs/operations/recover.md. ${NOT_APPLICABLE} while they may only be stopped or cut off, because that abandons the blocks that only they have.`;
}
