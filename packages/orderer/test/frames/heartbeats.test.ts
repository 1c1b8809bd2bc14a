import { encodeHeartbeatFrames } from '@cairn/test/support/heartbeat-frames';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { envelopeBytes } from '../../src/frames/envelope.ts';
import { decodeHeartbeats, type Heartbeat, NO_START, openFrame } from '../../src/frames/index.ts';
import { changedAt, channelId, directory, node } from './arbitraries.ts';

const common = { channelId, node, term: fc.maxSafeNat(), probe: fc.maxSafeNat() };
const heartbeat: fc.Arbitrary<Heartbeat> = fc.oneof(
  fc.record({ type: fc.constant('heartbeat' as const), ...common, commit: fc.maxSafeNat() }),
  fc.record({ type: fc.constant('heartbeatResponse' as const), ...common }),
);
const heartbeats = fc.array(heartbeat, { maxLength: 30 });
const start = fc.record({
  starts: fc.nat(),
  nonce: fc.nat(),
  seal: fc.uint8Array({ minLength: 8, maxLength: 8 }),
});
const anySender = fc.record({
  directory,
  wallMs: fc.maxSafeNat(),
  isBelowDiskReserve: fc.boolean(),
  leads: fc.nat({ max: 0xffff }),
  isDrained: fc.boolean(),
  own: start,
  known: start,
});
const sender = {
  directory: 5,
  wallMs: 1_790_000_000_000,
  isBelowDiskReserve: false,
  leads: 0,
  isDrained: false,
  own: NO_START,
  known: { starts: 7, nonce: 8, seal: new Uint8Array(8).fill(9) },
};
const headerBytes = envelopeBytes + 9 + 2 + 2 * 16 + 2;

/** Returns the decoded frame, or the first error. */
function decode(bytes: Uint8Array) {
  const frame = openFrame(bytes);
  return typeof frame === 'string' ? frame : decodeHeartbeats(frame);
}

function decodeAll(frames: readonly Uint8Array[]): Heartbeat[] {
  return frames.flatMap((frame) => {
    const decoded = decode(frame);
    if (typeof decoded === 'string') throw new Error(decoded);
    return decoded.heartbeats.map((one) => ({ ...one, channelId: new Uint8Array(one.channelId) }));
  });
}

function one(count: number, payloadBytesMax = 1_000_000): Uint8Array {
  const sent: Heartbeat[] = Array.from({ length: count }, (_, number) => ({
    type: 'heartbeat',
    channelId: new Uint8Array(32).fill(number),
    node: 4,
    term: 3,
    commit: 9,
    probe: 1,
  }));
  const [frame] = encodeHeartbeatFrames(sender, sent, payloadBytesMax);
  if (frame === undefined) throw new Error('no frame');
  return frame;
}

describe('a heartbeat frame', () => {
  test('carries the heartbeats of all channels, in order, in messages that fit', async () => {
    await fc.assert(
      fc.property(anySender, heartbeats, fc.integer({ min: 154, max: 2000 }), (from, sent, max) => {
        const frames = encodeHeartbeatFrames(from, sent, max);
        expect(frames.every((frame) => frame.length <= max)).toBe(true);
        expect(decodeAll(frames)).toEqual(sent);
        for (const frame of frames) {
          expect(decode(frame)).toMatchObject(from);
        }
      }),
      { numRuns: 300 },
    );
  });

  test('is shared by a hundred channels, and carries only the clock if there are no heartbeats', () => {
    const sent = decodeAll([one(100)]);
    expect(encodeHeartbeatFrames(sender, sent, 1_048_576)).toHaveLength(1);
    const frames = encodeHeartbeatFrames(sender, [], 1_048_576);
    expect(frames.map(decode)).toEqual([{ heartbeats: [], requestsClock: false, ...sender }]);
  });

  test('has the documented layout', () => {
    const [frame] = encodeHeartbeatFrames(
      {
        ...sender,
        directory: 0x01020304050607,
        wallMs: 0x1a0b0c0d0e0,
        isBelowDiskReserve: true,
        leads: 0x0203,
        isDrained: true,
      },
      [
        {
          type: 'heartbeatResponse',
          channelId: new Uint8Array(32).fill(0xcc),
          node: 6,
          term: 3,
          probe: 9,
        },
      ],
      1_000_000,
    );
    const envelope = `05 08 00 00 00000000 0001020304050607 ${'00'.repeat(32)}`;
    const starts = `${'00'.repeat(16)} 00000007 00000008 ${'09'.repeat(8)}`;
    const head = `${envelope} 05 000001a0b0c0d0e0 0203 ${starts} 0001`;
    const reply = `${'cc'.repeat(32)} 02 00000006 0000000000000003 0000000000000009`;
    const expected = `${head}${reply}`.replaceAll(' ', '');
    expect(Buffer.from(frame!).toString('hex')).toBe(expected);
  });

  test("can request the peer's time even if it carries no heartbeats", () => {
    const [frame] = encodeHeartbeatFrames({ ...sender, requestsClock: true }, [], 1_000_000);
    expect(decode(frame!)).toMatchObject({ requestsClock: true, heartbeats: [] });
  });

  test('sends a clock that was set to a time before 1970 as 0', () => {
    const [frame] = encodeHeartbeatFrames({ ...sender, wallMs: -1.5 }, [], 1_000_000);
    expect(decode(frame!)).toMatchObject({ wallMs: 0 });
  });

  test('never throws for any bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300 }), (bytes) => {
        expect(decode(Buffer.concat([one(1).subarray(0, envelopeBytes), bytes]))).toBeDefined();
      }),
      { numRuns: 1000 },
    );
  });

  test('has a unique encoding: any bytes that decode re-encode to themselves', async () => {
    await fc.assert(
      fc.property(fc.nat(), fc.nat({ max: 255 }), (position, value) => {
        const changed = changedAt(one(3), position, value);
        const decoded = decode(changed);
        if (typeof decoded === 'string') return;
        const again = encodeHeartbeatFrames(decoded, decoded.heartbeats, 1_000_000);
        expect(again.map((frame) => Buffer.from(frame))).toEqual([Buffer.from(changed)]);
      }),
      { numRuns: 1000 },
    );
  });

  test('is rejected if it is truncated or has an extra byte', () => {
    const frame = one(2);
    for (let length = 0; length < frame.length; length++) {
      expect(decode(frame.subarray(0, length))).toBeTypeOf('string');
    }
    const longer = new Uint8Array(frame.length + 1);
    longer.set(frame);
    expect(decode(longer)).toBe('trailingBytes');
  });

  test.each([
    ['another kind', 1, 3, 'unknownKind'],
    ['receivers', 3, 1, 'badField'],
    ['a channel', 16, 1, 'badField'],
    ['an unknown flag', 48, 8, 'unknownFlags'],
    ['heartbeats that ask for a clock', 48, 2, 'badField'],
    ['a clock that is no safe integer', 49, 0xff, 'unsafeInteger'],
    ['an unknown kind', headerBytes + 32, 3, 'unknownKind'],
    ['a term that is no safe integer', headerBytes + 37, 0xff, 'unsafeInteger'],
  ])('with %s is rejected', (_, position, value, fault) => {
    expect(decode(changedAt(one(1), position, value))).toBe(fault);
  });
});
