/**
 * The queue of admitted transactions that are not in a block yet, bounded by count and bytes.
 *
 * The queue holds *runs*: consecutive transactions from one request. Each user has a FIFO lane, and
 * lanes are served round-robin, so a few transactions never wait behind thousands from another
 * user. A single user may fill the queue. With several users, each is guaranteed an equal share, so
 * the queue can exceed its limits while one user holds more than its share.
 *
 * Only the leader queues transactions. Losing leadership empties the queue. Those transactions were
 * never proposed, so they are rejected and can be resubmitted.
 *
 * Invariants: an id is queued at most once, `bytes` is the sum of the body sizes, no lane is empty,
 * and an atomic batch is always one run.
 */
import { Lanes } from '@cairn/transport';
import { IdTable, NO_LOCATION, POSITION_LIMIT } from '../../blocks/id-table.ts';
import { assert } from '../../errors.ts';
import type { QueueLimits } from '../../state/orderer-services.ts';
import { type BlockCapacity, countToCut } from './batcher.ts';
import type { SubmitRequest, SubmittedFrame, TransactionRef } from './request.ts';

/**
 * How much one user may add to a block before the next user's turn. It is always at least one
 * transaction or one atomic batch.
 */
const TURN_CAPACITY: BlockCapacity = { maxTransactions: 50, preferredBytes: 64 * 1024 };

/** Consecutive transactions of one request, at positions [from, to). */
export interface Run {
  readonly request: SubmitRequest;
  readonly from: number;
  readonly to: number;
}

/** A queued run. The newest run can still be extended. */
type OpenRun = { -readonly [Key in keyof Run]: Run[Key] };

export class SubmissionQueue {
  readonly limits: QueueLimits;
  readonly #locations: IdTable;
  readonly #requests = new Map<number, SubmitRequest>();
  readonly #lanes = new Lanes(
    () => new UserLane(),
    (lane) => lane.count === 0,
  );
  #count = 0;
  #bytes = 0;
  #numbers = 0;

  /** `seed` is the secret hash seed (see `IdTable`). */
  constructor(limits: QueueLimits, seed: number) {
    this.limits = limits;
    this.#locations = new IdTable(seed, (location) => {
      const position = location % POSITION_LIMIT;
      const request = this.#requests.get((location - position) / POSITION_LIMIT)!;
      const start = request.idStartOf(position);
      return request.bytes.subarray(start, start + request.idLengthOf(position));
    });
  }

  get count(): number {
    return this.#count;
  }

  get bytes(): number {
    return this.#bytes;
  }

  get oldestAtMs(): number | undefined {
    let oldestAtMs: number | undefined;
    for (const [, lane] of this.#lanes) {
      if (oldestAtMs === undefined || lane.oldestAtMs < oldestAtMs) oldestAtMs = lane.oldestAtMs;
    }
    return oldestAtMs;
  }

  /** Finds the queued transaction whose id is at [start, start + length) in `bytes`. */
  find(bytes: Uint8Array, start: number, length: number): TransactionRef | null {
    const location = this.#locations.find(bytes, start, length);
    if (location === NO_LOCATION) return null;
    const position = location % POSITION_LIMIT;
    return { request: this.#requests.get((location - position) / POSITION_LIMIT)!, position };
  }

  /** Returns true if the queue has room, or if `user` would stay within an equal share. */
  hasRoomFor(user: string, bytes: number, count = 1): boolean {
    const { transactionsMax, bytesMax } = this.limits;
    if (this.#count + count <= transactionsMax && this.#bytes + bytes <= bytesMax) return true;
    const lane = this.#lanes.find(user);
    const users = this.#lanes.size + (lane === undefined ? 1 : 0);
    const [ownCount, ownBytes] = lane === undefined ? [0, 0] : [lane.count, lane.bytes];
    return ownCount + count <= transactionsMax / users && ownBytes + bytes <= bytesMax / users;
  }

  /**
   * Rejects a whole frame if it does not fit and its user already has transactions queued. This
   * check is cheap, whereas looking up every id would let a flood of requests exhaust the CPU.
   * Returns null if the prefix that fits should be admitted.
   */
  rejectionOfFrame(user: string, frame: SubmittedFrame): 'OVERLOADED' | 'THROTTLED' | null {
    if (this.#lanes.find(user) === undefined) return null;
    const hasRoom = this.hasRoomFor(user, frame.bytes.length, frame.bounds.length - 1);
    return hasRoom ? null : this.rejectionFor(user);
  }

  /**
   * Returns `OVERLOADED` if this is the only user with queued transactions, and `THROTTLED`
   * otherwise.
   */
  rejectionFor(user: string): 'OVERLOADED' | 'THROTTLED' {
    const isAlone = this.#lanes.size === 1 && this.#lanes.find(user) !== undefined;
    return isAlone ? 'OVERLOADED' : 'THROTTLED';
  }

  push(request: SubmitRequest, position: number): void {
    this.#lanes.of(request.user).push(request, position);
    this.#enter(request, position);
  }

  #enter(request: SubmitRequest, position: number): void {
    if (request.queued === 0) {
      request.number = ++this.#numbers;
      this.#requests.set(request.number, request);
    }
    request.queued += 1;
    const location = request.number * POSITION_LIMIT + position;
    const length = request.idLengthOf(position);
    this.#locations.set(request.bytes, request.idStartOf(position), length, location);
    this.#bytes += request.sizeOf(position);
    this.#count += 1;
  }

  #leave(run: Run): void {
    assert(isWhole(run), 'an atomic batch must leave the queue as a whole');
    const { request, from, to } = run;
    for (let position = from; position < to; position++) {
      const location = request.number * POSITION_LIMIT + position;
      const length = request.idLengthOf(position);
      this.#locations.delete(request.bytes, request.idStartOf(position), length, location);
      this.#bytes -= request.sizeOf(position);
    }
    this.#count -= to - from;
    request.queued -= to - from;
    if (request.queued === 0) this.#requests.delete(request.number);
  }

  /**
   * Dequeues the next block's transactions, taking each user's oldest in turn until the block is
   * full. A transaction or atomic batch that does not fit keeps its turn, and starts the next block.
   */
  takeFor(capacity: BlockCapacity): Run[] {
    const taken: Run[] = [];
    let { maxTransactions, preferredBytes } = capacity;
    for (const [user, lane] of this.#lanes) {
      if (maxTransactions <= 0) break;
      const { count, bytes } = lane.first;
      if (taken.length > 0 && (count > maxTransactions || bytes > preferredBytes)) break;
      const turn = this.#takeTurn(lane, { maxTransactions, preferredBytes });
      this.#lanes.served(user);
      maxTransactions -= countTransactions(turn);
      preferredBytes -= countBodyBytes(turn);
      taken.push(...turn);
    }
    for (const run of taken) this.#leave(run);
    return taken;
  }

  /** A single user may fill the block. Multiple users take turns. */
  #takeTurn(lane: UserLane, capacity: BlockCapacity): Run[] {
    const turn = {
      maxTransactions: Math.min(capacity.maxTransactions, TURN_CAPACITY.maxTransactions),
      preferredBytes: Math.min(capacity.preferredBytes, TURN_CAPACITY.preferredBytes),
    };
    return lane.take(countToCut(lane.sizes(), this.#lanes.size === 1 ? capacity : turn));
  }

  take(count: number): Run[] {
    return this.takeFor({ maxTransactions: count, preferredBytes: Number.POSITIVE_INFINITY });
  }

  /** Puts transactions that could not be proposed back at the front. */
  putBack(runs: readonly Run[]): void {
    const users = new Set(runs.map(({ request }) => request.user));
    for (const user of users) {
      this.#lanes.of(user).putBack(runs.filter(({ request }) => request.user === user));
    }
    this.#lanes.putFirst(users);
    for (const { request, from, to } of runs) {
      for (let position = from; position < to; position++) this.#enter(request, position);
    }
  }

  /**
   * Removes the transactions for which `isWanted` is false because every request for them has
   * expired.
   */
  removeAbandoned(isWanted: (request: SubmitRequest, position: number) => boolean): void {
    for (const [user, lane] of this.#lanes) {
      const parts = lane
        .take(lane.count)
        .flatMap((run) => splitRunBy(run, (position) => isWanted(run.request, position)));
      for (const part of parts) if (!part.holds) this.#leave(part);
      lane.putBack(parts.filter(({ holds }) => holds));
      this.#lanes.dropIfEmpty(user);
    }
  }
}

type TestedRun = Run & { readonly holds: boolean };

/** Splits a run where the result of `test` changes. */
export function splitRunBy(run: Run, test: (position: number) => boolean): readonly TestedRun[] {
  const parts: TestedRun[] = [];
  let from = run.from;
  for (let position = run.from; position < run.to; position++) {
    const holds = test(position);
    if (position + 1 < run.to && test(position + 1) === holds) continue;
    parts.push({ request: run.request, from, to: position + 1, holds });
    from = position + 1;
  }
  return parts;
}

/** Returns one byte slice per run. */
export function bodyParts(runs: readonly Run[]): Uint8Array[] {
  assert(runs.every(isWhole), 'a block must contain all of an atomic batch or none of it');
  return runs.map(({ request, from, to }) =>
    request.bytes.subarray(request.startOf(from), request.endOf(to - 1)),
  );
}

/** Returns false if the run is only a part of an atomic batch. */
const isWhole = ({ request, from, to }: Run): boolean =>
  !request.isAtomic || to - from === request.count;

/**
 * One user's queued transactions, stored as runs, oldest first. No run is empty, and `count` and
 * `bytes` are the totals over all runs.
 */
class UserLane {
  #runs: OpenRun[] = [];
  #head = 0;
  count = 0;
  bytes = 0;

  get oldestAtMs(): number {
    return this.#runs[this.#head]!.request.receivedAtMs;
  }

  /** The size of the oldest transaction, or of its whole batch if that is atomic. */
  get first(): { readonly count: number; readonly bytes: number } {
    const run = this.#runs[this.#head];
    // A failed assertion can leave an empty lane, and the stopping channel still drains the queue.
    if (run === undefined) return { count: 0, bytes: 0 };
    const { request, from } = run;
    return request.isAtomic
      ? { count: request.count, bytes: request.totalBytes }
      : { count: 1, bytes: request.sizeOf(from) };
  }

  *sizes(): Generator<number, void, undefined> {
    for (let at = this.#head; at < this.#runs.length; at++) {
      const { request, from, to } = this.#runs[at]!;
      for (let position = from; position < to; position++) yield request.sizeOf(position);
    }
  }

  push(request: SubmitRequest, position: number): void {
    const last = this.#head < this.#runs.length ? this.#runs.at(-1) : undefined;
    if (last?.request === request && last.to === position) last.to += 1;
    else this.#runs.push({ request, from: position, to: position + 1 });
    this.count += 1;
    this.bytes += request.sizeOf(position);
  }

  /** An atomic batch that exceeds `count` is taken whole if it is first, and otherwise stays. */
  take(count: number): Run[] {
    const taken: Run[] = [];
    for (let left = count; left > 0 && this.#head < this.#runs.length;) {
      const run = this.#runs[this.#head]!;
      const to = run.request.isAtomic ? run.to : Math.min(run.to, run.from + left);
      if (to - run.from > left && taken.length > 0) break;
      taken.push({ ...run, to });
      left -= to - run.from;
      if (to === run.to) this.#head += 1;
      else this.#runs[this.#head] = { ...run, from: to };
    }
    // Compact once the consumed prefix is half of the array, which keeps the amortized cost linear.
    if (this.#head * 2 >= this.#runs.length) {
      this.#runs = this.#runs.slice(this.#head);
      this.#head = 0;
    }
    this.count -= countTransactions(taken);
    this.bytes -= countBodyBytes(taken);
    return taken;
  }

  putBack(runs: readonly Run[]): void {
    this.#runs = [...runs.map((run) => ({ ...run })), ...this.#runs.slice(this.#head)];
    this.#head = 0;
    this.count += countTransactions(runs);
    this.bytes += countBodyBytes(runs);
  }
}

export function countTransactions(runs: readonly Run[]): number {
  return runs.reduce((sum, { from, to }) => sum + to - from, 0);
}

/**
 * Returns the size in block body encoding. A run is contiguous, so only its two ends are needed.
 */
function countBodyBytes(runs: readonly Run[]): number {
  return runs.reduce(
    (sum, { request, from, to }) => sum + request.endOf(to - 1) - request.startOf(from),
    0,
  );
}
