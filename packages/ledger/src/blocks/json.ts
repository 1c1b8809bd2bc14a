/**
 * The JSON representation of blocks. Hashes and signatures are hex, payloads are base64, times are
 * also given in RFC 3339, and the proposer is given by name. Field names and their order are part
 * of the public API.
 */

import { concatBytes, fromBase64, fromHex, toBase64, toHex } from '../encoding/bytes.ts';
import { decodeKey, encodeKey } from '../encoding/nkey.ts';
import { orThrow } from '../errors.ts';
import { asHash, type ChannelName, type Hash, parseBlockNumber, type TxId } from '../names.ts';
import { type Block, type BlockHead, type BlockKind, encodeHeader } from './block.ts';
import { transactionAt } from './body.ts';
import { encodeBodyTransaction, type Transaction } from './transaction.ts';

export interface BlockJsonContext {
  readonly channel: ChannelName;
  readonly channelId: Hash;
  /** Maps a node id to a name, as `nodeNameOf` does. Returns null for block 0's proposer, 0. */
  readonly nameOf: (nodeId: number) => string | null;
}

export interface HeaderJson {
  readonly channel: string;
  /** The hash of the genesis block. */
  readonly channelId: string;
  /** Blocks are numbered consecutively from 0. */
  readonly number: number;
  /** A `config` block contains one new channel configuration and nothing else. */
  readonly kind: BlockKind;
  readonly hash: string;
  /** The hash of the previous block. */
  readonly previousHash: string;
  /** Root of the Merkle tree over the transactions. */
  readonly transactionsRoot: string;
  readonly transactionCount: number;
  readonly bodyBytes: number;
  /** `timestampMs` as an ISO 8601 string. */
  readonly timestamp: string;
  /** Unix time according to the leader that created the block. It never decreases. */
  readonly timestampMs: number;
  /** The Raft term in which the block was created. */
  readonly term: number;
  /** The name of the leader that created and signed the block. */
  readonly proposer: string | null;
  /** The proposer's node id. */
  readonly proposerId: number;
  /** The number of the newest config block at or before this block. */
  readonly configNumber: number;
  readonly signature: string;
}

export interface TransactionJson {
  readonly id: string;
  readonly payload: string;
  readonly author?: string;
  readonly signature?: string;
}

export interface BlockJson extends HeaderJson {
  readonly transactions: readonly TransactionJson[];
}

/** Returns the JSON of a block without its transactions, as sent in events. */
export function jsonOfHeader(head: BlockHead, naming: BlockJsonContext): HeaderJson {
  return Object.assign(jsonOfUnsignedHeader(head, naming), { signature: toHex(head.signature) });
}

/** Returns the fields that the block's hash authenticates. */
export function jsonOfUnsignedHeader(
  { header, hash }: BlockHead,
  naming: BlockJsonContext,
): Omit<HeaderJson, 'signature'> {
  return {
    channel: naming.channel,
    channelId: toHex(naming.channelId),
    number: header.number,
    kind: header.kind,
    hash: toHex(hash),
    previousHash: toHex(header.previousHash),
    transactionsRoot: toHex(header.transactionsRoot),
    transactionCount: header.transactionCount,
    bodyBytes: header.bodyBytes,
    timestamp: new Date(header.timestampMs).toISOString(),
    timestampMs: header.timestampMs,
    term: header.term,
    proposer: naming.nameOf(header.proposer),
    proposerId: header.proposer,
    configNumber: header.configNumber,
  };
}

export function jsonOfBlock(block: Block, naming: BlockJsonContext): BlockJson {
  const transactions = Array.from({ length: block.body.count }, (_, i) =>
    jsonOfTransaction(transactionAt(block.body, i)),
  );
  return { ...jsonOfHeader(block, naming), transactions };
}

/** Reverses `jsonOfBlock`, except for block 0. The result is as untrusted as the JSON. */
export function bytesOfBlockJson(json: BlockJson): Uint8Array {
  const header = encodeHeader({
    ...json,
    number: parseBlockNumber(json.number),
    configNumber: parseBlockNumber(json.configNumber),
    proposer: json.proposerId,
    channelId: asHash(fromHex(json.channelId)),
    previousHash: asHash(fromHex(json.previousHash)),
    transactionsRoot: asHash(fromHex(json.transactionsRoot)),
  });
  const body = json.transactions.map(({ id, payload, author, signature = '' }) => {
    const signed = author && { author: orThrow(decodeKey(author)), signature: fromHex(signature) };
    return encodeBodyTransaction({ id: id as TxId, payload: fromBase64(payload), ...signed });
  });
  return concatBytes(header, fromHex(json.signature), ...body);
}

/** Callers in Node.js can pass its native base64 encoder, which is much faster. */
export function jsonOfTransaction(transaction: Transaction, encode = toBase64): TransactionJson {
  const { id, payload, author, signature } = transaction;
  const json = { id, payload: encode(payload) };
  if (author === undefined || signature === undefined) return json;
  return { ...json, author: encodeKey(author), signature: toHex(signature) };
}
