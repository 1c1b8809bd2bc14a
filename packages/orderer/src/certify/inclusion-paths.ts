/**
 * Builds a block's inclusion path from five records per tile level: four of the tile's hashes, and
 * the tile's inner nodes.
 *
 * A tree is a sequence of complete subtrees, whose roots are its *peaks*. A path consists of the
 * *branch* from the leaf up to its peak, and then of the other peaks.
 *
 * Invariant: every branch is verified against a peak, and the peaks of an earlier tree are verified
 * against those of the current tree, which are in memory. Wrong inner nodes are therefore never
 * returned. They are derived again, and replaced on disk.
 */
import {
  asHash,
  type Crypto,
  type Hash,
  nodeHash,
  splitHashes,
  TILE_HEIGHT,
  TILE_WIDTH,
  verifyInclusion,
} from '@cairn/ledger';
import { assert } from '../errors.ts';
import type { ChannelTree } from './channel-tree.ts';
import type { InnerNodeStore, TilePosition } from './inner-node-store.ts';
import { FIRST_STORED_ROW, GROUP_WIDTH, type InnerNodes } from './inner-nodes.ts';

export interface InclusionPath {
  readonly leaf: Hash;
  /** The sibling hashes, leaf first. */
  readonly path: readonly Hash[];
  readonly root: Hash;
}

/** The root of the `2 ** height` blocks from `start` on. */
interface Peak {
  readonly start: number;
  readonly height: number;
  readonly hash: Hash;
}

interface Branch {
  readonly leaf: Hash;
  /** One sibling for each height below the peak. */
  readonly siblings: Hash[];
}

/** The peaks of a tree, and for each peak the root of the blocks from its start to the tree's end. */
interface Outline {
  readonly peaks: readonly Peak[];
  readonly tails: readonly Hash[];
}

/** Readers share a few recent checkpoints. Any other size costs as much as a second path. */
const OUTLINES_MAX = 16;

export class InclusionPaths {
  readonly #crypto: Crypto;
  readonly #tree: Pick<ChannelTree, 'size' | 'peaks' | 'read'>;
  readonly #nodes: InnerNodeStore;
  /** By tree size. */
  readonly #outlines = new Map<number, Outline>();

  constructor(
    crypto: Crypto,
    tree: Pick<ChannelTree, 'size' | 'peaks' | 'read'>,
    nodes: InnerNodeStore,
  ) {
    this.#crypto = crypto;
    this.#tree = tree;
    this.#nodes = nodes;
  }

  /**
   * Returns a block's path in the tree of the first `size` blocks, which equals `blockInclusion`.
   * Returns null if the stored hashes contradict the current tree. Throws `RECORD_DAMAGED` if one of
   * them is damaged.
   */
  find(number: number, size: number): InclusionPath | null {
    assert(number < size && size <= this.#tree.size, 'a path must be within the tree');
    const outline = this.#outlines.get(size) ?? this.#addOutline(size);
    if (outline === null) return null;
    const { peaks, tails } = outline;
    const own = peaks.findLastIndex(({ start }) => start <= number);
    const branch = this.#verifiedBranch(number, peaks[own]!);
    if (branch === null) return null;
    const path = branch.siblings;
    if (own + 1 < peaks.length) path.push(tails[own + 1]!);
    for (let at = own - 1; at >= 0; at--) path.push(peaks[at]!.hash);
    return { leaf: branch.leaf, path, root: tails[0]! };
  }

  /** Discards everything that was verified against the tree, because the tree was wrong. */
  forget(): void {
    this.#outlines.clear();
    this.#nodes.forget();
  }

  #addOutline(size: number): Outline | null {
    const hashes = this.#peakHashesAt(size);
    if (hashes === null) return null;
    const tails = [...hashes];
    for (let at = tails.length - 2; at >= 0; at--) {
      tails[at] = nodeHash(this.#crypto, hashes[at]!, tails[at + 1]!);
    }
    const outline = { peaks: peaksOf(size, hashes), tails };
    if (this.#outlines.size >= OUTLINES_MAX) this.#outlines.clear();
    this.#outlines.set(size, outline);
    return outline;
  }

  /** The peaks of the first `size` blocks are the nodes to the left of the next block's branch. */
  #peakHashesAt(size: number): readonly Hash[] | null {
    const tree = this.#tree;
    if (size === tree.size) return tree.peaks;
    const current = peaksOf(tree.size, tree.peaks);
    const own = current.findLastIndex(({ start }) => start <= size);
    const branch = this.#verifiedBranch(size, current[own]!);
    if (branch === null) return null;
    const left = branch.siblings.filter((_, height) => Math.floor(size / 2 ** height) % 2 === 1);
    // Copy the hashes, because each view would keep a whole record in memory.
    return [...tree.peaks.slice(0, own), ...left.reverse().map((hash) => asHash(hash.slice()))];
  }

  #verifiedBranch(number: number, peak: Peak): Branch | null {
    const nodes = this.#nodes;
    const hinted = this.#branch(number, peak, (tile) => nodes.find(tile));
    if (hinted !== null) return hinted;
    nodes.forget();
    const tiles: TilePosition[] = [];
    const derived = this.#branch(number, peak, (tile) => {
      tiles.push(tile);
      return nodes.derive(tile);
    });
    if (derived !== null) nodes.correct(tiles);
    return derived;
  }

  /** Returns null if some nodes are missing, or if the branch does not lead to the peak. */
  #branch(
    number: number,
    { start, height, hash: root }: Peak,
    nodesOf: (tile: TilePosition) => InnerNodes | null,
  ): Branch | null {
    const siblings: Hash[] = [];
    // A peak of height 0 is itself the leaf.
    let leaf = root;
    for (let level = 0; siblings.length < height; level++) {
      const position = Math.floor(number / TILE_WIDTH ** level);
      const rows = Math.min(TILE_HEIGHT, height - siblings.length);
      const count = Math.min(GROUP_WIDTH, 2 ** rows);
      const own = position % count;
      const group = splitHashes(this.#tree.read(level, position - own, count)).map(asHash);
      if (level === 0) leaf = group[own]!;
      siblings.push(group[own ^ 1]!);
      const otherPair = (own & 2) ^ 2;
      if (rows > 1) siblings.push(nodeHash(this.#crypto, group[otherPair]!, group[otherPair + 1]!));
      if (rows <= FIRST_STORED_ROW) break;
      const nodes = nodesOf({ level, index: Math.floor(position / TILE_WIDTH) });
      if (nodes === null) return null;
      for (let row = FIRST_STORED_ROW; row < rows; row++) {
        siblings.push(nodes.at(row, ((position % TILE_WIDTH) >> row) ^ 1));
      }
    }
    const claim = { leaf, index: number - start, treeSize: 2 ** height, proof: siblings, root };
    return verifyInclusion(this.#crypto, claim) ? { leaf, siblings } : null;
  }
}

/** A tree has one peak for each set bit of its size, largest first. */
function peaksOf(size: number, hashes: readonly Hash[]): Peak[] {
  const peaks: Peak[] = [];
  let start = 0;
  for (const hash of hashes) {
    let height = 0;
    while (2 ** (height + 1) <= size - start) height++;
    peaks.push({ start, height, hash });
    start += 2 ** height;
  }
  return peaks;
}
