/**
 * Quorum checks that confirm this orderer is still the leader. They precede replies that must be
 * linearizable: that an id was never ordered, that a transaction is unknown, or which block is the
 * latest.
 *
 * While this orderer was paused or partitioned, another leader may have been elected and issued
 * receipts. The leader therefore checks whether the members still follow it
 * (`RaftCore.startQuorumCheck`). All waiting callers share one round, and callers that arrive
 * during a round wait for the next one, which starts within a tick even if the members are distant.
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

interface Round {
  readonly number: number;
  readonly callers: readonly QuorumCheckCallback[];
}

export class QuorumChecks {
  readonly #raft: Pick<RaftCore, 'startQuorumCheck' | 'isConfirmed'>;
  /** The rounds that callers are waiting for, oldest first. */
  readonly #rounds: Round[] = [];
  /** Callers that arrived after the latest round began. */
  readonly #queued: QuorumCheckCallback[] = [];

  constructor(raft: Pick<RaftCore, 'startQuorumCheck' | 'isConfirmed'>) {
    this.#raft = raft;
  }

  get isPending(): boolean {
    return this.#queued.length + this.#rounds.length > 0;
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
      if (this.#rounds.length === 0) this.#startRound();
      if (!this.#raft.isConfirmed(this.#rounds[0]!.number)) return;
      for (const done of this.#rounds.shift()!.callers) done(true);
    }
  }

  /**
   * Called on each of the leader's ticks, because messages may be lost. The callers keep waiting
   * for their original round, whose replies may take longer than a tick. A reply to a later round
   * confirms that round too.
   */
  retransmit(): void {
    if (this.#rounds.length > 0) this.#startRound();
  }

  /** Fails all pending checks. Called when this orderer loses leadership or stops. */
  failAll(): void {
    const waiting = this.#rounds.splice(0).flatMap(({ callers }) => callers);
    for (const done of [...waiting, ...this.#queued.splice(0)]) done(false);
  }

  #startRound(): void {
    const number = this.#raft.startQuorumCheck();
    if (this.#queued.length > 0) this.#rounds.push({ number, callers: this.#queued.splice(0) });
  }
}
