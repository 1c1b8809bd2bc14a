/** Looks up the transactions that a channel has under given ids. */
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { getOrCreate } from '@cairn/platform';
import type { TransactionReply } from '@cairn/transport';

export interface LookupOptions {
  readonly signal?: AbortSignal;
}

export type Transactions = Pick<ChannelClient, 'transaction'>;

type Items<Item> = AsyncIterable<Item> | Iterable<Item>;

const CONCURRENT_LOOKUPS = 1_000;

/** Yields the items whose id is pending or committed, each with the channel's reply. */
export async function* filterKnown<Item extends { readonly id: string }>(
  channel: Transactions,
  items: Items<Item>,
  options: LookupOptions,
): AsyncGenerator<Item & { readonly reply: TransactionReply }, void, undefined> {
  const queue: Item[] = [];
  const flush = async () => {
    const batch = queue.splice(0);
    const replies = await Promise.all(batch.map(({ id }) => channel.transaction(id, options)));
    return replies.flatMap((reply, at) =>
      reply.state === 'unknown' ? [] : [{ ...batch[at]!, reply }],
    );
  };
  for await (const item of items) {
    if (queue.push(item) === CONCURRENT_LOOKUPS) yield* await flush();
  }
  yield* await flush();
}

export class LedgerLookup {
  readonly #channel: ChannelClient;
  readonly #options: LookupOptions;
  /** Caches the last block, because the records of an import are in consecutive blocks. */
  #block: VerifiedBlock | null = null;

  constructor(channel: ChannelClient, options: LookupOptions = {}) {
    this.#channel = channel;
    this.#options = options;
  }

  /**
   * Yields the committed transactions. Reads each block only once, regardless of the order of ids.
   */
  async *findAll(items: Items<{ readonly id: string }>) {
    const indexesIn = new Map<number, number[]>();
    for await (const { reply } of filterKnown(this.#channel, items, this.#options)) {
      const { block, index } = reply;
      if (block === undefined || index === undefined) continue;
      getOrCreate(indexesIn, block, () => []).push(index);
    }
    for (const [number, indexes] of indexesIn) {
      if (this.#block?.number !== number) {
        this.#block = await this.#channel.block(number, this.#options);
      }
      const block = this.#block;
      for (const index of indexes) {
        const { id, payload } = block.transactions[index]!;
        yield { id: id as string, payload: Buffer.from(payload), block };
      }
    }
  }

  /** Returns null if no block contains the id. */
  async payloadOf(id: string): Promise<Buffer | null> {
    for await (const { payload } of this.findAll([{ id }])) return payload;
    return null;
  }
}
