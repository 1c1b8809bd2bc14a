/**
 * The oracle's model of one channel across all nodes and the whole run: the tree of logs, the
 * leader of each term, and the committed entries.
 *
 * The committed chain grows when a leader reports a commit, after the checkers have seen that
 * commit. It never shrinks.
 */
import { type ChannelConfig, type Node, votersOf } from '@cairn/ledger';
import { majorityOf } from '@cairn/raft';
import { type LogEntry, LogTree } from './log-tree.ts';
import type { ClusterProbe } from './model.ts';
import type { NodeName } from './observer.ts';
import { Replica } from './replica.ts';

export interface Leading {
  readonly term: number;
  readonly node: NodeName;
  readonly life: number;
}

export class ChannelModel {
  readonly name: string;
  readonly tree: LogTree;
  readonly replicas = new Map<NodeName, Replica>();
  /** Keyed by term. */
  readonly leaders = new Map<number, Leading>();
  readonly committed: LogEntry[];
  /** Indexed by block number. */
  readonly committedBlocks: LogEntry[] = [];
  /** The highest index that the leader of each term has reported as committed. */
  readonly commitOf = new Map<number, number>();
  highestTerm = 0;
  /** Keyed by node id. */
  readonly #nodes = new Map<number, Node>();
  readonly #configs = new Map<LogEntry, ChannelConfig>();
  readonly #configIn: (block: Uint8Array) => ChannelConfig;
  readonly #directoryOf: ClusterProbe['directoryOf'];

  constructor(
    name: string,
    { configIn, directoryOf }: Pick<ClusterProbe, 'configIn' | 'directoryOf'>,
    contradicted: (first: LogEntry, other: LogEntry) => void,
  ) {
    this.name = name;
    this.#configIn = configIn;
    this.#directoryOf = directoryOf;
    this.tree = new LogTree(contradicted);
    this.committed = [this.tree.root];
  }

  get commit(): number {
    return this.committed.length - 1;
  }

  replica(node: NodeName): Replica {
    let replica = this.replicas.get(node);
    if (replica === undefined) {
      replica = new Replica(node, this.name, this.tree.root);
      this.replicas.set(node, replica);
    }
    return replica;
  }

  /** Returns undefined if the Raft id is unknown, or if that node's data directory was replaced. */
  replicaOfNode(id: number): Replica | undefined {
    const node = this.#nodes.get(id);
    if (node === undefined || this.#directoryOf(node.name, this.name) !== node.directory)
      return undefined;
    return this.replicas.get(node.name);
  }

  /** Decodes the configuration in a config entry. */
  configOf(entry: LogEntry): ChannelConfig {
    let config = this.#configs.get(entry);
    if (config === undefined) {
      config = this.#configIn(entry.block!);
      this.#configs.set(entry, config);
      for (const node of config.nodes) this.#nodes.set(node.id, node);
    }
    return config;
  }

  /** Returns the config entries in effect from index `applied` up to `entry`, newest first. */
  configsBetween(entry: LogEntry, applied: number): LogEntry[] {
    const found: LogEntry[] = [];
    let config = entry.config;
    while (config !== null) {
      found.push(config);
      if (config.index <= applied) break;
      config = config.parent?.config ?? null;
    }
    return found;
  }

  /** Returns whether a majority of each voter set in the configuration satisfies `has`. */
  isQuorum(configEntry: LogEntry, has: (member: number) => boolean): boolean {
    const config = this.configOf(configEntry);
    const { outgoing } = config;
    const voters = votersOf(config);
    const incoming = voters.filter(({ id }) => has(id)).length;
    if (incoming < majorityOf(voters.length)) return false;
    return outgoing.length === 0 || outgoing.filter(has).length >= majorityOf(outgoing.length);
  }

  /**
   * Commits `entry` and its ancestors. Returns an entry that conflicts with an earlier commit, or
   * null.
   */
  extendTo(entry: LogEntry, grown: (entry: LogEntry) => void): LogEntry | null {
    const added: LogEntry[] = [];
    let below: LogEntry | null = entry;
    while (below !== null && below.index > this.commit) {
      added.push(below);
      below = below.parent;
    }
    if (below !== null && this.committed[below.index] !== below) return below;
    for (const each of added.reverse()) {
      this.committed.push(each);
      if (each.block !== null) this.committedBlocks.push(each);
      grown(each);
    }
    return null;
  }
}
