/**
 * This orderer's copy of the log: the Raft entries, the chain of blocks in them, and their state on
 * disk.
 *
 * Raft decides which entries are in the log. The chain interprets each entry, and the id table
 * tracks the transaction ids in it.
 *
 * Invariants:
 * - Whenever a method returns, the chain ends at the last entry of the Raft log.
 * - An entry from another member reaches Raft only after it is verified to extend this chain.
 * - The ids in a block are known from the time it is appended until it is truncated.
 * - A message that depends on durable state is sent only after `persisted`.
 * - Entries are written from the chain, where they have already been verified.
 * - `commitOnDisk` is never ahead of the disk, because block visibility depends on it.
 */
import {
  type Entry,
  type HardState,
  type Index,
  type MemberId,
  type Message,
  toIndex,
  type Write,
} from '@cairn/raft';
import type { ChannelWrite, IndexBatch } from '@cairn/store';
import { rankOf } from '@cairn/transport';
import type { AppendCheck, AppendMessage, ChainLog, LogEntry } from '../blocks/chain-log.ts';
import { toStored } from '../blocks/damage.ts';
import { assert } from '../errors.ts';
import { type ChannelRecord, ownNodeIn } from '../state/channel-record.ts';
import { countReason } from '../telemetry.ts';
import { type BlockRejection, describeRejection, RejectedBlock } from './rejected-block.ts';

/**
 * The result of checking a message. A violation stops the channel, and a conflict with the
 * committed log makes this orderer query the other members. Null means that the message was passed
 * to Raft or dropped.
 */
type Finding = Extract<AppendCheck, { readonly kind: 'conflict' | 'violation' }> | null;

export class Replica {
  readonly #channel;
  readonly #rejected = new RejectedBlock();
  #commitOnDisk: Index;
  /** Sequence numbers of the latest issued write and the latest durable write. */
  #issuedSeq = 0;
  #persistedSeq = 0;
  /** Messages that are held back until the write with the given sequence number is durable. */
  readonly #held: { readonly seq: number; readonly messages: readonly Message[] }[] = [];

  constructor(
    channel: Pick<
      ChannelRecord,
      'store' | 'log' | 'ids' | 'clock' | 'link' | 'raft' | 'orderer' | 'host' | 'counters'
    >,
  ) {
    this.#channel = channel;
    // The channel was just opened, so Raft's commit index is the one on disk.
    this.#commitOnDisk = channel.raft.commit;
  }

  // The log.

  /** The block that this follower keeps rejecting, if any. */
  get rejectedBlock(): BlockRejection | null {
    return this.#rejected.lasting(this.#channel.clock.monotonicMs());
  }

  /**
   * Passes a message to Raft and keeps the chain in sync. An invalid append is counted and dropped.
   */
  step(message: Message): Finding {
    if (message.type === 'append') return this.#stepAppend(message);
    this.#channel.raft.step(message);
    this.chainNoop();
    return null;
  }

  #stepAppend(message: AppendMessage): Finding {
    const { raft, log, counters, clock, host } = this.#channel;
    const result = log.checkAppend(message, raft);
    if (result.kind === 'pass') {
      raft.step(message);
      this.#adopt(result.fresh, message);
      return null;
    }
    const reason = result.kind === 'conflict' ? 'conflictBelowCommit' : result.reason;
    countReason(counters.verifyFailures, reason);
    if (result.kind !== 'drop') return result;
    const rejection =
      result.number === undefined ? null : { number: result.number, reason: result.reason };
    if (rejection !== null && this.#rejected.rejected(rejection, clock.monotonicMs()))
      host.logger.error({ code: 'BLOCK_REJECTED' }, describeRejection(rejection));
    return null;
  }

  #adopt(fresh: readonly LogEntry[], { from, commit: leaderCommit }: AppendMessage): void {
    const { raft, log } = this.#channel;
    const first = fresh[0];
    if (first === undefined || raft.termAt(first.index) !== first.term) return;
    if (first.index <= log.newest.index) this.#truncateFrom(first.index, from);
    for (const entry of fresh) this.append(entry);
    const isInSync = log.newest.index === raft.lastIndex;
    assert(isInSync, 'the chain and the Raft log must end at the same index');
    const newest = fresh.at(-1)!;
    // Blocks received during catch-up are expected to be old, so they do not indicate clock skew.
    if (newest.index > leaderCommit) this.#checkClock(newest);
  }

  /**
   * Appends a new leader's no-op to the chain. This cannot wait until the end of the processing
   * pass, because by then a proposal may follow the no-op or another leader's term may have begun.
   */
  chainNoop(): void {
    const { raft, log } = this.#channel;
    if (log.newest.index === raft.lastIndex) return;
    const index = toIndex(log.newest.index + 1);
    assert(index === raft.lastIndex, 'the chain may lag the Raft log only by the no-op');
    const noop = { index, term: raft.termAt(index)!, kind: 'noop' } as const;
    this.append(log.entryAfter(log.newest, noop, null));
  }

  /** Adds an entry that is already in the Raft log: either the leader's own or a verified one. */
  append(entry: LogEntry): void {
    const { log, ids } = this.#channel;
    log.append(entry);
    if (entry.block === null) return;
    ids.add(entry.block);
    this.#rejected.appended(entry.block.header.number);
  }

  /**
   * Raft truncates only uncommitted entries, unless `cairn recover` has abandoned them. The leader
   * after a recovery has an unknown node id or a term of a higher rank. A copy with a new identity may also have
   * forgotten its commit index. In both cases, the blocks are saved before the truncation is written.
   */
  #truncateFrom(index: Index, leader: MemberId): void {
    const { log, ids, host, orderer, store, raft } = this.#channel;
    const { nextNodeId } = log.newest.state.config.config;
    const isRecovered = leader >= nextNodeId || rankOf(raft.term) > rankOf(log.newest.term);
    const mayHaveReceipts = isRecovered || ownNodeIn(log.config, orderer) === null;
    for (const { block } of log.truncateFrom(index)) {
      if (block !== null) ids.remove(block);
      if (block !== null && mayHaveReceipts)
        host.keepAbandoned(store.name, block.header.number, block.bytes);
    }
  }

  /**
   * Counts blocks with skewed timestamps. They are never rejected, because no guarantee depends on
   * clocks.
   */
  #checkClock(entry: LogEntry): void {
    const { host, clock, counters } = this.#channel;
    const skewMs = Math.abs(entry.state.timestampMs - clock.wallMs());
    if (entry.block !== null && skewMs > host.limits.clockSkewMsMax) counters.clockSkewed += 1;
  }

  // The disk.

  get commitOnDisk(): Index {
    return this.#commitOnDisk;
  }

  get isCommitBehind(): boolean {
    return this.#channel.raft.commit > this.#commitOnDisk;
  }

  write({ seq, hard, truncateFrom, entries }: Write): void {
    const { host, store, log } = this.#channel;
    assert(seq > this.#issuedSeq, 'writes must be issued in order');
    this.#issuedSeq = seq;
    const stored = entries.map((entry) => storedEntry(log, entry));
    host.write(seq, { channel: store, hard, truncateFrom, entries: stored, index: null });
  }

  /**
   * Writes a batch of the id index. No message waits for it, so it reuses the last sequence number.
   */
  writeIndex(index: IndexBatch): void {
    const { host, store } = this.#channel;
    const write = { channel: store, hard: null, truncateFrom: toIndex(0), entries: [], index };
    host.write(this.#issuedSeq, write);
  }

  /** Sends the messages once all writes issued so far are on disk. */
  sendAfterWrite(messages: readonly Message[]): void {
    if (this.#persistedSeq >= this.#issuedSeq) this.#send(messages);
    else this.#held.push({ seq: this.#issuedSeq, messages });
  }

  #send(messages: readonly Message[]): void {
    for (const message of messages) this.#channel.link.send(message);
  }

  /**
   * Called when all writes up to `seq` are on disk. `hard` is the last hard state in them, if any.
   */
  persisted(seq: number, hard: HardState | null): void {
    assert(seq >= this.#persistedSeq, 'writes must become durable in order');
    this.#persistedSeq = seq;
    if (hard !== null) this.#commitOnDisk = hard.commit;
  }

  release(): void {
    while (this.#held.length > 0 && this.#held[0]!.seq <= this.#persistedSeq) {
      this.#send(this.#held.shift()!.messages);
    }
  }
}

function storedEntry(log: ChainLog, { index, term, kind }: Entry): ChannelWrite['entries'][number] {
  const entry = log.entryAt(index);
  assert(entry?.term === term, 'an entry must be verified and chained before it is written');
  return { index, term, kind, block: entry.block && toStored(entry.block) };
}
