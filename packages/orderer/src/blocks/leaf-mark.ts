/**
 * A leaf mark is a prefix of a transaction's leaf hash. The id index stores it, so that a
 * resubmitted transaction can be distinguished from a different one with the same id without
 * reading the block.
 */
import { type Block, type Crypto, leavesOf, TRANSACTION_PREFIX_BYTES } from '@cairn/ledger';

/** The first 16 bytes of the hash of 0x00 and the transaction. */
export type LeafMark = Uint8Array;

const LEAF_MARK_BYTES = 16;
const LEAF_BYTES = 32;

/** Returns the leaf mark of the encoded transaction at [start, end) of `bytes`. */
export function leafMarkOf(
  crypto: Crypto,
  bytes: Uint8Array,
  start: number,
  end: number,
): LeafMark {
  const leaf = crypto.sha256(bytes.subarray(start + TRANSACTION_PREFIX_BYTES - 1, end));
  return leaf.subarray(0, LEAF_MARK_BYTES);
}

export function leafMarkIn(crypto: Crypto, block: Block, index: number): LeafMark {
  const start = index * LEAF_BYTES;
  return leavesOf(crypto, block).subarray(start, start + LEAF_MARK_BYTES);
}
