/**
 * Reads a transaction by id. The position that an orderer reports is not trusted: the transaction
 * comes from a verified block that has this id at that position.
 */
import { jsonOfTransaction, type Transaction } from '@cairn/ledger';
import { cairnError } from '@cairn/transport';
import type { Deadline } from '../call/deadline.ts';
import type { ChannelReader } from './reader.ts';
import { asBuffer, type VerifiedBlock } from './verified-block.ts';

/** A transaction with its position and time, read from a verified block. */
export interface CommittedTransaction extends Transaction {
  /** The number of the block that contains the transaction. */
  readonly block: number;
  /** The transaction's zero-based position in the block. */
  readonly index: number;
  /** The block's hash in hex. */
  readonly blockHash: string;
  /** The block's time in ISO 8601 format, in UTC. */
  readonly timestamp: string;
  /** The block's Unix time. */
  readonly timestampMs: number;
  /** True if a majority of the voters has certified the block. */
  readonly certified: boolean;
  /**
   * True if `signature` is the author's signature of this transaction. Otherwise, `author` is only a
   * claim. Omitted if there is no author. The signature is checked when this field is first read.
   */
  readonly authorVerified?: boolean;
}

/** Returns the JSON form that the REST API and the CLI use, in which the payload is base64. */
export function jsonOfCommitted(committed: CommittedTransaction) {
  const { block, index, blockHash, timestamp, timestampMs, certified } = committed;
  const position = { block, index, blockHash, timestamp, timestampMs, certified };
  const { authorVerified } = committed;
  const authorship = authorVerified === undefined ? {} : { authorVerified };
  return { ...jsonOfTransaction(committed), ...authorship, ...position };
}

/** Returns the transaction with this id, or null if it is not committed. */
export type Lookup = (id: string) => Promise<CommittedTransaction | null>;

/** Consecutive and concurrent lookups in the same block fetch and verify that block only once. */
export function createLookup(reader: ChannelReader, deadline: Deadline): Lookup {
  let last: { readonly number: number; readonly block: Promise<VerifiedBlock> } | null = null;
  let { generation } = reader.verifier;
  return async function lookup(id): Promise<CommittedTransaction | null> {
    const generationBefore = generation;
    const { state, block: number, index } = await reader.transaction(id, deadline);
    if (state !== 'committed' || number === undefined || index === undefined) return null;
    if (last?.number !== number) last = { number, block: reader.shared.block(number, deadline) };
    const block = await last.block;
    if (block.transactions[index]?.id === id) return committedAt(reader, block, index);
    // Either the position or the block may be from before a recovery.
    if (await reader.hasRecoveredSince(generationBefore, deadline)) {
      generation = reader.verifier.generation;
      last = null;
      return lookup(id);
    }
    const { channel } = block;
    const message =
      `An orderer reported that ${id} is transaction ${index} of block ${number} of ${channel}, but the ` +
      'block does not contain it at that position. Compare the members with `cairn verify`.';
    throw cairnError('VERIFICATION_FAILED', { channel, id, message });
  };
}

export function committedAt(
  reader: ChannelReader,
  { number, hash, timestamp, timestampMs, certified, transactions }: VerifiedBlock,
  index: number,
): CommittedTransaction {
  const position = { block: number, index, blockHash: hash, timestamp, timestampMs, certified };
  return Object.assign(detach(reader, transactions[index]!), position);
}

type DetachedTransaction = Transaction & Pick<CommittedTransaction, 'authorVerified'>;

/** Copies a transaction's bytes, because a view would keep its whole block in memory. */
export function detach(reader: ChannelReader, transaction: Transaction): DetachedTransaction {
  const { id, payload, author, signature } = transaction;
  const copyOf = (bytes: Uint8Array) => asBuffer(new Uint8Array(bytes));
  const copy = { id, payload: copyOf(payload) };
  if (author === undefined || signature === undefined) return copy;
  const copyAuthorship = () => ({ author: copyOf(author), signature: copyOf(signature) });
  // The check runs later, so it needs bytes that the application cannot modify in the meantime.
  let state: Transaction | boolean = { id, payload: copyOf(payload), ...copyAuthorship() };
  return {
    ...copy,
    ...copyAuthorship(),
    get authorVerified() {
      if (typeof state !== 'boolean') state = reader.isSignedByAuthor(state);
      return state;
    },
  };
}
