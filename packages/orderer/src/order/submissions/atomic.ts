/**
 * The leader's rules for an atomic batch, whose transactions commit consecutively in one block or
 * not at all. The first row that applies decides:
 *
 *   situation                                         | reply                 | function
 *   ------------------------------------------------- | --------------------- | --------------
 *   an item is malformed, or an id appears twice      | 400                   | #malformed
 *   an id cannot be looked up                         | DATA_DAMAGED          | #checkIds
 *   all items are committed as this batch             | the original receipts | #checkIds
 *   any id is committed                               | 409 BATCH_CONFLICT    | #checkIds
 *   any id is queued or in the log's tail             | ID_PENDING            | #checkIds
 *   an id that an item requires does not exist        | 409 VERSION_CONFLICT  | #checkRequiredIds
 *   an older batch has reserved one of its keys       | ID_PENDING            | #takeTurn
 *   an item breaks a rule, or no block fits the batch | rejected              | brokenBatchRule
 *
 * `outcomes.ts` decides which of these rejections are final. `BATCH_CONFLICT` always is: a batch
 * commits only as a whole, so no attempt can commit once one of its ids is used in any other way.
 *
 * Invariant: a batch never waits for another request, and no request waits for a queued batch.
 * Otherwise, a request that waits for one item could keep that item in the queue after the rest of
 * the batch has expired.
 */
import { bodyBytesMax, equalBytes, parseVersionId, utf8, type WriteRules } from '@cairn/ledger';
import { type BatchConflict, errorRow, withItemPrefix } from '@cairn/transport';
import { leafMarkOf } from '../../blocks/leaf-mark.ts';
import type { ChannelRecord } from '../../state/channel-record.ts';
import { brokenRuleIn, faultIn } from './admission.ts';
import type { Outcomes, RejectionReason, TransactionRejection } from './outcomes.ts';
import type { SubmitRequest } from './request.ts';
import { KeyReservations } from './reservations.ts';
import type { IdLocation } from './waiters.ts';

/** About the time that a block takes to commit, after which the id's outcome is known. */
const PENDING_RETRY_AFTER_MS = 10;
/** The most retries that a batch makes while it yields to one reservation. */
const RETRIES_PER_RESERVATION = 16;
const CONFLICTS_NAMED_MAX = 3;

export type FindId = (bytes: Uint8Array, start: number, length: number) => IdLocation | null;

export class AtomicBatches {
  readonly #channel;
  readonly #outcomes: Outcomes;
  readonly #find: FindId;
  readonly #reservations = new KeyReservations();

  constructor(
    channel: Pick<ChannelRecord, 'crypto' | 'counters' | 'clock' | 'log' | 'authors'>,
    outcomes: Outcomes,
    find: FindId,
  ) {
    this.#channel = channel;
    this.#outcomes = outcomes;
    this.#find = find;
  }

  /**
   * Settles the batch and returns true if it can be decided without queueing it. Returns false if
   * the batch is well-formed and new, and all the ids that it requires exist.
   */
  settleUnlessNew(request: SubmitRequest): boolean {
    const malformed = this.#malformed(request);
    const rejection = malformed ?? this.#takeTurn(request, this.#checkIds(request));
    // The first item of a malformed batch may have no valid id.
    const first = malformed === null ? request.refTo(0) : { request, position: 0 };
    if (rejection !== null) this.#outcomes.reject(first, rejection.code, rejection.details);
    return !request.open;
  }

  #malformed(request: SubmitRequest): TransactionRejection | null {
    const ids = new Set<string>();
    for (let item = 0; item < request.count; item++) {
      const fault = faultIn(request, item);
      if (fault !== null) return withItemIndex(item, fault);
      const id = request.idOf(item);
      if (ids.has(id)) {
        const message = `The id ${id} appears twice. Give each item its own id.`;
        return withItemIndex(item, { code: 'MALFORMED_BATCH', details: { message } });
      }
      ids.add(id);
    }
    return null;
  }

  /**
   * Returns the rejection if one of the batch's ids is in use or cannot be looked up. Returns null
   * if the batch is new, or if it repeats a committed batch and has been settled with the original
   * receipts.
   */
  #checkIds(request: SubmitRequest): TransactionRejection | null {
    const { crypto, counters } = this.#channel;
    const conflicts: BatchConflict[] = [];
    let pending: TransactionRejection | null = null;
    let timestampMs = 0;
    for (let item = 0; item < request.count; item++) {
      const found = this.#find(request.bytes, request.idStartOf(item), request.idLengthOf(item));
      if (found === null) continue;
      if (found.kind === 'unreadable') return { code: 'DATA_DAMAGED' };
      const id = request.idOf(item);
      if (found.kind === 'committed') {
        const mark = leafMarkOf(crypto, request.bytes, request.startOf(item), request.endOf(item));
        const sameBytes = equalBytes(mark, found.leafMark);
        const { block, index, blockHash } = found;
        conflicts.push({ item, id, block, index, blockHash, sameBytes });
        timestampMs = found.timestampMs;
      } else pending ??= idPending(id);
    }
    const [first] = conflicts;
    if (first === undefined) return pending ?? this.#checkRequiredIds(request);
    const isRetry =
      conflicts.length === request.count &&
      conflicts.every(
        ({ item, block, index, sameBytes }) =>
          sameBytes && block === first.block && index === first.index + item,
      );
    if (!isRetry) return { code: 'BATCH_CONFLICT', details: describeConflicts(conflicts) };
    counters.duplicates += request.count;
    const isDuplicate = request.isFirstSentAfter(timestampMs);
    request.endCommitted(0, request.count, { ...first, timestampMs }, isDuplicate);
    return null;
  }

  /**
   * Updates the reservations, and returns `rejection`, or the reason why a new batch must yield.
   */
  #takeTurn(
    request: SubmitRequest,
    rejection: TransactionRejection | null,
  ): TransactionRejection | null {
    const { reservation, count } = request;
    const reservations = this.#reservations;
    const nowMs = this.#channel.clock.monotonicMs();
    if (reservation === undefined && !reservations.isAnyActive(nowMs)) return rejection;
    const ids = Array.from({ length: count }, (_, item) => request.idOf(item));
    const isNew = rejection === null && request.open;
    const older = isNew ? reservations.findOlder(ids, reservation, nowMs) : null;
    if (older !== null) return keyReserved(older.key, older.durationMs);
    if (reservation === undefined) return rejection;
    if (this.#canRetry(request, ids, rejection)) reservations.reserve(ids, reservation, nowMs);
    else reservations.release(reservation);
    return rejection;
  }

  /** Whether a batch has lost a conflict, and has an unused id that its sender may write. */
  #canRetry(
    request: SubmitRequest,
    ids: readonly string[],
    rejection: TransactionRejection | null,
  ): boolean {
    if (rejection?.code !== 'BATCH_CONFLICT' && rejection?.code !== 'ID_PENDING') return false;
    const { log, authors } = this.#channel;
    const taken = new Set(rejection.details?.conflicts?.map(({ id }) => id));
    const item = ids.findIndex((id) => !taken.has(id) && parseVersionId(id) === null);
    return item >= 0 && brokenRuleIn(request, item, log.config, authors) === null;
  }

  /** A required id must be committed, or belong to an earlier item of the same batch. */
  #checkRequiredIds(request: SubmitRequest): TransactionRejection | null {
    const earlier = new Set<string>();
    for (const [item, required] of request.requiredIds!.entries()) {
      if (required !== null && !earlier.has(required)) {
        const found = this.#find(utf8(required), 0, required.length);
        if (found === null) {
          const message = `${request.idOf(item)} must follow ${required}, which does not exist. Read the newest version of the key, and use that as "after".`;
          return withItemIndex(item, { code: 'VERSION_CONFLICT', details: { message } });
        }
        if (found.kind === 'unreadable') return { code: 'DATA_DAMAGED' };
        // Report the required id as pending rather than missing. The previous leader might have
        // issued a receipt for it, even though this leader has not committed it yet.
        if (found.kind !== 'committed') return idPending(required);
      }
      earlier.add(request.idOf(item));
    }
    return null;
  }
}

/** Checked at admission, and again when the block is cut, because the rules may have changed. */
export function brokenBatchRule(
  request: SubmitRequest,
  rules: WriteRules,
  authors: ChannelRecord['authors'],
): TransactionRejection | null {
  for (let item = 0; item < request.count; item++) {
    const broken = brokenRuleIn(request, item, rules, authors);
    if (broken !== null) return broken.isClosed ? broken : withItemIndex(item, broken);
  }
  const { count, totalBytes } = request;
  const { maxTransactions } = rules.batch;
  const bytesMax = bodyBytesMax(rules.batch);
  if (count <= maxTransactions && totalBytes <= bytesMax) return null;
  const message = `The atomic batch has ${count} transactions and ${totalBytes} bytes, but a block of this channel holds at most ${maxTransactions} transactions (batch.maxTransactions) and ${bytesMax} bytes (batch.preferredBytes). Submit less, or raise the limit.`;
  return { code: 'BATCH_EXCEEDS_BLOCK', details: { message } };
}

function withItemIndex(
  item: number,
  { code, details }: TransactionRejection,
): TransactionRejection {
  const { meaning, whatToDo } = errorRow(code);
  const message = withItemPrefix(item, details?.message ?? `${meaning} ${whatToDo}`);
  return { code, details: { message, item } };
}

function idPending(id: string): TransactionRejection {
  const message = `A transaction with the id ${id} is still being ordered.`;
  return { code: 'ID_PENDING', details: { message, retryAfterMs: PENDING_RETRY_AFTER_MS } };
}

function keyReserved(key: string, durationMs: number): TransactionRejection {
  const retryAfterMs = Math.max(
    PENDING_RETRY_AFTER_MS,
    Math.ceil(durationMs / RETRIES_PER_RESERVATION),
  );
  const message = `The key ${key} is reserved for up to ${durationMs} ms for a client that has waited longer.`;
  return { code: 'ID_PENDING', details: { message, retryAfterMs } };
}

function describeConflicts(conflicts: readonly BatchConflict[]): RejectionReason {
  const named = conflicts
    .slice(0, CONFLICTS_NAMED_MAX)
    .map(
      ({ id, block, sameBytes }) =>
        `${id} (block ${block}, ${sameBytes ? 'same content' : 'different payload or author'})`,
    );
  const more = conflicts.length - named.length;
  const list = `${named.join(', ')}${more > 0 ? ` and ${more} more` : ''}`;
  const message = `The atomic batch was not committed, because the channel already has ${list}. Read the existing transactions before you submit a new batch.`;
  return { message, conflicts };
}
