/**
 * Produces the tile files of a growing tree, so that any web server can serve a copy of it.
 *
 * Invariant: `#levels` holds the hashes of each level's last, partial tile (fewer than 256).
 */

import { merkleRoot } from '../blocks/merkle.ts';
import type { Crypto } from '../crypto.ts';
import { concatBytes } from '../encoding/bytes.ts';
import { assert } from '../errors.ts';
import { HASH_BYTES } from '../limits.ts';
import { asHash, type Hash } from '../names.ts';
import {
  blockLeaf,
  entryTile,
  type ReadHashes,
  TILE_WIDTH,
  type Tile,
  treeRoot,
} from './block-tree.ts';

export interface TileFile {
  readonly tile: Tile;
  readonly bytes: Uint8Array;
}

export class TileWriter {
  #size: number;
  #blockHashes: Uint8Array[] = [];
  readonly #levels: Hash[][];

  /** Starts at block 0 by default. Use `at` to resume. */
  constructor(size = 0, levels: Hash[][] = []) {
    this.#size = size;
    this.#levels = levels;
  }

  /** Resumes after `size` blocks, a multiple of 256, by reading the hashes of the partial tiles. */
  static at(read: ReadHashes, size: number): TileWriter {
    assert(size % TILE_WIDTH === 0, 'a TileWriter must resume at a tile boundary');
    const levels: Hash[][] = [];
    for (let level = 0; TILE_WIDTH ** level <= size; level++) {
      const hashes = Math.floor(size / TILE_WIDTH ** level);
      const count = hashes % TILE_WIDTH;
      const bytes = count === 0 ? new Uint8Array(0) : read(level, hashes - count, count);
      const hashAt = (at: number) => asHash(bytes.slice(at * HASH_BYTES, (at + 1) * HASH_BYTES));
      levels.push(Array.from({ length: count }, (_, at) => hashAt(at)));
    }
    return new TileWriter(size, levels);
  }

  get size(): number {
    return this.#size;
  }

  /** Appends the next block and returns the tiles that it completes, usually none. */
  append(crypto: Crypto, blockHash: Uint8Array): readonly TileFile[] {
    const complete: TileFile[] = [];
    this.#size++;
    this.#blockHashes.push(blockHash);
    if (this.#blockHashes.length === TILE_WIDTH) {
      complete.push(this.#fileOf('entries', entryTile(this.#blockHashes), TILE_WIDTH));
      this.#blockHashes = [];
    }
    let hash = blockLeaf(crypto, blockHash);
    for (let level = 0; ; level++) {
      this.#levels[level] ??= [];
      const hashes = this.#levels[level]!;
      hashes.push(hash);
      if (hashes.length < TILE_WIDTH) return complete;
      const bytes = concatBytes(...hashes);
      complete.push(this.#fileOf(level, bytes, TILE_WIDTH));
      hash = merkleRoot(crypto, bytes, TILE_WIDTH);
      this.#levels[level] = [];
    }
  }

  #fileOf(level: Tile['level'], bytes: Uint8Array, width: number): TileFile {
    const blocks = TILE_WIDTH ** (level === 'entries' ? 1 : level + 1);
    return { tile: { level, index: Math.ceil(this.#size / blocks) - 1, width }, bytes };
  }

  /** Returns the partial tiles at the right edge of the tree. */
  rest(): readonly TileFile[] {
    const levels = this.#levels.flatMap((hashes, level) =>
      hashes.length === 0 ? [] : [this.#fileOf(level, concatBytes(...hashes), hashes.length)],
    );
    const { length } = this.#blockHashes;
    if (length === 0) return levels;
    return [this.#fileOf('entries', entryTile(this.#blockHashes), length), ...levels];
  }

  root(crypto: Crypto): Hash {
    const read: ReadHashes = (level, first, count) => {
      const start = first % TILE_WIDTH;
      return concatBytes(...this.#levels[level]!.slice(start, start + count));
    };
    return treeRoot(crypto, read, this.#size);
  }

  copy(): TileWriter {
    const levels = this.#levels.map((hashes) => [...hashes]);
    const copied = new TileWriter(this.#size, levels);
    copied.#blockHashes = [...this.#blockHashes];
    return copied;
  }
}
