import type { MemberId } from '@cairn/raft';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { envelopeBytes, type FrameKind, frameWriter } from '../../src/frames/envelope.ts';
import {
  type Frame,
  type FrameOrigin,
  frameMembersMax,
  openFrame,
} from '../../src/frames/index.ts';
import { changedAt, channelId, directory, node } from './arbitraries.ts';

const kind = fc.constantFrom<FrameKind>('vote', 'append', 'heartbeats', 'fragment', 'trace');
const members = fc.array(fc.integer({ min: 1, max: 0xffffffff }), { maxLength: 6 });
const body = fc.uint8Array({ maxLength: 40 });
const origin: FrameOrigin = {
  channelId: new Uint8Array(32).fill(0xc1),
  node: 9,
  directory: 0x01020304050607,
};

function frameOf(
  { kind, members }: { readonly kind: FrameKind; readonly members: readonly number[] },
  from = origin,
  content = new Uint8Array(),
): Uint8Array {
  const writer = frameWriter(kind, from, members as MemberId[]);
  writer.put(content);
  return writer.finish();
}

function opened(bytes: Uint8Array): Frame {
  const frame = openFrame(bytes);
  if (typeof frame === 'string') throw new Error(frame);
  return frame;
}

describe('the envelope', () => {
  test('round-trips with any body', async () => {
    await fc.assert(
      fc.property(
        fc.record({ kind, members }),
        fc.record({ channelId, node, directory }),
        body,
        (head, from, content) => {
          const frame = opened(frameOf(head, from, content));
          expect(frame).toMatchObject({ kind: head.kind, memberCount: head.members.length });
          expect(frame).toMatchObject(from);
          expect(frame.isOfChannel(from.channelId)).toBe(true);
          expect(head.members.every((member) => frame.names(member))).toBe(true);
          expect(frame.names(0)).toBe(false);
          expect(Buffer.from(frame.body.take(content.length))).toEqual(Buffer.from(content));
          expect(frame.body.remaining).toBe(content.length);
        },
      ),
    );
  });

  test('has the documented layout', () => {
    const bytes = frameOf({ kind: 'append', members: [2, 3] }, origin, Uint8Array.of(0xbb));
    const expected = `05 03 00 02 00000009 0001020304050607 ${'c1'.repeat(32)} 00000002 00000003 bb`;
    expect(Buffer.from(bytes).toString('hex')).toBe(expected.replaceAll(' ', ''));
  });

  test('with one byte changed is rejected, or decodes to something else', async () => {
    const bytes = frameOf({ kind: 'vote', members: [2] });
    await fc.assert(
      fc.property(fc.nat(), fc.nat({ max: 255 }), (position, value) => {
        const changed = changedAt(bytes, position, value);
        const frame = openFrame(changed);
        if (typeof frame === 'string' || frame.memberCount !== 1) return;
        const named = Buffer.from(changed).readUInt32BE(envelopeBytes);
        const again = frameOf({ kind: frame.kind, members: [named] }, frame);
        expect(Buffer.from(again)).toEqual(Buffer.from(changed));
      }),
      { numRuns: 1000 },
    );
  });

  test('is rejected without throwing if it is truncated anywhere', async () => {
    const bytes = frameOf({ kind: 'vote', members: [2, 3] });
    for (let length = 0; length < bytes.length; length++) {
      expect(openFrame(bytes.subarray(0, length))).toBeTypeOf('string');
    }
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 80 }), (any) => {
        expect(openFrame(any)).toBeDefined();
      }),
    );
  });

  test.each([
    ['an older version', 0, 4, 'unknownVersion'],
    ['a later version', 0, 7, 'unknownVersion'],
    ['codes that are missing', 0, 6, 'badField'],
    ['no kind', 1, 0, 'unknownKind'],
    ['an unknown kind', 1, 19, 'unknownKind'],
    ['an authentication code', 2, 17, 'badField'],
    ['more members than bytes', 3, 1, 'truncated'],
    ['a directory number over 2^53', 8, 0x20, 'unsafeInteger'],
  ])('with %s is rejected', (_, position, value, fault) => {
    const bytes = frameOf({ kind: 'vote', members: [] });
    expect(openFrame(changedAt(bytes, position, value))).toBe(fault);
  });

  test('lists a bounded number of members, and a complete channel id', () => {
    const many = Array.from({ length: frameMembersMax + 1 }, (_, at) => at + 1);
    expect(() => frameOf({ kind: 'append', members: many })).toThrow('not 256');
    expect(opened(frameOf({ kind: 'append', members: many.slice(1) })).names(256)).toBe(true);
    const short = { ...origin, channelId: new Uint8Array(31) };
    expect(() => frameOf({ kind: 'append', members: [] }, short)).toThrow('not 31');
  });
});
