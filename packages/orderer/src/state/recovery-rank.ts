/**
 * Orders rival recoveries without relying on clocks.
 *
 * A recovery raises the Raft term by a large step, and its *rank* is the number of such steps in its
 * term. A fenced copy adopts the term of the recovery that it lacks. A recovery therefore outranks
 * every recovery that its orderer knew of.
 */

/**
 * The other members may have elected leaders that the recovering orderer never heard of. Raft takes
 * entries with the same index and term to be identical, so reusing one of those terms would hide the
 * difference between the abandoned entries and the new ones.
 */
export const RECOVERY_TERM_INCREMENT = 1_000_000;

export const rankOf = (term: number): number => Math.floor(term / RECOVERY_TERM_INCREMENT);
