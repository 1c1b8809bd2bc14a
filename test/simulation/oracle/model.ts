/**
 * The state that all checkers share: the content of every disk and log, the leaders, and the
 * committed entries.
 *
 * The model receives each event first, derives its effects once, and reports them to the checkers.
 * It inspects a node's internal state only through `ClusterProbe`.
 */
import type { ChannelConfig } from '@cairn/ledger';
import type { Index, RaftStatus } from '@cairn/raft';
import { ChannelModel, type Leading } from './channel-model.ts';
import { describeEntry, type LogEntry } from './log-tree.ts';
import type {
  ChannelRecordWrite,
  ChannelView,
  DiskDamage,
  DiskTransaction,
  FailureReporter,
  LifeEvent,
  NodeName,
  Observer,
  SentMessage,
} from './observer.ts';
import type { HardImage, Replica, ResolvedWrite } from './replica.ts';

/** The facts that the oracle queries from the cluster, because no event reports them. */
export interface ClusterProbe {
  /** The number of events run so far. Observations with the same number belong to one event. */
  eventNumber(): number;
  nowMs(): number;
  /** The node's Raft status, or undefined if the channel is not running there. */
  statusOf(node: NodeName, channel: string): RaftStatus | undefined;
  /** The disk's entire content, as one transaction. */
  stored(node: NodeName): DiskTransaction;
  configIn(block: Uint8Array): ChannelConfig;
  /** The number that identifies the node's current or most recent data directory in the channel. */
  directoryOf(node: NodeName, channel: string): number;
  hashOf(block: Uint8Array): string;
  idsIn(block: Uint8Array): readonly string[];
  timestampIn(block: Uint8Array): number;
  /** How far each machine's wall clock is ahead. */
  clocksAheadMs(): Iterable<readonly [node: NodeName, aheadMs: number]>;
  /** The size and limits of the channel's submission queue on the node. */
  loadOf(node: NodeName, channel: string): Load | undefined;
}

export interface Load {
  readonly queued: number;
  readonly queuedBytes: number;
  readonly queuedMax: number;
  readonly queuedBytesMax: number;
}

/** A write that was just issued to a disk. */
export interface SeenWrite {
  readonly channel: ChannelModel;
  readonly replica: Replica;
  readonly write: ResolvedWrite;
  readonly record: ChannelRecordWrite;
  readonly before: HardImage;
  /** The entries that this write removes from the log, in ascending order. */
  readonly removed: readonly LogEntry[];
}

/** A leader has advanced its commit index. */
export interface CommitRaise {
  readonly channel: ChannelModel;
  readonly replica: Replica;
  readonly term: number;
  readonly index: number;
  /** Undefined if no node has written a matching entry. */
  readonly entry: LogEntry | undefined;
}

export interface Checker extends Partial<Observer> {
  wrote?(write: SeenWrite): void;
  /**
   * Called when a process is first seen leading a term. `before` is any earlier leader of that
   * term.
   */
  led?(channel: ChannelModel, leading: Leading, before: Leading | undefined): void;
  leaderCommitted?(raise: CommitRaise): void;
  committed?(channel: ChannelModel, entry: LogEntry): void;
  /**
   * Called when the node has lost or discarded its data for the channel. Its earlier votes and
   * acknowledgements are then no longer checked against its state.
   */
  forgot?(node: NodeName, channel: string): void;
}

/**
 * Collects the handlers for each event once, which is faster than testing every checker each time.
 */
function handlersOf(checkers: readonly Checker[]) {
  return {
    wrote: checkers.flatMap((checker) => checker.wrote?.bind(checker) ?? []),
    led: checkers.flatMap((checker) => checker.led?.bind(checker) ?? []),
    leaderCommitted: checkers.flatMap((checker) => checker.leaderCommitted?.bind(checker) ?? []),
    committed: checkers.flatMap((checker) => checker.committed?.bind(checker) ?? []),
    forgot: checkers.flatMap((checker) => checker.forgot?.bind(checker) ?? []),
  };
}

interface PendingWrite {
  readonly seq: number;
  readonly writes: readonly { readonly replica: Replica; readonly write: ResolvedWrite }[];
}

export class Model implements Partial<Observer> {
  readonly cluster: ClusterProbe;
  readonly channels = new Map<string, ChannelModel>();
  readonly #reporter: FailureReporter;
  readonly #pending = new Map<NodeName, PendingWrite[]>();
  readonly #lives = new Map<NodeName, number>();
  #handlers = handlersOf([]);

  constructor(cluster: ClusterProbe, reporter: FailureReporter) {
    this.cluster = cluster;
    this.#reporter = reporter;
  }

  setCheckers(checkers: readonly Checker[]): void {
    this.#handlers = handlersOf(checkers);
  }

  channel(name: string): ChannelModel {
    let channel = this.channels.get(name);
    if (channel === undefined) {
      channel = new ChannelModel(name, this.cluster, (first, other) => {
        const both = `${describeEntry(first)} and another ${describeEntry(other)}`;
        this.#reporter.fail('I-5', `${name}: two logs of one term and index hold ${both}`);
      });
      this.channels.set(name, channel);
    }
    return channel;
  }

  lifeOf(node: NodeName): number {
    return this.#lives.get(node) ?? 0;
  }

  /** Returns whether the node has lost durable data, and so may have forgotten earlier messages. */
  hasLostData(node: NodeName): boolean {
    return [...this.channels.values()].some((each) => each.replica(node).hasLostData);
  }

  messageSent({ from, channel: name, message }: SentMessage): void {
    const { type } = message;
    if (type !== 'append' && type !== 'heartbeat') return;
    const channel = this.channel(name);
    const replica = channel.replica(from);
    this.#leads(channel, replica, message.term);
    if (message.commit > replica.leaderCommit) {
      this.#leaderCommits(channel, replica, message.term, message.commit);
    }
  }

  channelChanged(node: NodeName, name: string, now: ChannelView): void {
    const channel = this.channel(name);
    const replica = channel.replica(node);
    if (now.role === 'leader') {
      this.#leads(channel, replica, now.term);
      if (now.commit > replica.leaderCommit) {
        this.#leaderCommits(channel, replica, now.term, now.commit);
      }
    }
    replica.view = now;
  }

  #leads(channel: ChannelModel, replica: Replica, term: number): void {
    if (replica.ledTerm === term) return;
    const leading = { term, node: replica.node, life: this.lifeOf(replica.node) };
    replica.ledTerm = term;
    replica.leaderCommit = 0;
    const before = channel.leaders.get(term);
    channel.leaders.set(term, leading);
    channel.highestTerm = Math.max(channel.highestTerm, term);
    for (const led of this.#handlers.led) led(channel, leading, before);
  }

  #leaderCommits(channel: ChannelModel, replica: Replica, term: number, index: number): void {
    replica.leaderCommit = index;
    const own = replica.issued.entries[index];
    // A leader with a stalled disk may have replicated entries that it has not yet written itself.
    const entry = own ?? channel.tree.at(index, term);
    // Ignore entries that were already committed, provided that this leader holds the same ones.
    if (index <= channel.commit && entry === channel.committed[index]) return;
    const raise = { channel, replica, term, index, entry };
    for (const leaderCommitted of this.#handlers.leaderCommitted) leaderCommitted(raise);
    if (entry === undefined) return;
    const contradicted = this.#commit(channel, entry);
    channel.commitOf.set(term, Math.max(index, channel.commitOf.get(term) ?? 0));
    if (contradicted === null) return;
    const { node } = replica;
    const other = describeEntry(channel.committed[contradicted.index]);
    const text = `${node} commits ${describeEntry(contradicted)} in term ${term}, where ${other} was committed`;
    this.#reporter.fail('I-9', text);
  }

  #commit(channel: ChannelModel, entry: LogEntry): LogEntry | null {
    return channel.extendTo(entry, (each) => {
      for (const committed of this.#handlers.committed) committed(channel, each);
    });
  }

  diskIssued(node: NodeName, transaction: DiskTransaction): void {
    for (const name of transaction.resetChannels) this.#forget(this.channel(name), node);
    if (transaction.channels.length === 0) return;
    const writes = transaction.channels.map((record) =>
      transaction.rebuiltChannels?.includes(record.channel)
        ? this.#rebuilt(node, record)
        : this.#issued(node, record),
    );
    const pending = this.#pending.get(node);
    if (pending === undefined) this.#pending.set(node, [{ seq: transaction.seq, writes }]);
    else pending.push({ seq: transaction.seq, writes });
  }

  /**
   * A rebuilt state must have the same log. Its term, vote and commit index start over, which is
   * safe only under a new identity.
   */
  #rebuilt(node: NodeName, record: ChannelRecordWrite): PendingWrite['writes'][number] {
    const channel = this.channel(record.channel);
    const replica = channel.replica(node);
    const { last } = replica.issued;
    if (record.last !== last && !replica.hasLostData) {
      const text = `${node} rebuilds a log of ${channel.name} that ends at ${record.last}`;
      this.#reporter.fail('I-15', `${text}, and its disk ends at ${last}`);
    }
    replica.acknowledged = { term: 0, index: 0 };
    replica.view = null;
    for (const forgot of this.#handlers.forgot) forgot(node, channel.name);
    const write = { hard: record.hard, last, entries: [] };
    replica.issued.apply(write);
    return { replica, write };
  }

  #issued(node: NodeName, record: ChannelRecordWrite): PendingWrite['writes'][number] {
    const channel = this.channel(record.channel);
    const replica = channel.replica(node);
    const write = this.#resolve(channel, replica, record);
    const { hard: before, entries } = replica.issued;
    const from = write.entries.findIndex((entry) => entries[entry.index] !== entry);
    const kept = from < 0 ? record.last : write.entries[from]!.index - 1;
    const removed = kept < replica.issued.last ? entries.slice(kept + 1) : [];
    const seen = { channel, replica, write, record, before, removed };
    for (const wrote of this.#handlers.wrote) wrote(seen);
    replica.issued.apply(write);
    const { term, commit } = record.hard;
    if (replica.ledTerm === term && commit > replica.leaderCommit) {
      this.#leaderCommits(channel, replica, term, commit);
    }
    return { replica, write };
  }

  #resolve(channel: ChannelModel, { node, issued }: Replica, record: ChannelRecordWrite) {
    const first = record.entries[0];
    let parent = issued.entries[(first?.index ?? 1) - 1];
    const entries: LogEntry[] = [];
    for (const written of record.entries) {
      if (parent === undefined || written.index !== parent.index + 1) {
        const text = `${node} writes entry ${written.index} after ${parent?.index ?? issued.last}`;
        this.#reporter.fail('I-15', `${text} in ${channel.name}: the log has a gap`);
        break;
      }
      parent = channel.tree.after(parent, written);
      if (parent.kind === 'config') channel.configOf(parent);
      if (parent.index === 1) this.#commit(channel, parent);
      entries.push(parent);
    }
    const end = entries.at(-1)?.index ?? Math.min(record.last, issued.last);
    if (end !== record.last) {
      const text = `${node} writes that its log of ${channel.name} ends at ${record.last}`;
      this.#reporter.fail('I-15', `${text}, and it ends at ${end}`);
    }
    return { hard: record.hard, last: end, entries };
  }

  diskDurable(node: NodeName, { seq, channels }: DiskTransaction): void {
    if (channels.length === 0) return;
    const oldest = this.#pending.get(node)?.shift();
    if (oldest?.seq !== seq) {
      const text = `${node}: transaction ${seq} is durable before ${oldest?.seq ?? 'it was issued'}`;
      this.#reporter.fail('I-15', text);
      return;
    }
    for (const { replica, write } of oldest.writes) replica.durable.apply(write);
  }

  diskCrashed(node: NodeName, survived: readonly DiskTransaction[]): void {
    for (const transaction of survived) this.diskDurable(node, transaction);
    this.#pending.delete(node);
    for (const { replicas } of this.channels.values()) {
      const replica = replicas.get(node);
      if (replica !== undefined) replica.issued.become(replica.durable);
    }
  }

  /** Rereads a disk whose content was replaced from outside the process. */
  diskDamaged(node: NodeName, damage: DiskDamage): void {
    if (damage !== 'rolledBack' && damage !== 'wiped') return;
    for (const channel of this.channels.values()) this.#forget(channel, node);
    for (const record of this.cluster.stored(node).channels) this.#reread(node, record);
  }

  #forget(channel: ChannelModel, node: NodeName): void {
    const { forgotten, durable } = channel.replica(node);
    channel.replicas.delete(node);
    channel.replica(node).forgotten = [...forgotten, durable];
    for (const forgot of this.#handlers.forgot) forgot(node, channel.name);
  }

  /**
   * Rebuilds a replica's log from a restored copy. The copy may contain flipped bits, so entries
   * are looked up in the log tree instead of added to it. The walk goes backward, because an entry
   * determines all its predecessors, including pruned ones that have no records. If an entry's term
   * is corrupted, the entry that the disk previously held at that index is used.
   */
  #reread(node: NodeName, record: ChannelRecordWrite): void {
    const channel = this.channel(record.channel);
    const { issued, durable, forgotten } = channel.replica(node);
    const entries: LogEntry[] = [];
    const terms = new Map(record.entries.map(({ index, term }) => [index, term]));
    for (let index = record.entries.at(-1)?.index ?? (0 as Index); index > 0; index--) {
      const term = terms.get(index);
      const entry =
        entries.at(-1)?.parent ??
        (term && channel.tree.at(index, term)) ??
        forgotten.findLast(({ last }) => index <= last)?.entries[index];
      if (entry) entries.push(entry);
    }
    entries.reverse();
    issued.apply({ hard: record.hard, last: entries.length, entries });
    durable.become(issued);
  }

  life(node: NodeName, event: LifeEvent): void {
    switch (event.kind) {
      case 'started':
        this.#lives.set(node, event.life);
        this.#down(node);
        break;
      case 'crashed':
      case 'stopped':
      case 'fatal':
        this.#down(node);
        break;
      default:
        break;
    }
  }

  #down(node: NodeName): void {
    for (const { replicas } of this.channels.values()) {
      const replica = replicas.get(node);
      if (replica === undefined) continue;
      replica.view = null;
      replica.ledTerm = 0;
      replica.leaderCommit = 0;
    }
  }
}
