/**
 * A cache of Merkle tree tiles that have been verified against a certified checkpoint.
 *
 * The partial tiles on the right edge of the tree are verified together against the root. A full
 * tile is verified against its hash in the parent tile, so a lookup usually fetches only one tile.
 *
 * Invariant: only verified tiles are cached. A tile stays valid for every later checkpoint of the
 * same history, so one cache must be used only with the checkpoints of one light client.
 */
import {
  blockLeaves,
  type Checkpoint,
  type Crypto,
  equalBytes,
  HASH_BYTES,
  hashesInEntryTile,
  merkleRoot,
  TILE_WIDTH,
  tilePath,
  tileWidthAt,
  treeRoot,
} from '@cairn/ledger';
import { type LightFetch, nullIfMissing } from './tree-source.ts';

/** Limits the cache of one channel to 512 KiB. */
const CACHED_TILES_MAX = 64;
/** Serving and verifying a tile costs about as much as this many inclusion paths. */
const PATHS_PER_TILE = 16;

interface HashTile {
  readonly level: number;
  readonly index: number;
  readonly width: number;
}

/** The certified leaf hashes of up to 256 consecutive blocks, starting at block `first`. */
export interface CertifiedRange {
  readonly first: number;
  readonly leaves: Uint8Array;
}

/** Returns true if the range covers the block number and certifies this hash for it. */
export function isInRange(
  crypto: Crypto,
  { first, leaves }: CertifiedRange,
  number: number,
  hash: Uint8Array,
): boolean {
  const isCovered = number >= first && number < first + leaves.length / HASH_BYTES;
  return isCovered && equalBytes(hashAt(leaves, number - first), blockLeaves(crypto, [hash]));
}

export class VerifiedTiles {
  readonly #crypto: Crypto;
  /** Tiles by `keyOf`, least recently used first. */
  readonly #tiles = new Map<string, Uint8Array>();
  /** The recent reads in each tile of leaves that is partial or not cached, by index. */
  readonly #misses = new Map<number, number>();
  #consecutiveTileReads = 0;

  constructor(crypto: Crypto) {
    this.#crypto = crypto;
  }

  /** Whether recent reads suggest that the next read will use a tile, whichever block it needs. */
  get isWarm(): boolean {
    return this.#consecutiveTileReads >= PATHS_PER_TILE;
  }

  /**
   * Counts a read of a block. Returns true if its tile is cached, or if the tile's blocks are read
   * so often that fetching the tile is cheaper than verifying a path for each.
   */
  countRead(checkpoint: Checkpoint, number: number): boolean {
    const index = Math.floor(number / TILE_WIDTH);
    const tile = tileAt(checkpoint, 0, index);
    const isCached = this.#tiles.has(keyOf(tile));
    // Each checkpoint replaces a partial tile. Counting afresh would pay for paths and then the tile.
    if (isCached && tile.width === TILE_WIDTH) this.#misses.delete(index);
    const usesTile = isCached || this.#countMiss(index) > PATHS_PER_TILE;
    this.#consecutiveTileReads = usesTile ? this.#consecutiveTileReads + 1 : 0;
    return usesTile;
  }

  #countMiss(index: number): number {
    const misses = (this.#misses.get(index) ?? 0) + 1;
    // Reads that spread over more tiles than the cache holds would only evict each other's tiles.
    if (misses === 1 && this.#misses.size >= CACHED_TILES_MAX) this.#misses.clear();
    this.#misses.set(index, misses);
    return misses;
  }

  /** Returns the range that contains the block, or null if a tile is missing or does not verify. */
  async rangeOf(
    checkpoint: Checkpoint,
    number: number,
    fetch: LightFetch,
  ): Promise<CertifiedRange | null> {
    if (number >= checkpoint.size) return null;
    const index = Math.floor(number / TILE_WIDTH);
    const leaves = await this.#verify(checkpoint, tileAt(checkpoint, 0, index), fetch);
    return leaves && { first: index * TILE_WIDTH, leaves };
  }

  async #verify(
    checkpoint: Checkpoint,
    tile: HashTile,
    fetch: LightFetch,
  ): Promise<Uint8Array | null> {
    const key = keyOf(tile);
    const cached = this.#tiles.get(key);
    if (cached !== undefined) return this.#store(key, cached);
    const { level, index, width } = tile;
    if (width < TILE_WIDTH) return (await this.#verifyEdge(checkpoint, fetch))?.[level] ?? null;
    const parentTile = tileAt(checkpoint, level + 1, Math.floor(index / TILE_WIDTH));
    const [parent, hashes] = await Promise.all([
      this.#verify(checkpoint, parentTile, fetch),
      this.#load(tile, fetch),
    ]);
    if (parent === null || hashes === null) return null;
    const root = merkleRoot(this.#crypto, hashes, TILE_WIDTH);
    return equalBytes(root, hashAt(parent, index % TILE_WIDTH)) ? this.#store(key, hashes) : null;
  }

  /** Returns the partial tile of each level. The root depends on every hash in these tiles. */
  async #verifyEdge(checkpoint: Checkpoint, fetch: LightFetch): Promise<Uint8Array[] | null> {
    const { size, root } = checkpoint;
    const edge: HashTile[] = [];
    for (let level = 0; TILE_WIDTH ** level <= size; level++) {
      edge.push(tileAt(checkpoint, level, Math.floor(size / TILE_WIDTH ** (level + 1))));
    }
    const loaded = await Promise.all(
      edge.map(async (tile) =>
        tile.width === 0
          ? new Uint8Array(0)
          : (this.#tiles.get(keyOf(tile)) ?? this.#load(tile, fetch)),
      ),
    );
    if (!loaded.every((hashes) => hashes !== null)) return null;
    const read = (level: number, first: number, count: number) =>
      hashAt(loaded[level]!, first % TILE_WIDTH, count);
    if (!equalBytes(treeRoot(this.#crypto, read, size), root)) return null;
    return edge.map((tile) => this.#store(keyOf(tile), loaded[tile.level]!));
  }

  /** Fetches a tile without verifying it. Returns null if it is missing or has the wrong length. */
  async #load(tile: HashTile, fetch: LightFetch): Promise<Uint8Array | null> {
    if (tile.level === 0) {
      // Request the block hashes first. An orderer stores those, whereas it would have to compute
      // the leaf hashes.
      const entries = await fetch(tilePath({ ...tile, level: 'entries' })).catch(nullIfMissing);
      if (entries !== null) {
        const hashes = hashesInEntryTile(entries, tile.width);
        return hashes && blockLeaves(this.#crypto, hashes);
      }
    }
    const bytes = await fetch(tilePath(tile)).catch(nullIfMissing);
    // Copy the tile, because a view would keep the whole socket buffer alive.
    return bytes?.length === tile.width * HASH_BYTES ? new Uint8Array(bytes) : null;
  }

  #store(key: string, hashes: Uint8Array): Uint8Array {
    this.#tiles.delete(key);
    this.#tiles.set(key, hashes);
    if (this.#tiles.size > CACHED_TILES_MAX) this.#tiles.delete(this.#tiles.keys().next().value!);
    return hashes;
  }
}

const keyOf = ({ level, index, width }: HashTile): string => `${level} ${index} ${width}`;

function tileAt({ size }: Checkpoint, level: number, index: number): HashTile {
  return { level, index, width: tileWidthAt(size, { level, index }) };
}

function hashAt(hashes: Uint8Array, position: number, count = 1): Uint8Array {
  return hashes.subarray(position * HASH_BYTES, (position + count) * HASH_BYTES);
}
