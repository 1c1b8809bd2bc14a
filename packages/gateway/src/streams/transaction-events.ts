/**
 * Produces the `transactions` events of event streams. An event holds all matches of one block, and
 * clients discard an incomplete event, so they never see part of an atomic batch.
 *
 * The log holds blocks, because the copies that `followTransactions` returns take several times as
 * much memory.
 */
import { setImmediate } from 'node:timers/promises';
import type { ChannelClient, TransactionGroup, VerifiedBlock } from '@cairn/client';
import { jsonOfGroup } from '@cairn/client/internal';
import { asHash, authorsOf, fromHex, parseVersionId } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import { fastestCrypto } from '@cairn/platform/sodium';
import { CairnError } from '@cairn/transport';
import type { BlockLog, LoggedBlock } from './block-log.ts';
import type { EventFormat } from './event-cursor.ts';
import { eventText } from './event-stream.ts';

interface FullBlock extends LoggedBlock {
  readonly block: VerifiedBlock;
  /** The result for each signature that a stream has needed so far, by transaction index. */
  readonly authorsVerified: (boolean | undefined)[];
}

/** The most that a transaction takes besides its payload, in JSON or as a decoded object. */
const TRANSACTION_OVERHEAD_BYTES = 700;
const BLOCK_OVERHEAD_BYTES = 4 * 1024;
/** A block can have thousands of signatures, and an orderer may share this event loop. */
const SIGNATURES_PER_TURN = 64;
/** Streams that are up to date receive a block at nearly the same time, so few events are needed. */
const CACHED_CHARACTERS_MAX = 2 * 1024 * 1024;

const logs = new WeakMap<ChannelClient, BlockLog<FullBlock>>();
const cachedEvents = new Map<string, Promise<string>>();
let cachedCharacters = 0;
let authors: ReturnType<typeof authorsOf> | undefined;

export const transactionFormat = (
  channel: ChannelClient,
  keyPrefix: string | undefined,
): EventFormat<FullBlock> => ({
  logs,
  async *follow(options) {
    let countedBuffer: ArrayBufferLike | null = null;
    for await (const block of channel.follow(options)) {
      const { number, hash, previousHash, transactions } = block;
      // A block keeps a whole socket buffer alive, which it may share with its neighbors.
      // Reading `bytes` would check a signature that a certified block does not need.
      const { buffer } = transactions[0]?.payload ?? block.bytes;
      const decodedBytes = BLOCK_OVERHEAD_BYTES + transactions.length * TRANSACTION_OVERHEAD_BYTES;
      const memoryBytes: number = decodedBytes + (buffer === countedBuffer ? 0 : buffer.byteLength);
      countedBuffer = buffer;
      yield { number, hash, previousHash, memoryBytes, block, authorsVerified: [] };
    }
  },
  select(logged) {
    const { kind, hash, certified, transactions } = logged.block;
    if (kind !== 'data') return null;
    const indexes: number[] = [];
    let bytes = TRANSACTION_OVERHEAD_BYTES;
    transactions.forEach(({ id, payload }, index) => {
      // A prefix has no `@`, so an id starts with it only if the key does.
      if (keyPrefix !== undefined && !(id.startsWith(keyPrefix) && parseVersionId(id))) return;
      indexes.push(index);
      bytes += 4 * Math.ceil(payload.length / 3) + TRANSACTION_OVERHEAD_BYTES;
    });
    if (indexes.length === 0) return null;
    const key = `${hash} ${certified} ${keyPrefix ?? '*'}`;
    return {
      bytes,
      encode: () => getOrCreate(cachedEvents, key, () => encodeMatches(logged, indexes)),
    };
  },
  progress: ({ number, hash }) =>
    encodeGroup({
      position: { number, hash: hash!, channelId: channel.channelId! },
      transactions: [],
    }),
  // A client that does not know this event can process it like a report of progress.
  waiting(reason, { number, hash }) {
    const position = { number, hash, channelId: channel.channelId };
    return eventText('waiting', { ...reason, position, transactions: [] }, `${number}:${hash}`);
  },
  ended: (error) =>
    error instanceof CairnError && !error.retryable ? eventText('ended', error.refusal) : null,
});

function encodeGroup(group: TransactionGroup): string {
  const { number, hash } = group.position;
  return eventText('transactions', { status: 200, ...jsonOfGroup(group) }, `${number}:${hash}`);
}

async function verifyAuthors({ block, authorsVerified }: FullBlock, indexes: readonly number[]) {
  const channelId = asHash(fromHex(block.channelId));
  let count = 0;
  for (const index of indexes) {
    const transaction = block.transactions[index]!;
    if (transaction.signature === undefined || authorsVerified[index] !== undefined) continue;
    authors ??= authorsOf(fastestCrypto());
    authorsVerified[index] = authors.isSigned(transaction, channelId);
    if (++count % SIGNATURES_PER_TURN === 0) await setImmediate();
  }
}

async function encodeMatches(logged: FullBlock, indexes: readonly number[]): Promise<string> {
  if (cachedCharacters > CACHED_CHARACTERS_MAX) {
    cachedEvents.clear();
    cachedCharacters = 0;
  }
  await verifyAuthors(logged, indexes);
  const { number, hash, channelId, timestamp, timestampMs, certified } = logged.block;
  const position = { block: number, blockHash: hash, timestamp, timestampMs, certified };
  const transactions = indexes.map((index) => {
    const transaction = logged.block.transactions[index]!;
    const authorVerified = logged.authorsVerified[index];
    const authorship = authorVerified === undefined ? null : { authorVerified };
    return Object.assign(
      { index },
      transaction,
      position,
      parseVersionId(transaction.id),
      authorship,
    );
  });
  const event = encodeGroup({ position: { number, hash, channelId }, transactions });
  cachedCharacters += event.length;
  return event;
}
