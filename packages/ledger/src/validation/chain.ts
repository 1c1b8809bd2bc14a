/**
 * Verifies a channel's blocks in sequence. Config blocks update the configuration, and each block
 * is verified with the keys of the latest configuration that precedes it.
 */
import { verifierOf } from '../blocks/authors.ts';
import { type Block, type BlockHead, decodeBlock } from '../blocks/block.ts';
import { withOutgoingNodes } from '../compat/first-changes.ts';
import { type ChannelConfig, sameSettings } from '../config/config.ts';
import { checkGenesis, configOf, GENESIS_NUMBER, parseConfigBlock } from '../config/genesis.ts';
import { type ConfigAt, proposersOf } from '../config/membership.ts';
import type { Crypto } from '../crypto.ts';
import { equalBytes } from '../encoding/bytes.ts';
import { LedgerError, orThrow } from '../errors.ts';
import { type BlockNumber, type Hash, parseBlockNumber } from '../names.ts';
import {
  type BlockExpectations,
  type BlockFault,
  type ChainState,
  findOrderFault,
  type VerifierOf,
  verifyBlock,
} from './verify.ts';
import type { IsAuthentic } from './write-rules.ts';

export type ChainFault = BlockFault | 'GENESIS' | 'MALFORMED';

export type ChainValidity = { readonly ok: true; readonly state: ChainState } | Failure;

interface Failure {
  readonly ok: false;
  /** The position of the first invalid block in the chain. */
  readonly number: BlockNumber;
  readonly reason: ChainFault;
  readonly message: string;
}

export function startChain(crypto: Crypto, genesis: Block): ChainState | LedgerError {
  const config = checkGenesis(crypto, genesis);
  if (config instanceof LedgerError) return config;
  return resumeChain(genesis.hash, genesis, configAfter(null, genesis, config));
}

/** Resumes after a block that the caller trusts. `config` applies to the *next* block. */
export function resumeChain(
  channelId: Hash,
  { header: { number, timestampMs, term }, hash }: Block,
  config: ConfigAt,
): ChainState {
  return { channelId, number, hash, timestampMs, term, config };
}

export function expectationsOf(
  crypto: Crypto,
  state: ChainState,
  entryTerm?: number,
  isAuthentic?: IsAuthentic,
): BlockExpectations {
  const { config } = state.config;
  const proposerOf: VerifierOf = (proposer, kind) => {
    // A non-voting node is allowed to propose only a recovery block. `verifyBlockRules` checks
    // that.
    const nodes = kind === 'config' ? config.nodes : proposersOf(config);
    const node = nodes.find(({ id }) => id === proposer);
    return node && verifierOf(crypto, node.key);
  };
  return { crypto, state, verifierOf: proposerOf, entryTerm, isAuthentic };
}

export function advanceChain(crypto: Crypto, state: ChainState, block: Block): ChainValidity {
  const result = verifyBlock(block, expectationsOf(crypto, state));
  if (result.ok) return { ok: true, state: stepOver(state, block) };
  return failure(parseBlockNumber(state.number + 1), result.reason, result.message);
}

/** Returns the chain state after a block that has already been verified. */
export function stepOver(state: ChainState, block: Block): ChainState {
  if (block.header.kind === 'data') return resumeChain(state.channelId, block, state.config);
  const config = configAfter(state.config, block, orThrow(configOf(block)));
  return resumeChain(state.channelId, block, config);
}

/** Returns the active configuration after a verified or trusted config block. */
export function configAfter(before: ConfigAt | null, block: Block, held: ChannelConfig): ConfigAt {
  const { number } = block.header;
  const isSettled = before !== null && sameSettings(before.config, held);
  const settledBy = isSettled ? before.settledBy : block.hash;
  const isFirstVersion =
    (before?.isFirstVersion ?? true) && orThrow(parseConfigBlock(block)).isFirstVersion;
  if (!isFirstVersion) return { number, config: held, settledBy };
  const config = before === null ? held : withOutgoingNodes(before.config, held);
  return { number, config, settledBy, isFirstVersion };
}

/** Decodes and verifies the next block. Pass a null `state` for the genesis block. */
export function verifyNext(
  crypto: Crypto,
  state: ChainState | null,
  bytes: Uint8Array,
): ChainValidity {
  const number = state === null ? GENESIS_NUMBER : parseBlockNumber(state.number + 1);
  const block = decodeBlock(crypto, bytes);
  if (block instanceof LedgerError) return failure(number, 'MALFORMED', block.message);
  if (state !== null) return advanceChain(crypto, state, block);
  const first = startChain(crypto, block);
  if (first instanceof LedgerError) return failure(number, 'GENESIS', first.message);
  return { ok: true, state: first };
}

/**
 * Verifies the sequence of configurations for readers that do not have every block.
 *
 * A config block contains the hash of its predecessor, and the predecessor identifies the previous
 * configuration. The predecessor is either a config block itself or a data block whose
 * `configNumber` points to an earlier config block.
 *
 * The walk follows these links backward to a known configuration or to the genesis block. It then
 * verifies forward with all the rules that followers apply, including administrator approvals. Only
 * the header of a data block is needed, because the signed config block that follows it contains
 * the hash of that header.
 */

/** A complete config block, or the header of a data block. */
export type WalkedBlock = Block | Pick<BlockHead, 'header' | 'hash'>;

export interface ConfigWalkOptions {
  readonly crypto: Crypto;
  /** Returns the chain state after the genesis block. Throws if it belongs to another channel. */
  readonly begin: (genesis: Block) => ChainState;
  /** Returns the chain state after a previously verified config block, or undefined. */
  readonly known: (number: BlockNumber) => ChainState | undefined;
}

/** The result of a walk: the chain state after each config block visited, oldest first. */
type WalkResult = { readonly ok: true; readonly states: readonly ChainState[] } | Failure;

/**
 * A verification in progress, which yields the number of each block that it needs. It verifies the
 * blocks itself, so the caller does not have to.
 */
export type ConfigWalk = Generator<BlockNumber, WalkResult, WalkedBlock>;

/**
 * Verifies config block `number`. If the caller passes block `number` as `given`, that block can
 * also be a data block, and the configuration in effect at that block is verified.
 */
export function* walkConfigs(
  { crypto, begin, known }: ConfigWalkOptions,
  number: BlockNumber,
  given?: WalkedBlock,
): ConfigWalk {
  /** The blocks visited, newest first. */
  const path: WalkedBlock[] = [];
  let at = number;
  let state = known(at);
  let isConfig = given === undefined;
  while (state === undefined) {
    const block = path.length === 0 && given ? given : yield at;
    const { kind, configNumber } = block.header;
    if (kind === 'config' ? !('body' in block) : isConfig) {
      return failure(at, 'CONFIG_NUMBER', 'it is not a config block');
    }
    if (kind === 'data' && configNumber >= at) {
      const message = `its configuration, ${configNumber}, does not precede it`;
      return failure(at, 'CONFIG_NUMBER', message);
    }
    if (at === GENESIS_NUMBER) state = begin(block as Block);
    else {
      path.push(block);
      isConfig = kind === 'data';
      at = isConfig ? configNumber : parseBlockNumber(at - 1);
      state = known(at);
    }
  }
  const states = [state];
  for (const block of path.toReversed()) {
    const isConfigBlock = block.header.kind === 'config' && 'body' in block;
    const next: ChainValidity = isConfigBlock
      ? advanceChain(crypto, state, block)
      : stepOverHeader(state, block);
    if (!next.ok) return next;
    state = next.state;
    if (isConfigBlock) states.push(state);
  }
  return { ok: true, states };
}

/**
 * Advances the state from a config block to a later data block, using only the header. The next
 * config block must contain this block's hash.
 */
function stepOverHeader(state: ChainState, { header, hash }: WalkedBlock): ChainValidity {
  const { number, channelId, timestampMs, term } = header;
  if (!equalBytes(channelId, state.channelId)) {
    return failure(number, 'CHANNEL_ID', 'the block belongs to another channel');
  }
  const broken = findOrderFault(header, state);
  if (broken !== null) return failure(number, broken.reason, broken.message);
  return { ok: true, state: { ...state, number, hash, timestampMs, term } };
}

function failure(number: BlockNumber, reason: ChainFault, message: string): Failure {
  return { ok: false, number, reason, message };
}
