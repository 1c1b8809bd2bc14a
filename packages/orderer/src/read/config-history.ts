/**
 * The configuration history. To verify a block, a reader follows the links from each config block
 * to the block before it, and from that block to its configuration (see `walkConfigs`). A reader
 * that sends `Cairn-History-From` receives these blocks together with the block that it requested,
 * instead of spending a round trip on each. Data blocks are reduced to their headers.
 */
import { type BlockHeader, decodeHeader, HEADER_BYTES, numberIn, orThrow } from '@cairn/ledger';
import { headerNames, type ServiceRequest } from '@cairn/transport';
import type { EndpointContext } from '../requests/context.ts';
import { HEADER_BYTES_MAX } from './block-batch.ts';

const REPLY_BYTES_MAX = 1024 * 1024;
/** These limit how long a request holds the event loop. A header is read with its whole block. */
const HISTORY_BLOCKS_MAX = 1_024;
const READ_BYTES_MAX = 16 * 1024 * 1024;

export const BAD_HISTORY_FROM_MESSAGE = `${headerNames.historyFrom} must be a block number. It requires a request for canonical bytes without ${headerNames.blocksMax}.`;

/** Returns the lowest block that the reader wants, null for none, or NaN for an invalid header. */
export function readHistoryFrom(request: ServiceRequest): number | null {
  const text = request.header(headerNames.historyFrom);
  if (text === undefined) return null;
  const from = numberIn(text);
  return Number.isSafeInteger(from) ? from : Number.NaN;
}

const headerOf = (block: Uint8Array): BlockHeader =>
  orThrow(decodeHeader(block.subarray(0, HEADER_BYTES)));

const linkOf = ({ kind, number, configNumber }: BlockHeader): number =>
  kind === 'config' ? number - 1 : configNumber;

/** Returns as much of the history of `block` as fits in a reply, newest first, down to `from`. */
export function historyOf(
  { channel: { visible }, bus }: EndpointContext,
  block: Uint8Array,
  from: number,
): Uint8Array[] {
  const history: Uint8Array[] = [];
  let freeBytes = Math.min(REPLY_BYTES_MAX, bus.payloadBytesMax) - HEADER_BYTES_MAX - block.length;
  let readBytes = 0;
  try {
    let number = linkOf(headerOf(block));
    while (number >= from && history.length < HISTORY_BLOCKS_MAX && readBytes < READ_BYTES_MAX) {
      const bytes = visible.bytesOf(number);
      const header = headerOf(bytes);
      const item = header.kind === 'config' ? bytes : bytes.subarray(0, HEADER_BYTES);
      readBytes += bytes.length;
      freeBytes -= item.length;
      if (freeBytes < 0) break;
      history.push(item);
      number = linkOf(header);
    }
  } catch {
    // A damaged block ends the history. The reader requests that block next, which repairs it.
  }
  return history;
}
