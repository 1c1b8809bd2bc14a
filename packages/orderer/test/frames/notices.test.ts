import { parseTraceparent } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { frameWriter } from '../../src/frames/envelope.ts';
import {
  type CommitNotice,
  decodeCommitNotice,
  decodeMemberNotice,
  decodeTraceNotice,
  encodeCommitNotice,
  encodeMemberNotice,
  encodeTraceNotice,
  type Frame,
  type FrameOrigin,
  type MemberNotice,
  openFrame,
  type TraceNotice,
} from '../../src/frames/index.ts';
import { changedAt } from './arbitraries.ts';

const member = fc.nat(2 ** 32 - 1);
const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const origin: FrameOrigin = { channelId: new Uint8Array(32).fill(7), node: 3, directory: 5 };
const traceparent = '00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01';

const memberNotice: fc.Arbitrary<MemberNotice> = fc.oneof(
  fc.record({ kind: fc.constant('invitation' as const), replaced: member }),
  fc.record({
    kind: fc.constant('joinRequest' as const),
    replaced: member,
    signature: bytes(64),
  }),
  fc.record({ kind: fc.constant('removed' as const), block: fc.maxSafeNat() }),
  fc.record({
    kind: fc.constant('acknowledged' as const),
    member,
    directory: fc.maxSafeNat(),
    term: fc.maxSafeNat(),
    index: fc.maxSafeNat(),
    seal: bytes(8),
  }),
);
const commitNotice: fc.Arbitrary<CommitNotice> = fc.oneof(
  fc.record({ kind: fc.constant('question' as const), index: fc.maxSafeNat() }),
  fc.record({
    kind: fc.constant('answer' as const),
    index: fc.maxSafeNat(),
    term: fc.maxSafeNat(),
    hash: bytes(32),
  }),
);
const traceNotice: fc.Arbitrary<TraceNotice> = fc.record({
  block: fc.maxSafeNat(),
  trace: fc.constant(parseTraceparent(traceparent)!),
});

function describeNotice<Notice extends object>(
  name: string,
  notice: fc.Arbitrary<Notice>,
  encode: (from: FrameOrigin, notice: Notice) => Uint8Array,
  decode: (frame: Frame) => Notice | string,
) {
  const read = (payload: Uint8Array): Notice | string => {
    const frame = openFrame(payload);
    return typeof frame === 'string' ? frame : decode(frame);
  };

  describe(`a ${name} notice`, () => {
    test('round-trips', async () => {
      await fc.assert(
        fc.property(notice, (sent) => {
          expect(read(encode(origin, sent))).toEqual(sent);
        }),
      );
    });

    test('is rejected if it is truncated or has an extra byte', async () => {
      await fc.assert(
        fc.property(notice, (sent) => {
          const frame = encode(origin, sent);
          for (let length = 0; length < frame.length; length++) {
            expect(read(frame.subarray(0, length))).toBeTypeOf('string');
          }
          expect(read(Uint8Array.from([...frame, 0]))).toBe('trailingBytes');
        }),
        { numRuns: 20 },
      );
    });

    test('has a unique encoding: any bytes that decode re-encode to themselves', async () => {
      await fc.assert(
        fc.property(notice, fc.nat(), fc.nat({ max: 255 }), (sent, position, value) => {
          const changed = changedAt(encode(origin, sent), position, value);
          const frame = openFrame(changed);
          const decoded = typeof frame === 'string' ? frame : decode(frame);
          if (typeof frame === 'string' || typeof decoded === 'string') return;
          expect(Buffer.from(encode(frame, decoded))).toEqual(Buffer.from(changed));
        }),
        { numRuns: 1000 },
      );
    });

    test('is not confused with a frame of another kind', () => {
      expect(read(frameWriter('vote', origin).finish())).toBe('unknownKind');
    });
  });
}

describeNotice('member', memberNotice, encodeMemberNotice, decodeMemberNotice);
describeNotice('commit', commitNotice, encodeCommitNotice, decodeCommitNotice);
describeNotice('trace', traceNotice, encodeTraceNotice, decodeTraceNotice);
