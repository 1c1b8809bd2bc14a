/**
 * Holds appends while worker threads verify their signatures. Authors' signatures are verified this
 * way in channels with a writers policy. Proposers' signatures are verified this way in the long
 * appends that a member receives while it catches up.
 *
 * The channel validates (`chain-log.ts`) and acknowledges the append afterward, so Raft simply sees
 * it arrive late. Under CPU load this can take seconds, during which the leader retransmits
 * unacknowledged appends and sends its commit index. Neither kind of message takes a slot in the
 * queue, and blocks that cannot extend the log are not verified.
 *
 * Invariant: appends stay in order. Raft rejects an append that overtakes another, and the leader
 * then resends everything.
 */
import {
  attempt,
  type Block,
  type ChannelConfig,
  configOf,
  decodeBlock,
  LedgerError,
  type SignedMessage,
  signingBytes,
  verifierOf,
} from '@cairn/ledger';
import type { AppendMessage } from '../blocks/chain-log.ts';
import { orNull } from '../errors.ts';
import type { ChannelRecord } from '../state/channel-record.ts';

/** The number of non-empty appends that a leader sends without an acknowledgment. */
const WAITING_APPENDS_MAX = 64;
/** Shorter appends are verified inline, which avoids the latency of a worker thread. */
const OFFLOAD_ENTRIES_MIN = 32;

/** All channels share one queue of signatures, so one channel's catch-up must not fill it. */
const SUBMITTED_SIGNATURES_MAX = 4_096;

interface SignedBlock {
  readonly bytes: Uint8Array;
  readonly signed: readonly SignedMessage[];
  /** Whose signatures these are: the block's proposer, or the authors of its transactions. */
  readonly signer: 'proposer' | 'authors';
}

export class UnverifiedAppends {
  readonly #channel;
  /** Non-empty appends, oldest first. */
  readonly #waiting: AppendMessage[] = [];
  /** Waiting appends whose signatures have not been passed to the threads yet. */
  readonly #unsubmitted: { message: AppendMessage; blocks: readonly SignedBlock[] }[] = [];
  #submittedCount = 0;
  /**
   * The newest append that would add no entries to the log, because it is empty or because an
   * earlier append was lost. It is kept only if it arrived after all waiting appends.
   */
  #last: AppendMessage | null = null;
  /**
   * The configuration that will apply after the newest waiting append. It is unverified, and is
   * used only to choose which signatures to verify in advance. `ChainLog` verifies any signature
   * that was skipped or needs a different key.
   */
  #config: ChannelConfig | null = null;

  constructor(channel: Pick<ChannelRecord, 'crypto' | 'log' | 'raft' | 'authors'>) {
    this.#channel = channel;
  }

  /**
   * Returns false if nothing needs verifying, and the caller should process the append immediately.
   * Returns true if `step` will be called with it later, or if it was dropped because it duplicates
   * a waiting append or the queue is full. The leader resends dropped appends.
   */
  isHeld(message: AppendMessage, step: (message: AppendMessage) => void): boolean {
    const { log } = this.#channel;
    const isFirst = this.#waiting.length === 0;
    if (isFirst) this.#config = log.newest.state.config.config;
    if (message.entries.length === 0 || !this.#mayFollow(message)) {
      this.#last = isFirst ? null : message;
      return !isFirst;
    }
    if (this.#waiting.some((other) => isDuplicateOf(message, other))) return true;
    const blocks = this.#signedBlocksIn(message);
    if (isFirst && blocks.length === 0) return false;
    if (this.#waiting.length === WAITING_APPENDS_MAX) return true;
    this.#waiting.push(message);
    this.#last = null;
    this.#unsubmitted.push({ message, blocks });
    this.#submit(step);
    return true;
  }

  #submit(step: (message: AppendMessage) => void): void {
    while (this.#unsubmitted.length > 0 && this.#submittedCount < SUBMITTED_SIGNATURES_MAX) {
      const { message, blocks } = this.#unsubmitted.shift()!;
      const signatures = blocks.flatMap(({ signed }) => signed);
      this.#submittedCount += signatures.length;
      this.#channel.authors.verify(signatures, (isValid) => {
        this.#submittedCount -= signatures.length;
        this.#waiting.shift();
        this.#note(blocks, isValid);
        step(message);
        const last = this.#last;
        if (last !== null && this.#waiting.length === 0) {
          this.#last = null;
          step(last);
        }
        this.#submit(step);
      });
    }
  }

  /** Returns false if an earlier append was lost, in which case Raft will reject this one. */
  #mayFollow({ prevIndex }: AppendMessage): boolean {
    const ends = this.#waiting.map(({ entries }) => entries.at(-1)!.index);
    return prevIndex <= Math.max(this.#channel.raft.lastIndex, ...ends);
  }

  #signedBlocksIn({ entries }: AppendMessage): readonly SignedBlock[] {
    const { raft, crypto } = this.#channel;
    const isLong = entries.length >= OFFLOAD_ENTRIES_MIN;
    const blocks: SignedBlock[] = [];
    for (const { index, term, kind, data: bytes } of entries) {
      if (kind === 'config') {
        // The channel drops an invalid block later.
        const block = orNull(decodeBlock(crypto, bytes));
        this.#config = block && orNull(configOf(block));
      }
      const hasWriters = this.#config?.policies.writers !== undefined;
      if (kind !== 'data' || !(isLong || hasWriters) || raft.termAt(index) === term) continue;
      const block = decodeBlock(crypto, bytes);
      if (block instanceof LedgerError) continue;
      if (isLong) blocks.push({ bytes, signed: this.#signedByProposer(block), signer: 'proposer' });
      if (hasWriters)
        blocks.push({ bytes, signed: this.#signedByAuthors(block), signer: 'authors' });
    }
    return blocks.filter(({ signed }) => signed.length > 0);
  }

  #signedByProposer({ header, hash, signature }: Block): readonly SignedMessage[] {
    const node = this.#config?.nodes.find(({ id }) => id === header.proposer);
    const verifier = node && attempt(() => verifierOf(this.#channel.crypto, node.key));
    if (verifier === undefined || verifier instanceof LedgerError) return [];
    return [{ author: verifier.publicKey, message: signingBytes(hash), signature }];
  }

  #signedByAuthors({ body: { bytes, starts, ends, count } }: Block): readonly SignedMessage[] {
    return Array.from({ length: count }, (_, at) =>
      this.#channel.authors.signedMessageAt(bytes, starts[at]!, ends[at]!),
    ).filter((signed) => signed !== null);
  }

  #note(blocks: readonly SignedBlock[], isValid: readonly boolean[]): void {
    const { authors } = this.#channel;
    let end = 0;
    for (const { bytes, signed, signer } of blocks) {
      end += signed.length;
      if (!isValid.slice(end - signed.length, end).every(Boolean)) continue;
      if (signer === 'authors') authors.noteAuthentic(bytes);
      else authors.noteSignedBy(bytes, signed[0]!.author);
    }
  }
}

/** Returns true if `other` already contains every entry of `append`. */
function isDuplicateOf(append: AppendMessage, other: AppendMessage): boolean {
  return (
    append.from === other.from &&
    append.term === other.term &&
    append.prevIndex >= other.prevIndex &&
    append.entries.at(-1)!.index <= other.entries.at(-1)!.index
  );
}
