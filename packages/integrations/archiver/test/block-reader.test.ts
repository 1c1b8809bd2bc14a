import { setImmediate as yieldToEventLoop } from 'node:timers/promises';
import type { ChannelClient, VerifiedBlock } from '@cairn/client';
import { expect, test } from 'vitest';
import { BlockReader } from '../src/block-reader.ts';

interface Faults {
  readonly blockBytes?: number;
  readonly streamFailsAt?: number;
  readonly badSignatureAt?: number;
}

function openReader(last: number, { blockBytes = 1, streamFailsAt, badSignatureAt }: Faults = {}) {
  const bytes = new Uint8Array(blockBytes);
  const streamed: number[] = [];
  async function* blocks({ from, to }: { from: number; to: number }) {
    for (let number = from; number <= to; number++) {
      if (number === streamFailsAt) throw new Error(`stream at ${number}`);
      streamed.push(number);
      yield {
        number,
        get bytes() {
          if (number === badSignatureAt) throw new Error(`signature at ${number}`);
          return bytes;
        },
      };
    }
  }
  const channel = { blocks } as unknown as ChannelClient;
  const reader = new BlockReader(channel, last, new AbortController().signal);
  const read = async (from: number, to: number, turnsAfter = 200): Promise<number[]> => {
    const taken: number[] = [];
    const take = ({ number, bytes }: VerifiedBlock) => taken.push(number + bytes[0]!);
    await reader.read(from, to, take);
    for (let turn = 0; turn < turnsAfter; turn++) await yieldToEventLoop();
    return taken;
  };
  return { read, streamed };
}

const range = (from: number, to: number) =>
  Array.from({ length: to - from + 1 }, (_, at) => from + at);

test.each([0, 1, 7, 200])('yields each block once, with %i turns between ranges', async (turns) => {
  const { read, streamed } = openReader(1_023);
  for (let from = 0; from < 1_024; from += 256)
    expect(await read(from, from + 255, turns)).toEqual(range(from, from + 255));
  expect(streamed).toEqual(range(0, 1_023));
});

test('reads ahead by at most one file, or 16 MiB', async () => {
  const small = openReader(9_999);
  await small.read(0, 255);
  expect(small.streamed).toHaveLength(512);
  const large = openReader(9_999, { blockBytes: 4 * 1024 * 1024 });
  await large.read(0, 255);
  expect(large.streamed).toHaveLength(260);
});

test('discards the blocks ahead, and their errors, if the caller skips them', async () => {
  const { read } = openReader(1_023, { streamFailsAt: 300 });
  await read(0, 255);
  expect(await read(512, 767)).toEqual(range(512, 767));
});

test.each([
  [{ streamFailsAt: 300 }, 'stream at 300'],
  [{ badSignatureAt: 300 }, 'signature at 300'],
])('reports a fault ahead only for its own range: %o', async (faults, message) => {
  const { read } = openReader(1_023, faults);
  expect(await read(0, 255)).toEqual(range(0, 255));
  await expect(read(256, 511)).rejects.toThrow(message);
});
