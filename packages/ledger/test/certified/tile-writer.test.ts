/** The tiles written while a tree grows must match those that an orderer serves. */
import {
  blockLeaf,
  hashTile,
  merkleRoot,
  type ReadHashes,
  TILE_WIDTH,
  type TileFile,
  TileWriter,
  tilePath,
  tileWidthAt,
  toHex,
  treeRoot,
} from '@cairn/ledger';
import { expect, test } from 'vitest';
import { crypto } from '../sample.ts';

const BLOCKS = 66_000;
const hashes = Array.from({ length: BLOCKS }, (_, number) => {
  const bytes = new Uint8Array(32);
  new DataView(bytes.buffer).setUint32(0, number);
  return bytes;
});
const levels: Uint8Array[][] = [hashes.map((hash) => blockLeaf(crypto, hash))];
for (let level = 1; level < 3; level++) {
  const below = levels[level - 1]!;
  levels[level] = Array.from({ length: Math.floor(below.length / TILE_WIDTH) }, (_, at) =>
    merkleRoot(
      crypto,
      Uint8Array.from(Buffer.concat(below.slice(at * TILE_WIDTH, (at + 1) * TILE_WIDTH))),
      TILE_WIDTH,
    ),
  );
}
const read: ReadHashes = (level, first, count) =>
  Uint8Array.from(Buffer.concat(levels[level]!.slice(first, first + count)));

function requireServed(files: readonly TileFile[], size: number): void {
  for (const { tile, bytes } of files) {
    const path = tilePath(tile);
    expect(tile.width, path).toBe(tileWidthAt(size, tile));
    if (tile.level === 'entries') continue;
    expect(toHex(bytes), path).toBe(toHex(hashTile(read, tile.level, tile)));
  }
}

test('each tile is written once when it is complete, and partial tiles are written at the end', () => {
  const tiles = new TileWriter();
  const written = hashes.flatMap((hash) => tiles.append(crypto, hash));
  requireServed(written, BLOCKS);
  requireServed(tiles.rest(), BLOCKS);
  const paths = [...written, ...tiles.rest()].map(({ tile }) => tilePath(tile));
  expect(new Set(paths).size).toBe(paths.length);
  // 257 hash tiles, 257 entry tiles, one tile at level 1, and four partial tiles.
  expect(paths).toHaveLength(257 * 2 + 1 + 4);
  expect(paths).toContain('tile/1/000');
  expect(paths).toContain('tile/1/001.p/1');
  expect(paths).toContain('tile/2/000.p/1');
  expect(toHex(tiles.root(crypto))).toBe(toHex(treeRoot(crypto, read, BLOCKS)));
});

test('the tree resumes from its partial tiles', () => {
  for (const size of [256, 512, 65_280, 65_536, 65_792]) {
    const tiles = TileWriter.at(read, size);
    expect(toHex(tiles.root(crypto))).toBe(toHex(treeRoot(crypto, read, size)));
    const copied = tiles.copy();
    const end = Math.min(BLOCKS, size + 700);
    requireServed(
      hashes.slice(size, end).flatMap((hash) => tiles.append(crypto, hash)),
      BLOCKS,
    );
    expect(toHex(tiles.root(crypto))).toBe(toHex(treeRoot(crypto, read, end)));
    expect(copied.size).toBe(size);
    expect(toHex(copied.root(crypto))).toBe(toHex(treeRoot(crypto, read, size)));
  }
});
