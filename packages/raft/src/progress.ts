/**
 * The leader's replication state for one member.
 *
 *   from        event                                        to
 *   any         leader elected                               probe (match 0, next last + 1)
 *   probe       append acknowledged                          replicate (next = match + 1)
 *   replicate   rejection above match, or unreachable        probe (next = match + 1)
 *
 * Invariants:
 * P1 0 <= match < next.
 * P2 match never decreases during a leader's term.
 * P3 In the probe state, at most one append with entries is in flight.
 */

import { assert, higherIndex, indexAfter, lowerIndex, NO_INDEX, throwViolation } from './assert.ts';
import type { Ballot } from './quorum.ts';
import type { Index, MemberId, ProgressStatus, RaftOptions } from './types.ts';

/** The fraction of `catchUpBytesMax` allowed for a member whose speed is not known yet. */
const CATCH_UP_SHARE_MIN = 1 / 16;

export type FlowLimits = Pick<
  RaftOptions,
  'inflightAppendsMax' | 'inflightEntriesMax' | 'inflightBytesMax' | 'catchUpBytesMax'
>;

/** `state`, `match`, `next` and `isPaused` must be changed only through this class's methods. */
export class Progress {
  readonly id: MemberId;
  readonly #limits: FlowLimits;
  learner: boolean;
  /** The member's vote in this term's election; unused on a leader. */
  ballot: Ballot = null;
  /** The member's pre-vote for the next term; used only on a pre-candidate. */
  preBallot: Ballot = null;
  /** Whether the member has responded since the last quorum check. New members start as active. */
  active = true;
  /** The latest quorum check that the member has confirmed. See `RaftCore.startQuorumCheck`. */
  confirmedRound = 0;
  state: ProgressStatus['state'] = 'probe';
  match: Index = NO_INDEX;
  next: Index;
  /** While this is set, nothing more is sent until the member responds. */
  isPaused = false;
  /** The last index and size of each append in flight, oldest first. */
  #appends: { readonly last: Index; readonly bytes: number }[] = [];
  #sentCommit: Index = NO_INDEX;
  /** Whether a heartbeat was sent since the last `resume`. */
  #mayResume = true;
  #catchUpShare = CATCH_UP_SHARE_MIN;

  constructor(id: MemberId, learner: boolean, next: Index, limits: FlowLimits) {
    this.id = id;
    this.learner = learner;
    this.next = next;
    this.#limits = limits;
  }

  get #inflightBytes(): number {
    return this.#appends.reduce((sum, { bytes }) => sum + bytes, 0);
  }

  get #inflightEntries(): number {
    return (this.#appends.at(-1)?.last ?? this.match) - this.match;
  }

  get #isFull(): boolean {
    const { inflightAppendsMax, inflightEntriesMax, inflightBytesMax } = this.#limits;
    return (
      this.#appends.length >= inflightAppendsMax ||
      this.#inflightEntries >= inflightEntriesMax ||
      this.#inflightBytes >= inflightBytesMax
    );
  }

  /** Releases the in-flight appends that the member has acknowledged, up to `index`. */
  freeUpTo(index: Index): void {
    while (this.#appends[0] !== undefined && this.#appends[0].last <= index) this.#appends.shift();
  }

  reset(next: Index): void {
    this.match = NO_INDEX;
    this.next = next;
    this.#sentCommit = NO_INDEX;
    this.active = false;
    this.confirmedRound = 0;
    this.ballot = null;
    this.#enter('probe');
  }

  becomeProbe(): void {
    this.#enter('probe');
    this.#setNext(indexAfter(this.match));
  }

  becomeReplicate(): void {
    this.#enter('replicate');
    this.next = indexAfter(this.match);
  }

  /**
   * Resumes replication after a heartbeat response, at most once per heartbeat sent. A member that
   * was suspended responds to all its queued heartbeats in a burst, and must not receive a copy of
   * the same append for each of them.
   */
  resume(): void {
    if (!this.#mayResume) return;
    this.#mayResume = false;
    this.isPaused = false;
  }

  sentHeartbeat(commit: Index): void {
    this.sentCommit(commit);
    this.#mayResume = true;
  }

  /**
   * Adjusts the catch-up window before a heartbeat is sent. If the previous heartbeat is still
   * queued behind entries, the window shrinks, because those entries also delay all other messages
   * to the member. Otherwise the window grows, so that the member catches up faster.
   */
  adaptCatchUp(): void {
    const isLate = this.#mayResume;
    const share = this.#catchUpShare * (isLate || this.#appends.length === 0 ? 0.5 : 2);
    this.#catchUpShare = Math.min(1, Math.max(CATCH_UP_SHARE_MIN, share));
  }

  /** The limit on bytes in flight while the member is missing committed entries. */
  get catchUpBytes(): number {
    return this.#limits.catchUpBytesMax() * this.#catchUpShare;
  }

  /** Records an acknowledgement up to `index`. Returns false if `match` does not advance. */
  acknowledge(index: Index): boolean {
    if (index <= this.match) return false;
    this.match = index;
    this.next = higherIndex(this.next, indexAfter(index));
    this.isPaused = false;
    return true;
  }

  /**
   * Moves `next` back after the member rejected the entries that follow `rejected`. `hint` is the
   * highest index at which the logs might match. Returns false if the response is stale or
   * contradicts an earlier acknowledgement. The caller then sends no new append, because it would
   * be rejected too.
   */
  retreat(rejected: Index, hint: Index): boolean {
    if (rejected <= this.match) return false;
    if (this.state === 'replicate') {
      this.#setNext(indexAfter(this.match));
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.#setNext(higherIndex(lowerIndex(rejected, indexAfter(hint)), indexAfter(this.match)));
    this.isPaused = false;
    return true;
  }

  #setNext(next: Index): void {
    this.next = next;
    this.#sentCommit = lowerIndex(this.#sentCommit, (next - 1) as Index);
  }

  /** Whether the in-flight window is full. A member missing committed entries has its own limit. */
  isWindowFull(commit: Index): boolean {
    const isCatchingUp = this.next <= commit;
    return this.#isFull || (isCatchingUp && this.#inflightBytes >= this.catchUpBytes);
  }

  sent(count: number, bytes: number, commit: Index): void {
    this.sentCommit(commit);
    if (this.state === 'probe') {
      if (count > 0) this.isPaused = true;
      return;
    }
    if (count > 0) {
      assert(!this.#isFull, 'an append is added to a full window');
      this.next = indexAfter(this.next, count);
      this.#appends.push({ last: (this.next - 1) as Index, bytes });
    }
    this.isPaused = this.isWindowFull(commit);
  }

  sentCommit(commit: Index): void {
    this.#sentCommit = commit;
  }

  /** True if this member has not been sent commit index `commit`. */
  needsCommitUpdate(commit: Index): boolean {
    return commit > this.#sentCommit && this.#sentCommit < this.next - 1;
  }

  #enter(state: ProgressStatus['state']): void {
    this.state = state;
    this.isPaused = false;
    this.#mayResume = true;
    this.#appends = [];
  }

  assertInvariants(): void {
    if (this.match >= this.next) {
      throwViolation(`match ${this.match} >= next ${this.next} of ${this.id}`);
    }
  }

  get status(): ProgressStatus {
    return {
      id: this.id,
      state: this.state,
      match: this.match,
      next: this.next,
      learner: this.learner,
      active: this.active,
      inflight: this.#appends.length,
      inflightFull: this.#isFull,
      paused: this.isPaused,
    };
  }
}
