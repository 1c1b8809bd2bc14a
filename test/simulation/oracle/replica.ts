/**
 * Models one channel on one node: its issued writes, its durable state and its reported status.
 *
 * The logs are rebuilt from disk transactions, and never read from the node. `issued` includes
 * pending writes, while `durable` holds only what is certain to survive a crash.
 */

import type { LogEntry } from './log-tree.ts';
import type { ChannelView, NodeName } from './observer.ts';

export interface HardImage {
  readonly term: number;
  readonly vote: number;
  readonly commit: number;
}

/** A channel's part of a transaction, with its entries resolved in the log tree. */
export interface ResolvedWrite {
  readonly hard: HardImage;
  readonly last: number;
  readonly entries: readonly LogEntry[];
}

const NOTHING: HardImage = { term: 0, vote: 0, commit: 0 };

export class LogImage {
  hard: HardImage = NOTHING;
  /** Indexed by log index, with the root at 0. */
  readonly entries: LogEntry[];

  constructor(root: LogEntry) {
    this.entries = [root];
  }

  get last(): number {
    return this.entries.length - 1;
  }

  apply({ hard, last, entries }: ResolvedWrite): void {
    this.hard = hard;
    const first = entries[0];
    const kept = first?.index ?? last + 1;
    if (kept < this.entries.length) this.entries.length = kept;
    for (const entry of entries) this.entries.push(entry);
  }

  become(other: LogImage): void {
    this.hard = other.hard;
    this.entries.length = 0;
    for (const entry of other.entries) this.entries.push(entry);
  }
}

export class Replica {
  readonly node: NodeName;
  readonly channel: string;
  readonly issued: LogImage;
  readonly durable: LogImage;
  /** The disk's content before each rollback or wipe. */
  forgotten: readonly LogImage[] = [];
  /** The status after the process's latest event, or null while the process is down. */
  view: ChannelView | null = null;
  life = 0;
  /** The latest term in which the current process was seen leading. */
  ledTerm = 0;
  /** The latest term in which this replica acknowledged entries, and the highest such index. */
  acknowledged = { term: 0, index: 0 };
  /** The last commit index that was checked for this replica as a leader. */
  leaderCommit = 0;

  constructor(node: NodeName, channel: string, root: LogEntry) {
    this.node = node;
    this.channel = channel;
    this.issued = new LogImage(root);
    this.durable = new LogImage(root);
  }

  get hasLostData(): boolean {
    return this.forgotten.length > 0;
  }

  get isUp(): boolean {
    return this.view !== null;
  }

  isLeaderIn(term: number): boolean {
    return this.view?.role === 'leader' && this.view.term === term;
  }

  /** Returns whether the entry is durable, or was durable before a rollback or wipe. */
  holds(entry: LogEntry): boolean {
    const { index } = entry;
    if (this.durable.entries[index] === entry) return true;
    return this.forgotten.some(({ entries }) => entries[index] === entry);
  }
}
