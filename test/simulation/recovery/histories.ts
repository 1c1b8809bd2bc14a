/**
 * Models the histories of one channel as a tree of blocks, from the writes to the orderers' disks.
 *
 * Block 0 starts the first timeline, and each recovery block starts another. The history of a
 * timeline consists of its own blocks and the ancestors of its first block.
 */
import { type Block, decodeBlock, isRecovery, orThrow, toHex } from '@cairn/ledger';
import type {
  ChannelView,
  DiskDamage,
  DiskTransaction,
  FailureReporter,
  NodeName,
  Observer,
} from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';

/** A recovery raises the term by this much. */
const TERMS_PER_RANK = 1_000_000;

export interface Timeline {
  readonly name: string;
  readonly rank: number;
  /** The last block before the recovery, or null for the first timeline. */
  readonly base: TreeBlock | null;
  /** The latest block that was committed on this timeline. */
  committed: TreeBlock | null;
}

export interface TreeBlock {
  readonly number: number;
  readonly isConfig: boolean;
  readonly parent: TreeBlock | null;
  readonly timeline: Timeline;
}

interface Entry {
  readonly term: number;
  /** The entry's block. For a no-op, it is the latest block before the entry. */
  readonly block: TreeBlock;
}

/** An orderer's durable log. */
interface Copy {
  readonly entries: Entry[];
  /** The latest block that the stored commit index covers. */
  committed: TreeBlock;
  /** The highest commit index of any process, which a crash may have lost. */
  commitMax: number;
}

function isAncestor(block: TreeBlock, of: TreeBlock | null): boolean {
  let at = of;
  while (at !== null && at.number > block.number) at = at.parent;
  return at === block;
}

export const isInHistory = (block: TreeBlock, timeline: Timeline): boolean =>
  block.timeline === timeline || isAncestor(block, timeline.base);

export class Histories implements Partial<Observer> {
  /** In the order of their creation. */
  readonly timelines: Timeline[] = [];
  readonly #cluster: Cluster;
  readonly #reporter: FailureReporter;
  readonly #blocks = new Map<string, TreeBlock>();
  readonly #copies = new Map<NodeName, Copy>();
  readonly #genesis: TreeBlock;

  constructor(cluster: Cluster, reporter: FailureReporter) {
    this.#cluster = cluster;
    this.#reporter = reporter;
    this.#genesis = this.#add(cluster.genesis[0]!, '');
  }

  /** The timelines of the highest rank. There are several after a tie. */
  get highest(): Timeline[] {
    const rank = Math.max(...this.timelines.map((each) => each.rank));
    return this.timelines.filter((each) => each.rank === rank);
  }

  /**
   * Returns whether a receipt for the block holds on this timeline. A recovery commits its orderer's
   * whole log, including blocks that their own timeline has never committed, and may replace.
   */
  isBinding(block: TreeBlock, timeline: Timeline): boolean {
    if (block.timeline !== timeline) return isInHistory(block, timeline);
    const isRecovered = this.timelines.some(({ base }) => isAncestor(block, base));
    return !isRecovered || isAncestor(block, timeline.committed);
  }

  blockWithHash(hash: string): TreeBlock {
    const block = this.#blocks.get(hash);
    if (block === undefined) throw new Error(`no disk has ever held the block ${hash}`);
    return block;
  }

  copyOf(node: NodeName): Copy {
    let copy = this.#copies.get(node);
    if (copy === undefined) {
      const block = this.#genesis;
      copy = { entries: [{ term: 0, block }], committed: block, commitMax: 0 };
      this.#copies.set(node, copy);
    }
    return copy;
  }

  #add(block: Block, node: NodeName): TreeBlock {
    const known = this.#blocks.get(toHex(block.hash));
    if (known !== undefined) return known;
    const { number, previousHash, term, kind } = block.header;
    const parent = number === 0 ? null : this.blockWithHash(toHex(previousHash));
    let timeline = parent?.timeline;
    if (timeline === undefined || (kind === 'config' && isRecovery(block))) {
      const name = parent ? `the recovery from ${node} at block ${number}` : 'the first history';
      timeline = { name, rank: Math.floor(term / TERMS_PER_RANK), base: parent, committed: null };
      this.timelines.push(timeline);
    }
    const added = { number, isConfig: kind === 'config', parent, timeline };
    this.#blocks.set(toHex(block.hash), added);
    return added;
  }

  diskDurable(node: NodeName, { channels, resetChannels }: DiskTransaction): void {
    if (resetChannels.length > 0) this.#copies.delete(node);
    const copy = this.copyOf(node);
    for (const { entries, last, hard } of channels) {
      for (const { index, term, block: bytes } of entries) {
        const block = bytes && this.#add(orThrow(decodeBlock(this.#cluster.crypto, bytes)), node);
        copy.entries[index] = { term, block: block ?? copy.entries[index - 1]!.block };
      }
      copy.entries.length = last + 1;
      const { block } = copy.entries[hard.commit]!;
      if (!isAncestor(copy.committed, block)) {
        const lost = `its committed block ${copy.committed.number}`;
        this.#reporter.fail('I-30', `${node} replaces or uncommits ${lost}`);
      }
      copy.committed = block;
      this.#noteCommitted(node, block);
    }
  }

  #noteCommitted(node: NodeName, block: TreeBlock): void {
    const { timeline, number } = block;
    // A recovery also commits the blocks before it, which their own timeline may have replaced.
    if (this.timelines.some(({ base }) => isAncestor(block, base))) return;
    const { committed } = timeline;
    if (committed === null || isAncestor(committed, block)) timeline.committed = block;
    else if (!isAncestor(block, committed))
      this.#reporter.fail('I-9', `${node} commits a rival block ${number} in ${timeline.name}`);
  }

  diskCrashed(node: NodeName, survived: readonly DiskTransaction[]): void {
    for (const transaction of survived) this.diskDurable(node, transaction);
  }

  diskDamaged(node: NodeName, damage: DiskDamage): void {
    if (damage === 'wiped') this.#copies.delete(node);
  }

  channelChanged(node: NodeName, _channel: string, { commit }: ChannelView): void {
    const copy = this.copyOf(node);
    copy.commitMax = Math.max(copy.commitMax, commit);
  }

  blockDeleted(node: NodeName, _channel: string, number: number, bytes: Uint8Array): void {
    const block = this.#add(orThrow(decodeBlock(this.#cluster.crypto, bytes)), node);
    if (!isAncestor(block, block.timeline.committed)) return;
    this.#reporter.fail('I-30', `${node} deletes its last copy of block ${number}`);
  }
}
