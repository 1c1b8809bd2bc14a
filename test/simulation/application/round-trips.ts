/**
 * The round trips that the protocol needs for each kind of request. An operation's `roundTrips` is
 * the sum over the requests that it must send one after another.
 *
 * These numbers are requirements. If a seed exceeds a bound, either the library wasted a round trip,
 * or the sum omits a request that you can name. Never adjust a number to fit a seed.
 */

/** A member replies from its own state. */
export const READ = 1;
/** The leader replies after a quorum check. */
export const LEADER_READ = READ + 1;
/** A follower asks the leader, which checks its quorum. */
export const LINEARIZABLE_READ = READ + LEADER_READ;
/** The request, the block that is already in flight, and the transaction's own block. */
export const COMMIT = 3;
/** A client's first checkpoint: whether one exists, the genesis block, and the signed checkpoint. */
export const TRUST = 3 * READ;
/** Verifying a block takes a checkpoint, a tile and the configuration history. */
export const VERIFICATION = TRUST + 2 * READ;
/** Following a concurrent configuration change takes two proofs, a tile and two blocks. */
export const CONFIG_CHANGE = 5 * READ;
/** A signature covers the channel's id, which a new client must read first. */
export const SUBMISSION = LEADER_READ + COMMIT;
/** The newest version of a key, or the newest block. */
export const VERIFIED_READ = LINEARIZABLE_READ + VERIFICATION;
/** A transaction's position, and then its block. */
export const LOOKUP = LINEARIZABLE_READ + READ;
/** The voters exchange signatures. The client reads the proof, and the genesis block to verify it. */
export const PROOF = 1 + 2 * READ;

/** The reads of an exponential search among this many blocks. */
export const searchAmong = (blocks: number): number => 2 * Math.ceil(Math.log2(blocks + 1)) * READ;

/** The only margin, which every operation gets once: one request may be repeated at the leader. */
export const MARGIN = 2;
