/**
 * Reads the keys of `update` calls.
 *
 * A batch holds its keys while it reads, so one slow key, such as a pruned key whose archive is
 * unreachable, would stall a busy key. When the replies stop, the calls that still wait are therefore
 * detached from the batch. Their reads continue, and they join a later batch with the results.
 *
 * Invariants:
 * - A call reads a key again only if the key may have changed.
 * - A call is detached at most once, so faster calls cannot starve it.
 */
import { getOrCreate } from '@cairn/platform';
import { Deadline, type DeadlinePorts } from '../call/deadline.ts';
import type { ChannelReader } from '../read/reader.ts';
import type { KeyVersion } from './decision.ts';
import { readNewest } from './key-history.ts';
import { type KeyRead, remainingMsOf, type UpdateCall } from './update-call.ts';

/** Bounds on how long a batch waits for its next reply, which is twice the recent latency. */
const STALL_TIMEOUT_MS = { min: 100, max: 3_000 };

/** The reads that a batch starts together. */
interface Round {
  /** The number of unfinished reads of each call that has any. */
  readonly waiting: Map<UpdateCall, number>;
  readonly detached: Set<UpdateCall>;
  readonly unneeded: AbortController;
  readonly startMs: number;
  unfinished: number;
  lastReplyMs: number | null;
  /** Lets the batch continue. */
  resume: () => void;
}

export class UpdateReads {
  readonly #ports: DeadlinePorts;
  readonly #reader: ChannelReader;
  readonly #rejoin: (call: UpdateCall) => void;
  readonly #rounds = new Map<UpdateCall, Round>();
  /** The open calls that have ever been detached. */
  readonly #detached = new Set<UpdateCall>();
  #detachedCount = 0;
  #sequence = 0;
  #latencyMs = 0;

  /** `rejoin` receives a detached call when its reads have finished. */
  constructor(ports: DeadlinePorts, reader: ChannelReader, rejoin: (call: UpdateCall) => void) {
    this.#ports = ports;
    this.#reader = reader;
    this.#rejoin = rejoin;
  }

  /** The time that the fastest read of the latest round took. */
  get latencyMs(): number {
    return this.#latencyMs;
  }

  /** The number of detached calls that are still reading. */
  get detachedCount(): number {
    return this.#detachedCount;
  }

  /** Reads the keys that the calls lack. Detached calls are removed from `batch`. */
  async read(batch: Set<UpdateCall>): Promise<void> {
    const callsByKey = new Map<string, UpdateCall[]>();
    const waiting = new Map<UpdateCall, number>();
    for (const call of batch) {
      const unread = call.keys.filter((key) => !call.reads.has(key));
      for (const key of unread) getOrCreate(callsByKey, key, () => []).push(call);
      if (unread.length > 0) waiting.set(call, unread.length);
    }
    if (waiting.size === 0) return;
    const round: Round = {
      waiting,
      detached: new Set(),
      unneeded: new AbortController(),
      startMs: this.#ports.clock.monotonicMs(),
      unfinished: callsByKey.size,
      lastReplyMs: null,
      resume: () => {},
    };
    for (const call of waiting.keys()) this.#rounds.set(call, round);
    for (const [key, calls] of callsByKey) void this.#readKey(round, key, calls);
    await this.#untilReadOrStalled(round, batch);
  }

  /**
   * Discards the versions that were read for `keys`, which may have changed. This covers the calls
   * in `batch`, and the calls that left a batch because their reads were slow.
   */
  invalidate(batch: Iterable<UpdateCall>, keys: readonly string[]): void {
    const changed = new Set(keys);
    for (const { reads } of [...batch, ...this.#detached]) {
      for (const key of reads.keys()) if (changed.has(key)) reads.delete(key);
    }
  }

  /** Forgets a call that has its outcome. */
  remove(call: UpdateCall): void {
    this.#detached.delete(call);
    const round = this.#rounds.get(call);
    if (round !== undefined) this.#leave(round, call);
  }

  async #readKey(round: Round, key: string, calls: readonly UpdateCall[]): Promise<void> {
    const read: KeyRead = { sequence: this.#sequence++, newest: null };
    for (const call of calls) call.reads.set(key, read);
    const limits = { timeoutMs: remainingMsOf(calls), signal: round.unneeded.signal };
    const deadline = Deadline.perCall(this.#ports, limits, 'updates');
    // These calls have already had their turn in the queue of updates, and they hold their keys.
    deadline.call.hasProgressed = true;
    try {
      read.newest = await readNewest(this.#reader, key, deadline);
    } catch (error) {
      for (const call of calls) call.reject(error);
      return;
    }
    const nowMs = this.#ports.clock.monotonicMs();
    if (round.lastReplyMs === null) this.#latencyMs = nowMs - round.startMs;
    round.lastReplyMs = nowMs;
    round.unfinished--;
    for (const call of calls) {
      const count = round.waiting.get(call);
      if (count === 1) this.#leave(round, call);
      else if (count !== undefined) round.waiting.set(call, count - 1);
    }
  }

  #leave(round: Round, call: UpdateCall): void {
    this.#rounds.delete(call);
    round.waiting.delete(call);
    if (round.detached.delete(call)) {
      this.#detachedCount--;
      call.detachedReadMs = this.#ports.clock.monotonicMs() - round.startMs;
      this.#rejoin(call);
    }
    if (round.waiting.size === round.detached.size) round.resume();
    if (round.waiting.size === 0 && round.unfinished > 0) round.unneeded.abort();
  }

  #untilReadOrStalled(round: Round, batch: Set<UpdateCall>): Promise<void> {
    const { clock } = this.#ports;
    const check = () => {
      const stallMs = Math.min(
        STALL_TIMEOUT_MS.max,
        Math.max(STALL_TIMEOUT_MS.min, 2 * this.#latencyMs),
      );
      const leftMs = (round.lastReplyMs ?? round.startMs) + stallMs - clock.monotonicMs();
      if (leftMs >= 1) timer = clock.after(leftMs, check);
      else this.#detach(round, batch);
    };
    let timer = clock.after(STALL_TIMEOUT_MS.min, check);
    return new Promise((resolve) => {
      round.resume = () => {
        timer.cancel();
        resolve();
      };
    });
  }

  #detach(round: Round, batch: Set<UpdateCall>): void {
    for (const call of round.waiting.keys()) {
      if (this.#detached.has(call)) continue;
      this.#detached.add(call);
      round.detached.add(call);
      this.#detachedCount++;
      batch.delete(call);
    }
    if (round.waiting.size === round.detached.size) round.resume();
  }
}

/** Returns each key's latest read, which was started after all the calls with that key began. */
export function newestVersionsOf(calls: Iterable<UpdateCall>): Map<string, KeyVersion | null> {
  const latest = new Map<string, KeyRead>();
  for (const { reads } of calls) {
    for (const [key, read] of reads) {
      if (read.sequence > (latest.get(key)?.sequence ?? -1)) latest.set(key, read);
    }
  }
  return new Map(Array.from(latest, ([key, { newest }]) => [key, newest]));
}
