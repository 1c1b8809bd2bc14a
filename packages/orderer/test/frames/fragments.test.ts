import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { envelopeBytes, type Frame, frameWriter } from '../../src/frames/envelope.ts';
import {
  createReassembler,
  openFrame,
  type Reassembly,
  splitFrame,
} from '../../src/frames/index.ts';
import { changedAt } from './arbitraries.ts';

const limits = { frameBytesMax: 10_000, partialFramesMax: 4, ageTicksMax: 3 };

const origin = { channelId: new Uint8Array(32).fill(0xc1), node: 3, directory: 7 };

function frameOf(length: number, seed = 1): Uint8Array {
  const bodyBytes = length - envelopeBytes;
  const writer = frameWriter('append', origin);
  writer.put(Uint8Array.from({ length: bodyBytes }, (_, position) => (position * seed) % 251));
  return writer.finish();
}

function opened(bytes: Uint8Array): Frame {
  const frame = openFrame(bytes);
  if (typeof frame === 'string') throw new Error(frame);
  return frame;
}

function framesIn(results: readonly Reassembly[]): Buffer[] {
  return results.flatMap((result) =>
    result.kind === 'frame' ? [Buffer.from(result.frame.bytes)] : [],
  );
}

describe('splitting', () => {
  test('leaves a frame that fits unchanged', () => {
    const frame = frameOf(200);
    expect(splitFrame(frame, 1, 200)).toEqual([frame]);
    expect(splitFrame(frame, 1, 199)).toHaveLength(2);
  });

  test('produces fragments that fit, and that reassemble in any order and with duplicates', async () => {
    const scenario = fc.record({
      length: fc.integer({ min: envelopeBytes, max: 5000 }),
      max: fc.integer({ min: 100, max: 3000 }),
      frameId: fc.nat({ max: 0xffffffff }),
      order: fc.iterator(fc.nat(), { minLength: Number.POSITIVE_INFINITY }),
    });
    await fc.assert(
      fc.property(scenario, ({ length, max, frameId, order }) => {
        const frame = frameOf(length);
        const pieces = splitFrame(frame, frameId, max);
        expect(pieces.every((piece) => piece.length <= max)).toBe(true);
        const keyed = [...pieces, ...pieces].map((piece) => ({ piece, key: order.next().value }));
        const shuffled = keyed.toSorted((a, b) => (a.key ?? 0) - (b.key ?? 0));
        const reassembler = createReassembler(limits);
        const results = shuffled.map(({ piece }) => reassembler.accept('orderer2', opened(piece)));
        expect(framesIn(results)[0]).toEqual(Buffer.from(frame));
      }),
      { numRuns: 200 },
    );
  });

  test('rejects a message size that is too small for the frame', () => {
    expect(() => splitFrame(frameOf(100), 1, 62)).toThrow(RangeError);
    expect(() => splitFrame(frameOf(200_000), 1, 63)).toThrow(RangeError);
  });
});

describe('reassembly', () => {
  test('keeps interleaved frames separate, including those from different peers', () => {
    const reassembler = createReassembler(limits);
    const [first, second] = [frameOf(500, 3), frameOf(700, 7)];
    const [a, b] = [splitFrame(first, 1, 200), splitFrame(second, 2, 200)];
    const foreign = splitFrame(frameOf(500, 11), 1, 200);
    const results = a.flatMap((piece, position) => [
      reassembler.accept('orderer2', opened(piece)),
      reassembler.accept('orderer3', opened(foreign[position] ?? piece)),
      reassembler.accept('orderer2', opened(b[position] ?? piece)),
    ]);
    results.push(
      ...b.slice(a.length).map((piece) => reassembler.accept('orderer2', opened(piece))),
    );
    expect(framesIn(results)).toContainEqual(Buffer.from(first));
    expect(framesIn(results)).toContainEqual(Buffer.from(second));
    expect(framesIn(results)).toHaveLength(3);
  });

  test('drops an incomplete frame after a timeout', () => {
    const reassembler = createReassembler(limits);
    const pieces = splitFrame(frameOf(500), 1, 200);
    for (const piece of pieces.slice(1)) reassembler.accept('orderer2', opened(piece));
    expect([1, 2, 3, 4].map(() => reassembler.tick())).toEqual([0, 0, 0, 1]);
    expect(reassembler.accept('orderer2', opened(pieces[0]!))).toEqual({ kind: 'partial' });
  });

  test('drops the oldest incomplete frame if there are too many', () => {
    const reassembler = createReassembler(limits);
    const frames = [1, 2, 3, 4, 5].map((id) => splitFrame(frameOf(500, id), id, 200));
    for (const pieces of frames) reassembler.accept('orderer2', opened(pieces[0]!));
    const endings = frames.map((pieces) =>
      framesIn(pieces.slice(1).map((piece) => reassembler.accept('orderer2', opened(piece)))),
    );
    expect(endings.map((ending) => ending.length)).toEqual([0, 0, 0, 0, 0]);
    // Frame 1 was evicted. Its late fragments then evicted frame 2, and so on, so no frame
    // completes. Raft resends the lost messages.
    expect(reassembler.tick()).toBe(0);
  });

  test('drops the frames of a peer that is gone', () => {
    const reassembler = createReassembler(limits);
    const pieces = splitFrame(frameOf(500), 1, 200);
    reassembler.accept('orderer2', opened(pieces[0]!));
    reassembler.forget('orderer2');
    const rest = pieces.slice(1).map((piece) => reassembler.accept('orderer2', opened(piece)));
    expect(framesIn(rest)).toEqual([]);
  });

  test('takes the newer frame when a restarted sender reuses a number', () => {
    const reassembler = createReassembler(limits);
    const [old, young] = [frameOf(500, 3), frameOf(500, 7)];
    reassembler.accept('orderer2', opened(splitFrame(old, 1, 200)[0]!));
    const results = splitFrame(young, 1, 200).map((piece) =>
      reassembler.accept('orderer2', opened(piece)),
    );
    expect(framesIn(results)).toEqual([Buffer.from(young)]);
  });

  test('rejects an oversized frame before allocating memory for it', () => {
    const [piece] = splitFrame(frameOf(20_000), 1, 200);
    expect(createReassembler(limits).accept('orderer2', opened(piece!))).toEqual({
      kind: 'rejected',
      fault: 'frameTooLarge',
    });
  });

  test('rejects a frame with a wrong checksum', () => {
    const reassembler = createReassembler(limits);
    const pieces = splitFrame(frameOf(250), 1, 200);
    reassembler.accept('orderer2', opened(changedAt(pieces[0]!, 100, 0xee)));
    expect(reassembler.accept('orderer2', opened(pieces[1]!))).toEqual({
      kind: 'rejected',
      fault: 'checksum',
    });
  });

  test('rejects a reassembled frame with a different envelope, and a nested fragment', () => {
    const rejected = { kind: 'rejected', fault: 'badField' };
    const changedPieces = (frame: Uint8Array, position: number, value: number) =>
      splitFrame(frame, 1, 200).map((piece) => opened(changedAt(piece, position, value)));
    for (const [position, value] of [
      [11, 8],
      [12, 0xc2],
    ] as const) {
      const reassembler = createReassembler(limits);
      const [first, second] = changedPieces(frameOf(180 + envelopeBytes), position, value);
      reassembler.accept('orderer2', first!);
      expect(reassembler.accept('orderer2', second!)).toEqual(rejected);
    }
    const [fragment] = splitFrame(frameOf(1000), 1, 250);
    const reassembler = createReassembler(limits);
    const results = splitFrame(fragment!, 2, 200).map((piece) =>
      reassembler.accept('orderer2', opened(piece)),
    );
    expect(results).toEqual([{ kind: 'partial' }, rejected]);
  });

  test('never throws, and never returns a frame that was not sent', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 100 }), (bytes) => {
        const writer = frameWriter('fragment', origin);
        writer.put(bytes);
        const result = createReassembler(limits).accept('orderer2', opened(writer.finish()));
        expect(['partial', 'rejected']).toContain(result.kind);
      }),
      { numRuns: 1000 },
    );
    const [first] = splitFrame(frameOf(500), 1, 200);
    for (let length = envelopeBytes; length < first!.length; length++) {
      const cut = opened(first!.subarray(0, length));
      const result = createReassembler(limits).accept('orderer2', cut);
      expect(result.kind).toBe('rejected');
    }
  });
});

test('fragments use only as much memory as they contain, whatever size they announce', () => {
  const reassembler = createReassembler({
    frameBytesMax: 2 ** 21,
    partialFramesMax: 16,
    ageTicksMax: 50,
  });
  const frame = frameOf(2 ** 21);
  const before = process.memoryUsage().arrayBuffers;
  const [first] = splitFrame(frame, 1, 1024);
  for (let peer = 0; peer < 100; peer++) {
    for (let frameId = 0; frameId < 16; frameId++) {
      first![envelopeBytes + 3] = frameId;
      const fragment = opened(new Uint8Array(first!));
      expect(reassembler.accept(`orderer${peer}`, fragment).kind).toBe('partial');
    }
  }
  expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64 * 2 ** 20);
});
