/**
 * Verifies blocks from the channel id alone, without trust in the orderer or broker that delivered
 * them.
 *
 * The channel id is the hash of block 0, which holds the first configuration. `walkConfigs` leads from there to the
 * configuration in force for any block.
 *
 * `cairn recover` lets a channel go on with fewer blocks. What was verified before may then be lost: if a block does not
 * follow from it, the way to block 0 is walked anew, and a recovery on this way, with the approvals that the channel asks
 * for, replaces what is known from its number on. Nothing else does.
 *
 * Invariant: a block that fails is never returned, but ends in a `CairnError` with the code `VERIFICATION_FAILED`.
 */
import {
  advanceChain,
  type Block,
  type BlockNumber,
  type ChainState,
  type ChainVerdict,
  type Crypto,
  decodeBlock,
  equalBytes,
  expectationsOf,
  type Hash,
  LedgerError,
  parseBlockNumber,
  rootOf,
  startChain,
  stepOver,
  toHex,
  verifyBlockRules,
  verifyProposer,
  walkConfigs,
} from '@cairn/ledger';
import { CairnError, cairnError } from '@cairn/transport/errors';
import type { ChannelPin } from '../pin.ts';
import { isRecovery } from './tree-source.ts';

export interface VerifierOptions {
  readonly channel: string;
  readonly crypto: Crypto;
  readonly pin: ChannelPin;
  /** Block 0, if the application has it. */
  readonly genesis: Uint8Array | null;
  /** Fetches the canonical bytes of a block, which are untrusted. */
  readonly fetch: (number: BlockNumber) => Promise<Uint8Array>;
}

export class BlockVerifier {
  readonly #options: VerifierOptions;
  /** The chain after each verified config block, by the number of the block. */
  readonly #states = new Map<number, ChainState>();
  readonly #walks = new Map<number, Promise<ChainState>>();
  /** The blocks with which the channel went on after the loss of a majority: their numbers and hashes. */
  readonly #recoveries = new Map<number, Hash>();

  constructor(options: VerifierOptions) {
    this.#options = options;
  }

  /** Of this number and of the pinned channel. Does not check transactions or signatures. */
  read(bytes: Uint8Array, number: number | null): Block {
    const { crypto, pin } = this.#options;
    const block = decodeBlock(crypto, bytes);
    if (block instanceof LedgerError) throw this.#failed(number, block.message);
    const { header } = block;
    if (number !== null && header.number !== number) {
      throw this.#failed(number, `the block says it is number ${header.number}`);
    }
    const channelId = toHex(header.number === 0 ? block.hash : header.channelId);
    if (!pin.accepts(channelId)) throw pin.mismatch(channelId);
    return block;
  }

  /** Checks that the transactions match the header, but no signature. */
  checkRoot(block: Block): void {
    const { number, transactionsRoot } = block.header;
    if (equalBytes(transactionsRoot, rootOf(this.#options.crypto, block))) return;
    throw this.#failed(number, 'the transactions do not hash to transactionsRoot', 'ROOT');
  }

  /** The number of the newest recovery that may have lost this block; null if none is known. */
  recoveryUpTo(number: number): number | null {
    const found = [...this.#recoveries.keys()].filter((each) => each <= number);
    return found.length === 0 ? null : Math.max(...found);
  }

  /** Verifies a block on its own, and returns the chain state after it. */
  async verify(block: Block): Promise<ChainState> {
    try {
      return await this.#verify(block);
    } catch (error) {
      const isUnverified = error instanceof CairnError && error.code === 'VERIFICATION_FAILED';
      if (!isUnverified || !(await this.#forgetLost(block))) throw error;
      return await this.#verify(block);
    }
  }

  async #verify(block: Block): Promise<ChainState> {
    const { header } = block;
    if (header.number === 0) return this.#begin(block);
    if (header.kind === 'config') return this.#configuration(header.number, block);
    if (header.configNumber >= header.number) {
      throw this.#failed(
        header.number,
        `its configuration, ${header.configNumber}, is not before it`,
      );
    }
    const inForce = await this.#configuration(header.configNumber);
    // The block before is not known, so it is taken as this one names it.
    const { number, previousHash: hash } = header;
    const before = { ...inForce, number: parseBlockNumber(number - 1), hash };
    return this.#believed(advanceChain(this.#options.crypto, before, block));
  }

  /** Verifies the block that follows `state`, hash chain included. */
  advance(state: ChainState, block: Block): ChainState {
    const next = this.#believed(advanceChain(this.#options.crypto, state, block));
    if (block.header.kind === 'config') {
      const recoveries = isRecovery(block) ? [[next.number, next.hash] as const] : [];
      this.#keep([next], new Map(recoveries));
    }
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
  checkSignature(state: ChainState, block: Block): void {
    const verdict = verifyProposer(block, expectationsOf(this.#options.crypto, state).verifierOf);
    if (!verdict.ok) throw this.#failed(block.header.number, verdict.message, verdict.reason);
  }

  #begin(block: Block): ChainState {
    const { channel, crypto, pin } = this.#options;
    const state = startChain(crypto, block);
    if (state instanceof LedgerError) throw this.#failed(0, state.message);
    if (toHex(state.channelId) !== pin.channelId) throw pin.mismatch(toHex(state.channelId));
    if (state.config.config.channel !== channel) {
      throw this.#failed(0, `it is the block 0 of a channel named ${state.config.config.channel}`);
    }
    return state;
  }

  /** `known` is the config block of this number, if the caller has it. */
  async #configuration(number: BlockNumber, known?: Block): Promise<ChainState> {
    const state = this.#states.get(number) ?? (await this.#walkTo(number, known));
    if (known === undefined || equalBytes(known.hash, state.hash)) return state;
    throw this.#failed(number, `there are two: ${toHex(known.hash)} and ${toHex(state.hash)}`);
  }

  /** Blocks that are verified at the same time mostly have one configuration. */
  #walkTo(number: BlockNumber, known?: Block): Promise<ChainState> {
    const running = this.#walks.get(number);
    if (running !== undefined) return running;
    const walk = this.#walk(number, known).finally(() => this.#walks.delete(number));
    this.#walks.set(number, walk);
    return walk;
  }

  async #walk(number: BlockNumber, known?: Block): Promise<ChainState> {
    const { states, recoveries } = await this.#way(number, known, this.#states);
    this.#keep(states, recoveries);
    return states.at(-1)!;
  }

  #keep(states: readonly ChainState[], recoveries: ReadonlyMap<number, Hash>): void {
    for (const state of states) this.#states.set(state.number, state);
    for (const [number, hash] of recoveries) this.#recoveries.set(number, hash);
  }

  /** `from`: the chain after config blocks that are believed. */
  async #way(number: BlockNumber, given: Block | undefined, from: ReadonlyMap<number, ChainState>) {
    const { crypto } = this.#options;
    const begin = (genesis: Block) => this.#begin(genesis);
    const recoveries = new Map<number, Hash>();
    const note = (block: Block): Block => {
      const { header, hash } = block;
      if (header.kind === 'config' && isRecovery(block)) recoveries.set(header.number, hash);
      return block;
    };
    const walk = walkConfigs(
      { crypto, begin, known: (each) => from.get(each) },
      number,
      given && note(given),
    );
    let step = walk.next();
    while (step.done !== true) step = walk.next(note(await this.#fetch(step.value)));
    const found = step.value;
    if (!found.ok) throw this.#failed(found.number, found.message, found.reason);
    return { states: found.states, recoveries };
  }

  /** Whether a recovery that is not known yet has replaced what was verified before. */
  async #forgetLost(block: Block): Promise<boolean> {
    const { number, kind, configNumber } = block.header;
    if (this.#states.size === 0) return false;
    const given = kind === 'config' ? block : undefined;
    const way = await this.#way(given ? number : configNumber, given, new Map()).catch(() => null);
    if (way === null) return false;
    const isNew = ([each, hash]: readonly [number, Hash]): boolean => {
      const known = this.#recoveries.get(each);
      return known === undefined || !equalBytes(known, hash);
    };
    const first = [...way.recoveries].filter(isNew).map(([each]) => each);
    if (first.length === 0) return false;
    const since = Math.min(...first);
    for (const known of [this.#states, this.#recoveries]) {
      for (const each of [...known.keys()]) if (each >= since) known.delete(each);
    }
    this.#keep(way.states, way.recoveries);
    return true;
  }

  async #fetch(number: BlockNumber): Promise<Block> {
    const { genesis, fetch } = this.#options;
    const bytes = number === 0 && genesis !== null ? genesis : await fetch(number);
    return this.read(bytes, number);
  }

  #believed(verdict: ChainVerdict): ChainState {
    if (verdict.ok) return verdict.state;
    throw this.#failed(verdict.number, verdict.message, verdict.reason);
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
