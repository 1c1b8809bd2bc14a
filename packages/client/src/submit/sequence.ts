/**
 * Commits the transactions of one `submitMany` call with `ordered: true` in input order.
 *
 * A leader orders a frame's new transactions in frame order, and once it rejects one temporarily,
 * it rejects the rest. Order therefore holds if every request starts with the oldest transaction
 * that has no outcome, and leaves none out. That includes requests that arrive late.
 *
 * Invariants:
 * - Only one group is with the submitter at a time, and a group fits in one frame.
 * - After a failure, no later transaction is sent.
 */
import type { Transaction } from '@cairn/ledger';
import type { Clock } from '@cairn/platform/clock';
import { type ErrorCode, type Rejection, rejection } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import {
  bodyBytesOf,
  type Group,
  isReceipt,
  type Outcome,
  type Pending,
  pendingOf,
} from './pending.ts';
import { bytesOf, orderedPositionsMax, prefixThatFits } from './request.ts';
import type { StartedSubmission } from './submit-many.ts';
import type { Submitter } from './submitter.ts';
import type { ForwardedTrace } from './traces.ts';

/**
 * These rejections concern only their own transaction, so they hold nothing back. The others, such
 * as a missing permission, stop the call, so that repeating it after the fix keeps the order.
 */
const SKIPPED_CODES: ReadonlySet<ErrorCode> = new Set<ErrorCode>([
  'ID_CONFLICT',
  'TRANSACTION_TOO_LARGE',
  'MALFORMED_TRANSACTION',
  'EMPTY_TRANSACTION',
  'BAD_ID',
  'RESERVED_ID',
]);

export interface SequenceOptions {
  readonly trace: ForwardedTrace | null;
  /** Each group is one step. */
  readonly deadline: Deadline;
  /** When the call began, if its groups may be shed like single submissions. Otherwise null. */
  readonly queuedAtMs: number | null;
  /** Called when a failure has stopped the sequence. */
  readonly stopped: () => void;
}

interface Entry extends StartedSubmission {
  readonly transaction: Transaction;
  readonly done: (outcome: Outcome) => void;
  readonly hasNewId: boolean;
  outcome: Outcome | null;
}

export class Sequence {
  readonly #submitter: Submitter;
  readonly #clock: Clock;
  readonly #options: SequenceOptions;
  /** The transactions of the current group and those after it, oldest first. */
  #entries: Entry[] = [];
  #current: readonly Pending[] = [];
  /** Whether a group is with the submitter, or is scheduled to be sent. */
  #isBusy = false;
  #failure: Rejection | null = null;

  constructor(submitter: Submitter, clock: Clock, options: SequenceOptions) {
    this.#submitter = submitter;
    this.#clock = clock;
    this.#options = options;
  }

  add(transaction: Transaction, hasNewId: boolean, done: Entry['done']): StartedSubmission {
    const bodyBytes = bodyBytesOf(transaction);
    const entry = { id: transaction.id, bodyBytes, outcome: null, transaction, hasNewId, done };
    this.#entries.push(entry);
    // Transactions that are read in the same event loop iteration share a group.
    if (!this.#isBusy) this.#clock.soon(() => this.#advance());
    this.#isBusy = true;
    return entry;
  }

  /** Sends nothing more. A request that is already in flight may still be committed. */
  cancel(): void {
    this.#failure ??= rejection('OUTCOME_UNKNOWN');
    this.#submitter.giveUpAfter(this.#current, this.#failure);
  }

  #advance(): void {
    const failure = this.#failure;
    this.#isBusy = failure === null && this.#entries.length > 0;
    if (this.#isBusy) this.#send(prefixThatFits(this.#entries, this.#submitter.limits));
    if (failure === null) return;
    this.#options.stopped();
    const unsent = this.#entries.splice(0).map((entry) => {
      const { transaction, hasNewId } = entry;
      return pendingOf(transaction, 0, (outcome) => finish(entry, outcome), { hasNewId });
    });
    this.#submitter.giveUpAfter(unsent, failure);
  }

  #send(entries: readonly Entry[]): void {
    const { trace, queuedAtMs } = this.#options;
    const count = entries.length;
    const positionsMax = Math.min(...entries.map(orderedPositionsMax));
    const group: Group = { count, bytes: bytesOf(entries), positionsMax, failure: null };
    const deadlineMs = this.#options.deadline.step().atMs;
    let open = count;
    this.#current = entries.map((entry) => {
      const done = (outcome: Outcome): void => {
        const isFailure = !isReceipt(outcome) && !SKIPPED_CODES.has(outcome.error.code);
        if (isFailure) group.failure ??= outcome;
        finish(entry, outcome);
        if (--open === 0) this.#ended(group);
      };
      const { transaction, hasNewId } = entry;
      return pendingOf(transaction, deadlineMs, done, { trace, hasNewId, group, queuedAtMs });
    });
    this.#submitter.addGroup(this.#current, count < this.#entries.length);
  }

  #ended(group: Group): void {
    this.#entries = this.#entries.filter(({ outcome }) => outcome === null);
    this.#failure ??= group.failure;
    // A group that the client rejects ends synchronously, so continuing here would recurse.
    if (this.#current[0]?.firstSentMs === null) this.#clock.soon(() => this.#advance());
    else this.#advance();
  }
}

function finish(entry: Entry, outcome: Outcome): void {
  entry.outcome = outcome;
  entry.done(outcome);
}
