/**
 * Stores every log ever written in a channel as one tree, in which an entry's parent is its
 * predecessor.
 *
 * An entry is identified by its term, kind, bytes and parent, and equal entries share one object.
 * Two logs therefore match up to an index exactly when they hold the same object there. This works
 * like a hash chain, without the cost of hashing or the risk of collisions.
 */
import type { EntryKind } from '@cairn/raft';

export interface LogEntry {
  readonly index: number;
  readonly term: number;
  readonly kind: EntryKind;
  /** Null for a no-op. */
  readonly block: Uint8Array | null;
  /** Null only for the root, at index 0. */
  readonly parent: LogEntry | null;
  /** The latest config entry at or before this entry. */
  readonly config: LogEntry | null;
  /** The number of config entries up to and including this entry. */
  readonly configCount: number;
  /** The number of blocks up to and including this entry, which is its block number plus one. */
  readonly blockCount: number;
  readonly children: LogEntry[];
}

export type EntryContent = Pick<LogEntry, 'term' | 'kind' | 'block'>;

export class LogTree {
  readonly root: LogEntry = {
    index: 0,
    term: 0,
    kind: 'noop',
    block: null,
    parent: null,
    config: null,
    configCount: 0,
    blockCount: 0,
    children: [],
  };
  /** For each index, the first entry seen in each term. Most indexes have only one term. */
  readonly #places: LogEntry[][] = [];
  readonly #contradicted: (first: LogEntry, other: LogEntry) => void;

  /** Calls `contradicted` when two different entries have the same index and term. */
  constructor(contradicted: (first: LogEntry, other: LogEntry) => void) {
    this.#contradicted = contradicted;
  }

  at(index: number, term: number): LogEntry | undefined {
    return this.#places[index]?.find((entry) => entry.term === term);
  }

  /** Returns the child of `parent` with this content, creating it if necessary. */
  after(parent: LogEntry, content: EntryContent): LogEntry {
    for (const child of parent.children) if (isSame(child, content)) return child;
    const made = entryAfter(parent, content);
    parent.children.push(made);
    this.#place(made);
    return made;
  }

  #place(made: LogEntry): void {
    const first = this.at(made.index, made.term);
    const places = this.#places[made.index];
    if (first !== undefined) this.#contradicted(first, made);
    else if (places !== undefined) places.push(made);
    else this.#places[made.index] = [made];
  }
}

function entryAfter(parent: LogEntry, { term, kind, block }: EntryContent): LogEntry {
  const isConfig = kind === 'config';
  const made = {
    index: parent.index + 1,
    term,
    kind,
    block,
    parent,
    config: parent.config,
    configCount: parent.configCount + (isConfig ? 1 : 0),
    blockCount: parent.blockCount + (block === null ? 0 : 1),
    children: [],
  };
  if (isConfig) made.config = made;
  return made;
}

function isSame(entry: LogEntry, { term, kind, block }: EntryContent): boolean {
  if (entry.term !== term || entry.kind !== kind) return false;
  if (entry.block === block) return true;
  return entry.block !== null && block !== null && Buffer.compare(entry.block, block) === 0;
}

/** Describes an entry for a failure message. */
export function describeEntry(entry: LogEntry | undefined): string {
  if (entry === undefined) return 'nothing';
  const size = entry.block === null ? '' : ` of ${entry.block.length} bytes`;
  return `${entry.kind} ${entry.index}/t${entry.term}${size} after t${entry.parent?.term ?? 0}`;
}
