/**
 * Certifies external copies of a channel, such as a database mirror, and audits them offline.
 *
 * In addition to the blocks, a copy stores:
 *
 *   certificate   the reply to `update N` for its N blocks, which shows that a majority of the
 *                 voters signed a tree that starts with those blocks
 *   handovers     the proofs that lead from the voters in the genesis block to the signers
 */
import {
  type Block,
  type BlockHeader,
  ChainAuditor,
  type Crypto,
  concatBytes,
  decodeBlock,
  decodeBlockHead,
  encodeBodyTransaction,
  equalBytes,
  formatUpdate,
  HEADER_BYTES,
  LedgerError,
  majoritySignedAtMs,
  nobleCrypto,
  orThrow,
  parseProof,
  parseUpdate,
  type Root,
  SIGNATURE_BYTES,
  shareClass,
  startChain,
  TileWriter,
  type Transaction,
  toHex,
  type Update,
  utf8,
  utf8Decode,
  verifyConsistency,
} from '@cairn/ledger';
import { unverified } from './fork-error.ts';
import type { LightClient } from './light-client.ts';
import { TreeSource } from './tree-source.ts';
import { parseState, trustFromGenesis } from './verify-proof.ts';

/** The proof of a config block that changed the voters. */
export interface Handover {
  readonly number: number;
  readonly text: string;
}

export interface CopyCertificate {
  readonly text: string;
  /**
   * The handovers that are needed to verify the signatures, starting at the requested block number.
   */
  readonly handovers: readonly Handover[];
  /** The value to pass as `handoversFrom` in the next call. */
  readonly handoversFrom: number;
}

/**
 * Certifies all blocks up to `last`. The caller must have verified their hash chain. `proof` is an
 * orderer's reply to `proof <number>`. Rejects with `VERIFICATION_FAILED` if the voters certified a
 * different block.
 */
export async function certifyCopy(
  light: LightClient,
  last: { readonly number: number; readonly hash: string },
  proof: string,
  handoversFrom: number,
): Promise<CopyCertificate> {
  const size = last.number + 1;
  const found = await light.verifyBlock(last.number, proof);
  const { checkpoint } = found.proof;
  try {
    if (toHex(found.hash) !== last.hash) {
      throw invalidCopy(`the voters certified a different block ${last.number}`);
    }
    const beginning = await light.tree.beginning(size, checkpoint);
    if (beginning === null) throw invalidCopy('an orderer returned invalid hashes');
    const handovers = await fetchHandovers(light.tree, handoversFrom, found.trust.number);
    const next = (handovers.at(-1)?.number ?? found.trust.number) + 1;
    const text = formatUpdate(size, beginning.proof, checkpoint);
    return { text, handovers, handoversFrom: Math.max(next, handoversFrom) };
  } catch (error) {
    throw unverified('The blocks cannot be certified', error, light.trust.config.channel);
  }
}

/**
 * Fetches the proofs of all voter changes (handovers) from block `first` through config block
 * `last`.
 */
async function fetchHandovers(tree: TreeSource, first: number, last: number) {
  const handovers: Handover[] = [];
  for (let from = first; from <= last;) {
    const bytes = await tree.handover(from);
    if (bytes === null) break;
    const text = utf8Decode(bytes) ?? '';
    const { number } = orThrow(parseProof(tree.crypto, text));
    if (number < from)
      throw invalidCopy(`an orderer returned an invalid handover for block ${from}`);
    handovers.push({ number, text });
    from = number + 1;
  }
  return handovers;
}

export interface CopyAuditOptions {
  /** The bytes of the genesis block. */
  readonly genesis: Uint8Array;
  /** The output of `cairn channel info --state`. */
  readonly state?: string | undefined;
  /** Defaults to the portable JavaScript implementation. */
  readonly crypto?: Crypto;
}

/** The part of a copy that a majority of the voters has signed. */
export interface CertifiedCopy {
  readonly blocks: number;
  /** A majority of the voters signed at or after this time. */
  readonly signedAtMs: number;
}

/**
 * Verifies the blocks of a copy in order, and then the copy as a whole. The audit continues after a
 * bad block, so that every bad block is reported.
 */
export class CopyAudit {
  readonly #crypto: Crypto;
  readonly #genesis: Uint8Array;
  readonly #root: Root;
  readonly #tiles = new TileWriter();
  readonly #chain: ChainAuditor;
  #certified: Update | null = null;

  /** Throws `VERIFICATION_FAILED` if the genesis block or the state is invalid. */
  constructor({ genesis, state, crypto = nobleCrypto }: CopyAuditOptions) {
    this.#crypto = crypto;
    const trust = trustFromGenesis(crypto, genesis);
    this.#genesis = trust.block.bytes;
    try {
      this.#root =
        state === undefined ? { trust, checkpoint: null } : parseState(crypto, trust, state);
      this.#chain = new ChainAuditor(orThrow(startChain(crypto, trust.block)));
    } catch (error) {
      throw unverified('The given state cannot be used', error);
    }
  }

  /** The channel name in the genesis block. */
  get channel(): string {
    return this.#root.trust.config.channel;
  }

  get channelId(): string {
    return toHex(this.#root.trust.channelId);
  }

  /**
   * Rejects with `VERIFICATION_FAILED` unless a majority of the voters signed the certificate. The
   * voters are determined by applying the handovers (proofs of voter changes).
   */
  async certify(
    certificate: string,
    handover: (from: number) => Promise<string | null>,
  ): Promise<CertifiedCopy> {
    const tree = new TreeSource(this.#crypto, async (request) => {
      const text = await handover(Number(/^handover (\d+)$/.exec(request)?.[1]));
      return text === null ? null : utf8(text);
    });
    try {
      const update = orThrow(parseUpdate(certificate));
      const { found } = await tree.certify(this.#root, update.checkpoint);
      const signedAtMs = majoritySignedAtMs(orThrow(found)) ?? 0;
      this.#certified = update;
      return { blocks: update.oldSize, signedAtMs };
    } catch (error) {
      throw unverified('The certificate of the copy does not verify', error);
    }
  }

  /**
   * Verifies the next block. Returns the reason if it does not belong to the channel, or null if it
   * does. `head` is the block's first 206 bytes. For a config block, `head` is the entire block,
   * including its transaction.
   */
  judge(number: number, head: Uint8Array, transactions: readonly Transaction[]): string | null {
    try {
      // Reject extra bytes in `head`. They would shift the transaction boundaries, so that the end
      // of a payload could be presented as a separate transaction.
      if (transactions.length > 0 && head.length !== HEADER_BYTES + SIGNATURE_BYTES) {
        throw invalidCopy('its header has the wrong length');
      }
      const bytes = concatBytes(head, ...transactions.map(encodeBodyTransaction));
      const block = orThrow(decodeBlock(this.#crypto, bytes));
      this.#verifyLink(number, block);
      this.#tiles.append(this.#crypto, block.hash);
      this.#compareWithState();
      return null;
    } catch (error) {
      this.#chain.markDamaged();
      if (error instanceof LedgerError) return error.message;
      throw error;
    }
  }

  /** Records that a block is missing. */
  skip(): void {
    this.#chain.markDamaged();
  }

  #verifyLink(number: number, block: Block): void {
    if (number === 0) {
      if (equalBytes(block.bytes, this.#genesis)) return;
      throw invalidCopy('it is not the given block 0');
    }
    const fault = this.#chain.appendOrResume(this.#crypto, block, number);
    if (fault !== null) throw invalidCopy(fault);
  }

  #compareWithState(): void {
    const { checkpoint } = this.#root;
    if (!this.#chain.isIntact || checkpoint?.size !== this.#tiles.size) return;
    if (equalBytes(checkpoint.root, this.#tiles.root(this.#crypto))) return;
    throw invalidCopy('the blocks up to this one do not match the given state');
  }

  /** True if the audited blocks are exactly those that the certificate covers. */
  get isCertified(): boolean {
    if (!this.#chain.isIntact || this.#certified === null) return false;
    const { oldSize, consistency: proof, checkpoint } = this.#certified;
    if (this.#tiles.size !== oldSize) return false;
    const oldRoot = this.#tiles.root(this.#crypto);
    const claim = { oldSize, oldRoot, newSize: checkpoint.size, newRoot: checkpoint.root, proof };
    return verifyConsistency(this.#crypto, claim);
  }
}

shareClass(CopyAudit, 'CopyAudit');

/** Decodes the header from the first 206 bytes of a block. Returns null if they are invalid. */
export function headerIn(head: Uint8Array): BlockHeader | null {
  const found = decodeBlockHead(nobleCrypto, head);
  return found instanceof LedgerError ? null : found.header;
}

const invalidCopy = (why: string): LedgerError => new LedgerError('BAD_CHECKPOINT', why);
