/**
 * The uncommitted tail of a channel's log, viewed as a chain of blocks. `checkAppend` validates
 * the blocks in an append before a follower acknowledges it.
 *
 * Raft tracks entries by index and term, and this class tracks their blocks. Each entry carries the
 * resulting chain state (number, hash, timestamp and configuration), so a truncation also restores
 * the correct configuration. Invariants:
 * - Entries are contiguous from `base.index + 1`.
 * - An entry is verified before it is added, and added before its write is issued.
 * - A block is validated against the configuration of the preceding entry in this log, never
 *   against the channel's current configuration.
 */
import {
  type Block,
  type ChainState,
  type ChannelConfig,
  type ConfigAt,
  type Crypto,
  decodeBlockBody,
  decodeBlockHead,
  equalBytes,
  expectationsOf,
  type IsAuthentic,
  LedgerError,
  rootOf,
  stepOver,
  verifyBlockRules,
  verifyProposer,
} from '@cairn/ledger';
import type { Entry, EntryKind, Index, MemberId, Message, RaftCore, Term } from '@cairn/raft';
import { assert } from '../errors.ts';
import type { VerifyReason } from '../telemetry.ts';

export interface LogPoint {
  readonly index: Index;
  readonly term: Term;
  /** The state of the chain after this entry. */
  readonly state: ChainState;
}

export interface LogEntry extends LogPoint {
  readonly kind: EntryKind;
  readonly block: Block | null;
}

export type AppendMessage = Extract<Message, { type: 'append' }>;

/** The part of Raft's log that shows which entries of an append are new. */
export type RaftLogView = Pick<RaftCore, 'term' | 'commit' | 'termAt'>;

/** The point at which a leader's log contradicts this orderer's committed entries. */
export interface Conflict {
  /** The first index that is known to differ. */
  readonly index: Index;
  /**
   * The leader's first block at or after that index, or null if the append contains no such block.
   */
  readonly block: Uint8Array | null;
}

export type AppendCheck =
  /** Pass the append to Raft. `fresh` lists the entries that Raft will add. */
  | { readonly kind: 'pass'; readonly fresh: readonly LogEntry[] }
  /**
   * Withhold the append from Raft, which assumes that committed entries never differ. See
   * `fork-watch.ts`.
   */
  | { readonly kind: 'conflict'; readonly conflict: Conflict }
  /**
   * The append is invalid, but nothing proves that a block's proposer is at fault. Drop the append
   * and count it.
   */
  | {
      readonly kind: 'drop';
      readonly reason: VerifyReason;
      /** The number that the invalid block would have had. Omitted if no block is at fault. */
      readonly number?: number;
    }
  /** A proposer signed an invalid block. Stop the channel and keep the evidence. */
  | {
      readonly kind: 'violation';
      readonly reason: VerifyReason;
      readonly message: string;
      readonly evidence: Uint8Array;
    };

type Rejection = Extract<AppendCheck, { reason: VerifyReason }>;

/** The sender of a frame, as the frame describes it. */
export interface FrameSender {
  readonly name: string;
  /**
   * The sender's node id, or 0 if the configuration that the sender has applied does not list it.
   */
  readonly node: number;
  readonly directory: number;
}

/** A read-only view of the log for code outside the channel. */
export type LogView = Pick<ChainLog, 'base' | 'newest' | 'blocksInTail' | 'hasBegun' | 'known'>;

/** The log index of the genesis block, which exists before any election. */
const GENESIS_INDEX = 1;

const NO_NEW_ENTRIES: AppendCheck = { kind: 'pass', fresh: [] };

/** Returns true if the proposer's signature on the block was already verified with this key. */
type IsSignedBy = (block: Uint8Array, publicKey: Uint8Array) => boolean;

export class ChainLog {
  readonly #crypto: Crypto;
  readonly #isAuthentic: IsAuthentic;
  readonly #isSignedBy: IsSignedBy;
  #base: LogPoint;
  #entries: LogEntry[] = [];
  /** The configurations used to identify senders. The object is replaced only when one changes. */
  #known: { readonly newest: ConfigAt; readonly applied: ConfigAt };

  constructor(
    crypto: Crypto,
    isAuthentic: IsAuthentic,
    base: LogPoint,
    isSignedBy: IsSignedBy = () => false,
  ) {
    this.#isSignedBy = isSignedBy;
    this.#crypto = crypto;
    this.#isAuthentic = isAuthentic;
    this.#base = base;
    this.#known = { newest: base.state.config, applied: base.state.config };
  }

  /** The position of the latest entry that is committed and applied. */
  get base(): LogPoint {
    return this.#base;
  }

  /** The end of the log, on which a leader builds its next block. */
  get newest(): LogPoint {
    return this.#entries.at(-1) ?? this.#base;
  }

  /** True if the channel has ever had a leader, that is, if an entry follows the genesis block. */
  get hasBegun(): boolean {
    return this.newest.index > GENESIS_INDEX;
  }

  get height(): number {
    return this.#base.state.number + 1;
  }

  get configAt(): ConfigAt {
    return this.#base.state.config;
  }

  get config(): ChannelConfig {
    return this.#base.state.config.config;
  }

  /** The number of blocks that are in the log but not yet applied. */
  get blocksInTail(): number {
    let blocks = 0;
    for (const { block } of this.#entries) if (block !== null) blocks += 1;
    return blocks;
  }

  entryAt(index: Index): LogEntry | undefined {
    return this.#entries[index - this.#base.index - 1];
  }

  pointAt(index: Index): LogPoint | undefined {
    return index === this.#base.index ? this.#base : this.entryAt(index);
  }

  /** Returns the entry that holds this block, if the block is in the uncommitted tail. */
  entryOfBlock(number: number): LogEntry | undefined {
    return this.#entries.find((entry) => entry.block?.header.number === number);
  }

  /** A cache key, which is replaced whenever the newest or the applied configuration changes. */
  get known(): object {
    return this.#known;
  }

  /**
   * Returns the node id of a frame's sender, or null if the configurations in this log contradict
   * the frame. The sender is matched by its data directory, which holds the node's votes and
   * acknowledgements, because a node that was removed and added again might not know its new id
   * yet. An id that this log has not assigned yet must come from a newer configuration. Such an id
   * is accepted, because after a long downtime this orderer might not know any of the current
   * voters.
   */
  senderOf(sender: FrameSender): MemberId | null {
    const { newest, applied } = this.#known;
    if (sender.node >= newest.config.nextNodeId) return sender.node as MemberId;
    const known = senderNodeIn(sender, newest) ?? senderNodeIn(sender, applied);
    return known === undefined ? null : (known.id as MemberId);
  }

  #noteConfigs(): void {
    const newest = this.newest.state.config;
    const applied = this.#base.state.config;
    if (this.#known.newest === newest && this.#known.applied === applied) return;
    this.#known = { newest, applied };
  }

  append(entry: LogEntry): void {
    assert(entry.index === this.newest.index + 1, 'log entries are contiguous');
    this.#entries.push(entry);
    this.#noteConfigs();
  }

  truncateFrom(index: Index): readonly LogEntry[] {
    assert(index > this.#base.index, 'a committed entry is never truncated');
    const dropped = this.#entries.splice(index - this.#base.index - 1);
    this.#noteConfigs();
    return dropped;
  }

  /** Makes the committed entry at `index` the new base. */
  advance(index: Index): LogEntry {
    const entry = this.#entries.shift();
    assert(entry !== undefined, 'an entry must be in the log before it is applied');
    assert(entry.index === index, 'entries are applied in order');
    this.#base = { index: entry.index, term: entry.term, state: entry.state };
    this.#noteConfigs();
    return entry;
  }

  /** Builds the log entry for a trusted Raft entry that follows `before`, without verifying it. */
  entryAfter(before: LogPoint, entry: Pick<Entry, 'index' | 'term' | 'kind'>, block: Block | null) {
    const { index, term, kind } = entry;
    const state = block === null ? before.state : stepOver(before.state, block);
    return { index, term, kind, block, state } satisfies LogEntry;
  }

  /**
   * Validates an append before Raft receives it. Only the entries that Raft will add are validated.
   * If the append's previous entry matches this log, validation starts at the first entry that is
   * missing from this log or has a different term here.
   */
  checkAppend(message: AppendMessage, raft: RaftLogView): AppendCheck {
    if (message.term < raft.term) return NO_NEW_ENTRIES;
    const contradicted = this.#findContradiction(message, raft);
    if (contradicted !== null) return conflictAt(contradicted, message);
    if (message.entries.length === 0) return NO_NEW_ENTRIES;
    if (raft.termAt(message.prevIndex) !== message.prevTerm) return NO_NEW_ENTRIES;
    const first = message.entries.findIndex(({ index, term }) => raft.termAt(index) !== term);
    if (first < 0) return NO_NEW_ENTRIES;
    return this.#checkNewEntries(message, first);
  }

  /** Returns the first committed index at which the append shows a different entry, or null. */
  #findContradiction(message: AppendMessage, raft: RaftLogView): Index | null {
    const { prevIndex, prevTerm, entries } = message;
    if (prevIndex > raft.commit) return null;
    if (hasOtherTerm(raft, prevIndex, prevTerm)) return prevIndex;
    for (const { index, term, data } of entries) {
      if (index > raft.commit) break;
      if (hasOtherTerm(raft, index, term)) return index;
      // If two nodes both acted as leader in one term, their entries would have equal terms but
      // different blocks, so compare the blocks too. The latest block is enough, because its hash
      // covers all earlier blocks.
      if (index === this.#base.index && !this.#endsWith(data)) return index;
    }
    return null;
  }

  /** Returns true if the bytes are empty (a no-op) or are the latest committed block. */
  #endsWith(data: Uint8Array): boolean {
    if (data.length === 0) return true;
    const head = decodeBlockHead(this.#crypto, data);
    return !(head instanceof LedgerError) && equalBytes(head.hash, this.#base.state.hash);
  }

  #checkNewEntries(message: AppendMessage, first: number): AppendCheck {
    const entries = message.entries.slice(first);
    const before = this.pointAt((entries[0]!.index - 1) as Index);
    if (before === undefined) return { kind: 'drop', reason: 'conflictBelowCommit' };
    const fresh: LogEntry[] = [];
    let previous: LogPoint = before;
    for (const entry of entries) {
      const judged = this.#checkEntry(entry, previous);
      if ('reason' in judged) {
        const isFork = judged.reason === 'PREVIOUS_HASH' && previous === this.#base;
        if (isFork) return conflictAt(previous.index, message);
        return judged.kind === 'drop' ? { ...judged, number: previous.state.number + 1 } : judged;
      }
      fresh.push(judged);
      previous = judged;
    }
    return { kind: 'pass', fresh };
  }

  #checkEntry(entry: Entry, previous: LogPoint): LogEntry | Rejection {
    if (entry.kind === 'noop') {
      if (entry.data.length > 0) return { kind: 'drop', reason: 'MALFORMED' };
      return this.entryAfter(previous, entry, null);
    }
    const head = decodeBlockHead(this.#crypto, entry.data);
    if (head instanceof LedgerError) return { kind: 'drop', reason: 'MALFORMED' };
    const { state } = previous;
    const expectations = expectationsOf(this.#crypto, state, entry.term, this.#isAuthentic);
    const proposer = expectations.verifierOf(head.header.proposer, head.header.kind);
    if (proposer === undefined || !this.#isSignedBy(entry.data, proposer.publicKey)) {
      const signed = verifyProposer(head, expectations.verifierOf);
      if (!signed.ok) return { kind: 'drop', reason: signed.reason };
    }
    const block = decodeBlockBody(head, entry.data);
    // The signature covers only the header, so another sender may have altered the body.
    if (block instanceof LedgerError) return { kind: 'drop', reason: 'MALFORMED' };
    const result = verifyBlockRules(block, expectations);
    if (!result.ok) {
      const { reason, message } = result;
      // Drop an invalid block from a learner, which may propose only a recovery. Only an invalid
      // block from a voter is a reason to stop the channel.
      const hasVote = expectations.verifierOf(head.header.proposer, 'data') !== undefined;
      if (isMisplaced(reason) || !hasVote) return { kind: 'drop', reason };
      const isBodySigned = equalBytes(block.header.transactionsRoot, rootOf(this.#crypto, block));
      if (!isBodySigned) return { kind: 'drop', reason: 'ROOT' };
      return { kind: 'violation', reason, message, evidence: entry.data };
    }
    if ((entry.kind === 'config') !== (block.header.kind === 'config')) {
      // The signature does not cover the entry's kind, so any member could have changed the kind.
      return { kind: 'drop', reason: 'KIND' };
    }
    return this.entryAfter(previous, entry, block);
  }
}

/**
 * Returns whether a failure only means that the block is at the wrong position in the chain. Anyone
 * can replay a valid block at a wrong position, so these failures must not stop the channel.
 */
const isMisplaced = (reason: string): boolean =>
  ['CHANNEL_ID', 'NUMBER', 'PREVIOUS_HASH', 'CONFIG_NUMBER', 'TERM'].includes(reason);

/** Returns true if this log has an entry at the index with a different term. */
function hasOtherTerm(raft: RaftLogView, index: Index, term: Term): boolean {
  const own = raft.termAt(index);
  return own !== null && own !== term;
}

/** Reports a conflict, with the leader's first block at or after the index as evidence. */
function conflictAt(index: Index, { entries }: AppendMessage): AppendCheck {
  const entry = entries.find((each) => each.index >= index && each.data.length > 0);
  return { kind: 'conflict', conflict: { index, block: entry?.data ?? null } };
}

const senderNodeIn = ({ name, directory }: FrameSender, { config }: ConfigAt) =>
  config.nodes.find((each) => each.directory === directory && each.name === name);
