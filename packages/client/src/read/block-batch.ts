/** Messages that carry more than one block: a batch, a configuration history or an inclusion path. */
import {
  BODY_OFFSET,
  blockHash,
  type Crypto,
  decodeBlock,
  decodeHeader,
  HEADER_BYTES,
  LedgerError,
  numberIn,
  viewOf,
  type WalkedBlock,
} from '@cairn/ledger';
import { type BusMessage, headerNames } from '@cairn/transport';
import { badReply } from '../call/replies.ts';

/** The number of blocks that the client requests per message. */
export const BATCH_BLOCKS_MAX = 256;

/**
 * Splits a message into at most `blocksMax` unverified blocks. A message without the count header
 * holds one block: orderers of release 0.5 and earlier send no batches. Bytes that cannot be split
 * are returned as the last block, which then fails to decode.
 */
export function splitBatch(message: BusMessage, blocksMax = BATCH_BLOCKS_MAX): Uint8Array[] {
  const count = Math.min(Number(message.header(headerNames.blockCount) ?? 1), blocksMax);
  const blocks: Uint8Array[] = [];
  let rest = message.payload;
  while (blocks.length + 1 < count) {
    const header = decodeHeader(rest.subarray(0, HEADER_BYTES));
    if (header instanceof LedgerError) break;
    const length = BODY_OFFSET + header.bodyBytes;
    blocks.push(rest.subarray(0, length));
    rest = rest.subarray(length);
  }
  return [...blocks, rest];
}

/**
 * Splits a reply into the requested block's bytes and the unverified history that follows them.
 * The history is empty if the orderer is of release 0.8 or earlier.
 */
export function splitHistory(crypto: Crypto, message: BusMessage) {
  const { payload } = message;
  const end = payload.length - Number(message.header(headerNames.historyBytes) ?? 0);
  const history: WalkedBlock[] = [];
  for (let rest = payload.subarray(end); rest.length > 0;) {
    const block = firstInHistory(crypto, rest);
    if (block instanceof LedgerError) {
      throw badReply(`its configuration history is malformed: ${block.message}`);
    }
    history.push(block);
    rest = rest.subarray('bytes' in block ? block.bytes.length : HEADER_BYTES);
  }
  return { bytes: payload.subarray(0, end), history };
}

/** Splits a reply into the block's bytes and the unverified inclusion path, if one follows them. */
export function splitPath(message: BusMessage): { bytes: Uint8Array; path?: Uint8Array } {
  const { payload } = message;
  const text = message.header(headerNames.pathBytes);
  if (text === undefined) return { bytes: payload };
  const end = payload.length - numberIn(text);
  if (!(end >= 0)) throw badReply(`${headerNames.pathBytes} is not the length of a part of it`);
  return { bytes: viewOf(payload, 0, end), path: viewOf(payload, end, payload.length) };
}

function firstInHistory(crypto: Crypto, bytes: Uint8Array): WalkedBlock | LedgerError {
  const headerBytes = bytes.subarray(0, HEADER_BYTES);
  const header = decodeHeader(headerBytes);
  if (header instanceof LedgerError) return header;
  if (header.kind === 'data') return { header, hash: blockHash(crypto, headerBytes) };
  return decodeBlock(crypto, bytes.subarray(0, BODY_OFFSET + header.bodyBytes));
}
