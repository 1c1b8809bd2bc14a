import { expect, test } from 'vitest';
import {
  decodeHeads,
  encodeHeads,
  type Frame,
  type Head,
  openFrame,
} from '../../src/frames/index.ts';
import { changedAt } from './arbitraries.ts';

const heads = Array.from({ length: 10 }, (_, at): Head => {
  const bytes = (length: number): Uint8Array => new Uint8Array(length).fill(at + 1);
  return {
    channelId: bytes(32),
    root: bytes(32),
    signature: bytes(64),
    size: 2 ** 40 + at,
    time: 1_790_000_000,
  };
});

const opened = (bytes: Uint8Array): Frame => openFrame(bytes) as Frame;
const readFrom = (frames: readonly Uint8Array[]): unknown[] =>
  frames.flatMap((frame): unknown => decodeHeads(opened(frame)));

test('signed tree heads round-trip, in as few frames as the payload limit allows', () => {
  const [all, ...others] = encodeHeads(5, heads, 10_000);
  expect(others).toEqual([]);
  expect(opened(all!)).toMatchObject({ kind: 'heads', directory: 5, node: 0 });
  expect(readFrom([all!])).toEqual(heads);
  const several = encodeHeads(5, heads, 500);
  expect(several.map(({ length }) => length)).toEqual([482, 482, 482, 194]);
  expect(readFrom(several)).toEqual(heads);
});

test('a frame with a wrong count of signed tree heads is rejected', () => {
  const [frame] = encodeHeads(5, heads, 10_000);
  for (const count of [0, 1, 200]) {
    expect(decodeHeads(opened(changedAt(frame!, 49, count)))).toBe('truncated');
  }
  expect(decodeHeads(opened(frame!.subarray(0, -1)))).toBe('truncated');
  expect(decodeHeads(opened(changedAt(frame!, 16, 1)))).toBe('badField');
});
