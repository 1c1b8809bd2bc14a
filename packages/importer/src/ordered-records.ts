/** Looks up the transaction that the channel has under a record's id. */
import type { ChannelClient, Receipt, VerifiedBlock } from '@cairn/client';

export interface OrderedRecord {
  readonly receipt: Receipt;
  readonly payload: Uint8Array;
}

export class OrderedRecords {
  readonly #channel: ChannelClient;
  readonly #options: { readonly signal?: AbortSignal };
  /** Caches the last block, because the records of an import are in consecutive blocks. */
  #block: VerifiedBlock | null = null;

  constructor(channel: ChannelClient, options: { readonly signal?: AbortSignal } = {}) {
    this.#channel = channel;
    this.#options = options;
  }

  /** Returns null if no block contains the id. */
  async find(id: string): Promise<OrderedRecord | null> {
    const { block, index, blockHash, channelId } = await this.#channel.transaction(
      id,
      this.#options,
    );
    if (block === undefined || index === undefined || blockHash === undefined) return null;
    if (this.#block?.number !== block) {
      this.#block = await this.#channel.block(block, this.#options);
    }
    const { timestampMs, transactions } = this.#block;
    const place = { block, index, blockHash, timestampMs };
    const { name: channel } = this.#channel;
    return {
      receipt: { status: 200, channel, channelId, id, ...place, duplicate: true },
      payload: transactions[index]!.payload,
    };
  }
}
