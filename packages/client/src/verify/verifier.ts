/**
 * Verifies blocks from the channel id alone, without trusting the orderer or broker that delivered
 * them.
 *
 * The channel id is the hash of the genesis block, which holds the first configuration. From there,
 * `walkConfigs` finds the configuration in force for any block.
 *
 * `cairn recover` can discard blocks that were already verified. If a block does not follow from
 * the cached configurations, the verifier walks back to the genesis block again. A recovery on that
 * path, with the approvals that the channel requires, replaces the cached configurations from its
 * number on. Nothing else can replace them.
 *
 * Invariant: an invalid block is never returned. It causes a `VERIFICATION_FAILED` error.
 */
import {
  advanceChain,
  authorsOf,
  type Block,
  type BlockHead,
  type BlockNumber,
  brokenWriteRule,
  type ChainState,
  type Crypto,
  decodeBlock,
  equalBytes,
  expectationsOf,
  type Hash,
  isRecovery,
  LedgerError,
  leafHash,
  parseBlockNumber,
  rootOf,
  shareClass,
  startChain,
  stepOver,
  type Transaction,
  toHex,
  verifyBlockRules,
  verifyInclusion,
  verifyProposer,
  type WalkedBlock,
  walkConfigs,
} from '@cairn/ledger';
import { CairnError, cairnError } from '@cairn/transport/errors';
import type { ChannelPin } from '../pin.ts';
import { requireBytes } from '../require-bytes.ts';

/** One transaction of a block, with the evidence that the block contains it. */
export interface BlockExcerpt {
  readonly head: BlockHead;
  readonly index: number;
  readonly transaction: Transaction;
  /** The canonical encoding of `transaction`. */
  readonly bytes: Uint8Array;
  readonly path: readonly Uint8Array[];
}

/** The options of a `BlockVerifier`. */
export interface VerifierOptions {
  readonly channel: string;
  readonly crypto: Crypto;
  readonly pin: ChannelPin;
  /** The genesis block, if the application has it. */
  readonly genesis: Uint8Array | null;
  /** Fetches the canonical bytes of a block, which are untrusted. */
  readonly fetch: (number: BlockNumber) => Promise<Uint8Array>;
}

/**
 * Fetches block `number`, followed by any number of the blocks that `walkConfigs` will need next,
 * down to block `from`. The blocks are untrusted, but each hash must be computed from its header.
 */
export type FetchHistory = (number: number, from: number) => Promise<WalkedBlock[]>;

const CACHED_HEADS_MAX = 1_000;

/**
 * Changes whenever the verifier comes across a `cairn recover` that it did not know. This is not a
 * method, because the class is public.
 */
export let generationOf: (verifier: BlockVerifier) => number;

/**
 * Verifies blocks from an untrusted source against the channel id, and throws `VERIFICATION_FAILED`
 * for an invalid block. `ChannelClient` already does this for the blocks that it reads.
 */
export class BlockVerifier {
  readonly #options: VerifierOptions;
  readonly #fetchHistory: FetchHistory | undefined;
  /** The chain state after each verified config block, by block number. */
  readonly #states = new Map<number, ChainState>();
  readonly #walks = new Map<number, Promise<ChainState>>();
  /** The hashes of the known recovery blocks, by block number. */
  readonly #recoveries = new Map<number, Hash>();
  /** Counts the times that a recovery has replaced cached states. */
  #generation = 0;
  /** Recent heads of excerpts, by hash and signature, and the state under which each was verified. */
  readonly #signedHeads = new Map<string, ChainState>();

  /**
   * Creates a verifier for one channel. `fetchHistory` saves round trips by fetching several config
   * blocks at once.
   */
  constructor(options: VerifierOptions, fetchHistory?: FetchHistory) {
    this.#options = options;
    this.#fetchHistory = fetchHistory;
  }

  static {
    generationOf = (verifier) => verifier.#generation;
  }

  /**
   * Decodes a block and checks its number and channel id, but not its transactions or signatures.
   */
  read(bytes: Uint8Array, number: number | null): Block {
    requireBytes('A block', bytes);
    const { crypto, pin } = this.#options;
    const block = decodeBlock(crypto, bytes);
    if (block instanceof LedgerError) throw this.#failed(number, block.message);
    const { header } = block;
    if (number !== null && header.number !== number) {
      throw this.#failed(number, `the block has the number ${header.number}`);
    }
    const channelId = toHex(header.number === 0 ? block.hash : header.channelId);
    if (!pin.accepts(channelId)) throw pin.mismatch(channelId);
    return block;
  }

  /** Checks that the transactions match the header. Does not check signatures. */
  checkRoot(block: Block): void {
    const { number, transactionsRoot } = block.header;
    if (equalBytes(transactionsRoot, rootOf(this.#options.crypto, block))) return;
    throw this.#failed(number, 'the transactions do not hash to transactionsRoot', 'ROOT');
  }

  /**
   * Returns the number of the latest known recovery that may have discarded this block, or null.
   */
  recoveryUpTo(number: number): number | null {
    const found = [...this.#recoveries.keys()].filter((each) => each <= number);
    return found.length === 0 ? null : Math.max(...found);
  }

  /**
   * Verifies a block on its own, and returns the chain state after it. With `isCertified`, a data
   * block is verified as in `advanceCertified`.
   */
  verify(block: Block, isCertified = false): Promise<ChainState> {
    return this.#retryAfterRecovery(block, () => this.#verify(block, isCertified));
  }

  /** Checks that the Merkle path leads from the transaction to the header. */
  checkInclusion({ head: { header }, index, transaction, bytes, path }: BlockExcerpt): void {
    const { crypto } = this.#options;
    const tree = { treeSize: header.transactionCount, root: header.transactionsRoot };
    const claim = { ...tree, leaf: leafHash(crypto, bytes), index, proof: path };
    if (header.kind === 'data' && verifyInclusion(crypto, claim)) return;
    throw this.#failed(header.number, `it does not contain ${transaction.id} at ${index}`, 'ROOT');
  }

  /** Checks a transaction's write rules and, unless `isHashVerified`, the proposer's signature. */
  verifyExcerpt(
    { head, transaction, bytes }: BlockExcerpt,
    isHashVerified: boolean,
  ): Promise<void> {
    return this.#retryAfterRecovery(head, async () => {
      const state = await this.#governingStateOf(head);
      if (!isHashVerified) this.#checkSignatureOnce(state, head);
      const isSigned = () => authorsOf(this.#options.crypto).isSigned(transaction, state.channelId);
      const broken = brokenWriteRule(state.config.config, bytes, 0, bytes.length, isSigned);
      if (broken !== null) throw this.#failed(head.header.number, broken.message, broken.fault);
    });
  }

  /**
   * Keys that change together have their newest versions in the same few blocks, so the result of
   * each signature check is cached.
   */
  #checkSignatureOnce(state: ChainState, head: BlockHead): void {
    const name = toHex(head.hash) + toHex(head.signature);
    if (this.#signedHeads.get(name) === state) return;
    this.checkSignature(state, head);
    if (this.#signedHeads.size >= CACHED_HEADS_MAX) this.#signedHeads.clear();
    this.#signedHeads.set(name, state);
  }

  async #retryAfterRecovery<T>(block: Block | BlockHead, verify: () => Promise<T>): Promise<T> {
    const generation = this.#generation;
    try {
      return await verify();
    } catch (error) {
      const isUnverified = error instanceof CairnError && error.code === 'VERIFICATION_FAILED';
      if (isUnverified) await this.#findRecoveries(block);
      // A concurrent call may have found the recovery first.
      if (!isUnverified || generation === this.#generation) throw error;
      return await verify();
    }
  }

  /** Returns the chain state after the config block that governs a data block. */
  #governingStateOf({ header: { number, configNumber } }: BlockHead): Promise<ChainState> {
    if (configNumber < number) return this.#configuration(configNumber);
    throw this.#failed(number, `its configuration, ${configNumber}, is not before it`);
  }

  async #verify(block: Block, isCertified: boolean): Promise<ChainState> {
    const { header } = block;
    if (header.number === 0) return this.#begin(block);
    if (header.kind === 'config') return this.#configuration(header.number, block);
    const inForce = await this.#governingStateOf(block);
    // The previous block is not available, so take its hash from this block's header.
    const { number, previousHash: hash } = header;
    const before = { ...inForce, number: parseBlockNumber(number - 1), hash };
    return isCertified ? this.advanceCertified(before, block) : this.advance(before, block);
  }

  /** Verifies the block that follows `state`, hash chain included. */
  advance(state: ChainState, block: Block): ChainState {
    const result = advanceChain(this.#options.crypto, state, block);
    if (!result.ok) throw this.#failed(result.number, result.message, result.reason);
    const next = result.state;
    if (block.header.kind !== 'config') return next;
    if (isRecovery(block)) this.#cache([next], new Map([[next.number, next.hash]]));
    // After a recovery, `state` may belong to the discarded history, as in a stream that lags.
    else if (this.recoveryUpTo(next.number) === null) this.#cache([next], new Map());
    return next;
  }

  /**
   * Like `advance`, for a data block whose hash is certified: checks every rule except the
   * proposer's signature. Call `checkSignature` before using the signature bytes.
   */
  advanceCertified(state: ChainState, block: Block): ChainState {
    const expectations = expectationsOf(this.#options.crypto, state);
    const { proposer, kind } = block.header;
    const mayPropose = kind === 'data' && expectations.verifierOf(proposer, kind) !== undefined;
    const isValid = mayPropose && verifyBlockRules(block, expectations).ok;
    return isValid ? stepOver(state, block) : this.advance(state, block);
  }

  /** Checks the proposer's signature on the block that follows `state`. */
  checkSignature(state: ChainState, block: BlockHead): void {
    const result = verifyProposer(block, expectationsOf(this.#options.crypto, state).verifierOf);
    if (!result.ok) throw this.#failed(block.header.number, result.message, result.reason);
  }

  #begin(block: Block): ChainState {
    const { channel, crypto, pin } = this.#options;
    const state = startChain(crypto, block);
    if (state instanceof LedgerError) throw this.#failed(0, state.message);
    if (toHex(state.channelId) !== pin.channelId) throw pin.mismatch(toHex(state.channelId));
    const { channel: name } = state.config.config;
    if (name === channel) return state;
    throw this.#failed(0, `it is the genesis block of a channel named ${name}`);
  }

  /** Returns the chain state after a config block. `known` is that block, if the caller has it. */
  async #configuration(number: BlockNumber, known?: Block): Promise<ChainState> {
    const state = this.#states.get(number) ?? (await this.#walkTo(number, known));
    if (known === undefined || equalBytes(known.hash, state.hash)) return state;
    const hashes = `${toHex(known.hash)} and ${toHex(state.hash)}`;
    throw this.#failed(number, `two different config blocks have this number: ${hashes}`);
  }

  /** Shares one walk among concurrent callers, which usually need the same configuration. */
  #walkTo(number: BlockNumber, known?: Block): Promise<ChainState> {
    const running = this.#walks.get(number);
    if (running !== undefined) return running;
    const walk = this.#walk(number, known).finally(() => this.#walks.delete(number));
    this.#walks.set(number, walk);
    return walk;
  }

  async #walk(number: BlockNumber, known?: Block): Promise<ChainState> {
    const { states, recoveries } = await this.#walkFrom(number, known, this.#states);
    this.#cache(states, recoveries);
    return states.at(-1)!;
  }

  /** Returns the number of the earliest recovery that is not known yet, or null. */
  #firstUnknownRecovery(recoveries: ReadonlyMap<number, Hash>): number | null {
    const numbers = [...recoveries].flatMap(([number, hash]) => {
      const known = this.#recoveries.get(number);
      return known !== undefined && equalBytes(known, hash) ? [] : [number];
    });
    return numbers.length === 0 ? null : Math.min(...numbers);
  }

  /** Drops the chain states that a new recovery has invalidated, however it was found. */
  #cache(states: readonly ChainState[], recoveries: ReadonlyMap<number, Hash>): void {
    const since = this.#firstUnknownRecovery(recoveries);
    if (since !== null) {
      this.#generation++;
      for (const known of [this.#states, this.#recoveries]) {
        for (const each of [...known.keys()]) if (each >= since) known.delete(each);
      }
    }
    for (const state of states) this.#states.set(state.number, state);
    for (const [number, hash] of recoveries) this.#recoveries.set(number, hash);
  }

  /** Walks back until it reaches the genesis block or one of the trusted chain states in `from`. */
  async #walkFrom(
    number: BlockNumber,
    given: Block | undefined,
    from: ReadonlyMap<number, ChainState>,
  ) {
    const { crypto } = this.#options;
    const begin = (genesis: Block) => this.#begin(genesis);
    const recoveries = new Map<number, Hash>();
    const note = (block: WalkedBlock): WalkedBlock => {
      const { header, hash } = block;
      const isConfig = header.kind === 'config' && 'body' in block;
      if (isConfig && isRecovery(block)) recoveries.set(header.number, hash);
      return block;
    };
    const walker = { crypto, begin, known: (each: number) => from.get(each) };
    const walk = walkConfigs(walker, number, given && note(given));
    const fetch = this.#createWalkSource([...from.keys()].filter((each) => each < number));
    let step = walk.next();
    while (step.done !== true) step = walk.next(note(await fetch(step.value)));
    const found = step.value;
    if (!found.ok) throw this.#failed(found.number, found.message, found.reason);
    return { states: found.states, recoveries };
  }

  /** Looks for a `cairn recover` that is not known yet. Nothing else may replace cached states. */
  async #findRecoveries(block: Block | BlockHead): Promise<void> {
    const { number, kind, configNumber } = block.header;
    if (this.#states.size === 0) return;
    const given = kind === 'config' && 'body' in block ? block : undefined;
    const start = given ? number : configNumber;
    const way = await this.#walkFrom(start, given, new Map()).catch(() => null);
    if (way === null || this.#firstUnknownRecovery(way.recoveries) === null) return;
    this.#cache(way.states, way.recoveries);
  }

  /** Returns a function that supplies the blocks of one walk, which can end at a `known` block. */
  #createWalkSource(known: readonly number[]): (number: BlockNumber) => Promise<WalkedBlock> {
    const hasGenesis = this.#options.genesis !== null;
    const from = known.reduce((next, each) => Math.max(next, each + 1), hasGenesis ? 1 : 0);
    let upcoming: WalkedBlock[] = [];
    return async (number) => {
      if (this.#fetchHistory === undefined || number < from) return this.#fetch(number);
      if (upcoming[0]?.header.number !== number) upcoming = await this.#fetchHistory(number, from);
      return upcoming.shift()!;
    };
  }

  async #fetch(number: BlockNumber): Promise<Block> {
    const { genesis, fetch } = this.#options;
    const bytes = number === 0 && genesis !== null ? genesis : await fetch(number);
    return this.read(bytes, number);
  }

  #failed(number: number | null, why: string, reason?: string): CairnError {
    const { channel } = this.#options;
    const which = number === null ? 'A block' : `Block ${number}`;
    const message =
      `${which} of ${channel} does not verify${reason ? ` (${reason})` : ''}: ${why}. ` +
      'Do not use it; compare the members with `cairn verify`.';
    return cairnError('VERIFICATION_FAILED', { channel, message });
  }
}

shareClass(BlockVerifier, 'BlockVerifier');
