/** Builds the next block of a chain. */
import {
  type Block,
  type BlockNumber,
  buildBlock,
  type ChainState,
  type Crypto,
  parseBlockNumber,
  type Signer,
} from '@cairn/ledger';

export interface Origin {
  readonly crypto: Crypto;
  readonly signer: Signer;
  readonly term: number;
  /** The id of the signing node, or 0 if there is none. */
  readonly proposer: number;
  /**
   * The block's timestamp. If the previous block's timestamp is later, that one is used instead, so
   * timestamps never decrease.
   */
  readonly wallMs: number;
}

/**
 * `content` is a list of encoded transactions or, for a config block, a function that builds its
 * transaction from the block number.
 */
export function nextBlock(
  { crypto, signer, term, proposer, wallMs }: Origin,
  state: ChainState,
  content: readonly Uint8Array[] | ((number: BlockNumber) => Uint8Array),
): Block {
  const number = parseBlockNumber(state.number + 1);
  const isConfig = typeof content === 'function';
  return buildBlock({
    crypto,
    signer,
    header: {
      kind: isConfig ? 'config' : 'data',
      channelId: state.channelId,
      number,
      previousHash: state.hash,
      timestampMs: Math.max(wallMs, state.timestampMs),
      term,
      proposer,
      configNumber: isConfig ? number : state.config.number,
    },
    parts: isConfig ? [content(number)] : content,
  });
}
