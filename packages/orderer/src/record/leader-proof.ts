/**
 * Quorum checks that confirm this orderer is still the leader. They precede answers that must be
 * linearizable: that an id was never ordered, that a transaction is unknown, or which block is the
 * latest.
 *
 * While this orderer was paused or partitioned, another leader may have been elected and issued
 * receipts. The leader therefore asks the members whether they still follow it
 * (`RaftCore.askMembers`). All waiting callers share one round, and callers that arrive during a
 * round wait for the next one.
 *
 * Invariant: a check confirms leadership at some moment after it was requested. An earlier
 * confirmation is never reused.
 */
import type { RaftCore } from '@cairn/raft';

/**
 * Receives true if a majority has confirmed this leader since the call, or false if it lost
 * leadership.
 */
export type Proved = (isLeader: boolean) => void;

export class LeaderProof {
  readonly #raft: Pick<RaftCore, 'askMembers' | 'isConfirmed'>;
  /**
   * Callers waiting for round `#question` (`#asked`), and callers that arrived after it began
   * (`#added`).
   */
  #asked: Proved[] = [];
  #added: Proved[] = [];
  #question = 0;

  constructor(raft: Pick<RaftCore, 'askMembers' | 'isConfirmed'>) {
    this.#raft = raft;
  }

  get isWanted(): boolean {
    return this.#added.length + this.#asked.length > 0;
  }

  /**
   * Requests a quorum check. Call this only on the leader. The caller must request a turn and limit
   * the number of pending checks.
   */
  whenProved(done: Proved): void {
    this.#added.push(done);
  }

  /**
   * Called on each of the leader's turns. Completes confirmed checks and starts a round for the
   * rest.
   */
  prove(): void {
    while (this.isWanted) {
      if (this.#asked.length === 0) {
        this.#asked = this.#added;
        this.#added = [];
        this.#question = this.#raft.askMembers();
      }
      if (!this.#raft.isConfirmed(this.#question)) return;
      this.#endAsked(true);
    }
  }

  /** Called on each of the leader's ticks to retransmit the round, because messages may be lost. */
  askAgain(): void {
    if (this.#asked.length > 0) this.#question = this.#raft.askMembers();
  }

  /** Fails all pending checks. Called when this orderer loses leadership or stops. */
  giveUp(): void {
    this.#asked.push(...this.#added);
    this.#added = [];
    this.#endAsked(false);
  }

  #endAsked(isLeader: boolean): void {
    const ended = this.#asked;
    this.#asked = [];
    for (const done of ended) done(isLeader);
  }
}
