/**
 * One client request, containing a single transaction or a frame of them, and its reply.
 *
 * Each transaction completes exactly once, with a receipt or a rejection, and the reply is sent
 * after the last one completes. Most transactions are new and commit in the same block as their
 * neighbors, so no object is allocated per transaction. A `Waiter` exists only for a transaction
 * that depends on another request or another leader.
 *
 * Invariant: the transactions of an atomic batch always have the same state. Rejecting one of them
 * rejects them all.
 */
import { concatBytes, readAscii, TRANSACTION_PREFIX_BYTES } from '@cairn/ledger';
import type { Index, Term } from '@cairn/raft';
import { type RequiredIds, type Reservation, UNNAMED_USER } from '@cairn/transport';
import type { LeafMark } from '../../blocks/leaf-mark.ts';
import type { TransactionLocation } from '../../blocks/transaction-lookup.ts';
import { assert } from '../../errors.ts';
import type { Part, SubmissionResult } from './reply-writer.ts';

/** Consecutive transactions in block body encoding. */
export interface SubmittedFrame {
  readonly bytes: Uint8Array;
  /** The start of each transaction (at its length prefix), then the end of the last one. */
  readonly bounds: Uint32Array;
  /**
   * For a single transaction, whether the client chose the id (so an earlier request may have used
   * it) or this orderer generated it. Undefined for a batch.
   */
  readonly id?: 'chosen' | 'made';
  /** For a retry, the maximum number of milliseconds since the first attempt was sent. */
  readonly sentWithinMs?: number | undefined;
  /** True if the sender expects other batches shortly, and prefers to share a block with them. */
  readonly mayLinger?: boolean;
  /** Present if the transactions are an atomic batch (`atomic.ts`). */
  readonly requiredIds?: RequiredIds;
  /** Present if an atomic batch requests a turn after a conflict (`reservations.ts`). */
  readonly reservation?: Reservation | undefined;
}

/** Receives the outcomes of all transactions, in frame order. */
export type ReplyToRequest = (parts: readonly Part[]) => void;

/** Refers to one transaction of a request. `id` is absent if its bytes contain no valid id. */
export interface TransactionRef {
  readonly request: SubmitRequest;
  readonly position: number;
  readonly id?: string;
}

/** A transaction that is waiting for the outcome of another transaction with the same id. */
export interface Waiter extends Required<TransactionRef> {
  /**
   * True if the id was already known when this request arrived, which means that another request
   * submitted the original transaction.
   */
  readonly isDuplicate: boolean;
  /**
   * Identifies this transaction's bytes. If different bytes commit under the same id, the reply is
   * 409.
   */
  readonly leafMark: LeafMark;
  /**
   * The log entry that may commit the id, or null while the id is in this leader's queue or
   * proposals.
   */
  at: { readonly index: Index; readonly term: Term } | null;
}

/**
 * Transaction states. OPEN: queued or proposed. WAITING: tracked by a `Waiter`. REJECTED: awaiting
 * a quorum check. ENDED: settled.
 */
const OPEN = 0;
const WAITING = 1;
const REJECTED = 2;
const ENDED = 3;

/**
 * If less than 1/COPY_THRESHOLD_DIVISOR of a frame is queued, the queued part is copied, so that a
 * few transactions do not keep the whole frame in memory.
 */
const COPY_THRESHOLD_DIVISOR = 4;

export class SubmitRequest {
  readonly user: string;
  readonly receivedAtMs: number;
  readonly deadlineAtMs: number;
  readonly requiredIds: RequiredIds | undefined;
  readonly reservation: Reservation | undefined;
  /** This request's transactions that are waiting for other transactions. */
  readonly waiters: Waiter[] = [];
  /** Whether each transaction's signature is valid, or undefined if it has not been verified. */
  readonly authentic: (boolean | undefined)[] = [];
  /**
   * The request's number in the queue, and its count of queued transactions. Only the queue changes
   * these.
   */
  number = 0;
  queued = 0;
  /**
   * Set when a transaction is rejected temporarily, such as for lack of room. Later new
   * transactions are then rejected too, even if they would fit, so that they cannot overtake it.
   */
  hasOverflowed = false;
  readonly #states: Uint8Array;
  readonly #parts: Part[] = [];
  readonly #reply: ReplyToRequest;
  readonly #idOrigin: SubmittedFrame['id'];
  /** When the first attempt was sent, by the median of the voters' clocks. */
  readonly #firstSentAtMs: number;
  #bytes: Uint8Array;
  #bounds: Uint32Array;
  /** Number of transactions that may still be ordered for this request. */
  #openCount: number;
  #unsettledCount: number;

  constructor(
    { bytes, bounds, id, requiredIds, reservation }: SubmittedFrame,
    receivedAtMs: number,
    deadlineAtMs: number,
    reply: ReplyToRequest,
    user: string = UNNAMED_USER,
    firstSentAtMs: number = Number.POSITIVE_INFINITY,
  ) {
    this.#bytes = bytes;
    this.#bounds = bounds;
    this.#idOrigin = id;
    this.#firstSentAtMs = firstSentAtMs;
    this.#openCount = bounds.length - 1;
    this.#unsettledCount = this.#openCount;
    this.#states = new Uint8Array(this.#openCount);
    this.#reply = reply;
    this.user = user;
    this.receivedAtMs = receivedAtMs;
    this.deadlineAtMs = deadlineAtMs;
    this.requiredIds = requiredIds;
    this.reservation = reservation;
  }

  /**
   * Splits the request into requests of at most `countMax` transactions, preserving order. This
   * request gets its reply once all of them complete. Call this before any other method. An atomic
   * batch is never split.
   */
  inParts(countMax: number): readonly SubmitRequest[] {
    if (this.count <= countMax || this.isAtomic) return [this];
    const outcomes: (readonly Part[])[] = [];
    let open = Math.ceil(this.count / countMax);
    return Array.from({ length: open }, (_, part) => {
      const from = part * countMax;
      const bounds = this.#bounds.subarray(from, from + countMax + 1);
      const reply: ReplyToRequest = (parts) => {
        outcomes[part] = parts;
        open -= 1;
        if (open === 0) this.#reply(outcomes.flat());
      };
      const { receivedAtMs, deadlineAtMs, user } = this;
      const frame = { bytes: this.#bytes, bounds };
      const firstMs = this.#firstSentAtMs;
      return new SubmitRequest(frame, receivedAtMs, deadlineAtMs, reply, user, firstMs);
    });
  }

  get count(): number {
    return this.#states.length;
  }

  get isAtomic(): boolean {
    return this.requiredIds !== undefined;
  }

  get open(): boolean {
    return this.#openCount > 0;
  }

  /** The id of a single transaction if the client chose it, and undefined otherwise. */
  get chosenId(): string | undefined {
    return this.#idOrigin === 'chosen' ? this.idOf(0) : undefined;
  }

  /** Whether this orderer generated the id, so that no earlier request can have used it. */
  get hasNewId(): boolean {
    return this.#idOrigin === 'made';
  }

  /**
   * Returns whether the first attempt was sent after a block's timestamp. If so, a transaction with
   * the same id in that block cannot be an earlier attempt of this request, and this request is a
   * duplicate.
   */
  isFirstSentAfter(timestampMs: number): boolean {
    return timestampMs < this.#firstSentAtMs;
  }

  isAwaited(nowMs: number): boolean {
    return this.open && this.deadlineAtMs > nowMs;
  }

  isOpen(position: number): boolean {
    return this.#states[position]! < REJECTED;
  }

  // Offsets in the frame. These are valid only for well-formed transactions that are not waiting
  // for another transaction with the same id.

  get bytes(): Uint8Array {
    return this.#bytes;
  }

  get totalBytes(): number {
    return this.endOf(this.count - 1) - this.startOf(0);
  }

  startOf(position: number): number {
    return this.#bounds[position]!;
  }

  endOf(position: number): number {
    return this.#bounds[position + 1]!;
  }

  /** Returns the start of the encoded transaction, after its length prefix and the 0x00 byte. */
  transactionStartOf(position: number): number {
    return this.startOf(position) + TRANSACTION_PREFIX_BYTES;
  }

  sizeOf(position: number): number {
    return this.endOf(position) - this.startOf(position);
  }

  /** Returns the start of the id, which follows the version, flags and id length bytes. */
  idStartOf(position: number): number {
    return this.transactionStartOf(position) + 3;
  }

  idLengthOf(position: number): number {
    return this.#bytes[this.idStartOf(position) - 1]!;
  }

  idOf(position: number): string {
    return readAscii(this.#bytes, this.idStartOf(position), this.idLengthOf(position));
  }

  refTo(position: number): Required<TransactionRef> {
    return { request: this, position, id: this.idOf(position) };
  }

  // Completion.

  addWaiter(waiter: Waiter): void {
    assert(!this.isAtomic, 'an item of an atomic batch must not wait for its own outcome');
    this.#states[waiter.position] = WAITING;
    this.waiters.push(waiter);
  }

  /**
   * Marks a transaction as not ordered for this request. `end` must follow with the final reply.
   */
  rejected(position: number): void {
    assert(this.isOpen(position), 'a transaction must not be rejected twice');
    const count = this.countSettledWith(position);
    this.#states.fill(REJECTED, position, position + count);
    this.#openCount -= count;
  }

  /** Returns how many transactions share one rejection: all of an atomic batch, or just this one. */
  countSettledWith(position: number): number {
    if (!this.isAtomic) return 1;
    assert(position === 0, 'an atomic batch must be rejected as a whole');
    return this.count;
  }

  /** Settles one transaction. `id` is undefined if its bytes contain no valid id. */
  end(position: number, id: string | undefined, result: SubmissionResult): void {
    if (this.#states[position] === ENDED) return;
    const count = this.countSettledWith(position);
    if (this.isOpen(position)) this.#openCount -= count;
    this.#states.fill(ENDED, position, position + count);
    this.#settle({ at: position, count, result, idAt: () => id });
  }

  /**
   * Settles transactions [from, to), which were proposed together and committed starting at
   * `location`.
   */
  endCommitted(from: number, to: number, location: TransactionLocation, duplicate = false): void {
    for (let at = from; at < to; at++) {
      assert(this.#states[at] === OPEN, 'a transaction must be open when its proposal commits');
    }
    this.#states.fill(ENDED, from, to);
    this.#openCount -= to - from;
    const result = { location, duplicate };
    const idAt = (offset: number) => this.idOf(from + offset);
    this.#settle({ at: from, count: to - from, result, idAt });
  }

  #settle(part: Part): void {
    this.#parts.push(part);
    this.#unsettledCount -= part.count;
    if (this.#unsettledCount === 0)
      this.#reply(this.#parts.sort((one, other) => one.at - other.at));
  }

  /**
   * Copies the queued transactions if they are a small part of the frame. Call this after
   * admission.
   */
  keepOnlyQueued(): void {
    const { count } = this;
    const isQueued = (at: number): boolean => this.#states[at] === OPEN;
    let bytes = 0;
    for (let at = 0; at < count; at++) if (isQueued(at)) bytes += this.sizeOf(at);
    if (bytes * COPY_THRESHOLD_DIVISOR >= this.#bytes.buffer.byteLength) return;
    const parts: Uint8Array[] = [];
    const bounds = new Uint32Array(count + 1);
    for (let at = 0; at < count; at++) {
      if (isQueued(at)) parts.push(this.#bytes.subarray(this.startOf(at), this.endOf(at)));
      bounds[at + 1] = bounds[at]! + (isQueued(at) ? this.sizeOf(at) : 0);
    }
    this.#bytes = concatBytes(...parts);
    this.#bounds = bounds;
  }
}
