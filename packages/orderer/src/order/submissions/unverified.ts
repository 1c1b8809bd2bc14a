/**
 * Holds requests that await signature verification, on the leader of a channel that restricts its
 * writers.
 *
 * Only new ids from permitted writers are verified. All other transactions are rejected or settled
 * without verification. Requests wait here, using no CPU time, until the leader has capacity for
 * them (`WorkLimit`). Users are served round-robin, so a single transaction never waits behind
 * thousands from another user. A request is rejected immediately if its wait would exceed its
 * client's timeout.
 *
 * Invariant: each request is removed exactly once, and is then either admitted or ended by the
 * caller.
 */
import { authorAt, mayWrite } from '@cairn/ledger';
import { Lanes, SoftQuota } from '@cairn/transport';
import type { ChannelRecord } from '../../state/channel-record.ts';
import { faultIn } from './admission.ts';
import type { SubmitRequest } from './request.ts';

/**
 * Maximum wait for verification. This wait plus the time that ordering takes is about equal to the
 * clients' timeout. Rejecting sooner would add load, because clients resend the whole request.
 */
const VERIFICATION_WAIT_MS_MAX = 1_000;

interface Lane {
  readonly requests: SubmitRequest[];
  transactions: number;
}

/** The subset of `Submissions` that unverified requests depend on. */
export interface Admission {
  /** Whether the id of a transaction is queued or in a block. */
  isKnown(request: SubmitRequest, position: number): boolean;
  /** Number of transactions that are queued or in a proposed block. */
  admitted(): number;
  /** Called once a request's signatures are verified, or if they need no verification. */
  admit(request: SubmitRequest): void;
}

export class UnverifiedRequests {
  readonly #channel;
  readonly #admission: Admission;
  readonly #waiting = new Lanes<Lane>(
    () => ({ requests: [], transactions: 0 }),
    (lane) => lane.requests.length === 0,
  );
  #transactionsVerifying = 0;
  readonly #transactions: SoftQuota;
  readonly #requests = new Set<SubmitRequest>();
  /** Counts the pending transactions for each id. */
  readonly #ids = new Map<string, number>();
  readonly #work = new WorkLimit();

  constructor(
    channel: Pick<ChannelRecord, 'log' | 'clock' | 'host' | 'authors'>,
    admission: Admission,
  ) {
    this.#channel = channel;
    this.#admission = admission;
    this.#transactions = new SoftQuota(channel.host.limits.queue.transactionsMax);
  }

  /** Adds a request. Returns a rejection code if too many are pending. */
  add(request: SubmitRequest): 'OVERLOADED' | 'THROTTLED' | null {
    const { user, count } = request;
    const first = this.#firstOfWriter(request);
    const isRepeated = first !== null && this.#admission.isKnown(request, first);
    if (first === null || (isRepeated && this.#positionsToVerify(request).length === 0)) {
      this.#admission.admit(request);
      return null;
    }
    const ahead = this.#waiting.find(user)?.transactions ?? 0;
    // Do not reject a retry for its expected wait, because it supersedes a pending attempt whose
    // client has stopped listening. Only the first id is checked to detect a retry, because looking
    // up every id would cost more than it saves.
    const isLate =
      !isRepeated &&
      !this.has(request.idOf(first)) &&
      this.#work.durationMsOf(ahead * this.#waiting.size) > VERIFICATION_WAIT_MS_MAX;
    if (isLate || !this.#transactions.take(user, count))
      return this.#transactions.rejectionFor(user);
    this.#requests.add(request);
    this.#countIds(request, 1);
    const lane = this.#waiting.of(user);
    lane.requests.push(request);
    lane.transactions += count;
    this.advance();
    return null;
  }

  has(id: string): boolean {
    return this.#ids.has(id);
  }

  /** Starts verifying as many requests as the work limit allows. */
  advance(): void {
    for (const [user, lane] of this.#waiting) {
      const begun = this.#transactionsVerifying + this.#admission.admitted();
      if (this.#work.isReachedBy(begun, this.#channel.clock.monotonicMs())) return;
      const [request] = this.#takeFrom(lane, 0, 1) as [SubmitRequest];
      this.#waiting.served(user);
      this.#verify(request);
    }
  }

  #takeFrom(lane: Lane, at: number, count: number): readonly SubmitRequest[] {
    const taken = lane.requests.splice(at, count);
    for (const request of taken) lane.transactions -= request.count;
    return taken;
  }

  ordered(transactions: number, nowMs: number): void {
    this.#work.ordered(transactions, nowMs);
    this.advance();
  }

  #verify(request: SubmitRequest): void {
    const { authors } = this.#channel;
    // An earlier attempt by the same client may have been ordered while this request waited.
    const positions = this.#positionsToVerify(request);
    const signed = positions.map(
      (at) =>
        authors.signedMessageAt(request.bytes, request.transactionStartOf(at), request.endOf(at))!,
    );
    this.#transactionsVerifying += signed.length;
    authors.verify(signed, (isValid) => {
      this.#transactionsVerifying -= signed.length;
      // The request may have been removed during verification.
      if (this.#requests.has(request)) {
        this.#release(request);
        for (const [at, position] of positions.entries()) {
          request.authentic[position] = isValid[at] === true;
        }
        this.#admission.admit(request);
      }
      this.advance();
    });
  }

  #positionsToVerify(request: SubmitRequest): readonly number[] {
    const positions: number[] = [];
    for (let position = 0; position < request.count; position++) {
      const isOfWriter = this.#isOfWriter(request, position);
      if (isOfWriter && !this.#admission.isKnown(request, position)) positions.push(position);
    }
    return positions;
  }

  #firstOfWriter(request: SubmitRequest): number | null {
    for (let position = 0; position < request.count; position++) {
      if (this.#isOfWriter(request, position)) return position;
    }
    return null;
  }

  /** Returns whether the transaction's author is a permitted writer. */
  #isOfWriter(request: SubmitRequest, position: number): boolean {
    const { writers } = this.#channel.log.config.policies;
    if (writers === undefined || faultIn(request, position) !== null) return false;
    const author = authorAt(request.bytes, request.transactionStartOf(position));
    return author !== null && mayWrite(writers, author);
  }

  #countIds(request: SubmitRequest, by: 1 | -1): void {
    for (let position = 0; position < request.count; position++) {
      if (faultIn(request, position) !== null) continue;
      const id = request.idOf(position);
      const count = (this.#ids.get(id) ?? 0) + by;
      if (count === 0) this.#ids.delete(id);
      else this.#ids.set(id, count);
    }
  }

  #release(request: SubmitRequest): void {
    this.#transactions.giveBack(request.user, request.count);
    this.#requests.delete(request);
    this.#countIds(request, -1);
  }

  remove(request: SubmitRequest): boolean {
    if (!this.#requests.has(request)) return false;
    this.#release(request);
    const lane = this.#waiting.find(request.user);
    const at = lane?.requests.indexOf(request) ?? -1;
    if (lane === undefined || at < 0) return true;
    this.#takeFrom(lane, at, 1);
    this.#waiting.dropIfEmpty(request.user);
    return true;
  }

  /** Removes and returns the requests that have waited too long, each with its rejection code. */
  takeLate(nowMs: number): readonly (readonly [SubmitRequest, 'OVERLOADED' | 'THROTTLED'])[] {
    const late: [SubmitRequest, 'OVERLOADED' | 'THROTTLED'][] = [];
    for (const [user, lane] of this.#waiting) {
      const { requests } = lane;
      const code = this.#transactions.rejectionFor(user);
      const first = requests.findIndex(
        ({ receivedAtMs }) => nowMs - receivedAtMs <= VERIFICATION_WAIT_MS_MAX,
      );
      const taken = this.#takeFrom(lane, 0, first < 0 ? requests.length : first);
      this.#waiting.dropIfEmpty(user);
      for (const request of taken) late.push([request, code]);
    }
    for (const [request] of late) this.#release(request);
    return late;
  }

  takeAll(): readonly SubmitRequest[] {
    const requests = [...this.#requests];
    this.#waiting.clear();
    for (const request of requests) this.#release(request);
    return requests;
  }
}

/**
 * Target duration of the work in progress. It is much longer than ordering takes on an idle
 * machine, so that the limit itself does not reduce throughput.
 */
const TARGET_BACKLOG_MS = 1_500;
/** Minimum window over which the rate is measured. */
const RATE_WINDOW_MS = 250;
/**
 * The minimum limit. It covers several batches, so that the leader and followers work concurrently.
 */
const WORK_LIMIT_MIN = 256;

/**
 * Limits the signed transactions in progress on a leader to the number that the channel orders in
 * 1.5 seconds. The rate is measured, so it reflects any other load on the members' CPUs.
 *
 * Without this limit, a leader could admit more than its followers can verify in minutes, and
 * clients would time out before their transactions were ordered. An old measurement does not
 * predict the current rate, so the limit starts small again after every idle period.
 */
class WorkLimit {
  /** Transactions ordered per millisecond, or null if the rate is not known yet. */
  #rate: number | null = null;
  #ordered = 0;
  #sinceMs = 0;

  /** Returns whether this many transactions in progress reaches the limit. */
  isReachedBy(transactions: number, nowMs: number): boolean {
    if (transactions === 0) this.#measureFrom(nowMs, null);
    return transactions >= Math.max(WORK_LIMIT_MIN, (this.#rate ?? 0) * TARGET_BACKLOG_MS);
  }

  /**
   * Estimates how long this many transactions take to order. Returns 0 if the rate is not known
   * yet.
   */
  durationMsOf(transactions: number): number {
    return this.#rate === null ? 0 : transactions / this.#rate;
  }

  ordered(transactions: number, nowMs: number): void {
    this.#ordered += transactions;
    const tookMs = nowMs - this.#sinceMs;
    if (tookMs >= RATE_WINDOW_MS) this.#measureFrom(nowMs, this.#ordered / tookMs);
  }

  #measureFrom(nowMs: number, rate: number | null): void {
    this.#rate = rate;
    this.#ordered = 0;
    this.#sinceMs = nowMs;
  }
}
