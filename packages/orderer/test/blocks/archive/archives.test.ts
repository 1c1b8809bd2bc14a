import { TILE_WIDTH } from '@cairn/ledger';
import { networkFailure } from '@cairn/platform';
import { MemoryArchive } from '@cairn/test/support/memory-archive';
import { World } from '@cairn/test/support/world';
import { expect, test, vi } from 'vitest';
import { Archives } from '../../../src/blocks/archive/archives.ts';

const ADDRESS = 'http://archive.example';
const BLOCK_BYTES = 10_000;

/** Returns a function that reads repeatedly over a link, and returns the last read's block count. */
function createReader() {
  const world = new World(1);
  let link = { roundTripMs: 0, bytesPerMs: 1 };
  const archive: MemoryArchive = new MemoryArchive({
    schedule(action) {
      const { from, to } = archive.reads.at(-1)!;
      world.after(link.roundTripMs + (to - from) / link.bytesPerMs, action);
    },
  });
  archive.fill(ADDRESS, 'id', Array(TILE_WIDTH).fill(new Uint8Array(BLOCK_BYTES)));
  const ports = { archive, clock: world.clockOf(() => true), random: world.random };
  const archives = new Archives(ports, { addresses: [ADDRESS], keepMs: null }, () => {});
  const wanted = { channelId: 'id', number: 1, bytesMax: 100 * BLOCK_BYTES, isFirst: () => true };
  return (current: typeof link): number | undefined => {
    link = current;
    const counts: (number | undefined)[] = [];
    for (let read = 0; read < 8; read++) {
      archives.read(wanted, ({ blocks }) => counts.push(blocks?.length));
      world.runFor(20_000);
    }
    return counts.at(-1);
  };
}

test('requests to a distant archive stay large', () => {
  expect(createReader()({ roundTripMs: 500, bytesPerMs: 10_000 })).toBe(100);
});

test('requests shrink on a slow link, and grow again when it recovers', () => {
  const readOver = createReader();
  expect(readOver({ roundTripMs: 1, bytesPerMs: 100 })).toBe(6);
  expect(readOver({ roundTripMs: 1, bytesPerMs: 10_000 })).toBe(100);
});

test('an archive whose backoff ends during a read is still reported as unreachable', () => {
  const world = new World(1);
  let readingsMs: number[] = [];
  const clock = { ...world.clockOf(() => true), monotonicMs: () => readingsMs.shift() ?? 0 };
  const archive = new MemoryArchive({ schedule: (action) => void world.after(1, action) });
  archive.silent.add(ADDRESS);
  const ports = { archive, clock, random: world.random };
  const archives = new Archives(ports, { addresses: [ADDRESS], keepMs: null }, () => {});
  const wanted = { channelId: 'id', number: 1, bytesMax: BLOCK_BYTES, isFirst: () => true };
  archives.read(wanted, () => {});
  world.runFor(10);
  readingsMs = [0, Number.MAX_SAFE_INTEGER];
  const done = vi.fn();
  archives.read(wanted, done);
  expect(done).toHaveBeenCalledWith({ blocks: null, failures: [networkFailure('silent')] });
});
