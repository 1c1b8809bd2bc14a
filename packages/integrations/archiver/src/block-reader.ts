/** Reads consecutive ranges of a channel's blocks from one stream, because each new stream starts slowly. */
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { CairnError } from '@cairn/transport';

const STALL_TIMEOUT_MS = 5_000;

export class BlockReader {
  readonly #channel: ChannelClient;
  readonly #last: number;
  readonly #signal: AbortSignal;
  #stream: AsyncGenerator<VerifiedBlock, void> | null = null;
  /** The number of the block that the stream yields next. */
  #next = 0;

  /** The stream reads ahead, but not beyond block `last`. */
  constructor(channel: ChannelClient, last: number, signal: AbortSignal) {
    this.#channel = channel;
    this.#last = last;
    this.#signal = signal;
  }

  /** Passes the blocks from `from` to `to` to `take`. Any range other than the next one opens a new stream. */
  async read(from: number, to: number, take: (block: VerifiedBlock) => void): Promise<void> {
    if (from !== this.#next) await this.close();
    const stream = this.#stream ?? this.#open(from);
    this.#stream = stream;
    try {
      for (this.#next = from; this.#next <= to; this.#next++) {
        const { done, value } = await stream.next();
        if (done) throw new RangeError(`Block ${this.#next} is beyond the end of the stream.`);
        take(value);
      }
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async close(): Promise<void> {
    await this.#stream?.return();
    this.#stream = null;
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
