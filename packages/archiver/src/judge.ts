/**
 * Judges the blocks of an archive: by the chain with its signatures, and by the hashes that a majority of the voters
 * has certified.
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
import { type ArchiveSource, blocksIn } from './source.ts';

export type Verdict =
  | { readonly kind: 'whole'; readonly hashes: readonly Uint8Array[] }
  | { readonly kind: 'missing' }
  | { readonly kind: 'damaged'; readonly message: string }
  /** Valid blocks, but not those of the channel. */
  | { readonly kind: 'other'; readonly message: string };

export class ChainJudge {
  readonly #channelId: Uint8Array;
  /** After the block before the next one; null before block 0, or if the configuration in force is lost. */
  #state: ChainState | null;
  /** The next block does not follow one that was verified. */
  #isAfterGap = false;

  constructor(channelId: Uint8Array, state: ChainState | null) {
    this.#channelId = channelId;
    this.#state = state;
  }

  get state(): ChainState | null {
    return this.#state;
  }

  /** `certified`: the hashes of the blocks; null if nothing says them. A file may have more blocks. */
  async judge(
    source: ArchiveSource,
    file: BlockFile,
    certified: readonly Uint8Array[] | null,
    onBlock: (state: ChainState | null) => void = () => {},
  ): Promise<Verdict> {
    const pieces = await source.open(blockFilePath(file));
    if (pieces === null) return { kind: 'missing' };
    const hashes: Uint8Array[] = [];
    try {
      for await (const bytes of blocksIn(pieces, file.width)) {
        const number = file.index * TILE_WIDTH + hashes.length;
        const wanted = certified?.[hashes.length];
        const block = orThrow(decodeBlock(crypto, bytes));
        this.#step(block, number, wanted);
        if (wanted !== undefined && !equalBytes(wanted, block.hash)) {
          const message = `block ${number} is valid, but the voters have certified another one: ${toHex(wanted)}`;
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

  /** Goes on behind a file that cannot be used. */
  skip(number: number, hash: Uint8Array | null): void {
    this.#isAfterGap = true;
    if (this.#state === null || hash === null) this.#state = null;
    else {
      const last = parseBlockNumber(number);
      this.#state = { ...this.#state, number: last, hash: asHash(hash) };
    }
  }

  #step(block: Block, number: number, wanted: Uint8Array | undefined): void {
    const { header, hash } = block;
    if (number === 0) {
      if (!equalBytes(hash, this.#channelId)) throw falseBlock(number, 'it is of another channel');
      this.#state = orThrow(startChain(crypto, block));
      return;
    }
    const state = this.#state;
    const isKnown = state !== null && header.configNumber === state.config.number;
    if (this.#isAfterGap && !isKnown) return this.#stepByHash(block, number, wanted);
    if (state === null) throw falseBlock(number, 'it follows no block that was verified');
    const verdict = advanceChain(crypto, state, block);
    if (!verdict.ok) throw falseBlock(number, verdict.message);
    this.#state = verdict.state;
    this.#isAfterGap = false;
  }

  /** The configuration in force was lost with other files, until the next config block. */
  #stepByHash(block: Block, number: number, wanted: Uint8Array | undefined): void {
    const { header, hash } = block;
    if (wanted === undefined || !equalBytes(wanted, hash)) {
      throw falseBlock(number, 'nothing certifies it');
    }
    if (!equalBytes(header.transactionsRoot, rootOf(crypto, block))) {
      throw falseBlock(number, 'its transactions do not hash to the root in its header');
    }
    this.#state = null;
    if (header.kind !== 'config') return;
    const config = configAfter(null, block, orThrow(configOf(block)));
    this.#state = resumeChain(asHash(this.#channelId), block, config);
    this.#isAfterGap = false;
  }
}

const falseBlock = (number: number, why: string): LedgerError =>
  new LedgerError('BAD_BLOCK_FILE', `block ${number}: ${why}`);
