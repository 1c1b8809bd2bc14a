/**
 * Supplies the inner nodes of a channel's tiles, and stores those of full tiles in the background.
 * The same task serves new blocks and the blocks that an older release wrote.
 *
 * Invariant: the nodes are only hints. Nothing is signed from them, and `InclusionPaths` verifies
 * them on every use. An older release can therefore change the channel without updating them, and a
 * write can be postponed or dropped at any time.
 */
import { type Crypto, TILE_WIDTH, tileWidthAt } from '@cairn/ledger';
import { getOrCreate } from '@cairn/platform';
import type { InnerNodesRecord, TreeStore } from '@cairn/store';
import { unlessDamaged } from '../blocks/damage.ts';
import type { KnownDamage } from '../blocks/known-damage.ts';
import type { Clock } from '../ports.ts';
import type { DiskReserve } from '../resources/disk-reserve.ts';
import { sleep, type Task } from '../resources/task.ts';
import type { ChannelHost } from '../state/orderer-services.ts';
import type { ChannelTree } from './channel-tree.ts';
import { GROUP_WIDTH, InnerNodes } from './inner-nodes.ts';

export interface InnerNodeDependencies {
  readonly crypto: Crypto;
  readonly clock: Pick<Clock, 'after'>;
  readonly host: Pick<ChannelHost, 'runInBackground'> & {
    readonly diskReserve: Pick<DiskReserve, 'isLow'>;
  };
  readonly damage: Pick<KnownDamage, 'note'>;
  readonly tree: Pick<ChannelTree, 'size' | 'isStored' | 'read'>;
  readonly stored: Pick<TreeStore, 'committed' | 'innerNodesEnd' | 'innerNodes' | 'keepInnerNodes'>;
}

/** Identifies a tile of hashes. Level 0 holds the leaves. */
export interface TilePosition {
  readonly level: number;
  readonly index: number;
}

/** Deriving a tile takes about 1 ms, so this pause leaves nine tenths of the time for other work. */
const PAUSE_MS = 10;
const RECORDS_PER_WRITE = 16;
/** Under load, the stored nodes lag by the blocks of one write, and by those of the next. */
const LAG_BLOCKS_MAX = 2 * RECORDS_PER_WRITE * TILE_WIDTH;
/** Enough for the partial tile of each level, and for a few full tiles that await their write. */
const DERIVED_TILES_MAX = 8;

const endOf = ({ level, index }: TilePosition): number => (index + 1) * TILE_WIDTH ** (level + 1);

export class InnerNodeStore {
  readonly #deps: InnerNodeDependencies;
  /** Nodes that are not on disk, by level and index. */
  readonly #derived = new Map<string, InnerNodes>();
  /** The number of blocks whose full tiles have been stored. Null until it is read from disk. */
  #storedEnd: number | null = null;
  /** Verified replacements for stored nodes that were wrong or missing. */
  #corrections: readonly InnerNodesRecord[] = [];
  #isWriting = false;

  constructor(deps: InnerNodeDependencies) {
    this.#deps = deps;
  }

  get #end(): number {
    const { stored } = this.#deps;
    const committedEnd = stored.committed + 1;
    // After a salvage, the records can reach further than the blocks.
    this.#storedEnd ??= Math.min(stored.innerNodesEnd, committedEnd - (committedEnd % TILE_WIDTH));
    return this.#storedEnd;
  }

  /** Whether the nodes of older blocks are still missing, which makes most paths expensive. */
  get isBehind(): boolean {
    return this.#deps.tree.size - this.#end > LAG_BLOCKS_MAX;
  }

  /** Returns a tile's nodes, which may be wrong. Returns null if their record is missing. */
  find(tile: TilePosition): InnerNodes | null {
    if (endOf(tile) > this.#end || this.#derived.has(nameOf(tile))) return this.derive(tile);
    // The store numbers a subtree by the level of its root.
    return InnerNodes.decode(this.#deps.stored.innerNodes(tile.level + 1, tile.index));
  }

  /** Computes a tile's nodes from its hashes, or extends the result of an earlier call. */
  derive(tile: TilePosition): InnerNodes {
    const create = () => new InnerNodes();
    return this.#extend(getOrCreate(this.#derived, nameOf(tile), create, DERIVED_TILES_MAX), tile);
  }

  #extend(nodes: InnerNodes, tile: TilePosition): InnerNodes {
    const { crypto, tree } = this.#deps;
    const width = tileWidthAt(tree.size, tile);
    const count = width - (width % GROUP_WIDTH) - nodes.width;
    const first = tile.index * TILE_WIDTH + nodes.width;
    if (count > 0) nodes.extend(crypto, tree.read(tile.level, first, count));
    return nodes;
  }

  /** Discards the derived nodes, because some of them may be wrong. */
  forget(): void {
    this.#derived.clear();
  }

  /** Replaces the stored nodes of these tiles with derived ones, which the caller has verified. */
  correct(tiles: readonly TilePosition[]): void {
    if (this.#corrections.length >= RECORDS_PER_WRITE) return;
    const stored = tiles.filter((tile) => endOf(tile) <= this.#end);
    const records = stored.map((tile) => recordOf(tile, this.derive(tile)));
    this.#corrections = [...this.#corrections, ...records];
  }

  /** Starts the background task if it has work. This runs for every channel every 100 ms. */
  writeIfDue(): void {
    const { host, tree } = this.#deps;
    if (this.#isWriting || tree.size < TILE_WIDTH || !this.#hasWork) return;
    this.#isWriting = true;
    host.runInBackground(this.#write(), () => {
      this.#isWriting = false;
    });
  }

  get #hasWork(): boolean {
    const isWanted = this.#corrections.length > 0 || this.#hasTileAfter(this.#end);
    return isWanted && !this.#deps.host.diskReserve.isLow;
  }

  #hasTileAfter(end: number): boolean {
    const { tree, stored } = this.#deps;
    const next = end + TILE_WIDTH;
    return next <= tree.size && tree.isStored && next <= stored.committed + 1;
  }

  *#write(): Task {
    const { clock, stored } = this.#deps;
    while (this.#hasWork) {
      const records = [...this.#corrections];
      this.#corrections = [];
      let end = this.#end;
      for (let tiles = 0; tiles < RECORDS_PER_WRITE && this.#hasTileAfter(end); tiles++) {
        end += TILE_WIDTH;
        records.push(...this.#recordsEndingAt(end));
        yield sleep(clock, PAUSE_MS);
      }
      if (records.length > 0) yield (resume) => stored.keepInnerNodes(records, resume);
      this.#storedEnd = end;
    }
  }

  /** Omits a tile with a damaged hash. The first read after its repair stores its nodes. */
  #recordsEndingAt(end: number): InnerNodesRecord[] {
    const records: InnerNodesRecord[] = [];
    for (let level = 0; end % TILE_WIDTH ** (level + 1) === 0; level++) {
      const tile = { level, index: end / TILE_WIDTH ** (level + 1) - 1 };
      const nodes = unlessDamaged(() => this.#extend(new InnerNodes(), tile), this.#deps.damage);
      if (nodes !== null) records.push(recordOf(tile, nodes));
    }
    return records;
  }
}

const nameOf = ({ level, index }: TilePosition): string => `${level} ${index}`;

const recordOf = ({ level, index }: TilePosition, { bytes }: InnerNodes): InnerNodesRecord => ({
  level: level + 1,
  index,
  nodes: bytes,
});
