/**
 * Verifies archived blocks against the signed hash chain and against the hashes that a majority of
 * the voters has certified.
 */
import {
  advanceChain,
  asHash,
  type Block,
  type BlockFile,
  blockFilePath,
  type ChainState,
  configAfter,
  configOf,
  decodeBlock,
  equalBytes,
  LedgerError,
  orThrow,
  parseBlockNumber,
  resumeChain,
  rootOf,
  startChain,
  TILE_WIDTH,
  toHex,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { type ArchiveSource, readBlockFile } from './source.ts';

export type Verdict =
  | { readonly kind: 'whole'; readonly hashes: readonly Uint8Array[] }
  | { readonly kind: 'missing' }
  | { readonly kind: 'damaged'; readonly message: string }
  /** The blocks are valid but differ from the channel's blocks. */
  | { readonly kind: 'other'; readonly message: string };

export class ChainVerifier {
  readonly #channelId: Uint8Array;
  /**
   * The chain state after the previous block. Null before block 0, or if the current configuration
   * was in a lost file.
   */
  #state: ChainState | null;
  /** Whether the next block follows a block that could not be verified. */
  #isAfterGap = false;

  constructor(channelId: Uint8Array, state: ChainState | null) {
    this.#channelId = channelId;
    this.#state = state;
  }

  get state(): ChainState | null {
    return this.#state;
  }

  /**
   * Verifies a block file. `certified` holds the expected block hashes, or is null if they are
   * unavailable. The file may contain more blocks than `certified` lists.
   */
  async verify(
    source: ArchiveSource,
    file: BlockFile,
    certified: readonly Uint8Array[] | null,
    onBlock: (state: ChainState | null) => void = () => {},
  ): Promise<Verdict> {
    const pieces = await source.open(blockFilePath(file));
    if (pieces === null) return { kind: 'missing' };
    const hashes: Uint8Array[] = [];
    try {
      for await (const bytes of readBlockFile(pieces, file.width)) {
        const number = file.index * TILE_WIDTH + hashes.length;
        const expected = certified?.[hashes.length];
        const block = orThrow(decodeBlock(crypto, bytes));
        this.#step(block, number, expected);
        if (expected !== undefined && !equalBytes(expected, block.hash)) {
          const message = `block ${number} is valid, but the voters certified a different block: ${toHex(expected)}`;
          return { kind: 'other', message };
        }
        hashes.push(block.hash);
        onBlock(this.#state);
      }
    } catch (error) {
      if (!(error instanceof LedgerError)) throw error;
      return { kind: 'damaged', message: error.message };
    }
    return { kind: 'whole', hashes };
  }

  /** Skips an unusable file, given the number and hash of its last block. */
  skip(number: number, hash: Uint8Array | null): void {
    this.#isAfterGap = true;
    if (this.#state === null || hash === null) this.#state = null;
    else {
      const last = parseBlockNumber(number);
      this.#state = { ...this.#state, number: last, hash: asHash(hash) };
    }
  }

  #step(block: Block, number: number, expected: Uint8Array | undefined): void {
    const { header, hash } = block;
    if (number === 0) {
      if (!equalBytes(hash, this.#channelId))
        throw invalidBlock(number, 'it belongs to a different channel');
      this.#state = orThrow(startChain(crypto, block));
      return;
    }
    const state = this.#state;
    const isKnown = state !== null && header.configNumber === state.config.number;
    if (this.#isAfterGap && !isKnown) return this.#stepByHash(block, number, expected);
    if (state === null) throw invalidBlock(number, 'the previous block could not be verified');
    const verdict = advanceChain(crypto, state, block);
    if (!verdict.ok) throw invalidBlock(number, verdict.message);
    this.#state = verdict.state;
    this.#isAfterGap = false;
  }

  /**
   * Verifies a block by its certified hash alone. This is the fallback until the next config block
   * when the current configuration was in a lost file.
   */
  #stepByHash(block: Block, number: number, expected: Uint8Array | undefined): void {
    const { header, hash } = block;
    if (expected === undefined || !equalBytes(expected, hash)) {
      throw invalidBlock(number, 'it does not match a certified hash');
    }
    if (!equalBytes(header.transactionsRoot, rootOf(crypto, block))) {
      throw invalidBlock(number, 'its transactions do not hash to the root in its header');
    }
    this.#state = null;
    if (header.kind !== 'config') return;
    const config = configAfter(null, block, orThrow(configOf(block)));
    this.#state = resumeChain(asHash(this.#channelId), block, config);
    this.#isAfterGap = false;
  }
}

const invalidBlock = (number: number, why: string): LedgerError =>
  new LedgerError('BAD_BLOCK_FILE', `block ${number}: ${why}`);
