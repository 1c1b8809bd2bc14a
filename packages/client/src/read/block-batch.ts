/** Batches: messages that carry the canonical bytes of several consecutive blocks, concatenated. */
import { BODY_OFFSET, decodeHeader, HEADER_BYTES, LedgerError } from '@cairn/ledger';
import { type BusMessage, headerNames } from '@cairn/transport';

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
