/**
 * Quorum checks that confirm this orderer is still the leader. They precede answers that must be
 * linearizable: that an id was never ordered, that a transaction is unknown, or which block is the
 * latest.
 *
 * While this orderer was paused or partitioned, another leader may have been elected and issued
 * receipts. The leader therefore asks the members whether they still follow it
 * (`RaftCore.startQuorumCheck`). All waiting callers share one round, and callers that arrive
 * during a round wait for the next one.
 *
 * Invariant: a check confirms leadership at some moment after it was requested. An earlier
 * confirmation is never reused.
 */
import type { RaftCore } from '@cairn/raft';

/**
 * Receives true if a majority has confirmed this orderer's leadership since the check was
 * requested, or false if this orderer has lost leadership.
 */
export type QuorumCheckCallback = (isLeader: boolean) => void;

export class QuorumChecks {
  readonly #raft: Pick<RaftCore, 'startQuorumCheck' | 'isConfirmed'>;
  /**
   * Callers waiting for round `#round` (`#waiting`), and callers that arrived after it began
   * (`#queued`).
   */
  #waiting: QuorumCheckCallback[] = [];
  #queued: QuorumCheckCallback[] = [];
  #round = 0;

  constructor(raft: Pick<RaftCore, 'startQuorumCheck' | 'isConfirmed'>) {
    this.#raft = raft;
  }

  get isPending(): boolean {
    return this.#queued.length + this.#waiting.length > 0;
  }

  /**
   * Requests a quorum check. Call this only on the leader. The caller must request a processing
   * pass and limit the number of pending checks.
   */
  request(done: QuorumCheckCallback): void {
    this.#queued.push(done);
  }

  /**
   * Called in each processing pass on the leader. Completes the confirmed checks, and starts a new
   * round for the remaining ones.
   */
  advance(): void {
    while (this.isPending) {
      if (this.#waiting.length === 0) {
        this.#waiting = this.#queued;
        this.#queued = [];
        this.#round = this.#raft.startQuorumCheck();
      }
      if (!this.#raft.isConfirmed(this.#round)) return;
      this.#complete(true);
    }
  }

  /**
   * Called on each of the leader's ticks, because messages may be lost. The callers keep waiting
   * for their original round, whose replies may take longer than a tick. A reply to a later round
   * confirms that round too.
   */
  retransmit(): void {
    if (this.#waiting.length > 0) this.#raft.startQuorumCheck();
  }

  /** Fails all pending checks. Called when this orderer loses leadership or stops. */
  failAll(): void {
    this.#waiting.push(...this.#queued);
    this.#queued = [];
    this.#complete(false);
  }

  #complete(isLeader: boolean): void {
    const ended = this.#waiting;
    this.#waiting = [];
    for (const done of ended) done(isLeader);
  }
}
