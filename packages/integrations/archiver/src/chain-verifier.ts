/**
 * Verifies archived blocks against the signed hash chain and against the hashes that a majority of
 * the voters has certified.
 */
import {
  type Block,
  type BlockFile,
  ChainAuditor,
  type ChainState,
  type Crypto,
  decodeBlock,
  equalBytes,
  LedgerError,
  TILE_WIDTH,
  toHex,
} from '@cairn/ledger';
import { fastestCrypto } from '@cairn/platform/sodium';
import type { BlockBatches } from './block-files.ts';

export type FileValidity =
  | { readonly kind: 'whole'; readonly hashes: readonly Uint8Array[] }
  | { readonly kind: 'missing' }
  | { readonly kind: 'damaged'; readonly message: string }
  /** The blocks are valid but differ from the channel's blocks. */
  | { readonly kind: 'other'; readonly message: string };

const damagedAt = (number: number, fault: string): FileValidity => ({
  kind: 'damaged',
  message: `block ${number}: ${fault}`,
});

/** Created on first use, and shared because verifiers are cached for each `Crypto`. */
let sharedCrypto: Crypto | undefined;

function defaultCrypto(): Crypto {
  sharedCrypto ??= fastestCrypto();
  return sharedCrypto;
}

export class ChainVerifier {
  readonly #channelId: Uint8Array;
  readonly #chain: ChainAuditor;
  readonly #crypto: Crypto;

  /** `state` is the chain state after the previous block, or null before block 0. */
  constructor(channelId: Uint8Array, state: ChainState | null, crypto = defaultCrypto()) {
    this.#crypto = crypto;
    this.#chain = new ChainAuditor(state);
    this.#channelId = channelId;
  }

  /**
   * Verifies a block file. `certified` holds the expected block hashes, or is null if they are
   * unavailable. The file may contain more blocks than `certified` lists. Only the first `count`
   * blocks are read.
   */
  async verify(
    batches: BlockBatches,
    file: BlockFile,
    certified: readonly Uint8Array[] | null,
    onBlock?: (block: Block, state: ChainState | null) => Promise<void>,
    count = file.width,
  ): Promise<FileValidity> {
    const hashes: Uint8Array[] = [];
    const crypto = this.#crypto;
    try {
      for await (const batch of batches) {
        for (const bytes of batch) {
          if (hashes.length === count) return { kind: 'whole', hashes };
          const number = file.index * TILE_WIDTH + hashes.length;
          const expected = certified?.[hashes.length];
          const block = decodeBlock(crypto, bytes);
          if (block instanceof LedgerError) return damagedAt(number, block.message);
          const position = { channelId: this.#channelId, number, hash: expected };
          const fault = this.#chain.appendCertified(crypto, block, position);
          if (fault !== null) return damagedAt(number, fault);
          if (expected !== undefined && !equalBytes(expected, block.hash)) {
            const message = `block ${number} is valid, but the voters certified a different block: ${toHex(expected)}`;
            return { kind: 'other', message };
          }
          hashes.push(block.hash);
          await onBlock?.(block, this.#chain.state);
        }
      }
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error;
      return { kind: 'damaged', message: error.message };
    }
    return hashes.length === 0 ? { kind: 'missing' } : { kind: 'whole', hashes };
  }

  /** Skips an unusable file, given the number and hash of its last block. */
  skipTo(number: number, hash: Uint8Array | null): void {
    this.#chain.skipTo(number, hash);
  }
}
