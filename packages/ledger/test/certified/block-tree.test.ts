/** Compares the block tree's roots, proofs and tiles with a direct computation over all leaves. */
import {
  blockConsistency,
  blockInclusion,
  blockLeaf,
  entryTile,
  Frontier,
  hashTile,
  inclusionProof,
  merkleLevels,
  merkleRoot,
  orThrow,
  parseTilePath,
  type ReadHashes,
  TILE_WIDTH,
  tilePath,
  tileWidthAt,
  toHex,
  treeRoot,
  verifyConsistency,
  verifyInclusion,
} from '@cairn/ledger';
import { describe, expect, test } from 'vitest';
import { expectReturned } from '../expect-code.ts';
import { consistencyProof, crypto } from '../sample.ts';

const BLOCKS = 70_000;

const hashOfBlock = (number: number): Uint8Array => {
  const bytes = new Uint8Array(32);
  new DataView(bytes.buffer).setUint32(0, number);
  return bytes;
};

/** Returns the tree's stored levels and its frontier. */
function grow(size: number) {
  const levels: Uint8Array[] = [0, 1, 2].map((level) => {
    return new Uint8Array(Math.floor(size / TILE_WIDTH ** level) * 32);
  });
  const frontier = new Frontier();
  for (let number = 0; number < size; number++) {
    const hash = hashOfBlock(number);
    levels[0]!.set(blockLeaf(crypto, hash), number * 32);
    for (const { level, index, root } of frontier.append(crypto, hash)) {
      levels[level]!.set(root, index * 32);
    }
  }
  const read: ReadHashes = (level, first, count) => {
    const bytes = levels[level]!.subarray(first * 32, (first + count) * 32);
    expect(bytes.length, `level ${level} has ${first} to ${first + count}`).toBe(count * 32);
    return bytes;
  };
  return { levels, frontier, read };
}

const { levels, frontier, read } = grow(BLOCKS);
const leaves = (size: number): Uint8Array => levels[0]!.subarray(0, size * 32);
const rootOver = (size: number): string => toHex(merkleRoot(crypto, leaves(size), size));

/** Sizes near subtree boundaries, where mistakes are most likely. */
const sizes = [1, 2, 3, 7, 255, 256, 257, 511, 512, 1000, 65_535, 65_536, 65_537, BLOCKS];

describe('the block tree', () => {
  test('has the root that RFC 6962 defines over all leaves', () => {
    for (const size of [0, ...sizes]) {
      expect(toHex(treeRoot(crypto, read, size)), `${size}`).toBe(rootOver(size));
    }
    expect(toHex(frontier.root(crypto))).toBe(rootOver(BLOCKS));
  });

  test('proves the inclusion of blocks at each size', () => {
    for (const size of sizes) {
      const root = treeRoot(crypto, read, size);
      for (const index of [0, size >> 1, size - 1]) {
        const proof = blockInclusion(crypto, read, index, size);
        const leaf = blockLeaf(crypto, hashOfBlock(index));
        expect(verifyInclusion(crypto, { leaf, index, treeSize: size, proof, root })).toBe(true);
      }
    }
    const size = 1000;
    const expected = inclusionProof(merkleLevels(crypto, leaves(size)), 600).map(toHex);
    expect(blockInclusion(crypto, read, 600, size).map(toHex)).toEqual(expected);
  });

  test('proves consistency between each pair of sizes', () => {
    for (const newSize of sizes) {
      for (const oldSize of sizes.filter((each) => each <= newSize)) {
        const proof = blockConsistency(crypto, read, oldSize, newSize);
        const oldRoot = treeRoot(crypto, read, oldSize);
        const newRoot = treeRoot(crypto, read, newSize);
        const claim = { oldSize, newSize, proof, oldRoot, newRoot };
        expect(verifyConsistency(crypto, claim), `${oldSize} in ${newSize}`).toBe(true);
      }
    }
    const expected = consistencyProof(crypto, leaves(1000), 600).map(toHex);
    expect(blockConsistency(crypto, read, 600, 1000).map(toHex)).toEqual(expected);
    expect(blockConsistency(crypto, read, 0, 1000)).toEqual([]);
  });
});

describe('the frontier', () => {
  const rootAt = (size: number): string => toHex(treeRoot(crypto, read, size));

  test('resumes from stored hashes', () => {
    for (const size of [0, 1, 255, 256, 65_536, 69_999]) {
      const stored = Frontier.at(crypto, read, size);
      expect(stored.size).toBe(size);
      expect(toHex(stored.root(crypto))).toBe(rootAt(size));
      stored.append(crypto, hashOfBlock(size));
      expect(toHex(stored.root(crypto))).toBe(rootAt(size + 1));
    }
  });

  test('returns the tiles that a block completes', () => {
    const before = Frontier.at(crypto, read, 65_535);
    const completed = before.append(crypto, hashOfBlock(65_535));
    expect(completed.map(({ level, index }) => [level, index])).toEqual([
      [1, 255],
      [2, 0],
    ]);
    expect(toHex(completed[1]!.root)).toBe(rootAt(65_536));
    expect(before.append(crypto, hashOfBlock(65_536))).toEqual([]);
  });
});

describe('tiles', () => {
  test('have the paths in the specification', () => {
    const paths = {
      'tile/0/x001/x234/067': { level: 0, index: 1_234_067, width: 256 },
      'tile/entries/000.p/17': { level: 'entries', index: 0, width: 17 },
      'tile/2/000.p/1': { level: 2, index: 0, width: 1 },
      'tile/0/x001/000': { level: 0, index: 1000, width: 256 },
    };
    for (const [path, tile] of Object.entries(paths)) {
      expect(parseTilePath(path)).toEqual(tile);
      expect(tilePath(orThrow(parseTilePath(path)))).toBe(path);
    }
  });

  test.each([
    'tile/0/1',
    'tile/00/001',
    'tile/7/000',
    'tile/0/x000/001',
    'tile/0/001/002',
    'tile/0/000.p/256',
    'tile/0/000.p/0',
    'tile/0/000.p/999',
    'tile/entries/../000',
    'tile/0/x999/x999/x999/x999/x999/999',
    `tile/0/${'x000/'.repeat(50_000)}000`,
    '',
  ])('cannot have the path %j', (path) => {
    expectReturned(parseTilePath(path), 'BAD_TILE');
  });

  test('of 70,000 blocks have the widths in the specification', () => {
    const widths: [number, number, number][] = [
      [0, 272, 256],
      [0, 273, 112],
      [0, 274, 0],
      [1, 0, 256],
      [1, 1, 17],
      [2, 0, 1],
      [3, 0, 0],
    ];
    for (const [level, index, width] of widths) {
      expect(tileWidthAt(BLOCKS, { level, index }), `${level}/${index}`).toBe(width);
    }
    expect(tileWidthAt(BLOCKS, { level: 'entries', index: 273 })).toBe(112);
  });

  test('contain the hashes of their level, or block hashes with their lengths', () => {
    const tile = { level: 1, index: 1, width: 17 };
    const bytes = hashTile(read, 1, tile);
    expect(bytes.length).toBe(17 * 32);
    const first = merkleRoot(crypto, levels[0]!.subarray(65_536 * 32, 65_792 * 32), 256);
    expect(toHex(bytes.subarray(0, 32))).toBe(toHex(first));
    const entries = entryTile([hashOfBlock(7), hashOfBlock(8)]);
    expect(toHex(entries)).toBe(`0020${toHex(hashOfBlock(7))}0020${toHex(hashOfBlock(8))}`);
  });
});
