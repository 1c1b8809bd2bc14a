/**
 * Tests the record of each other orderer's latest process start, which is used to detect a stale
 * copy of its data. Each start is stored with the key that authenticated it.
 */

import { MemoryDisk } from '@cairn/test/support/memory';
import { describe, expect, test } from 'vitest';
import { type PeerStart, Store } from '../src/index.ts';

const key = (byte: number): Uint8Array => new Uint8Array(32).fill(byte);
const start = (directory: number, starts: number, of: Uint8Array | null): PeerStart => ({
  directory,
  starts,
  nonce: 7,
  seal: new Uint8Array(8).fill(3),
  key: of,
});

/**
 * Records the given starts, checks that they survive reopening the store, and returns the known
 * starts.
 */
function knownAfter(...given: readonly PeerStart[]): readonly PeerStart[] {
  const content = new Map<string, Uint8Array>();
  const open = () => {
    const disk = new MemoryDisk({ schedule: (action) => action() }, content);
    return Store.open(disk, { directory: () => 5 });
  };
  const store = open();
  for (const each of given) store.peerStarts.record('orderer2', each, () => {});
  const known = store.peerStarts.of('orderer2');
  expect(open().peerStarts.of('orderer2')).toEqual(known);
  return known;
}

describe('the recorded process starts of another orderer', () => {
  test('include only the newest start for each key and directory', () => {
    const [one, other] = [key(1), key(2)];
    const known = knownAfter(
      start(5, 1, one),
      start(6, 1, one),
      start(5, 9, one),
      start(5, 2, other),
    );
    expect(known).toEqual([start(6, 1, one), start(5, 9, one), start(5, 2, other)]);
  });

  test('are discarded if they are unauthenticated and an authenticated start arrives, even an earlier one', () => {
    const known = knownAfter(start(4, 8, null), start(5, 2 ** 32 - 1, null), start(5, 3, key(1)));
    expect(known).toEqual([start(5, 3, key(1))]);
  });

  test('are limited to a few per signing key, and starts under other keys do not evict them', () => {
    const own = [1, 2, 3, 4, 5].map((directory) => start(directory, 1, key(1)));
    const others = Array.from({ length: 200 }, (_, at) => start(at, 1, key(2 + (at % 50))));
    const known = knownAfter(...own, ...others);
    expect(known.slice(0, 4)).toEqual(own.slice(1));
    expect(known.length).toBeLessThanOrEqual(64);
  });

  test('become unauthenticated if that orderer later runs a release without message authentication', () => {
    expect(knownAfter(start(4, 8, key(1)), start(5, 3, null))).toEqual([
      ...[start(4, 8, null), start(5, 3, null)],
    ]);
  });
});
