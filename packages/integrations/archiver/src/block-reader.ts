/**
 * Reads consecutive ranges of a channel's blocks from one stream, because each new stream starts
 * slowly. Between two ranges, it verifies the next blocks while the caller waits for the disk.
 */
import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { TILE_WIDTH } from '@cairn/ledger';
import { CairnError } from '@cairn/transport';

const STALL_TIMEOUT_MS = 5_000;
const AHEAD_BYTES_MAX = 16 * 1024 * 1024;
/** Each step of the caller's write needs a turn of the event loop. */
const BLOCKS_PER_TURN = 4;

type Step = IteratorResult<VerifiedBlock, void>;

export class BlockReader {
  readonly #channel: ChannelClient;
  readonly #last: number;
  readonly #signal: AbortSignal;
  #stream: AsyncGenerator<VerifiedBlock, void> | null = null;
  /** The number of the block that the caller takes next. */
  #next = 0;
  /** The steps that were taken from the stream in advance. The last one may be pending or rejected. */
  #ahead: Promise<Step>[] = [];
  /** Changes with every call, which ends the previous read-ahead. */
  #calls = 0;

  /** The stream reads ahead, but not beyond block `last`. */
  constructor(channel: ChannelClient, last: number, signal: AbortSignal) {
    this.#channel = channel;
    this.#last = last;
    this.#signal = signal;
  }

  /** Passes the blocks from `from` to `to` to `take`. Any range other than the next one opens a new stream. */
  async read(from: number, to: number, take: (block: VerifiedBlock) => void): Promise<void> {
    this.#calls += 1;
    if (from !== this.#next) await this.close();
    const stream = this.#stream ?? this.#open(from);
    this.#stream = stream;
    try {
      for (this.#next = from; this.#next <= to; this.#next++) {
        const { done, value } = await (this.#ahead.shift() ?? stream.next());
        if (done) throw new RangeError(`Block ${this.#next} is beyond the end of the stream.`);
        take(value);
      }
    } catch (error) {
      await this.close();
      throw error;
    }
    // The next call meets the same error, when it reaches the block.
    this.#readAhead(stream).catch(() => {});
  }

  async close(): Promise<void> {
    this.#calls += 1;
    this.#ahead = [];
    await this.#stream?.return();
    this.#stream = null;
  }

  async #readAhead(stream: AsyncGenerator<VerifiedBlock, void>): Promise<void> {
    const call = this.#calls;
    let bytes = 0;
    while (call === this.#calls && this.#ahead.length < TILE_WIDTH && bytes < AHEAD_BYTES_MAX) {
      const step = stream.next();
      this.#ahead.push(step);
      const { done, value } = await step;
      if (done) return;
      // The first use of `bytes` checks the signature, which is most of a small block's cost.
      bytes += value.bytes.length;
      if (this.#ahead.length % BLOCKS_PER_TURN === 0) await yieldToEventLoop();
    }
  }

  async *#open(from: number): AsyncGenerator<VerifiedBlock, void> {
    const [channel, to, signal] = [this.#channel, this.#last, this.#signal];
    for (let next = from; next <= to; next++) {
      try {
        const range = { from: next, to, stallTimeoutMs: STALL_TIMEOUT_MS, signal };
        for await (const block of channel.blocks(range)) {
          next += 1;
          yield block;
        }
        return;
      } catch (error) {
        if (!(error instanceof CairnError && error.retryable)) throw error;
        // If no orderer has the block, a stream stalls without an explanation. A direct request
        // reports the reason.
        yield await channel.block(next, { signal });
      }
    }
  }
}
