/**
 * Reads the configurations of another member's copy of a channel, and verifies those that the local
 * copy lacks. The member need not be trusted, and may have a different history.
 *
 * The walk starts at the member's latest config block, and follows the links that `walkConfigs`
 * describes back to a block that is known here. Verification runs forward, so a walk that does not fit in
 * memory is divided into segments, and all but the oldest are fetched a second time.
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

/** Bounds the memory for unverified blocks, which another orderer may have forged. */
const SEGMENT_BYTES_MAX = 32 * 1024 * 1024;
/** Bounds the length of a forged walk. */
const SEGMENTS_MAX = 32;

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
  segmentBytesMax = SEGMENT_BYTES_MAX,
): void {
  let segment = newSegment(latest.header.number);
  /** The last blocks of the segments that were dropped unverified, newest first. */
  const postponed: BlockNumber[] = [];
  let segmentCount = 1;
  let verified: (MemberHistory & { readonly state: ChainState }) | null = null;

  const verifySegment = (start: ChainState): void => {
    const states = verifyPath(source.crypto, start, segment);
    if (states === null) return done('invalid');
    const added = states.slice(1).map(({ number, config }) => ({
      block: segment.path.get(number) as Block,
      config,
    }));
    const { common, later } = verified ?? { common: start.config, later: [] };
    const history = { common, later: [...later, ...added] };
    const end = postponed.pop();
    if (end === undefined) return done(history);
    verified = { ...history, state: states.at(-1)! };
    segment = newSegment(end);
    fetchWalkedBlock(source, end, visit);
  };

  const visit = (block: WalkedBlock | null): void => {
    if (block === null) return done('unavailable');
    const { kind, number, configNumber } = block.header;
    const common = verified === null ? commonStateAt(source, block) : null;
    if (common === 'unreadable') return done('unavailable');
    if (common !== null) return verifySegment(common);
    const link = kind === 'config' ? number - 1 : configNumber;
    const isLinked = link >= (verified?.state.number ?? 0) && link < number;
    const isRepeatedData =
      kind === 'data' && segment.path.get(number + 1)?.header.kind !== 'config';
    if (!isLinked || isRepeatedData) return done('invalid');
    if ('body' in block) {
      if (segment.bytes >= segmentBytesMax) {
        if (++segmentCount > SEGMENTS_MAX) return done('invalid');
        postponed.push(segment.end);
        segment = newSegment(number);
      }
      segment.bytes += block.bytes.length;
    }
    segment.path.set(number, block);
    if (link === verified?.state.number) verifySegment(verified.state);
    else fetchWalkedBlock(source, link, visit);
  };
  visit(latest);
}

/** A part of the walk, which ends with the config block `end`. */
interface Segment {
  readonly end: BlockNumber;
  readonly path: Map<number, WalkedBlock>;
  bytes: number;
}

const newSegment = (end: BlockNumber): Segment => ({ end, path: new Map(), bytes: 0 });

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

/** Returns `start` and the state after each later config block, or null if a block is invalid. */
function verifyPath(
  crypto: Crypto,
  start: ChainState,
  { end, path }: Segment,
): readonly ChainState[] | null {
  const known = (number: BlockNumber) => (number === start.number ? start : undefined);
  const walk = walkConfigs({ crypto, known, begin: () => start }, end);
  let step = walk.next();
  while (!step.done) step = walk.next(path.get(step.value)!);
  return step.value.ok ? step.value.states : null;
}
