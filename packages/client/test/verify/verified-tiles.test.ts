/** The tile cache, against servers that alter, truncate or withhold tiles. */
import {
  blockLeaf,
  type Checkpoint,
  concatBytes,
  entryTile,
  merkleRoot,
  orThrow,
  parseTilePath,
  utf8,
} from '@cairn/ledger';
import { nodeCrypto as crypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { isInRange, VerifiedTiles } from '../../src/verify/verified-tiles.ts';

const hashes = Array.from({ length: 66_100 }, (_, number) => crypto.sha256(utf8(`${number}`)));
const leaves = new Uint8Array(hashes.length * 32);
for (const [number, hash] of hashes.entries()) leaves.set(blockLeaf(crypto, hash), number * 32);

const rootOf = (first: number, count: number) =>
  merkleRoot(crypto, leaves.subarray(first * 32, (first + count) * 32), count);
const checkpointAt = (size: number): Checkpoint => ({ origin: 'o', size, root: rootOf(0, size) });

const honestTiles = new Map<string, Uint8Array>();
async function honest(path: string): Promise<Uint8Array> {
  const { level, index, width } = orThrow(parseTilePath(path));
  if (level === 'entries') return entryTile(hashes.slice(index * 256, index * 256 + width));
  const span = 256 ** level;
  const tile =
    honestTiles.get(path) ??
    concatBytes(
      ...Array.from({ length: width }, (_, at) => rootOf((index * 256 + at) * span, span)),
    );
  honestTiles.set(path, tile);
  return tile.slice();
}

test.each([1, 255, 256, 257, 512, 65_536, 66_100])('verifies a tree of %i blocks', async (size) => {
  const checkpoint = checkpointAt(size);
  const tiles = new VerifiedTiles(crypto);
  for (const number of [0, size >> 1, size - 1]) {
    const range = (await tiles.rangeOf(checkpoint, number, honest))!;
    expect(isInRange(crypto, range, number, hashes[number]!)).toBe(true);
    for (const other of [number - 256, number - 1, number + 1, number + 256]) {
      expect(isInRange(crypto, range, other, hashes[number]!)).toBe(false);
    }
  }
  expect(await tiles.rangeOf(checkpoint, size, honest)).toBeNull();
});

test('fetches one tile per lookup once the upper levels are cached, as the tree grows', async () => {
  const tiles = new VerifiedTiles(crypto);
  await tiles.rangeOf(checkpointAt(66_000), 0, honest);
  const requested: string[] = [];
  const checkpoint = checkpointAt(66_100);
  for (const number of [5, 3_000, 3_001]) {
    await tiles.rangeOf(checkpoint, number, (path) => {
      requested.push(path);
      return honest(path);
    });
  }
  expect(requested).toEqual(['tile/entries/011']);
});

test('rejects a false tile at any level, and does not cache it', async () => {
  const checkpoint = checkpointAt(66_100);
  const paths = ['entries/003', '1/000', '2/000.p/1', '1/001.p/2', 'entries/258.p/52'];
  const lies = [
    (tile: Uint8Array) => tile.map((byte, at) => (at === 5 ? byte ^ 1 : byte)),
    (tile: Uint8Array) => tile.map((byte, at) => (at === tile.length - 1 ? byte ^ 1 : byte)),
    (tile: Uint8Array) => tile.subarray(32),
    (tile: Uint8Array) => concatBytes(tile, new Uint8Array(32)),
  ];
  for (const path of paths) {
    for (const lie of lies) {
      const tiles = new VerifiedTiles(crypto);
      const lying = async (each: string) =>
        each === `tile/${path}` ? lie(await honest(each)) : honest(each);
      expect(await tiles.rangeOf(checkpoint, 800, lying), path).toBeNull();
      const range = await tiles.rangeOf(checkpoint, 800, honest);
      expect(isInRange(crypto, range!, 800, hashes[800]!)).toBe(true);
    }
  }
});

test('rejects a genuine tile from another position', async () => {
  const swapped = (path: string) => honest(path.replace('entries/001', 'entries/002'));
  expect(await new VerifiedTiles(crypto).rangeOf(checkpointAt(1_000), 300, swapped)).toBeNull();
});

test('frequent reads of a growing chain do not return to paths at each checkpoint', async () => {
  const tiles = new VerifiedTiles(crypto);
  let paths = 0;
  for (let size = 100; size < 120; size++) {
    const checkpoint = checkpointAt(size);
    for (let number = 0; number < 20; number++) {
      if (!tiles.isWarm) paths++;
      if (tiles.countRead(checkpoint, number)) await tiles.rangeOf(checkpoint, number, honest);
    }
  }
  expect(paths).toBe(32);
});
