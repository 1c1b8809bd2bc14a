/**
 * The Merkle tree over a channel's applied blocks. Its right edge is in memory and the rest is on
 * disk.
 *
 * Appending a block costs two hashes on average and no disk write, because the roots of completed
 * subtrees are written with the next batch of the id index.
 *
 * Invariants:
 * - The tree either contains exactly the applied blocks, or is incomplete and serves no queries.
 * - Everything stored for the tree is derived from the blocks, so anything missing can be
 *   recomputed.
 */
import {
  blockLeaves,
  type Crypto,
  concatBytes,
  equalBytes,
  Frontier,
  type Hash,
  merkleRoot,
  type ReadHashes,
  TILE_WIDTH,
  treeRoot,
} from '@cairn/ledger';
import type { SubtreeRoot, TreeStore } from '@cairn/store';
import { assert } from '../errors.ts';

export interface ChannelTreeDependencies {
  readonly crypto: Crypto;
  readonly stored: TreeStore;
  /**
   * Computes a committed block's hash from its bytes. Throws `RECORD_DAMAGED` if the block is
   * damaged.
   */
  hashOf(number: number): Hash;
}

/** Number of block hashes written per batch while backfilling older data. */
const BACKFILL_BATCH_SIZE = 4 * TILE_WIDTH;

export class ChannelTree {
  readonly #deps: ChannelTreeDependencies;
  /** Null until the stored subtrees have been read. */
  #frontier: Frontier | null = null;
  /** Number of applied blocks. The tree is smaller than this while it is being backfilled. */
  #height: number;
  /** Complete subtrees that are not known to be on disk. */
  #roots: readonly SubtreeRoot[] = [];
  /** The subtree roots in the index batch that is being written. */
  #staged: readonly SubtreeRoot[] = [];
  /** Backfilled block hashes that have not been written yet. */
  #backfilled: { readonly number: number; readonly hash: Hash }[] = [];
  #isWriting = false;
  /** While true, stored hashes are ignored and the tree is recomputed from the blocks. */
  #isDistrusted = false;

  constructor(deps: ChannelTreeDependencies, height: number) {
    this.#deps = deps;
    this.#height = height;
  }

  /**
   * False while older blocks are still being hashed. Until then, the tree has no root and no
   * proofs.
   */
  get isComplete(): boolean {
    return this.size === this.#height;
  }

  /** Whether the hashes of all of the tree's blocks are on disk. */
  get isStored(): boolean {
    return this.isComplete && this.#backfilled.length === 0 && !this.#isWriting;
  }

  get size(): number {
    return this.#frontier?.size ?? 0;
  }

  append(hash: Hash): void {
    if (this.#frontier !== null && this.isComplete) this.#add(this.#frontier, hash);
    this.#height += 1;
  }

  #add(frontier: Frontier, hash: Hash): void {
    const completed = frontier.append(this.#deps.crypto, hash);
    if (completed.length > 0) this.#roots = [...this.#roots, ...completed];
  }

  root(): Hash {
    assert(this.#frontier !== null && this.isComplete, 'an incomplete tree has no root');
    return this.#frontier.root(this.#deps.crypto);
  }

  /** The roots of the complete subtrees that make up the tree, largest first. */
  get peaks(): readonly Hash[] {
    assert(this.#frontier !== null && this.isComplete, 'an incomplete tree has no peaks');
    return this.#frontier.roots;
  }

  /** Computes the root at a given size from stored hashes only. */
  storedRootAt(size: number): Hash {
    return treeRoot(this.#deps.crypto, this.read, size);
  }

  /** Returns whether a subtree's stored root matches the hashes below it. */
  isSubtreeIntact(level: number, index: number): boolean {
    return equalBytes(this.#subtree(level, index), this.#computedRoot(level, index));
  }

  /**
   * Returns the subtree roots to write with the id index batch whose last block is `mark`. Returns
   * no roots until the block hashes under them are on disk.
   */
  stage(mark: number): readonly SubtreeRoot[] {
    this.#staged = this.isStored ? this.#rootsUpTo(mark) : [];
    return this.#staged;
  }

  #rootsUpTo(number: number): readonly SubtreeRoot[] {
    return this.#roots.filter(
      ({ level, index }) => (index + 1) * TILE_WIDTH ** level <= number + 1,
    );
  }

  /** Called when the staged batch is on disk. */
  staged(): void {
    this.#forget(this.#staged);
    this.#staged = [];
  }

  #forget(written: readonly SubtreeRoot[]): void {
    if (written.length > 0) this.#roots = this.#roots.filter((root) => !written.includes(root));
  }

  /** Reads hashes from one level of the tree, in the form that the ledger package expects. */
  readonly read: ReadHashes = (level, first, count) => {
    if (level === 0) return blockLeaves(this.#deps.crypto, this.hashes(first, first + count));
    const roots = Array.from({ length: count }, (_, at) => this.#subtree(level, first + at));
    return concatBytes(...roots);
  };

  /** Returns the hashes of the applied blocks in [from, to). */
  hashes(from: number, to: number): Uint8Array[] {
    const { stored, hashOf } = this.#deps;
    return stored.hashes(from, to).map((hash, at) => hash ?? hashOf(from + at));
  }

  #subtree(level: number, index: number): Uint8Array {
    const waiting = this.#roots.find((each) => each.level === level && each.index === index);
    const known = waiting?.root ?? this.#deps.stored.root(level, index);
    if (known !== null) return known;
    // The stored root is damaged. Recompute it and write it with the next batch.
    const root = this.#computedRoot(level, index);
    this.#roots = [...this.#roots, { level, index, root }];
    return root;
  }

  #computedRoot(level: number, index: number): Hash {
    const below = this.read(level - 1, index * TILE_WIDTH, TILE_WIDTH);
    return merkleRoot(this.#deps.crypto, below, TILE_WIDTH);
  }

  // Backfill for data written by a release without a tree.

  /**
   * Adds missing blocks to the tree and writes the computed hashes. Calls `isOver` with the number
   * of blocks read so far, and stops when it returns true. After a restart, the backfill resumes
   * from the last write. Throws `RECORD_DAMAGED` if a block is damaged.
   */
  complete(isOver: (blocksRead: number) => boolean): void {
    const { crypto, stored, hashOf } = this.#deps;
    const whole = this.#height - (this.#height % TILE_WIDTH);
    this.#frontier ??= Frontier.at(crypto, this.read, Math.min(stored.covered, whole));
    for (let blocksRead = 0; !this.isComplete && !this.#isWriting && !isOver(blocksRead);) {
      const number = this.#frontier.size;
      const [known] = this.#isDistrusted ? [null] : stored.hashes(number, number + 1);
      const hash = (known as Hash | null) ?? hashOf(number);
      if (known === null) {
        blocksRead += 1;
        this.#backfilled.push({ number, hash });
      }
      this.#add(this.#frontier, hash);
      if (this.#backfilled.length >= BACKFILL_BATCH_SIZE) this.#write();
    }
    if (!this.isComplete) return;
    this.#isDistrusted = false;
    if (this.#backfilled.length > 0 && !this.#isWriting) this.#write();
  }

  /** Recomputes the whole tree. Called when a stored hash is wrong despite a valid checksum. */
  distrust(): void {
    this.#isDistrusted = true;
    this.#frontier = new Frontier();
    this.#backfilled = [];
    this.#roots = [];
  }

  /**
   * Writes hashes only for blocks that the commit index on disk covers. The other blocks already
   * have a stored hash, or get one later.
   */
  #write(): void {
    const { stored } = this.#deps;
    const { committed } = stored;
    const hashes = this.#backfilled.filter(({ number }) => number <= committed);
    const roots = this.#rootsUpTo(committed);
    this.#backfilled = this.#backfilled.filter(({ number }) => number > committed);
    this.#isWriting = true;
    stored.complete({ hashes, roots }, () => {
      this.#isWriting = false;
      this.#forget(roots);
    });
  }
}
