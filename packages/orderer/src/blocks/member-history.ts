/**
 * Reads the configurations of another member's copy of a channel, and verifies those that the local
 * copy lacks. The member need not be trusted, and may have a different history.
 *
 * The walk starts at the member's latest config block, and follows the links that `walkConfigs`
 * describes back to a block that is known here.
 */
import {
  type Block,
  type BlockNumber,
  type ChainState,
  type ConfigAt,
  type Crypto,
  decodeBlock,
  decodeBlockHead,
  equalBytes,
  type Hash,
  LedgerError,
  resumeChain,
  startChain,
  type WalkedBlock,
  walkConfigs,
} from '@cairn/ledger';
import { orNull } from '../errors.ts';
import type { FetchCallback } from '../fetch-result.ts';

/** Bounds the bytes that this orderer processes if another orderer serves forged blocks. */
const WALK_BYTES_MAX = 32 * 1024 * 1024;

export interface HistorySource {
  readonly crypto: Crypto;
  readonly channelId: Hash;
  /** Requests a block from the member. */
  fetch(block: number | 'config', done: FetchCallback): void;
  /** Returns the configuration of a config block if the local copy has committed that block. */
  localConfigOf(block: Block): ConfigAt | 'unreadable' | undefined;
}

export interface VerifiedConfig {
  readonly block: Block;
  readonly config: ConfigAt;
}

export interface MemberHistory {
  /** The latest configuration that both copies have. */
  readonly common: ConfigAt;
  /** The member's later configurations, oldest first. */
  readonly later: readonly VerifiedConfig[];
}

/** `unavailable` means that a block could not be read, which proves nothing about the member. */
export type HistoryResult = MemberHistory | 'invalid' | 'unavailable';

/** Requests one block. Decodes a config block in full, but only the head of a data block. */
export function fetchWalkedBlock(
  { crypto, fetch }: Pick<HistorySource, 'crypto' | 'fetch'>,
  number: number | 'config',
  done: (block: WalkedBlock | null) => void,
): void {
  fetch(number, ({ bytes }) => {
    const head = bytes && orNull(decodeBlockHead(crypto, bytes));
    if (bytes === null || head === null) return done(null);
    const { header, hash } = head;
    if (number === 'config' ? header.kind !== 'config' : header.number !== number) done(null);
    else done(header.kind === 'data' ? { header, hash } : orNull(decodeBlock(crypto, bytes)));
  });
}

/** Reads the history that ends with `latest`, which is the member's latest config block. */
export function readHistory(
  source: HistorySource,
  latest: WalkedBlock,
  done: (result: HistoryResult) => void,
): void {
  const path = new Map<number, WalkedBlock>();
  let pathBytes = 0;
  const visit = (block: WalkedBlock | null): void => {
    if (block === null) return done('unavailable');
    const { kind, number, configNumber } = block.header;
    const common = commonStateAt(source, block);
    if (common === 'unreadable') return done('unavailable');
    if (common !== null) return done(verifyPath(source.crypto, common, latest.header.number, path));
    const link = kind === 'config' ? number - 1 : configNumber;
    pathBytes += 'body' in block ? block.bytes.length : 0;
    const isLinked = link >= 0 && link < number;
    const isRepeatedData = kind === 'data' && path.get(number + 1)?.header.kind !== 'config';
    if (!isLinked || isRepeatedData || pathBytes > WALK_BYTES_MAX) return done('invalid');
    path.set(number, block);
    fetchWalkedBlock(source, link, visit);
  };
  visit(latest);
}

/** Returns the chain state after a config block that needs no verification, or null. */
function commonStateAt(
  source: HistorySource,
  block: WalkedBlock,
): ChainState | 'unreadable' | null {
  if (!('body' in block)) return null;
  const { crypto, channelId } = source;
  const config = source.localConfigOf(block);
  if (config === 'unreadable') return config;
  if (config !== undefined) return resumeChain(channelId, block, config);
  // Block 0 is known even if the local data is unreadable, because its hash is the channel id.
  if (block.header.number !== 0 || !equalBytes(block.hash, channelId)) return null;
  const state = startChain(crypto, block);
  return state instanceof LedgerError ? null : state;
}

function verifyPath(
  crypto: Crypto,
  common: ChainState,
  latest: BlockNumber,
  path: ReadonlyMap<number, WalkedBlock>,
): HistoryResult {
  const known = (number: BlockNumber) => (number === common.number ? common : undefined);
  const walk = walkConfigs({ crypto, known, begin: () => common }, latest);
  let step = walk.next();
  while (!step.done) step = walk.next(path.get(step.value)!);
  if (!step.value.ok) return 'invalid';
  const later = step.value.states
    .slice(1)
    .map(({ number, config }) => ({ block: path.get(number) as Block, config }));
  return { common: common.config, later };
}
