/**
 * Batches of blocks. A reader that sends `Cairn-Blocks-Max` may receive the canonical bytes of
 * several consecutive blocks in one message, concatenated. `Cairn-Block-Count` gives their number.
 */
import { concatBytes } from '@cairn/ledger';
import { headerNames, type ServiceRequest } from '@cairn/transport';
import type { EndpointContext } from '../requests/context.ts';
import { CacheMiss } from '../resources/prefetcher.ts';

const BATCH_BLOCKS_MAX = 256;
/** No further block is added to a batch that has reached this size. */
const BATCH_BYTES = 64 * 1024;
/** An upper bound on the size of our headers, which NATS counts toward `max_payload`. */
export const HEADER_BYTES_MAX = 256;

/** Returns how many blocks the reader accepts in one message, or null if the header is invalid. */
export function readBlocksMax(request: ServiceRequest): number | null {
  const text = request.header(headerNames.blocksMax) ?? '1';
  return /^[1-9][0-9]{0,8}$/.test(text) ? Math.min(Number(text), BATCH_BLOCKS_MAX) : null;
}

export const BAD_BLOCKS_MAX_MESSAGE = `${headerNames.blocksMax} must be a positive integer.`;

export interface BlockBatch {
  readonly payload: Uint8Array;
  readonly count: number;
}

/** Appends visible blocks to `firstBytes`, which is block `first`, up to `blocksMax` in total. */
export function fillBatch(
  { channel: { visible }, bus }: EndpointContext,
  first: number,
  firstBytes: Uint8Array,
  blocksMax: number,
): BlockBatch {
  const blocks = [firstBytes];
  const end = Math.min(first + blocksMax, visible.height);
  let size = firstBytes.length;
  try {
    for (let number = first + 1; number < end && size < BATCH_BYTES; number++) {
      const bytes = visible.bytesOf(number);
      size += bytes.length;
      if (size + HEADER_BYTES_MAX > bus.payloadBytesMax) break;
      blocks.push(bytes);
    }
  } catch (error) {
    if (error instanceof CacheMiss) throw error;
    // A pruned or damaged block ends the batch. The reader's next request starts at that block, and
    // either fetches the block from elsewhere or reports the error.
  }
  const count = blocks.length;
  return { payload: count === 1 ? firstBytes : concatBytes(...blocks), count };
}
