/**
 * The latest blocks of a channel, which all event streams of one kind share. A block is therefore
 * received and verified once, however many streams are open. The log follows the channel for as long
 * as a stream has joined it, and never waits for a stream.
 */
import type { CairnError, FollowOptions } from '@cairn/client';

export const LOGGED_BLOCKS_MAX = 1_024;
export const LOGGED_BYTES_MAX = 8 * 1024 * 1024;

/** The last block that a stream has passed. The hash is null if the client gave only a number. */
export interface Position {
  readonly number: number;
  readonly hash: string | null;
}

export interface LoggedBlock extends Position {
  readonly hash: string;
  readonly previousHash: string;
  readonly memoryBytes: number;
}

/** The response has already begun, so a source must also outlast an outage at its own start. */
export interface SourceOptions
  extends Pick<FollowOptions, 'from' | 'until' | 'onConnectionChange'> {
  readonly waitForOrderers: true;
}

export class BlockLog<Block extends LoggedBlock> {
  readonly blocks: Block[] = [];
  /** The number of the next block. */
  height: number;
  failure: { readonly error: unknown } | null = null;
  /** Why no blocks are arriving, or null if the channel is being followed. */
  outage: CairnError | null = null;
  /**
   * False during an interruption, in which `cairn recover` may discard logged blocks. The next block
   * proves by its hash that the log is intact.
   */
  isJoinable = true;
  #bytes = 0;
  readonly #unused = new AbortController();
  readonly #streams = new Set<() => void>();

  constructor(follow: (options: SourceOptions) => AsyncIterable<Block>, height: number) {
    this.height = height;
    void this.#follow(follow);
  }

  /** Calls `wake` after each change. */
  join(wake: () => void): void {
    this.#streams.add(wake);
  }

  leave(wake: () => void): void {
    this.#streams.delete(wake);
    if (this.#streams.size > 0) return;
    this.isJoinable = false;
    this.blocks.length = 0;
    this.#unused.abort();
  }

  /**
   * Returns the index of the block that follows `position`. `missing` means that the block exists,
   * but must be read from an orderer, which also detects a position in a discarded block.
   */
  indexAfter({ number, hash }: Position): number | 'future' | 'missing' {
    if (number + 1 >= this.height) return 'future';
    const index = number + 1 - (this.height - this.blocks.length);
    if (index < 0) return 'missing';
    return hash === null || this.blocks[index]!.previousHash === hash ? index : 'missing';
  }

  async #follow(follow: (options: SourceOptions) => AsyncIterable<Block>): Promise<void> {
    const onConnectionChange = (_: boolean, reason: CairnError | null): void => {
      this.isJoinable = false;
      this.outage = reason;
    };
    const options = { from: this.height, until: this.#unused.signal, onConnectionChange };
    try {
      for await (const block of follow({ ...options, waitForOrderers: true })) {
        if (this.#unused.signal.aborted) return;
        this.#append(block);
        for (const wake of this.#streams) wake();
      }
    } catch (error) {
      this.failure = { error };
      this.isJoinable = false;
      for (const wake of this.#streams) wake();
    }
  }

  #append(block: Block): void {
    this.isJoinable = true;
    this.blocks.push(block);
    this.height = block.number + 1;
    this.#bytes += block.memoryBytes;
    while (this.blocks.length > LOGGED_BLOCKS_MAX || this.#bytes > LOGGED_BYTES_MAX) {
      this.#bytes -= this.blocks.shift()!.memoryBytes;
    }
  }
}
