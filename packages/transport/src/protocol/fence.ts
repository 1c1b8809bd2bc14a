/**
 * Recognizes a fenced copy of a channel, and orders rival recoveries without relying on clocks.
 *
 * A recovery raises the Raft term by a large step, and its *rank* is the number of such steps in its
 * term. A fenced copy adopts the term of the recovery that it lacks. A recovery therefore outranks
 * every recovery that its orderer knew of.
 */
import type { InfoReply } from './replies.ts';

/**
 * The other members may have elected leaders that the recovering orderer never heard of. Raft takes
 * entries with the same index and term to be identical, so reusing one of those terms would hide the
 * difference between the abandoned entries and the new ones.
 */
export const RECOVERY_TERM_INCREMENT = 1_000_000;

/** Of two histories, the one with the higher rank continues. The rank is 0 before any recovery. */
export const rankOf = (term: number): number => Math.floor(term / RECOVERY_TERM_INCREMENT);

type Copy = Pick<InfoReply, 'fence' | 'problem'>;

/** Whether the copy can never catch up. Release 0.13 reports only the problem. */
export const isForked = ({ fence, problem }: Copy): boolean =>
  problem?.code === 'CHANNEL_FORKED' || fence?.forkedAt != null;

/** Whether the copy does not represent its channel. */
export const isFenced = (copy: Copy): boolean => copy.fence !== undefined || isForked(copy);
