/**
 * Completes submissions, either with a position in the chain or with a rejection, which is counted.
 *
 * Invariant: each transaction of a request is settled once. Later outcomes are ignored.
 *
 * An earlier request, sent to another orderer or by another process, may have used the same id, and
 * its block may still commit. A rejection is therefore final for an id only under the conditions
 * below, which the error table records for each code in `trueOfId`. Otherwise, the reply is
 * OUTCOME_UNKNOWN with the rejection as its `cause`: this request orders nothing, but an earlier
 * one might.
 *
 *   rejection                                       final
 *   ----------------------------------------------  ----------------------------------------
 *   the bytes can never be in a block               always
 *   the id is committed with different bytes        always
 *   an id of an atomic batch is committed           always, for that batch
 *   any, if this orderer generated the id           always: no earlier request had the id
 *   the leader declines it (expired, too large,     once a quorum confirms the leader, in a
 *   frozen, removed, not a writer, no space)        check started after the rejection
 *   this orderer is not the leader, is stopping,    never
 *   or cannot read its id index
 *
 * A confirmed leader's log contains every entry that can still commit, and the leader has already
 * searched that log for the id (`state/quorum-checks.ts`).
 */
import { equalBytes } from '@cairn/ledger';
import {
  type BatchConflict,
  errorRow,
  type Finality,
  messageWithoutGuarantee,
  type RejectionDetails,
  type SubmissionCode,
  trueOfId,
} from '@cairn/transport';
import type { LeafMark } from '../../blocks/leaf-mark.ts';
import type { TransactionLocation } from '../../blocks/transaction-lookup.ts';
import type { ChannelRecord } from '../../state/channel-record.ts';
import { countReason } from '../../telemetry.ts';
import { type EncodedRejection, encodeRejection } from './reply-writer.ts';
import type { SubmitRequest, TransactionRef, Waiter } from './request.ts';

function finalityOf({ request, id }: TransactionRef, code: SubmissionCode): Finality {
  return id === undefined || request.hasNewId ? 'always' : trueOfId(code);
}

/**
 * Details that accompany a rejection code. Rejections with the same message always have the same
 * retry delay.
 */
export interface RejectionReason {
  readonly message?: string;
  readonly retryAfterMs?: number;
  readonly item?: number;
  readonly conflicts?: readonly BatchConflict[];
}

export interface TransactionRejection {
  readonly code: SubmissionCode;
  readonly details?: RejectionReason;
}

export class Outcomes {
  readonly #channel;
  readonly #unconfirmedMax: number;
  #unconfirmed = 0;
  /**
   * Caches the last rejection, because a flood of requests is usually rejected for the same reason.
   */
  #last: { readonly reason: string; readonly rejected: EncodedRejection } | null = null;

  /**
   * `unconfirmedMax` bounds the rejections that wait for a quorum check, because a leader that has
   * lost its quorum never completes one.
   */
  constructor(
    channel: Pick<ChannelRecord, 'leader' | 'quorumChecks' | 'counters'>,
    unconfirmedMax: number,
  ) {
    this.#channel = channel;
    this.#unconfirmedMax = unconfirmedMax;
  }

  /** Replies with this rejection if it is final for the id, and with OUTCOME_UNKNOWN otherwise. */
  reject(transaction: TransactionRef, code: SubmissionCode, details: RejectionReason = {}): void {
    const { request, position } = transaction;
    if (!request.isOpen(position)) return;
    countReason(this.#channel.counters.rejected, code, request.countSettledWith(position));
    const finality = finalityOf(transaction, code);
    if (finality === 'always') this.#end(transaction, code, details);
    else if (finality === 'confirmed leader' && this.#unconfirmed < this.#unconfirmedMax) {
      request.rejected(position);
      this.#confirmAndEnd(transaction, code, details);
    } else this.#endUnknown(transaction, code, details);
  }

  #confirmAndEnd(
    transaction: TransactionRef,
    code: SubmissionCode,
    details: RejectionReason,
  ): void {
    this.#unconfirmed += 1;
    this.#channel.quorumChecks.request((isLeader) => {
      this.#unconfirmed -= 1;
      if (isLeader) this.#end(transaction, code, details);
      else this.#endUnknown(transaction, code, details);
    });
  }

  #end(transaction: TransactionRef, code: SubmissionCode, details: RejectionDetails): void {
    const { request, position, id } = transaction;
    const leader = code === 'NOT_LEADER' ? this.#channel.leader.name : undefined;
    request.end(position, id, { rejected: this.#rejected(code, { leader, ...details }) });
  }

  #endUnknown(transaction: TransactionRef, code: SubmissionCode, details: RejectionReason): void {
    const { message, retryAfterMs } = details;
    const why = messageWithoutGuarantee({ code, message: message ?? errorRow(code).meaning });
    this.#end(transaction, 'OUTCOME_UNKNOWN', {
      message: `${why} An earlier request with this id may still be ordered. Retry with the same id.`,
      leader: code === 'NOT_LEADER' ? this.#channel.leader.name : undefined,
      cause: code,
      retryAfterMs: transaction.request.isAtomic ? retryAfterMs : undefined,
    });
  }

  /**
   * Rejects a whole request. The reply to a batch lists no ids, so it says only that this request
   * ordered nothing. An earlier request with the same ids might still commit.
   */
  rejectRequest(request: SubmitRequest, code: SubmissionCode, details: RejectionReason = {}): void {
    const { chosenId: id, count } = request;
    if (id !== undefined) return this.reject({ request, position: 0, id }, code, details);
    countReason(this.#channel.counters.rejected, code, count);
    const rejected = this.#rejected(code, { leader: this.#channel.leader.name, ...details });
    for (let position = 0; position < count; position++) {
      request.end(position, undefined, { rejected });
    }
  }

  #rejected(code: SubmissionCode, details: RejectionDetails): EncodedRejection {
    if (details.conflicts !== undefined) return encodeRejection(code, details);
    const { message, cause, leader } = details;
    const reason = `${code} ${cause} ${leader} ${message}`;
    if (this.#last?.reason !== reason)
      this.#last = { reason, rejected: encodeRejection(code, details) };
    return this.#last.rejected;
  }

  /**
   * Replies with the committed position. `leafMark` identifies the content at that position, and
   * different bytes under the same id are a conflict.
   */
  endWithLocation(waiter: Waiter, location: TransactionLocation, leafMark: LeafMark): void {
    const { id, request, position } = waiter;
    const { block, index, blockHash, timestampMs } = location;
    const duplicate = waiter.isDuplicate && request.isFirstSentAfter(timestampMs);
    if (equalBytes(waiter.leafMark, leafMark)) {
      request.end(position, id, { location: { block, index, blockHash, timestampMs }, duplicate });
    } else this.reject(waiter, 'ID_CONFLICT');
  }
}
