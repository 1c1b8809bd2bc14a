/**
 * A block: header 142 | signature 64 | body. Building copies the data once, and decoding never
 * does.
 *
 * Invariants of a `Block`: `bytes` is exactly one block and is never modified, `hash` is the hash
 * of its first 142 bytes, `header.bodyBytes` is the number of bytes after the signature, and the
 * body has been scanned. The Merkle root, signature and chain link are *not* verified; see
 * `verify.ts`.
 */

import type { Crypto, Signer, Verifier } from '../crypto.ts';
import { ByteWriter } from '../encoding/byte-writer.ts';
import { concatBytes, readU32, readU64, utf8, viewOf } from '../encoding/bytes.ts';
import { assert, LedgerError, orThrow } from '../errors.ts';
import {
  BLOCK_BYTES_MAX,
  BODY_OFFSET,
  HASH_BYTES,
  HEADER_BYTES,
  SIGNATURE_BYTES,
  TIMESTAMP_MS_MAX,
  TRANSACTIONS_MAX,
} from '../limits.ts';
import { asHash, type BlockNumber, type Hash } from '../names.ts';
import { type BodyIndex, countTransactions, scanBody } from './body.ts';
import { inclusionProof, merkleLeaves, merkleLevels, merkleRoot } from './merkle.ts';

/** The header and signature (the first 206 bytes), which suffice to verify the signature. */
export interface BlockHead {
  readonly header: BlockHeader;
  readonly hash: Hash;
  /** 64 bytes; zeros in block 0. */
  readonly signature: Uint8Array;
}

export interface Block extends BlockHead {
  readonly bytes: Uint8Array;
  readonly body: BodyIndex;
  /** Leaf hashes, 32 bytes each; filled by `leavesOf` when first needed. */
  leaves: Uint8Array | undefined;
  /** The Merkle tree; filled by `merklePathOf` when first needed. */
  levels?: readonly Uint8Array[];
}

export type HeaderFields = Omit<BlockHeader, 'transactionsRoot' | 'transactionCount' | 'bodyBytes'>;

export interface BuildOptions {
  readonly crypto: Crypto;
  /** Null only for block 0, whose signature is zeros. */
  readonly signer: Signer | null;
  readonly header: HeaderFields;
  /** Each part holds one or more transactions in body form: length u32 | 0x00 | transaction. */
  readonly parts: readonly Uint8Array[];
}

/** Placeholder bytes for the header and signature. */
const EMPTY_HEAD = new Uint8Array(BODY_OFFSET);

/** Copies the parts once. Throws a `LedgerError` if they are not well-formed or too large. */
export function buildBlock({ crypto, signer, header: fields, parts }: BuildOptions): Block {
  const hasRightSigner = (signer === null) === (fields.number === 0);
  assert(hasRightSigner, 'block 0 must be unsigned, and all other blocks must be signed');
  const bytes = concatBytes(EMPTY_HEAD, ...parts);
  if (bytes.length > BLOCK_BYTES_MAX) throw tooLarge(bytes.length);
  const count = countTransactions(bytes, BODY_OFFSET, bytes.length, TRANSACTIONS_MAX);
  const body = orThrow(scanBody(bytes, BODY_OFFSET, bytes.length, count));
  const leaves = merkleLeaves(crypto, bytes, body);
  const transactionsRoot = merkleRoot(crypto, leaves, count);
  const bodyBytes = bytes.length - BODY_OFFSET;
  const computed = { transactionsRoot, transactionCount: count, bodyBytes };
  bytes.set(encodeHeader(Object.assign({}, fields, computed)));
  const headerBytes = viewOf(bytes, 0, HEADER_BYTES);
  const header = orThrow(decodeHeader(headerBytes));
  const hash = blockHash(crypto, headerBytes);
  if (signer !== null) bytes.set(signer.sign(signingBytes(hash)), HEADER_BYTES);
  return { header, hash, signature: signatureOf(bytes), bytes, body, leaves };
}

/**
 * Decodes just enough of a block to verify its signature. The signature is checked before the body,
 * because an invalid body can be blamed on a member only if that member signed the block.
 */
export function decodeBlockHead(crypto: Crypto, bytes: Uint8Array): BlockHead | LedgerError {
  if (bytes.length > BLOCK_BYTES_MAX) return tooLarge(bytes.length);
  if (bytes.length < BODY_OFFSET) {
    return new LedgerError('HEADER_LENGTH', `a block must have at least ${BODY_OFFSET} bytes`);
  }
  const headerBytes = viewOf(bytes, 0, HEADER_BYTES);
  const header = decodeHeader(headerBytes);
  if (header instanceof LedgerError) return header;
  return { header, hash: blockHash(crypto, headerBytes), signature: signatureOf(bytes) };
}

/** Decodes the body of `head`. `bytes` must be the buffer that `head` was decoded from. */
export function decodeBlockBody(head: BlockHead, bytes: Uint8Array): Block | LedgerError {
  const { header, hash, signature } = head;
  const { bodyBytes, transactionCount } = header;
  const found = bytes.length - BODY_OFFSET;
  if (bodyBytes !== found) {
    const message = `the header specifies a body of ${bodyBytes} bytes, but the body has ${found}`;
    return new LedgerError('BLOCK_BODY_BYTES', message);
  }
  const body = scanBody(bytes, BODY_OFFSET, bytes.length, transactionCount);
  if (body instanceof LedgerError) return body;
  return { header, hash, signature, bytes, body, leaves: undefined };
}

/** Validates only the structure. The block references `bytes`, which must not be modified. */
export function decodeBlock(crypto: Crypto, bytes: Uint8Array): Block | LedgerError {
  const head = decodeBlockHead(crypto, bytes);
  return head instanceof LedgerError ? head : decodeBlockBody(head, bytes);
}

export function leavesOf(crypto: Crypto, block: Block): Uint8Array {
  block.leaves ??= merkleLeaves(crypto, block.bytes, block.body);
  return block.leaves;
}

/** Returns a transaction's Merkle path. Throws `BAD_PROOF_RANGE` if `index` is out of range. */
export function merklePathOf(crypto: Crypto, block: Block, index: number): Hash[] {
  block.levels ??= merkleLevels(crypto, leavesOf(crypto, block));
  return inclusionProof(block.levels, index);
}

export function rootOf(crypto: Crypto, block: Block): Hash {
  return merkleRoot(crypto, leavesOf(crypto, block), block.body.count);
}

/** Whether the holder of `verifier`'s key signed this head. Never true for block 0. */
export function verifySignature(head: BlockHead, verifier: Verifier): boolean {
  return verifier.verify(signingBytes(head.hash), head.signature);
}

function signatureOf(bytes: Uint8Array): Uint8Array {
  return viewOf(bytes, HEADER_BYTES, HEADER_BYTES + SIGNATURE_BYTES);
}

function tooLarge(length: number): LedgerError {
  const message = `a block can have at most ${BLOCK_BYTES_MAX} bytes, not ${length}`;
  return new LedgerError('BLOCK_TOO_LARGE', message);
}

/**
 * The 142-byte block header, which is the part that is hashed, chained and signed.
 *
 *   0x01 | kind | channel id 32 | number u64 | previousHash 32 | transactionsRoot 32
 *   | transactionCount u32 | bodyBytes u32 | timestampMs u64 | term u64 | proposer u32
 *   | configNumber u64
 *
 * Every header that `decodeHeader` accepts encodes back to the same bytes.
 */

export const HEADER_VERSION = 0x01;
const BLOCK_HASH_PREFIX = 0x02;
const SIGNING_DOMAIN = utf8('cairn-block-v1\0');

export type BlockKind = 'data' | 'config';

export interface BlockHeader {
  readonly kind: BlockKind;
  /** Hash of block 0; zeros in block 0 itself. */
  readonly channelId: Hash;
  readonly number: BlockNumber;
  /** Hash of the previous block; zeros in block 0. */
  readonly previousHash: Hash;
  readonly transactionsRoot: Hash;
  /** At least 1; exactly 1 in a config block. */
  readonly transactionCount: number;
  readonly bodyBytes: number;
  /** Unix time; never decreases along the chain. */
  readonly timestampMs: number;
  /** Raft term of the entry that carries the block. */
  readonly term: number;
  /** Member id; 0 in block 0. */
  readonly proposer: number;
  /** Number of the newest config block at or before this block. */
  readonly configNumber: BlockNumber;
}

const OFFSET = {
  version: 0,
  kind: 1,
  channelId: 2,
  number: 34,
  previousHash: 42,
  transactionsRoot: 74,
  transactionCount: 106,
  bodyBytes: 110,
  timestampMs: 114,
  term: 122,
  proposer: 130,
  configNumber: 134,
} as const;

assert(OFFSET.configNumber + 8 === HEADER_BYTES, 'the header fields must add up to HEADER_BYTES');

export function encodeHeader(header: BlockHeader): Uint8Array {
  const bytes = new ByteWriter(HEADER_BYTES)
    .u8(HEADER_VERSION)
    .u8(header.kind === 'config' ? 1 : 0)
    .put(header.channelId)
    .u64(header.number)
    .put(header.previousHash)
    .put(header.transactionsRoot)
    .u32(header.transactionCount)
    .u32(header.bodyBytes)
    .u64(header.timestampMs)
    .u64(header.term)
    .u32(header.proposer)
    .u64(header.configNumber)
    .finish();
  assert(bytes.length === HEADER_BYTES, 'a hash in a header must be 32 bytes');
  return bytes;
}

/** Reads exactly 142 bytes. The hashes are views of `bytes`. */
export function decodeHeader(bytes: Uint8Array): BlockHeader | LedgerError {
  if (bytes.length !== HEADER_BYTES) {
    return new LedgerError('HEADER_LENGTH', `a header must be ${HEADER_BYTES} bytes`);
  }
  if (bytes[OFFSET.version] !== HEADER_VERSION) {
    return new LedgerError('HEADER_VERSION', 'a header must start with version 0x01');
  }
  if (bytes[OFFSET.kind]! > 1) {
    return new LedgerError('HEADER_KIND', 'the block kind must be 0 (data) or 1 (config)');
  }
  const header: BlockHeader = {
    kind: bytes[OFFSET.kind] === 1 ? 'config' : 'data',
    channelId: readHash(bytes, OFFSET.channelId),
    number: readU64(bytes, OFFSET.number) as BlockNumber,
    previousHash: readHash(bytes, OFFSET.previousHash),
    transactionsRoot: readHash(bytes, OFFSET.transactionsRoot),
    transactionCount: readU32(bytes, OFFSET.transactionCount),
    bodyBytes: readU32(bytes, OFFSET.bodyBytes),
    timestampMs: readU64(bytes, OFFSET.timestampMs),
    term: readU64(bytes, OFFSET.term),
    proposer: readU32(bytes, OFFSET.proposer),
    configNumber: readU64(bytes, OFFSET.configNumber) as BlockNumber,
  };
  return checkNumbers(header) ?? checkCount(header) ?? header;
}

function checkNumbers(header: BlockHeader): LedgerError | null {
  const { number, term, configNumber, timestampMs } = header;
  const isSafe =
    Number.isSafeInteger(number) &&
    Number.isSafeInteger(term) &&
    Number.isSafeInteger(configNumber);
  if (isSafe && timestampMs <= TIMESTAMP_MS_MAX) return null;
  return new LedgerError(
    'HEADER_NUMBER_RANGE',
    'number, term and configNumber must be below 2^53, and timestampMs must be before the year 10000',
  );
}

function checkCount({ kind, transactionCount }: BlockHeader): LedgerError | null {
  if (transactionCount < 1) return new LedgerError('HEADER_COUNT', 'a block must not be empty');
  if (kind === 'data' || transactionCount === 1) return null;
  return new LedgerError(
    'HEADER_CONFIG_COUNT',
    'a config block must contain exactly one transaction',
  );
}

function readHash(bytes: Uint8Array, offset: number): Hash {
  return asHash(viewOf(bytes, offset, offset + HASH_BYTES));
}

/** hash(0x02 | header). */
export function blockHash(crypto: Crypto, headerBytes: Uint8Array): Hash {
  assert(headerBytes.length === HEADER_BYTES, 'blockHash() requires exactly one header');
  const input = new ByteWriter(1 + HEADER_BYTES).u8(BLOCK_HASH_PREFIX).put(headerBytes);
  return asHash(crypto.sha256(input.finish()));
}

/** Returns the bytes that the proposer signs: domain | blockHash. */
export const signingBytes = (hash: Hash): Uint8Array => concatBytes(SIGNING_DOMAIN, hash);
