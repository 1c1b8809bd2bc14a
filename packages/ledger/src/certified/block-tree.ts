/**
 * The Merkle tree over a channel's blocks (RFC 6962). Entry n is the hash of block n.
 *
 *   leaf = hash(0x00 | block hash)      node = hash(0x01 | left | right)
 *
 * Only some hashes are stored. Level 0 holds the leaves, and each higher level holds the roots of
 * complete subtrees of 256 hashes from the level below. Roots and proofs for any tree size are
 * computed from these by reading at most 255 adjacent hashes per level.
 */

import {
  consistencyRanges,
  inclusionRanges,
  type LeafRange,
  merkleRoot,
  nodeHash,
} from '../blocks/merkle.ts';
import type { Crypto } from '../crypto.ts';
import { concatBytes } from '../encoding/bytes.ts';
import { assert, LedgerError } from '../errors.ts';
import { HASH_BYTES } from '../limits.ts';
import { asHash, type Hash } from '../names.ts';

/** The fan-out between stored levels, which is also the width of a full tile. */
export const TILE_WIDTH = 256;
export const TILE_HEIGHT = 8;
/** An entry is a u16 length followed by the block hash. */
const ENTRY_BYTES = 2 + HASH_BYTES;

const LEAF_PREFIX = Uint8Array.of(0x00);

/** Reads `count` consecutive 32-byte hashes of a level. Only complete subtrees are requested. */
export type ReadHashes = (level: number, first: number, count: number) => Uint8Array;

export function blockLeaf(crypto: Crypto, hash: Uint8Array): Hash {
  assert(hash.length === HASH_BYTES, 'tree entries must be block hashes');
  return asHash(crypto.sha256(concatBytes(LEAF_PREFIX, hash)));
}

/** Returns the concatenated `blockLeaf` of each hash, without allocating per leaf. */
export function blockLeaves(crypto: Crypto, hashes: readonly Uint8Array[]): Uint8Array {
  const leaves = new Uint8Array(hashes.length * HASH_BYTES);
  const input = new Uint8Array(LEAF_PREFIX.length + HASH_BYTES);
  for (const [at, hash] of hashes.entries()) {
    input.set(hash, LEAF_PREFIX.length);
    crypto.sha256Into(input, leaves, at * HASH_BYTES);
  }
  return leaves;
}

/**
 * Returns the root of the first `size` blocks. For size 0, that is the hash of the empty string.
 */
export function treeRoot(crypto: Crypto, read: ReadHashes, size: number): Hash {
  return rootOfRange(crypto, read, { start: 0, end: size });
}

/** Returns a block's inclusion proof, leaf first. Throws `BAD_PROOF_RANGE` unless number < size. */
export function blockInclusion(
  crypto: Crypto,
  read: ReadHashes,
  number: number,
  size: number,
): Hash[] {
  return inclusionRanges(number, size).map((range) => rootOfRange(crypto, read, range));
}

/**
 * Returns a consistency proof (empty if oldSize is 0). Throws `BAD_PROOF_RANGE` if oldSize > size.
 */
export function blockConsistency(
  crypto: Crypto,
  read: ReadHashes,
  oldSize: number,
  size: number,
): Hash[] {
  if (oldSize === 0) return [];
  return consistencyRanges(oldSize, size).map((range) => rootOfRange(crypto, read, range));
}

function rootOfRange(crypto: Crypto, read: ReadHashes, range: LeafRange): Hash {
  return combineRoots(crypto, completeSubtreeRoots(crypto, read, range));
}

/**
 * Returns the roots of the complete subtrees that cover a range, largest first. The range must
 * start on a subtree boundary. Every range that a proof uses does.
 */
function completeSubtreeRoots(crypto: Crypto, read: ReadHashes, range: LeafRange): Hash[] {
  const roots: Hash[] = [];
  let { start } = range;
  while (start < range.end) {
    const height = largestSubtreeHeight(range.end - start);
    roots.push(rootOfSubtree(crypto, read, start, height));
    start += 2 ** height;
  }
  return roots;
}

/** Height of the largest complete subtree of at most `count` >= 1 leaves. */
function largestSubtreeHeight(count: number): number {
  let height = 0;
  while (2 ** (height + 1) <= count) height++;
  return height;
}

function rootOfSubtree(crypto: Crypto, read: ReadHashes, start: number, height: number): Hash {
  const level = Math.floor(height / TILE_HEIGHT);
  const count = 2 ** (height % TILE_HEIGHT);
  const first = start / 2 ** (level * TILE_HEIGHT);
  assert(Number.isInteger(first), 'a complete subtree must start at a multiple of its size');
  return merkleRoot(crypto, read(level, first, count), count);
}

function combineRoots(crypto: Crypto, roots: readonly Hash[]): Hash {
  if (roots.length === 0) return asHash(crypto.sha256(new Uint8Array(0)));
  return roots.reduceRight((right, left) => nodeHash(crypto, left, right));
}

/** The root of a complete subtree, to be stored in a level above 0. */
export interface CompletedTile {
  readonly level: number;
  readonly index: number;
  readonly root: Hash;
}

const NO_TILES: readonly CompletedTile[] = [];

/**
 * The right edge of a growing tree, which is enough to append a block and compute the root.
 *
 * Invariant: `#roots` holds the root of one complete subtree for each set bit of `#size`, largest
 * first. It therefore has at most 53 hashes, and 40 are enough for a trillion blocks.
 */
export class Frontier {
  #size: number;
  readonly #roots: Hash[];

  /** Creates the frontier of an empty tree by default. Use `at` for an existing tree. */
  constructor(size = 0, roots: Hash[] = []) {
    this.#size = size;
    this.#roots = roots;
  }

  static at(crypto: Crypto, read: ReadHashes, size: number): Frontier {
    return new Frontier(size, completeSubtreeRoots(crypto, read, { start: 0, end: size }));
  }

  get size(): number {
    return this.#size;
  }

  /** The roots of the complete subtrees that make up the tree, largest first. */
  get roots(): readonly Hash[] {
    return this.#roots;
  }

  /** Appends the next block and returns the roots of the tiles that it completes, usually none. */
  append(crypto: Crypto, blockHash: Uint8Array): readonly CompletedTile[] {
    assert(this.#size < Number.MAX_SAFE_INTEGER, 'the tree size must be a safe integer');
    let completed = NO_TILES;
    let root = blockLeaf(crypto, blockHash);
    let index = this.#size;
    for (let height = 1; index % 2 === 1; height++) {
      root = nodeHash(crypto, this.#roots.pop()!, root);
      index = (index - 1) / 2;
      if (height % TILE_HEIGHT !== 0) continue;
      completed = [...completed, { level: height / TILE_HEIGHT, index, root }];
    }
    this.#roots.push(root);
    this.#size++;
    return completed;
  }

  root(crypto: Crypto): Hash {
    return combineRoots(crypto, this.#roots);
  }
}

/**
 * Tile paths and contents (C2SP `tlog-tiles`). A tile holds 256 consecutive hashes of one level, or
 * the entries of 256 consecutive blocks. Readers and caches fetch tiles and compute all proofs from
 * them.
 *
 *   tile/<level>/<index>[.p/<width>]      tile/entries/<index>[.p/<width>]
 *
 * The index is split into groups of three digits, and every group but the last is prefixed with
 * `x`. For example, 1234067 is `x001/x234/067`.
 */

export interface Tile {
  /** The tree level, or `entries` for a tile that holds the block hashes themselves. */
  readonly level: number | 'entries';
  readonly index: number;
  /** 256, or fewer in the last tile of a level. */
  readonly width: number;
}

/** The number of levels in a tree of 2^53 blocks. */
const LEVELS = 7;
const TILE_RULE = 'a tile path must look like tile/0/x001/234 or tile/entries/000.p/17';
const PATH_PATTERN = /^tile\/(entries|\d{1,2})\/((?:x\d{3}\/){0,5}\d{3})(?:\.p\/([1-9]\d{0,2}))?$/;

/** Parses a tile path. Accepts only the canonical form. */
export function parseTilePath(path: string): Tile | LedgerError {
  const [, level, index, width] = PATH_PATTERN.exec(path) ?? [];
  if (level === undefined || index === undefined) return new LedgerError('BAD_TILE', TILE_RULE);
  const tile: Tile = {
    level: level === 'entries' ? level : Number(level),
    index: Number(index.replace(/[x/]/g, '')),
    width: width === undefined ? TILE_WIDTH : Number(width),
  };
  return tilePath(tile) === path && isTile(tile) ? tile : new LedgerError('BAD_TILE', TILE_RULE);
}

export function tilePath({ level, index, width }: Tile): string {
  const digits = String(index);
  const groups = digits.padStart(Math.ceil(digits.length / 3) * 3, '0').match(/\d{3}/g)!;
  const path = groups.map((group, at) => (at < groups.length - 1 ? `x${group}` : group)).join('/');
  return `tile/${level}/${path}${width === TILE_WIDTH ? '' : `.p/${width}`}`;
}

function isTile({ level, index, width }: Tile): boolean {
  const isLevel = level === 'entries' || level < LEVELS;
  return isLevel && Number.isSafeInteger(index * TILE_WIDTH + width) && width <= TILE_WIDTH;
}

/** Returns how many hashes of this tile exist in a tree of `size` blocks, from 0 to 256. */
export function tileWidthAt(size: number, { level, index }: Pick<Tile, 'level' | 'index'>): number {
  const height = level === 'entries' ? 0 : level;
  const hashes = Math.floor(size / TILE_WIDTH ** height);
  return Math.max(0, Math.min(TILE_WIDTH, hashes - index * TILE_WIDTH));
}

/** Returns the bytes of a hash tile. The caller must have checked its width with `tileWidthAt`. */
export function hashTile(read: ReadHashes, level: number, { index, width }: Tile): Uint8Array {
  return read(level, index * TILE_WIDTH, width);
}

/** Encodes an entry tile, in which each block hash is preceded by its two-byte length. */
export function entryTile(blockHashes: readonly Uint8Array[]): Uint8Array {
  const bytes = new Uint8Array(blockHashes.length * ENTRY_BYTES);
  for (const [at, hash] of blockHashes.entries()) {
    bytes[at * ENTRY_BYTES + 1] = HASH_BYTES;
    bytes.set(hash, at * ENTRY_BYTES + 2);
  }
  return bytes;
}

/** Returns the block hashes in an entry tile, or null if the tile has a different width. */
export function hashesInEntryTile(tile: Uint8Array, width: number): Uint8Array[] | null {
  if (tile.length !== width * ENTRY_BYTES) return null;
  return Array.from({ length: width }, (_, at) =>
    tile.subarray(at * ENTRY_BYTES + 2, (at + 1) * ENTRY_BYTES),
  );
}
