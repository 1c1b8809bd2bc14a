/**
 * Audits a stored copy of a channel, block by block. A block that directly follows a valid block is
 * always checked with the rules that followers apply (`advanceChain`). The methods differ only in
 * which blocks the copy is allowed to lack, and in how they verify the first block after a gap:
 *
 *   method            used for           after a gap, a block must       if the gap may hide a
 *                                        link to                         config block
 *   append            data directories   the hash given to `skipTo`      the block is rejected
 *   appendCertified   archives           the hash given to `skipTo`      the block must have its
 *                                                                        certified hash
 *   appendOrResume    database mirrors   nothing; the copy is no         a data block is rejected
 *                                        longer intact
 *
 * `append` ignores all blocks after the first invalid one, and the other two methods continue. The
 * audit of a channel's members allows no gaps and compares several copies of each block, so it
 * calls `verifyNext` directly.
 *
 * Each method returns the reason why the block is invalid, or null if it is valid.
 */
import { type Block, rootOf } from '../blocks/block.ts';
import { configOf } from '../config/genesis.ts';
import type { Crypto } from '../crypto.ts';
import { equalBytes } from '../encoding/bytes.ts';
import { orThrow } from '../errors.ts';
import { asHash, parseBlockNumber } from '../names.ts';
import { advanceChain, configAfter, resumeChain, startChain, verifyNext } from './chain.ts';
import type { ChainState } from './verify.ts';

/** Identifies the block that a majority of the voters has certified at one position. */
export interface ExpectedBlock {
  readonly channelId: Uint8Array;
  readonly number: number;
  /** Undefined if the certified hash is not available. */
  readonly hash: Uint8Array | undefined;
}

export class ChainAuditor {
  #state: ChainState | null;
  #isIntact = true;
  /** True from a `skipTo` until a later block has been linked to a known configuration. */
  #isAfterGap = false;

  /** Pass null to start before the genesis block. */
  constructor(state: ChainState | null) {
    this.#state = state;
  }

  /** Null before the genesis block, and while the current configuration is unknown. */
  get state(): ChainState | null {
    return this.#state;
  }

  /** False once a block has been rejected, or the caller has reported damage. */
  get isIntact(): boolean {
    return this.#isIntact;
  }

  /** Records damage that the caller has found, such as a missing or undecodable block. */
  markDamaged(): void {
    this.#isIntact = false;
  }

  /** Skips all blocks up to `number`. `hash` is the hash of that block, or null if it is unknown. */
  skipTo(number: number, hash: Uint8Array | null): void {
    this.#isAfterGap = true;
    if (this.#state === null || hash === null) this.#state = null;
    else this.#state = { ...this.#state, number: parseBlockNumber(number), hash: asHash(hash) };
  }

  /** Verifies the next block. Does nothing and returns null if the copy is no longer intact. */
  append(crypto: Crypto, bytes: Uint8Array): string | null {
    if (!this.#isIntact) return null;
    const result = verifyNext(crypto, this.#state, bytes);
    if (!result.ok) return this.#reject(`${result.message} (${result.reason})`);
    this.#state = result.state;
    return null;
  }

  /**
   * Verifies the next block. The certified hash is used only after a gap that might contain a
   * config block. In all other cases, the caller must compare the block with that hash. Throws a
   * `LedgerError` if the block is the expected one, but holds an invalid configuration.
   */
  appendCertified(crypto: Crypto, block: Block, expected: ExpectedBlock): string | null {
    if (expected.number === 0) {
      const isOfChannel = equalBytes(block.hash, expected.channelId);
      if (!isOfChannel) return this.#reject('it belongs to a different channel');
      this.#state = orThrow(startChain(crypto, block));
      return null;
    }
    const state = this.#state;
    const isConfigKnown = block.header.configNumber === state?.config.number;
    if (this.#isAfterGap && !isConfigKnown) return this.#appendByHash(crypto, block, expected);
    if (state === null) return this.#reject('the previous block could not be verified');
    return this.#advance(crypto, state, block);
  }

  /**
   * Verifies the block that is stored as `number`. If the block before it is missing or invalid,
   * the audit resumes from this block's own header, so that later damage is reported too.
   */
  appendOrResume(crypto: Crypto, block: Block, number: number): string | null {
    const state = this.#state;
    if (state === null) return this.#reject('the previous block could not be verified');
    const { previousHash, configNumber, kind } = block.header;
    if (kind === 'data' && !this.#isIntact && configNumber !== state.config.number) {
      return this.#reject(`it cannot be verified without block ${configNumber}`);
    }
    if (state.number === number - 1) return this.#advance(crypto, state, block);
    const resumed = { ...state, number: parseBlockNumber(number - 1), hash: previousHash };
    return this.#advance(crypto, resumed, block);
  }

  #advance(crypto: Crypto, before: ChainState, block: Block): string | null {
    const result = advanceChain(crypto, before, block);
    if (!result.ok) return this.#reject(result.message);
    this.#state = result.state;
    this.#isAfterGap = false;
    return null;
  }

  /** Without a configuration, no signature can be checked until the next config block. */
  #appendByHash(crypto: Crypto, block: Block, { channelId, hash }: ExpectedBlock): string | null {
    if (hash === undefined || !equalBytes(hash, block.hash)) {
      return this.#reject('it does not match a certified hash');
    }
    if (!equalBytes(block.header.transactionsRoot, rootOf(crypto, block))) {
      return this.#reject('its transactions do not hash to the root in its header');
    }
    this.#state = null;
    if (block.header.kind !== 'config') return null;
    const config = configAfter(null, block, orThrow(configOf(block)));
    this.#state = resumeChain(asHash(channelId), block, config);
    this.#isAfterGap = false;
    return null;
  }

  #reject(reason: string): string {
    this.#isIntact = false;
    return reason;
  }
}
