/**
 * Scheduling and limits that keep one user's flood of requests from delaying or starving others.
 *
 *   class     | divides                | a single user gets | several users get
 *   --------- | ---------------------- | ------------------ | -----------------------------------
 *   Lanes     | turns                  | every turn         | turns in round-robin order
 *   SoftQuota | a limit on work        | all of it          | equal shares, even beyond the limit
 *   HardQuota | connections and memory | half               | each at most as much as is left
 *
 * There are two kinds of limit because work may exceed its limit temporarily, but memory may not.
 *
 * The orderer has two variants of its own. Its queue applies the `SoftQuota` rule to count and
 * bytes together. `RequestSlices` serves the user that has consumed the least time, because
 * requests vary widely in cost.
 */
import { getOrCreate } from '@cairn/platform';

/** Represents all senders whose requests have no user token. No real user has this name. */
export const UNNAMED_USER = '';

/**
 * A round-robin scheduler with one lane (queue) per waiting user. The least recently served user
 * goes first.
 *
 * Invariant: No lane is empty, provided that every removal from a lane is followed by `served` or
 * `dropIfEmpty`.
 */
export class Lanes<Lane> {
  readonly #byUser = new Map<string, Lane>();
  readonly #make: () => Lane;
  readonly #isEmpty: (lane: Lane) => boolean;

  constructor(make: () => Lane, isEmpty: (lane: Lane) => boolean) {
    this.#make = make;
    this.#isEmpty = isEmpty;
  }

  get size(): number {
    return this.#byUser.size;
  }

  /** The user whose turn it is, with its lane. */
  get next(): readonly [user: string, lane: Lane] | undefined {
    return this.#byUser.entries().next().value;
  }

  /** Iterates in turn order. A user that is `served` and still waiting is visited again. */
  [Symbol.iterator](): Iterator<readonly [user: string, lane: Lane]> {
    return this.#byUser.entries();
  }

  find(user: string): Lane | undefined {
    return this.#byUser.get(user);
  }

  /** Returns the user's lane, creating one at the back of the order if necessary. */
  of(user: string): Lane {
    return getOrCreate(this.#byUser, user, this.#make);
  }

  /** Ends the user's turn, and moves the user to the back if its lane is not empty. */
  served(user: string): void {
    const lane = this.#byUser.get(user);
    this.#byUser.delete(user);
    if (lane !== undefined && !this.#isEmpty(lane)) this.#byUser.set(user, lane);
  }

  /**
   * Call this after removing an item out of turn. A user that is still waiting keeps its position.
   */
  dropIfEmpty(user: string): void {
    const lane = this.#byUser.get(user);
    if (lane !== undefined && this.#isEmpty(lane)) this.#byUser.delete(user);
  }

  /** Gives the next turns to these users, in this order. */
  putFirst(users: Iterable<string>): void {
    const first = Array.from(users, (user) => [user, this.of(user)] as const);
    const all = [...first, ...this.#byUser];
    this.#byUser.clear();
    for (const [user, lane] of all) this.#byUser.set(user, lane);
  }

  clear(): void {
    this.#byUser.clear();
  }
}

/**
 * A soft limit. A single user may use all of it, and several users get equal shares.
 *
 * Invariant: A user below its share is never rejected, regardless of what the others hold. The
 * total can therefore exceed the limit while a user holds more than its share, but with n users it
 * is at most 1 + 1/2 + ... + 1/n times the limit (2.9 times for ten users).
 */
export class SoftQuota {
  readonly #limit: number;
  readonly #held = new Map<string, number>();
  #total = 0;

  constructor(limit: number) {
    this.#limit = limit;
  }

  get total(): number {
    return this.#total;
  }

  heldBy(user: string): number {
    return this.#held.get(user) ?? 0;
  }

  /** Returns false and takes nothing if the limit is reached and the user has its full share. */
  take(user: string, amount = 1): boolean {
    const held = this.#held.get(user);
    const after = (held ?? 0) + amount;
    if (this.#total + amount > this.#limit) {
      const users = this.#held.size + (held === undefined ? 1 : 0);
      if (after > this.#limit / users) return false;
    }
    this.#held.set(user, after);
    this.#total += amount;
    return true;
  }

  giveBack(user: string, amount = 1): void {
    const left = (this.#held.get(user) ?? 0) - amount;
    if (left > 0) this.#held.set(user, left);
    else this.#held.delete(user);
    this.#total -= amount;
  }

  /** Returns `OVERLOADED` if this user alone exhausts the limit, and `THROTTLED` otherwise. */
  rejectionFor(user: string): 'OVERLOADED' | 'THROTTLED' {
    return this.#held.size === 1 && this.#held.has(user) ? 'OVERLOADED' : 'THROTTLED';
  }
}

/**
 * A hard limit. No holder can have more than the amount that remains free, so a single holder gets
 * half, and two holders get a third each. A new holder always finds at least as much free as the
 * largest holder has.
 */
export class HardQuota {
  readonly #total: number;
  readonly #held = new Map<string, number>();
  #used = 0;

  constructor(total: number) {
    this.#total = total;
  }

  get used(): number {
    return this.#used;
  }

  /** Returns false if the holder already has its full share or nothing is left. */
  take(holder: string, amount = 1): boolean {
    const held = this.#held.get(holder) ?? 0;
    if (held + amount > this.#total - this.#used) return false;
    this.#held.set(holder, held + amount);
    this.#used += amount;
    return true;
  }

  giveBack(holder: string, amount = 1): void {
    const held = (this.#held.get(holder) ?? 0) - amount;
    if (held < 0) throw new RangeError(`${holder} gives back more than it has`);
    if (held === 0) this.#held.delete(holder);
    else this.#held.set(holder, held);
    this.#used -= amount;
  }
}
