/**
 * Inclusion paths in `fetch` replies. A reader that sends `Cairn-Tree-Size`, the size of a
 * checkpoint that it has verified, may receive each block's path to the root of that checkpoint.
 * The path is always optional, because the reader can verify the block with tiles instead.
 */
import { concatBytes, HASH_BYTES, type Hash, numberIn } from '@cairn/ledger';
import { contentTypes, headerNames, type ServiceRequest } from '@cairn/transport';

export const BAD_TREE_SIZE_MESSAGE = `${headerNames.treeSize} must be a number of blocks. It requires a request for a key, or for the canonical bytes of one block without ${headerNames.historyFrom}.`;

/** Returns the size of the reader's tree, null for none, or NaN for an invalid header. */
export function readTreeSize(request: ServiceRequest): number | null {
  const text = request.header(headerNames.treeSize);
  if (text === undefined) return null;
  const size = numberIn(text);
  return Number.isSafeInteger(size) ? size : Number.NaN;
}

/** Replies with a block and its path. Returns false if they do not fit in one message. */
export function respondWithPath(
  request: ServiceRequest,
  block: Uint8Array,
  path: readonly Hash[],
): boolean {
  return request.respond(concatBytes(block, ...path), {
    [headerNames.contentType]: contentTypes.bytes,
    [headerNames.pathBytes]: `${path.length * HASH_BYTES}`,
  });
}
