/**
 * The entry point for verifying the blocks of a channel. Every block that the library returns to an
 * application passes through `ChannelVerifier`.
 *
 * Two mechanisms are needed, because the newest blocks are not certified yet. `BlockVerifier`
 * checks the proposer's signature against the configurations that descend from the genesis block.
 * `CertifiedBlocks` checks the block's hash against the tree that a majority of the voters signed.
 *
 *   block                               requirement                             `certified`
 *   ----------------------------------  --------------------------------------  -----------
 *   below the certified height          signed by a voter, and in the tree      true
 *   newer, or no height is known        signed by a voter                       false
 *   requested with `certified: true`    signed, and in the tree (waits for it)  true
 *   read with `verify: false`           transactions match the header           false
 *
 * In a stream or a fetch by number, the proposer's signature on a certified data block is checked
 * lazily. The tree authenticates everything in the block except those 64 bytes, so the check runs
 * when the application first reads a field that contains them (see `verified-block.ts`). An excerpt
 * never exposes the signature, so it is checked only if the block is not certified.
 */
import {
  type Block,
  type BlockNumber,
  type ChainState,
  type Crypto,
  equalBytes,
  type Hash,
  sameConfig,
  TILE_WIDTH,
  type WalkedBlock,
} from '@cairn/ledger';
import { Deadline } from '../call/deadline.ts';
import { ReadWindow, type WindowSlot } from '../flow-control/read-window.ts';
import {
  CertifiedBlocks,
  type CertifiedBlocksOptions,
  type PathAnchor,
} from './certified-blocks.ts';
import { type CertifiedRange, isInRange } from './verified-tiles.ts';
import {
  type BlockExcerpt,
  BlockVerifier,
  type FetchHistory,
  generationOf,
  type VerifierOptions,
} from './verifier.ts';

export interface ChannelVerifierOptions
  extends Omit<VerifierOptions, 'fetch'>,
    Omit<CertifiedBlocksOptions, 'genesis' | 'recovered'> {
  /** If false, blocks are decoded but not verified. */
  readonly verify: boolean;
  /** Fetches a block that is known to exist. The result is untrusted. */
  readonly fetch: (number: number) => Promise<Block>;
  readonly fetchHistory: FetchHistory;
}

export interface Verification {
  /** The chain state after the block, or null with `verify: false`. */
  readonly after: ChainState | null;
  readonly certified: boolean;
  /** Set if the proposer's signature has not been checked yet. Throws if it is invalid. */
  readonly checkSignature?: (() => void) | undefined;
}

/** An unverified block, and its inclusion path if the orderer sent one. */
export interface FetchedBlock {
  readonly block: Block;
  readonly path?: Uint8Array | undefined;
}

/** An unverified excerpt, and its block's inclusion path if the orderer sent one. */
export interface FetchedExcerpt extends BlockExcerpt {
  readonly treePath?: Uint8Array | undefined;
}

export interface VerifiedExcerpt extends BlockExcerpt {
  readonly certified: boolean;
}

export class ChannelVerifier {
  readonly certified: CertifiedBlocks;
  readonly signatures: BlockVerifier;
  readonly #options: ChannelVerifierOptions;
  /** Each block of a configuration history may need its own tiles, which could fill a slow link. */
  readonly #historyWindow: ReadWindow;
  /** How the blocks that several streams share were last verified. */
  readonly #steps = new WeakMap<
    Block,
    { before: ChainState; after: ChainState; isLazy: boolean }
  >();

  constructor(options: ChannelVerifierOptions) {
    this.#options = options;
    this.#historyWindow = new ReadWindow(options.clock);
    this.certified = new CertifiedBlocks({
      ...options,
      genesis: async () => options.genesis ?? (await options.fetch(0)).bytes,
      recovered: (height) => options.pin.recovered(height),
    });
    // Config blocks define the voters, so each config block that is fetched to verify a signature
    // is also checked against the certified tree.
    const fetch = async (number: BlockNumber): Promise<Uint8Array> => {
      const block = await options.fetch(number);
      await this.#isCertified(block, Deadline.forVerification(options));
      return block.bytes;
    };
    const fetchHistory: FetchHistory = async (number, from) => {
      const blocks = await options.fetchHistory(number, from);
      await Promise.all(checkConcurrently(blocks, (block) => this.#checkWithinWindow(block)));
      return blocks;
    };
    this.signatures = new BlockVerifier({ ...options, fetch }, fetchHistory);
  }

  /** Changes whenever either mechanism learns of a `cairn recover`. */
  get generation(): number {
    return this.certified.recoveries + generationOf(this.signatures);
  }

  /**
   * Fetches a block and verifies it. If the block's number is known in advance, either its tile is
   * fetched in the meantime, or `fetch` gets the size of the tree in which to request its path.
   * Rejects with `VERIFICATION_FAILED` if the block is invalid. The signature is never checked lazily
   * with `certified: true`, or if the block is the copy of a named orderer, because audits use these.
   */
  async verify(
    fetch: (treeSize?: number) => Promise<FetchedBlock>,
    number: number | null,
    deadline: Deadline,
    { isNamed = false, mustBeCertified = false } = {},
  ): Promise<[Block, Verification]> {
    if (!this.#options.verify) {
      const { block } = await fetch();
      this.signatures.checkRoot(block);
      return [block, { after: null, certified: false }];
    }
    const planned = number === null ? {} : this.certified.planCheck(number);
    const { block, path } = await fetch(planned.anchor?.checkpoint.size);
    const range = this.certified.completeCheck(planned, block, path);
    const { header, hash } = block;
    const mayBeLazy = header.kind === 'data' && !isNamed && !mustBeCertified;
    const known = mayBeLazy ? await range?.catch(() => null) : null;
    const isLazy = known != null && isInRange(this.#options.crypto, known, header.number, hash);
    const after = await this.signatures.verify(block, isLazy);
    if (!isLazy) {
      const certified = await this.#isCertified(block, deadline, mustBeCertified, range);
      return [block, { after, certified }];
    }
    // The hash is already known to be in the tree, but a recovery may have lowered the height.
    const height = await this.certified.height.heightFor(header.number);
    const checkSignature = () => this.signatures.checkSignature(after, block);
    return [block, { after, certified: height !== null && header.number < height, checkSignature }];
  }

  /**
   * Verifies single transactions without the rest of their blocks. Rejects with
   * `VERIFICATION_FAILED` if an excerpt is invalid. `anchor` is the one that the request specified.
   */
  async verifyExcerpts<T extends FetchedExcerpt>(
    excerpts: readonly T[],
    deadline: Deadline,
    anchor?: PathAnchor,
  ) {
    const { signatures } = this;
    for (const excerpt of excerpts) signatures.checkInclusion(excerpt);
    if (!this.#options.verify) return excerpts.map((each) => ({ ...each, certified: false }));
    const isSameBlock = ({ head }: T, at: number): boolean =>
      at > 0 && equalBytes(excerpts[at - 1]!.head.hash, head.hash);
    const heads = excerpts.map(({ head }) => head);
    const checks = checkConcurrently(heads, (head, at) => {
      const range = this.certified.checkExcerpt(anchor, head, excerpts[at]!.treePath);
      return this.#isCertified(head, deadline, false, range);
    });
    const certified = await Promise.all(checks);
    for (const [at, excerpt] of excerpts.entries()) {
      await signatures.verifyExcerpt(excerpt, certified[at]! || isSameBlock(excerpt, at));
    }
    return excerpts.map((excerpt, at) => ({ ...excerpt, certified: certified[at]! }));
  }

  /**
   * Returns a function that verifies consecutive blocks: the first on its own, and each later one
   * against its predecessor. If the hash chain is broken, `onUnlinked` runs before the block is
   * rejected, and may reject with a more specific error.
   */
  createStreamVerifier(
    onUnlinked: (before: ChainState) => Promise<void>,
  ): (block: Block, isShared: boolean) => Verification | Promise<Verification> {
    const { signatures } = this;
    const tree = new CertifiedStream(this.#options.crypto, this.certified);
    let state: ChainState | null = null;
    const verifyWithRequests = async (block: Block, isShared: boolean) => {
      const before = state;
      if (before !== null && !isLinked(before, block)) await onUnlinked(before);
      const after =
        before === null
          ? await signatures.verify(block)
          : this.#advance(before, block, false, isShared);
      const certified = await tree.check(block);
      // Advance only now, because the block is verified again if a request for a tile has failed.
      state = after;
      return { after, certified };
    };
    return (block, isShared) => {
      if (!this.#options.verify) {
        signatures.checkRoot(block);
        return { after: null, certified: false };
      }
      const before = state;
      const isNext = before !== null && block.header.kind === 'data' && isLinked(before, block);
      if (!isNext || !tree.isInCurrentRange(block)) return verifyWithRequests(block, isShared);
      state = this.#advance(before, block, true, isShared);
      const checkSignature = () => signatures.checkSignature(before, block);
      return { after: state, certified: true, checkSignature };
    };
  }

  /** Reuses another stream's result only if that stream checked as much, from an equal state. */
  #advance(before: ChainState, block: Block, isLazy: boolean, isShared: boolean): ChainState {
    const known = this.#steps.get(block);
    if (known && (isLazy || !known.isLazy) && isSameState(known.before, before)) return known.after;
    const after = this.signatures[isLazy ? 'advanceCertified' : 'advance'](before, block);
    if (isShared) this.#steps.set(block, { before, after, isLazy });
    return after;
  }

  /** The timeout of the check starts only when the window admits it. */
  async #checkWithinWindow(block: WalkedBlock): Promise<boolean> {
    const { clock } = this.#options;
    const deadline = Deadline.forVerification(this.#options);
    const slot = await new Promise<WindowSlot>((resolve) => {
      const send = () => resolve(own);
      const own = {
        deadline,
        startMs: clock.monotonicMs(),
        send,
        state: null,
        position: 0,
      };
      this.#historyWindow.enter(own);
    });
    const startMs = clock.monotonicMs();
    try {
      return await this.#isCertified(block, deadline);
    } finally {
      this.#historyWindow.noteReply(slot, startMs);
      this.#historyWindow.leave(slot);
    }
  }

  async #isCertified(
    { header: { number }, hash }: WalkedBlock,
    deadline: Deadline,
    isRequired = false,
    prefetched?: Promise<CertifiedRange | null>,
  ): Promise<boolean> {
    const height = await this.certified.height.heightFor(number);
    if (!isRequired && (height === null || number >= height)) return false;
    await this.certified.requireHash(number, hash, deadline, prefetched);
    return true;
  }
}

/**
 * Returns whether each block is certified. Blocks in different tiles are checked concurrently,
 * because each tile takes a round trip. A check waits for the one before it in its tile, or for the
 * first, so that it can reuse tiles. A certified block vouches for the previous hash in its header.
 */
function checkConcurrently(
  blocks: readonly WalkedBlock[],
  isCertified: (block: WalkedBlock, at: number) => Promise<boolean>,
): Promise<boolean>[] {
  const checks: Promise<boolean>[] = [];
  const latestByTile = new Map<number, Promise<boolean>>();
  for (const [at, block] of blocks.entries()) {
    const tile = Math.floor(block.header.number / TILE_WIDTH);
    const check = () => isCertified(block, at);
    const last = blocks[at - 1];
    if (last && equalBytes(last.hash, block.hash)) checks.push(checks[at - 1]!);
    else if (last && equalBytes(last.header.previousHash, block.hash)) {
      checks.push(checks[at - 1]!.then((isVouchedFor) => isVouchedFor || check()));
    } else checks.push((latestByTile.get(tile) ?? checks[0])?.then(check) ?? check());
    latestByTile.set(tile, checks[at]!);
  }
  return checks;
}

const isLinked = (before: ChainState, { header }: Block): boolean =>
  equalBytes(before.hash, header.previousHash);

/** The hash determines everything but the configuration, which a stream's first block only claims. */
const isSameState = (one: ChainState, other: ChainState): boolean =>
  one === other ||
  (equalBytes(one.hash, other.hash) &&
    equalBytes(one.config.settledBy, other.config.settledBy) &&
    one.config.number === other.config.number &&
    sameConfig(one.config.config, other.config.config));

/**
 * The maximum number of block hashes that are kept until a checkpoint covers them. This is enough
 * for several minutes of blocks.
 */
const PENDING_HASHES_MAX = 10_000;

/**
 * Checks the blocks of one stream against the certified tree. Certified blocks are checked before
 * they are delivered, with one request per tile. Blocks that are not yet certified are delivered
 * immediately, and are checked within about a second after the next block arrives.
 */
class CertifiedStream {
  readonly #crypto: Crypto;
  readonly #blocks: CertifiedBlocks;
  #range: CertifiedRange | null = null;
  /** The latest certified height that the pending blocks were checked against. */
  #checkedHeight = 0;
  /** The hashes of consecutive blocks that were delivered before they were certified. */
  #pending: { readonly first: number; readonly hashes: Hash[] } = { first: 0, hashes: [] };

  constructor(crypto: Crypto, blocks: CertifiedBlocks) {
    this.#crypto = crypto;
    this.#blocks = blocks;
  }

  isInCurrentRange({ header, hash }: Block): boolean {
    return this.#range !== null && isInRange(this.#crypto, this.#range, header.number, hash);
  }

  /** Returns whether the block is certified. The caller must have verified the hash chain. */
  async check(block: Block): Promise<boolean> {
    const { number } = block.header;
    const height = await this.#blocks.height.heightFor(number);
    if (height === null) return false;
    if (number >= height) {
      await this.#checkPending(height);
      this.#addPending(block);
      return false;
    }
    if (!this.isInCurrentRange(block)) {
      // A stream that has left its first tile will probably need the next one too.
      if (this.#range !== null && number + TILE_WIDTH < height)
        void this.#blocks.prefetchRange(number + TILE_WIDTH);
      this.#range = await this.#blocks.requireStreamedHash(number, block.hash);
    }
    // This certified block is hash-linked to all earlier blocks, so the pending blocks need no
    // separate check.
    this.#pending = { first: number + 1, hashes: [] };
    return true;
  }

  #addPending({ header: { number }, hash }: Block): void {
    const { first, hashes } = this.#pending;
    const isNext = number === first + hashes.length && hashes.length < PENDING_HASHES_MAX;
    if (isNext) hashes.push(hash);
    else this.#pending = { first: number, hashes: [hash] };
  }

  /** Checks the newest pending block that the certified height now covers. */
  async #checkPending(height: number): Promise<void> {
    const { first, hashes } = this.#pending;
    const newest = height - 1;
    const known = hashes[newest - first];
    if (height === this.#checkedHeight || newest < first || known === undefined) return;
    await this.#blocks.height.waitBriefly(this.#blocks.requireStreamedHash(newest, known));
    this.#checkedHeight = height;
    this.#pending = { first: height, hashes: hashes.slice(height - first) };
  }
}
