/**
 * The five kinds of read, through the library and through the REST API. Each read starts at a given
 * block, and rejects unless it receives the blocks or the transaction that it requested.
 */
import assert from 'node:assert/strict';
import type { ChannelClient, Receipt } from '@cairn/client';

export const READ_KINDS = ['block', 'range', 'stream', 'lookup', 'proof'] as const;
export const READ_LIMIT_MS = 15_000;
/** The number of blocks that a range or a stream reads. */
export const RANGE_BLOCKS = 5;

export type ReadKind = (typeof READ_KINDS)[number];
export type Target = Pick<Receipt, 'id' | 'block'>;
export type Reads = Record<ReadKind, (target: Target, signal: AbortSignal) => Promise<void>>;

const lastOf = (first: number): number => first + RANGE_BLOCKS - 1;

async function readUpTo(last: number, blocks: AsyncIterable<{ number: number }>): Promise<void> {
  for await (const { number } of blocks) if (number === last) return;
  assert.fail(`The blocks ended before block ${last}.`);
}

export function libraryReads(channel: ChannelClient): Reads {
  const timeoutMs = READ_LIMIT_MS;
  return {
    block: async ({ block }, signal) =>
      assert.equal((await channel.block(block, { signal, timeoutMs })).number, block),
    range: ({ block: from }, signal) =>
      readUpTo(lastOf(from), channel.blocks({ from, to: lastOf(from), signal })),
    stream: ({ block: from }, signal) => readUpTo(lastOf(from), channel.follow({ from, signal })),
    lookup: async ({ id, block }, signal) =>
      assert.equal((await channel.lookup(id, { signal, timeoutMs }))?.block, block),
    proof: async ({ id }, signal) => assert.ok(await channel.prove(id, { signal, timeoutMs })),
  };
}

/** `url` is the URL of the channel. */
export function restReads(url: string): Reads {
  const get = async (path: string, signal: AbortSignal) => {
    const response = await fetch(`${url}/${path}`, { signal });
    if (!response.ok) assert.fail(`${path}: ${await response.text()}`);
    return response;
  };
  const requireText = async (path: string, signal: AbortSignal, expected: string) => {
    let text = '';
    for await (const chunk of (await get(path, signal)).body!) {
      text += Buffer.from(chunk);
      if (text.includes(expected)) return;
    }
    assert.fail(`The response to ${path} lacks ${expected}.`);
  };
  const getJson = async <Body>(path: string, signal: AbortSignal) =>
    (await (await get(path, signal)).json()) as Body;
  return {
    async block({ block }, signal) {
      const body = await getJson<{ block: { number: number } }>(`blocks/${block}`, signal);
      assert.equal(body.block.number, block);
    },
    async range({ block }, signal) {
      const path = `blocks?from=${block}&to=${lastOf(block)}`;
      assert.equal(
        (await getJson<{ blocks: unknown[] }>(path, signal)).blocks.length,
        RANGE_BLOCKS,
      );
    },
    stream: ({ block }, signal) =>
      requireText(
        `transaction-events?from=${block}`,
        signal,
        `transactions\nid: ${lastOf(block)}:`,
      ),
    lookup: async ({ id }, signal) =>
      assert.ok((await (await get(`transactions/${id}`, signal)).text()).includes(id)),
    proof: async ({ id }, signal) =>
      assert.ok(await (await get(`transactions/${id}/proof`, signal)).text()),
  };
}
