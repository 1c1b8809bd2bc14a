/**
 * Reads, decides and commits a batch of `update` calls, until each call has an outcome or has left.
 *
 *   result of a submission     | effect
 *   -------------------------- | -----------------------------------------------------------------
 *   receipts                   | Each call that was sent gets its receipt.
 *   BATCH_CONFLICT on an id    | That call is resolved from the ledger. The others decide again.
 *   BATCH_CONFLICT on a key    | After a random delay, the key is read again, and all decide again.
 *   BATCH_EXCEEDS_BLOCK        | Half as many calls are sent at a time.
 *   an item is rejected        | That call fails. The others decide again.
 *   anything else              | Each call that was sent fails.
 *
 * A nearer client would win every conflict. A batch that has taken long therefore requests that the
 * leader reserve its keys for the next attempt, in case this attempt conflicts.
 *
 * Invariants:
 * - The writer resends the same bytes until the last deadline of the batch, and reports a rejection
 *   only if no attempt can still commit. Calls therefore decide again only after such a rejection.
 * - Every version that a call sees was read after the call began.
 */
import {
  CairnError,
  cairnError,
  type HeaderRecord,
  reservationHeaders,
  withoutItemPrefix,
} from '@cairn/transport';
import { Deadline } from '../call/deadline.ts';
import { untilDoneOrAborted } from '../call/signals.ts';
import type { ChannelPin } from '../pin.ts';
import { type CommittedTransaction, createLookup } from '../read/lookup.ts';
import type { ChannelReader } from '../read/reader.ts';
import { asBuffer } from '../read/verified-block.ts';
import type { RequestPorts } from '../retry/retry.ts';
import { type CheckedItem, checkFrameSize, frameBytesOf } from '../submit/atomic.ts';
import { frameLimits } from '../submit/request.ts';
import { withBlockTime } from '../submit/timed-receipt.ts';
import type { ChannelWriter } from '../submit/writer.ts';
import { decideItems, type UpdateReceipt } from './decision.ts';
import { remainingMsOf, type UpdateCall } from './update-call.ts';
import { newestVersionsOf, type UpdateReads } from './update-reads.ts';

export const BATCH_CALLS_MAX = 100;
const CONFLICT_DELAY_MS = { first: 4, max: 64 };
/**
 * A reserved key is idle until the next attempt arrives, so a younger batch simply retries. A few
 * nearby clients must be able to take turns within this time, or every batch would reserve.
 */
const RESERVE_KEYS_AFTER_MS = 250;
const ATTEMPT_MS_MIN = 100;

export interface UpdateLedger {
  readonly ports: RequestPorts;
  readonly pin: ChannelPin;
  readonly reader: ChannelReader;
  readonly writer: ChannelWriter;
}

export interface UpdateQueue {
  readonly ledger: UpdateLedger;
  /** The number of calls that a batch may send at a time. It adapts to the size of a block. */
  callsMax: number;
  readonly reads: UpdateReads;
}

interface DecidedCall {
  readonly call: UpdateCall;
  readonly items: readonly CheckedItem[];
}

export class UpdateBatch {
  hasCommitted = false;
  /**
   * When the latest attempt began to read. For detached calls, this is backdated by their reads, but
   * not by their wait in the queue. A lower limit lengthens that wait, and would then fall further.
   */
  attemptedAtMs: number;
  /** The calls that still need this batch, oldest first. */
  readonly #calls: Set<UpdateCall>;
  /** The retries that wait for the receipt of a call that has given up, by id. */
  readonly #retries = new Map<string, (receipt: UpdateReceipt | null) => void>();
  #sent: readonly DecidedCall[] = [];
  readonly #queue: UpdateQueue;
  readonly #startMs: number;
  readonly #abandoned = new AbortController();
  #delayMsMax = CONFLICT_DELAY_MS.first;
  /** The height of the ledger at the first attempt, which ranks competing batches by age. */
  #firstHeight: number | null = null;
  #lastAttemptMs = 0;

  constructor(calls: UpdateCall[], queue: UpdateQueue) {
    this.#calls = new Set(calls);
    const nowMs = queue.ledger.ports.clock.monotonicMs();
    for (const call of calls) call.batchedAtMs ??= nowMs;
    this.#startMs = Math.min(...calls.map(({ batchedAtMs }) => batchedAtMs!));
    this.attemptedAtMs = nowMs - Math.min(...calls.map(({ detachedReadMs }) => detachedReadMs));
    this.#queue = queue;
  }

  async run(): Promise<void> {
    const { clock } = this.#queue.ledger.ports;
    while (this.#calls.size > 0) {
      const startMs = clock.monotonicMs();
      await this.#queue.reads.read(this.#calls);
      const decided = await this.#decide();
      if (decided.length === 0) continue;
      this.#sent = decided;
      await this.#commit(decided).catch((error: unknown) => this.#recover(decided, error));
      this.#sent = [];
      for (const resolve of this.#retries.values()) resolve(null);
      this.#retries.clear();
      this.#lastAttemptMs = clock.monotonicMs() - startMs;
      if (this.#calls.size > 0) this.attemptedAtMs = clock.monotonicMs();
    }
  }

  /** Removes a call that has failed. The requests of the batch end only with its last call. */
  remove(call: UpdateCall): void {
    if (this.#calls.delete(call) && this.#calls.size === 0) this.#abandoned.abort();
  }

  /**
   * If the current submission has this id for a call that gave up, returns the result of that
   * submission for the call's retry. The result is null if the submission ends without a receipt.
   */
  takeOver(id: string): Promise<UpdateReceipt | null> | undefined {
    if (!this.#sent.some(({ call }) => call.id === id && call.hasFailed)) return undefined;
    return new Promise((resolve) => this.#retries.set(id, resolve));
  }

  get #isOverdue(): boolean {
    return this.#queue.ledger.ports.clock.monotonicMs() - this.#startMs >= RESERVE_KEYS_AFTER_MS;
  }

  #reservationHeaders(): HeaderRecord | null {
    const { ledger, reads } = this.#queue;
    this.#firstHeight ??= ledger.pin.height;
    if (!this.#isOverdue) return null;
    // An attempt is a read and a submission. The reservation ends early when the attempt arrives.
    const attemptMs = Math.max(ATTEMPT_MS_MIN, 2 * reads.latencyMs, this.#lastAttemptMs);
    return reservationHeaders({ height: this.#firstHeight, durationMs: 2 * attemptMs });
  }

  /** Decides the oldest calls that fit in one request. Each sees the decisions before it. */
  async #decide(): Promise<DecidedCall[]> {
    const { pin, ports, writer } = this.#queue.ledger;
    const limits = frameLimits(ports.bus.payloadBytesMax);
    const committed = newestVersionsOf(this.#calls);
    const newest = new Map(committed);
    const decided: DecidedCall[] = [];
    let [count, bytes] = [0, 0];
    for (const call of this.#calls) {
      if (decided.length >= this.#queue.callsMax) break;
      try {
        const { author, keys } = call;
        let items = decideItems(pin.channel, call, newest, author !== undefined);
        if (author !== undefined) items = await writer.signItems(items, author, call.deadline);
        checkFrameSize(items, false, limits);
        count += items.length;
        bytes += frameBytesOf(items, false);
        if (count > limits.transactionsMax || bytes > limits.bodyBytesMax) break;
        for (const [at, { version, transaction }] of items.slice(1).entries()) {
          newest.set(keys[at]!, { version: version!, payload: transaction.payload });
        }
        decided.push({ call, items });
      } catch (error) {
        // A failure must not rest on versions that may never be committed, so it waits its turn.
        const isFinal = call.keys.every((key) => newest.get(key) === committed.get(key));
        if (isFinal) this.#settleFromLedger([call], error);
      }
    }
    return decided;
  }

  async #commit(decided: readonly DecidedCall[]): Promise<void> {
    const all = decided.flatMap(({ items }) => items);
    const queue = this.#queue;
    const { ports, writer } = queue.ledger;
    const limits = { timeoutMs: remainingMsOf(this.#calls), signal: this.#abandoned.signal };
    const deadline = Deadline.perCall(ports, limits, 'updates');
    for (const { call } of decided) call.wasSent = true;
    const receipts = await writer.commitItems(all, deadline, this.#reservationHeaders());
    this.#firstHeight = null;
    this.hasCommitted = true;
    if (decided.length >= queue.callsMax)
      queue.callsMax = Math.min(BATCH_CALLS_MAX, decided.length + 1);
    let at = 0;
    for (const { call, items } of decided) {
      this.#calls.delete(call);
      const payload = asBuffer(items[0]!.transaction.payload);
      const receipt = Object.assign(receipts[at]!, { payload });
      call.resolve(receipt);
      this.#retries.get(call.id)?.(Object.assign(receipt, { duplicate: true }));
      at += items.length;
    }
    const written = decided.flatMap(({ call, items }) => (items.length > 1 ? call.keys : []));
    queue.reads.invalidate(this.#calls, written);
  }

  async #recover(decided: readonly DecidedCall[], error: unknown): Promise<void> {
    const owners = decided.flatMap(({ call, items }) => items.map(() => call));
    const rejected = error instanceof CairnError ? error.refusal.error : undefined;
    const culprit = owners[rejected?.item ?? -1];
    const isTooLarge = rejected?.code === 'BATCH_EXCEEDS_BLOCK';
    if (rejected?.code === 'BATCH_CONFLICT') {
      await this.#resolveConflicts(decided, error as CairnError);
    } else if (isTooLarge && decided.length > 1) {
      this.#queue.callsMax = Math.ceil(decided.length / 2);
    } else {
      // `cairn recover` may have discarded a version that was read, so read all keys again.
      if (rejected?.code === 'VERSION_CONFLICT') for (const call of this.#calls) call.reads.clear();
      for (const call of culprit === undefined ? new Set(owners) : [culprit]) {
        this.#calls.delete(call);
        call.reject(error instanceof CairnError ? errorOfCall(error, call) : error);
      }
    }
  }

  async #resolveConflicts(decided: readonly DecidedCall[], error: CairnError): Promise<void> {
    const taken = new Set(error.conflicts.map(({ id }) => id));
    const repeated = decided.map(({ call }) => call).filter(({ id }) => taken.has(id));
    this.#settleFromLedger(repeated, cairnError('NO_ANSWER', {}, error));
    if (repeated.length === taken.size) return;
    const changed: string[] = [];
    const unused = new Set<string | null>();
    for (const [position, { call, items }] of decided.entries()) {
      for (const [at, { transaction, requiredId }] of items.slice(1).entries()) {
        if (taken.has(transaction.id)) changed.push(call.keys[at]!);
        else unused.add(transaction.id);
        // A version beyond a gap is not found until the calls before this one have closed the gap.
        const isBeyondGap = taken.has(transaction.id) && unused.has(requiredId);
        if (isBeyondGap) this.#queue.callsMax = Math.min(this.#queue.callsMax, position);
      }
    }
    this.#queue.reads.invalidate(this.#calls, changed);
    for (const call of this.#calls) call.lastConflict = error;
    this.#queue.ledger.ports.calls.conflicts += decided.length - repeated.length;
    // Other clients may be waiting for this batch's reservation.
    if (this.#isOverdue) this.#delayMsMax = CONFLICT_DELAY_MS.first;
    const { clock, random, closed } = this.#queue.ledger.ports;
    const delayMs = random.below(this.#delayMsMax);
    this.#delayMsMax = Math.min(2 * this.#delayMsMax, CONFLICT_DELAY_MS.max);
    const signals = [closed, this.#abandoned.signal];
    await untilDoneOrAborted(signals, (done) => clock.after(delayMs, done));
  }

  /** Resolves each call with the transaction that has its id, or with `error` if there is none. */
  #settleFromLedger(calls: readonly UpdateCall[], error: unknown): void {
    const { pin, ports, reader } = this.#queue.ledger;
    const lookup = createLookup(
      reader,
      Deadline.perCall(ports, { timeoutMs: remainingMsOf(calls) }, 'updates'),
    );
    for (const call of calls) {
      this.#calls.delete(call);
      lookup(call.id).then((found) => {
        if (found === null) return call.reject(error);
        call.resolve(duplicateReceiptOf(pin, found));
      }, call.reject);
    }
  }
}

export function duplicateReceiptOf(pin: ChannelPin, found: CommittedTransaction): UpdateReceipt {
  const { id, block, index, blockHash, timestampMs, payload } = found;
  const ledger = { channel: pin.channel, channelId: pin.channelId! };
  const position = { id, block, index, blockHash, timestampMs };
  const receipt = withBlockTime({ status: 200, ...ledger, ...position, duplicate: true });
  return Object.assign(receipt, { payload });
}

/** The error of a batch has the id of its first call, and an item that no caller can identify. */
function errorOfCall({ refusal: rejection, cause }: CairnError, { id }: UpdateCall): CairnError {
  const { item: _, ...rest } = rejection.error;
  const error = { ...rest, message: withoutItemPrefix(rest.message) };
  return new CairnError({ ...rejection, id, error }, cause === undefined ? {} : { cause });
}
