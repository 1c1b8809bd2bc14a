/** Reads a whole channel through the independent verifier, which also rejects a repeated id. */
import type { ChannelClient } from '@cairn/client';
import { IndependentVerifier } from '../../support/independent-verifier.ts';
import {
  BUSY_KEY,
  blockItem,
  KEY_PREFIX,
  type StreamContent,
  transactionItem,
} from './observations.ts';

export interface Chain {
  readonly channel: string;
  /** The `transactionItem` of every transaction that a client chose the id of. */
  readonly submitted: ReadonlyMap<string, string>;
  /** The items that a complete stream delivers. */
  readonly items: Readonly<Record<StreamContent, readonly string[]>>;
  /** The successive values of the busy key. */
  readonly counters: readonly number[];
}

const STALL_TIMEOUT_MS = 120_000;

export async function readChain(channel: ChannelClient): Promise<Chain> {
  const verifier = new IndependentVerifier();
  const submitted = new Map<string, string>();
  const items: Record<StreamContent, string[]> = { blocks: [], transactions: [] };
  const counters: number[] = [];
  const to = (await channel.height({ timeoutMs: STALL_TIMEOUT_MS })) - 1;
  for await (const { bytes } of channel.blocks({ from: 0, to, stallTimeoutMs: STALL_TIMEOUT_MS })) {
    const block = verifier.height;
    const transactions = verifier.add(Buffer.from(bytes));
    if (block === 0) continue;
    const blockHash = verifier.newestHash;
    items.blocks.push(blockItem({ number: block, hash: blockHash }));
    for (const { id, index, payload } of transactions) {
      const item = transactionItem({ id, block, index, blockHash });
      if (id.startsWith(KEY_PREFIX)) items.transactions.push(item);
      else if (!id.startsWith('config-')) submitted.set(id, item);
      if (id.startsWith(`${BUSY_KEY}@`)) counters.push(Number(payload.toString()));
    }
  }
  return { channel: channel.name, submitted, items, counters };
}
