/**
 * Handles submissions on the leader: admission, the queue, and clients waiting for an outcome.
 *
 * To order each id exactly once, the leader looks it up in the queue, the log's tail, the recent
 * blocks and the id index, in that order. An id that is found is never ordered again. Instead, the
 * request waits in `waiters.ts` for the outcome of the existing transaction.
 *
 * The table shows each state of a transaction and the events that end it. A client that chose its
 * own id gets a rejection only if no other attempt with that id can still be ordered. Otherwise, it
 * gets 504 OUTCOME_UNKNOWN with the rejection as the `cause` (see `outcomes.ts`).
 *
 *   state      | event                                     | outcome               | function
 *   ---------- | ----------------------------------------- | --------------------- | -----------------
 *   unverified | its signature is not verified in time     | rejected              | #rejectUnverified
 *   new        | its id is in a committed block            | 200 or 409            | #joinExisting
 *   new        | the record of its id is damaged           | DATA_DAMAGED          | #joinExisting
 *   new        | its id is queued or proposed              | waiting               | #joinExisting
 *   new        | same, but there are too many waiters      | 504 OUTCOME_UNKNOWN   | #joinExisting
 *   new        | its id is queued in an atomic batch       | 504 OUTCOME_UNKNOWN   | #joinExisting
 *   new        | the leader does not admit it              | rejected              | #rejectionAt
 *   queued     | its deadline passes                       | 504 DEADLINE_PASSED   | dropInvalid, sweep
 *   queued     | same, but others wait for the same id     | 504 OUTCOME_UNKNOWN   | Deadlines.end
 *   queued     | new channel settings forbid it            | rejected              | dropInvalid
 *   queued     | leadership is lost, or the orderer stops  | 503, never in a block | lostLeadership
 *   proposed   | its entry commits in its term             | 200                   | #endProposal
 *   proposed   | leadership is lost                        | waiting, even if the  | Waiters.takeOver
 *              |                                           | entry is truncated    |
 *   waiting    | a block with its id commits               | 200 or 409            | Waiters.committed
 *   waiting    | another entry commits at its index, and   | 503 NOT_LEADER        | Waiters.committed
 *              | its id is nowhere else                    |                       |
 *   proposed   | its deadline passes                       | 504 OUTCOME_UNKNOWN   | Deadlines.end
 *   or waiting | the orderer stops, or its disk stalls     | 504 OUTCOME_UNKNOWN   | endAll
 *
 * An atomic batch passes through these states as a unit, and never waits (`atomic.ts`).
 */

import { type Block, txIdUuidV7, type WriteRules } from '@cairn/ledger';
import type { Index, Term } from '@cairn/raft';
import { type SubmissionCode, VERIFY_BATCH_SIZE } from '@cairn/transport';
import { leafMarkOf } from '../../blocks/leaf-mark.ts';
import { locationIn } from '../../blocks/transaction-lookup.ts';
import type { ChannelRecord } from '../../state/channel-record.ts';
import { brokenRuleIn, faultIn } from './admission.ts';
import { AtomicBatches, brokenBatchRule } from './atomic.ts';
import { Deadlines } from './deadlines.ts';
import { Outcomes, type TransactionRejection } from './outcomes.ts';
import { type Proposal, Proposals } from './proposals.ts';
import { type Run, SubmissionQueue, splitRunBy } from './queue.ts';
import type { SubmitRequest, Waiter } from './request.ts';
import { UnverifiedRequests } from './unverified.ts';
import { type IdLocation, Waiters } from './waiters.ts';

/** The codes with which a channel that has stopped on this orderer rejects transactions. */
export type StoppedCode = 'CHANNEL_FAILED' | 'CHANNEL_FORKED';

/** The codes with which an orderer that does not lead the channel rejects transactions. */
export type SubmissionRejection = 'NOT_LEADER' | 'STOPPING' | StoppedCode;

interface Quorum {
  readonly isOutOfSpace: boolean;
}

const QUEUED = { kind: 'queued' } as const;
const BATCHED = { kind: 'batched' } as const;
/**
 * The lookup result when the local record that would show whether the id is in the chain is
 * damaged.
 */
const UNREADABLE = { kind: 'unreadable' } as const;

/**
 * The number of waiting duplicates allowed per queue slot. It leaves room for several retries by
 * each client.
 */
const WAITERS_PER_QUEUE_SLOT = 4;
const tooManySigned = {
  message: 'More signed transactions are waiting than the orderers can verify in time.',
  retryAfterMs: 1_000,
};
const tooManyWaiters = { message: 'Too many requests are waiting for this transaction. Retry.' };
const BATCH_EXPIRED: TransactionRejection = { code: 'DEADLINE_PASSED' };
const inAtomicBatch = { message: 'An atomic batch with this id is still being ordered. Retry.' };

export class Submissions {
  readonly queue: SubmissionQueue;
  readonly outcomes: Outcomes;
  readonly #channel: ChannelRecord;
  readonly #quorum: Quorum;
  /** Records damaged data and requests a leadership transfer. Rethrows any other error. */
  readonly #noteDamage: (error: unknown) => void;
  readonly #open = new Set<SubmitRequest>();
  readonly #proposals = new Proposals();
  readonly #waiters: Waiters;
  readonly #unverified: UnverifiedRequests;
  readonly #deadlines: Deadlines;
  readonly #batches: AtomicBatches;

  constructor(channel: ChannelRecord, quorum: Quorum, noteDamage: (error: unknown) => void) {
    this.#channel = channel;
    this.#quorum = quorum;
    this.#noteDamage = noteDamage;
    const { crypto, host, idSeed } = channel;
    const { transactionsMax } = host.limits.queue;
    this.queue = new SubmissionQueue(host.limits.queue, idSeed);
    const unconfirmedMax = (1 + WAITERS_PER_QUEUE_SLOT) * transactionsMax;
    this.outcomes = new Outcomes(channel, unconfirmedMax);
    this.#waiters = new Waiters(WAITERS_PER_QUEUE_SLOT * transactionsMax, {
      crypto,
      outcomes: this.outcomes,
      find: (id) => this.#find(id, 0, id.length),
      settled: (request, nowMs) => this.#observe(request, 1, nowMs),
    });
    this.#deadlines = new Deadlines(this.queue, this.#waiters, this.outcomes);
    this.#batches = new AtomicBatches(channel, this.outcomes, (...id) => this.#find(...id));
    this.#unverified = new UnverifiedRequests(channel, {
      isKnown: (request, position) => this.#findIdOf(request, position) !== null,
      admitted: () => this.queue.count + this.#proposals.transactions,
      admit: (request) => this.admit(request),
    });
  }

  newTransactionId(): string {
    return txIdUuidV7(this.#channel.clock.wallMs(), this.#channel.random.bytes(10));
  }

  get openRequests(): number {
    return this.#open.size;
  }

  get bytesInFlight(): number {
    return this.#proposals.bytes;
  }

  /** Admits a request. If the channel restricts its writers, the signatures are verified first. */
  receive(request: SubmitRequest): void {
    if (this.#channel.log.config.policies.writers === undefined) return this.admit(request);
    for (const part of request.inParts(VERIFY_BATCH_SIZE)) {
      this.#open.add(part);
      const rejection = this.#unverified.add(part);
      if (rejection === null) continue;
      if (part.chosenId === undefined) this.outcomes.rejectRequest(part, rejection, tooManySigned);
      else this.#rejectUnverified(part, rejection);
      this.#forgetIfEnded(part);
    }
  }

  /** Settles duplicate and malformed transactions as usual, and rejects the rest. */
  #rejectUnverified(request: SubmitRequest, code: SubmissionCode): void {
    const details = code === 'DEADLINE_PASSED' ? undefined : tooManySigned;
    this.#triage(request, (position) => {
      const transaction = request.refTo(position);
      // If another request with the same id is awaiting verification, the id might still be
      // ordered, so the outcome is unknown.
      const isUnclear = this.#unverified.has(transaction.id);
      this.outcomes.reject(transaction, isUnclear ? 'OUTCOME_UNKNOWN' : code, details);
    });
  }

  /** Admits or rejects each transaction of the request. Under overload, it admits a prefix. */
  admit(request: SubmitRequest): void {
    this.#open.add(request);
    const rules = this.#channel.log.config;
    if (request.isAtomic) this.#triage(request, () => this.#enqueueBatch(request, rules));
    else this.#triage(request, (position) => this.#enqueue(request, position, rules));
    request.keepOnlyQueued();
  }

  /**
   * Rejects malformed transactions, attaches duplicates to their originals, and passes the rest to
   * `take`. Duplicates are not checked against the channel's rules, because the original may have
   * been admitted under different rules. A new atomic batch is passed once, as position 0.
   */
  #triage(request: SubmitRequest, take: (position: number) => void): void {
    if (!request.isAtomic) this.#triageEach(request, take);
    else if (!this.#batches.settleUnlessNew(request)) take(0);
    this.#forgetIfEnded(request);
  }

  #triageEach(request: SubmitRequest, take: (position: number) => void): void {
    for (let position = 0; position < request.count; position++) {
      const problem = faultIn(request, position);
      if (problem !== null)
        this.outcomes.reject(problem.transaction, problem.code, problem.details);
      else if (!this.#joinExisting(request, position)) take(position);
    }
  }

  #enqueueBatch(request: SubmitRequest, rules: WriteRules): void {
    const rejection =
      brokenBatchRule(request, rules, this.#channel.authors) ?? this.#checkCapacity(request);
    if (rejection !== null)
      this.outcomes.reject(request.refTo(0), rejection.code, rejection.details);
    else for (let item = 0; item < request.count; item++) this.queue.push(request, item);
  }

  #checkCapacity({ user, totalBytes, count }: SubmitRequest): TransactionRejection | null {
    if (this.#quorum.isOutOfSpace) return { code: 'DISK_FULL' as const };
    const hasRoom = this.queue.hasRoomFor(user, totalBytes, count);
    return hasRoom ? null : { code: this.queue.rejectionFor(user) };
  }

  #enqueue(request: SubmitRequest, position: number, rules: WriteRules): void {
    const rejection = this.#rejectionAt(request, position, rules);
    if (rejection === null) this.queue.push(request, position);
    else this.outcomes.reject(request.refTo(position), rejection.code, rejection.details);
  }

  /**
   * Returns why this leader does not admit a new transaction, or null if it does. These checks are
   * never applied to other leaders' blocks, so any release may add to them. The validity rules for
   * blocks are in the ledger package.
   */
  #rejectionAt(
    request: SubmitRequest,
    position: number,
    rules: WriteRules,
  ): TransactionRejection | null {
    const { user } = request;
    const broken = brokenRuleIn(request, position, rules, this.#channel.authors);
    if (broken?.isClosed === true) return broken;
    if (this.#quorum.isOutOfSpace) return { code: 'DISK_FULL' };
    if (broken !== null) return broken;
    request.hasOverflowed ||= !this.queue.hasRoomFor(user, request.sizeOf(position));
    return request.hasOverflowed ? { code: this.queue.rejectionFor(user) } : null;
  }

  #findIdOf(request: SubmitRequest, position: number): IdLocation | null {
    return this.#find(request.bytes, request.idStartOf(position), request.idLengthOf(position));
  }

  /** Looks up the id at [start, start + length) in the queue, tail, recent blocks and id index. */
  #find(bytes: Uint8Array, start: number, length: number): IdLocation | null {
    const queued = this.queue.find(bytes, start, length);
    if (queued !== null) return queued.request.isAtomic ? BATCHED : QUEUED;
    try {
      return this.#channel.transactions.findAt(bytes, start, length);
    } catch (error) {
      this.#noteDamage(error);
      return UNREADABLE;
    }
  }

  /**
   * Returns true if the id is already known. The transaction then either waits for the existing one
   * or is settled immediately.
   */
  #joinExisting(request: SubmitRequest, position: number): boolean {
    const found = this.#findIdOf(request, position);
    if (found === null) return false;
    const transaction = request.refTo(position);
    if (found.kind === 'unreadable') {
      request.hasOverflowed = true;
      this.outcomes.reject(transaction, 'DATA_DAMAGED');
      return true;
    }
    if (found.kind === 'batched') {
      // There is no `cause`, because clients of earlier releases do not know `ID_PENDING`.
      request.hasOverflowed = true;
      this.outcomes.reject(transaction, 'OUTCOME_UNKNOWN', inAtomicBatch);
      return true;
    }
    this.#channel.counters.duplicates += 1;
    const [start, end] = [request.startOf(position), request.endOf(position)];
    const leafMark = leafMarkOf(this.#channel.crypto, request.bytes, start, end);
    const at = found.kind === 'tail' ? found.at : null;
    const waiter: Waiter = { ...transaction, leafMark, isDuplicate: true, at };
    if (found.kind === 'committed') this.outcomes.endWithLocation(waiter, found, found.leafMark);
    else if (this.#waiters.tryReserve(request.user)) this.#waiters.add(waiter);
    else {
      request.hasOverflowed = true;
      this.outcomes.reject(waiter, 'OUTCOME_UNKNOWN', tooManyWaiters);
    }
    return true;
  }

  /**
   * Rejects transactions that have expired or violate a rule added since admission, and returns the
   * rest.
   */
  dropInvalid(runs: readonly Run[], nowMs: number): Run[] {
    const { log, authors } = this.#channel;
    const rules = log.config;
    const due: Run[] = [];
    for (const run of runs) {
      const { request } = run;
      if (request.isAtomic) {
        const late = request.isAwaited(nowMs) ? null : BATCH_EXPIRED;
        const rejection = brokenBatchRule(request, rules, authors) ?? late;
        if (rejection === null) due.push(run);
        else this.outcomes.reject(request.refTo(0), rejection.code, rejection.details);
        continue;
      }
      const codeAt = (position: number): SubmissionCode | null =>
        brokenRuleIn(request, position, rules, authors)?.code ??
        (this.#deadlines.isAwaited(request, position, nowMs) ? null : 'DEADLINE_PASSED');
      for (const part of splitRunBy(run, (position) => codeAt(position) === null)) {
        if (part.holds) due.push(part);
        else this.#rejectQueued(part, (position) => codeAt(position)!);
      }
    }
    // The rest of an expired request must leave the queue too. Otherwise a retry would wait for the
    // rest, and queue the dropped transactions behind it.
    if (runs.some(({ request }) => request.deadlineAtMs <= nowMs)) this.#endExpired(nowMs);
    return due;
  }

  /** Rejects dequeued transactions, along with all duplicates that were waiting for them. */
  #rejectQueued({ request, from, to }: Run, codeOf: (position: number) => SubmissionCode): void {
    for (let position = from; position < to; position++) {
      const transaction = request.refTo(position);
      const code = codeOf(position);
      for (const each of [transaction, ...this.#waiters.joined(transaction.id)])
        this.outcomes.reject(each, code);
    }
  }

  proposed(proposal: Proposal): void {
    this.#proposals.add(proposal);
  }

  /** Called when an entry is committed and on the local disk. `block` is null for a no-op. */
  committed(index: Index, term: Term, block: Block | null, nowMs: number): void {
    const proposal = this.#proposals.take(index);
    if (proposal?.term === term) this.#endProposal(proposal, nowMs);
    else if (proposal !== undefined) this.#waiters.takeOver(proposal);
    this.#waiters.committed(index, term, block, nowMs);
    if (block !== null) this.#unverified.ordered(block.body.count, nowMs);
  }

  #endProposal({ runs, block }: Proposal, nowMs: number): void {
    let index = 0;
    for (const { request, from, to } of runs) {
      if (request.open) {
        request.endCommitted(from, to, locationIn(block, index));
        this.#observe(request, to - from, nowMs);
      }
      index += to - from;
    }
  }

  #observe(request: SubmitRequest, count: number, nowMs: number): void {
    this.#channel.host.observer.submitted((nowMs - request.receivedAtMs) / 1000, count);
    this.#forgetIfEnded(request);
  }

  /**
   * Rejects queued transactions, which were never in a block. Proposed ones keep waiting, because
   * they may still commit.
   */
  lostLeadership(code: SubmissionRejection): void {
    this.#channel.quorumChecks.failAll();
    for (const request of this.#unverified.takeAll()) this.outcomes.rejectRequest(request, code);
    for (const run of this.queue.take(this.queue.count)) this.#rejectQueued(run, () => code);
    for (const proposal of this.#proposals.takeAll()) this.#waiters.takeOver(proposal);
  }

  /** Ends the requests whose deadline has passed. Called at every tick. */
  sweep(nowMs: number): void {
    for (const late of this.#unverified.takeLate(nowMs)) this.#rejectUnverified(...late);
    // The queue may have room again even though no block was committed.
    this.#unverified.advance();
    this.#endExpired(nowMs);
  }

  #endExpired(nowMs: number): void {
    let swept = false;
    // One lookup per id is enough: this loop ends only expired requests, so it never changes
    // whether someone is still waiting for an id.
    const abandoned = new Map<string, boolean>();
    for (const request of this.#open) {
      if (request.isAwaited(nowMs)) continue;
      this.#open.delete(request);
      if (this.#unverified.remove(request)) this.#rejectUnverified(request, 'DEADLINE_PASSED');
      if (!request.open) continue;
      swept = true;
      this.#deadlines.end(request, nowMs, abandoned);
    }
    this.#waiters.sweep();
    if (swept) this.#deadlines.removeAbandoned();
  }

  /**
   * Replies to every open request. Called when this orderer will not learn their outcomes because
   * it is stopping or its disk has stalled.
   */
  endAll(code: SubmissionRejection): void {
    this.lostLeadership(code);
    for (const request of this.#open) {
      for (const waiter of request.waiters) this.outcomes.reject(waiter, 'OUTCOME_UNKNOWN');
      // An error may have interrupted admission, leaving transactions neither queued nor waiting.
      if (request.open) this.outcomes.rejectRequest(request, 'OUTCOME_UNKNOWN');
    }
    this.#open.clear();
    this.#waiters.clear();
  }

  #forgetIfEnded(request: SubmitRequest): void {
    if (!request.open) this.#open.delete(request);
  }
}
