/**
 * Tracks which blocks this orderer may serve, and the readers that are waiting for a block.
 *
 * A block is visible once a commit index on this disk covers it, so a block that has been served is
 * still available after a restart. A read of a block that is expected soon waits instead of
 * returning "not found".
 */

import { SoftQuota, UNNAMED_USER } from '@cairn/transport';
import { assert } from '../errors.ts';
import type { Clock } from '../ports.ts';
import type { ChainLog } from './chain-log.ts';
import type { ChannelBlocks } from './channel-blocks.ts';

/**
 * A read of a future block waits only if that block is fewer than this many blocks beyond the
 * current height.
 */
export const WAITABLE_BLOCKS = 64;
/**
 * The minimum time that a read waits for a block that is in the log but not visible yet. A client
 * with a receipt might request the block before this orderer learns that it is committed.
 */
const COMMIT_WAIT_MS = 100;
/**
 * The limit on waiting reads per channel, shared equally among users. Each uses less than 5 KiB.
 */
export const WAITING_READS_MAX = 4_000;

/** Receives true once the awaited block is available, or false if the wait ends first. */
export type WaitCallback = (isAvailable: boolean) => void;

/** Why a user is not allowed to wait, or null if the wait was accepted. */
export type WaitRejection = 'OVERLOADED' | 'THROTTLED' | null;

/** The parts of a channel that waiting readers need. */
interface WaitingContext {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly host: { markDirty(): void };
}

interface WaitingReader {
  readonly user: string;
  readonly number: number;
  readonly deadlineAtMs: number;
  readonly done: WaitCallback;
}

export class WaitingReads {
  #waiting: WaitingReader[] = [];
  readonly #shares = new SoftQuota(WAITING_READS_MAX);
  readonly #followers = new Set<() => void>();
  readonly #context: WaitingContext;
  #height: number;
  #isClosed = false;

  constructor(context: WaitingContext, height = 0) {
    this.#context = context;
    this.#height = height;
  }

  /** The number of blocks that can be read without waiting. */
  get height(): number {
    return this.#height;
  }

  get waiting(): number {
    return this.#waiting.length;
  }

  /**
   * Returns true if a reader is waiting for a block below `height`. The commit index should then be
   * written to disk, which makes the block visible.
   */
  hasWaiterBelow(height: number): boolean {
    return (
      (this.#followers.size > 0 && height > this.#height) ||
      this.#waiting.some((reader) => reader.number < height)
    );
  }

  /**
   * Waits up to `waitMs` for the height to exceed `number`, and passes the outcome to `done`. If
   * the wait is rejected, returns the reason and does not call `done`.
   */
  whenHeightExceeds(
    number: number,
    waitMs: number,
    done: WaitCallback,
    user = UNNAMED_USER,
  ): WaitRejection {
    const isBelow = number < this.#height;
    if (isBelow || waitMs === 0 || this.#isClosed) {
      done(isBelow);
      return null;
    }
    if (!this.#shares.take(user)) return this.#shares.rejectionFor(user);
    const deadlineAtMs = this.#context.clock.monotonicMs() + waitMs;
    this.#waiting.push({ user, number, deadlineAtMs, done });
    // The commit index might have to be written to disk before the block becomes visible.
    this.#context.host.markDirty();
    return null;
  }

  /** Calls `onAdvance` whenever the height grows, until the returned function is called. */
  follow(onAdvance: () => void): () => void {
    this.#followers.add(onAdvance);
    this.#context.host.markDirty();
    return () => this.#followers.delete(onAdvance);
  }

  advance(height: number): void {
    if (height <= this.#height) return;
    this.#height = height;
    this.#release((reader) => reader.number < height, true);
    if (this.#followers.size > 0) for (const onAdvance of [...this.#followers]) onAdvance();
  }

  sweep(nowMs: number): void {
    this.#release((reader) => reader.deadlineAtMs <= nowMs, false);
  }

  /** Releases all waiting readers. Later reads do not wait. */
  endAll(): void {
    this.#isClosed = true;
    this.#release(() => true, false);
  }

  #release(isReady: (reader: WaitingReader) => boolean, visible: boolean): void {
    if (this.#waiting.length === 0) return;
    const ready = this.#waiting.filter(isReady);
    if (ready.length === 0) return;
    this.#waiting = this.#waiting.filter((reader) => !isReady(reader));
    for (const { user } of ready) this.#shares.giveBack(user);
    for (const reader of ready) reader.done(visible);
  }
}

/** The parts of a channel that readers need. */
interface ReadChannel extends WaitingContext {
  readonly blocks: ChannelBlocks;
  readonly log: ChainLog;
}

/**
 * A channel's visible blocks. A stopped channel still serves them, but readers do not wait for
 * more.
 */
export class VisibleBlocks extends WaitingReads {
  readonly #channel: ReadChannel;

  constructor(channel: ReadChannel) {
    super(channel, channel.log.height);
    this.#channel = channel;
  }

  /** Waits up to `waitMs` for the block to become visible. See `whenHeightExceeds`. */
  whenVisible(number: number, waitMs: number, done: WaitCallback, user?: string): WaitRejection {
    const { height, newest } = this.#channel.log;
    const isNear = number >= 0 && number < height + WAITABLE_BLOCKS;
    const leastMs = number <= newest.state.number ? COMMIT_WAIT_MS : 0;
    return this.whenHeightExceeds(number, isNear ? Math.max(waitMs, leastMs) : leastMs, done, user);
  }

  /** Returns a block's canonical bytes. Throws `RECORD_DAMAGED` if the block is damaged. */
  bytesOf(number: number): Uint8Array {
    return this.with(number).bytesOf(number);
  }

  /** Asserts that the block is visible, and returns the channel's blocks for reading it. */
  with(number: number): ChannelBlocks {
    assert(number < this.height, 'a block must be visible before it is served');
    return this.#channel.blocks;
  }
}
