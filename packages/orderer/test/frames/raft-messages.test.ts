import type { Entry, Index, MemberId, Message, Term } from '@cairn/raft';
import { joinPieces } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { envelopeBytes, type Frame } from '../../src/frames/envelope.ts';
import {
  type AppendMessage,
  decodeRaftMessage,
  encodeRaftMessage,
  isSameAppend,
  openFrame,
} from '../../src/frames/index.ts';
import { address, changedAt, channelId, directory, message, node } from './arbitraries.ts';

const wholeFrame = (...given: Parameters<typeof encodeRaftMessage>): Uint8Array =>
  joinPieces(encodeRaftMessage(...given));

/** Returns the decoded message, or the first error. */
function decode(bytes: Uint8Array) {
  const frame = openFrame(bytes);
  return typeof frame === 'string' ? frame : decodeRaftMessage(frame, address);
}

const origin = { channelId: new Uint8Array(32).fill(0xc1), node: 3, directory: 7 };

function appendOf(entries: readonly Entry[], prevIndex = 41): AppendMessage {
  return {
    ...address,
    type: 'append',
    term: 3 as Term,
    prevIndex: prevIndex as Index,
    prevTerm: 2 as Term,
    commit: 40 as Index,
    entries,
  };
}

function entry(index: number, data: Uint8Array): Entry {
  return { index: index as Index, term: 3 as Term, kind: 'data', data };
}

function hex(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('hex');
}

const sealOf = (sent: Message) =>
  sent.type === 'appendResponse' && !sent.reject ? new Uint8Array(8) : null;

function entriesIn(bytes: Uint8Array): readonly Entry[] {
  const decoded = decode(bytes);
  if (typeof decoded === 'string' || decoded.message.type !== 'append')
    throw new Error('no append');
  return decoded.message.entries;
}

/** Returns the receivers that a frame lists, in order. */
function membersOf({ bytes, memberCount }: Frame): MemberId[] {
  const at = (position: number) => Buffer.from(bytes).readUInt32BE(envelopeBytes + 4 * position);
  return Array.from({ length: memberCount }, (_, position) => at(position) as MemberId);
}

describe('a Raft message', () => {
  test('round-trips', async () => {
    await fc.assert(
      fc.property(fc.record({ channelId, node, directory }), message, (from, sent) => {
        const frame = wholeFrame(from, sent);
        expect(openFrame(frame)).toMatchObject(from);
        expect(decode(frame)).toEqual({ message: sent, seal: sealOf(sent) });
      }),
      { numRuns: 500 },
    );
  });

  test('has a unique encoding: any bytes that decode re-encode to themselves', async () => {
    await fc.assert(
      fc.property(message, fc.nat(), fc.nat({ max: 255 }), (sent, position, value) => {
        const changed = changedAt(wholeFrame(origin, sent), position, value);
        const decoded = decode(changed);
        const frame = openFrame(changed);
        if (typeof decoded === 'string' || typeof frame === 'string') return;
        const { message: read, seal } = decoded;
        const options = { members: membersOf(frame), ...(seal === null ? {} : { seal }) };
        expect(hex(wholeFrame(frame, read, options))).toBe(hex(changed));
      }),
      { numRuns: 2000 },
    );
  });

  test('never throws for any bytes', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 400 }), (bytes) => {
        const body = wholeFrame(origin, appendOf([])).subarray(0, envelopeBytes);
        expect(decode(Buffer.concat([body, bytes]))).toBeDefined();
      }),
      { numRuns: 2000 },
    );
  });

  test('is rejected if it is truncated or has an extra byte', async () => {
    await fc.assert(
      fc.property(message, (sent) => {
        const frame = wholeFrame(origin, sent);
        for (let length = 0; length < frame.length; length++) {
          expect(decode(frame.subarray(0, length))).toBeTypeOf('string');
        }
        const longer = new Uint8Array(frame.length + 1);
        longer.set(frame);
        expect(decode(longer)).toBe('trailingBytes');
      }),
      { numRuns: 100 },
    );
  });

  test('has a fixed layout', () => {
    const frame = wholeFrame(origin, appendOf([entry(42, new Uint8Array([0xaa, 0xbb]))]));
    expect(hex(frame)).toBe(
      ['05', '03', '00', '00', '00000003', '0000000000000007', 'c1'.repeat(32), '0000000000000003']
        .concat(['0000000000000029', '0000000000000002', '0000000000000028', '00000001'])
        .concat(['0000000000000003', '01', '00000002', 'aabb'])
        .join(''),
    );
  });

  test('returns entries as views of the payload', () => {
    const frame = wholeFrame(origin, appendOf([entry(42, new Uint8Array(1000).fill(5))]));
    expect(entriesIn(frame)[0]?.data.buffer).toBe(frame.buffer);
  });

  test.each([
    ['a kind that is no Raft message', 1, 14, 'unknownKind'],
    ['a term that is no safe integer', 48, 0xff, 'unsafeInteger'],
    ['more entries than bytes', 80, 0xff, 'truncated'],
    ['an unknown kind of entry', 92, 9, 'unknownKind'],
    ['a no-op with data', 92, 0, 'badField'],
  ])('with %s is rejected', (_, position, value, fault) => {
    const frame = wholeFrame(origin, appendOf([entry(42, new Uint8Array(3))]));
    expect(decode(changedAt(frame, position, value))).toBe(fault);
  });

  test('cannot be encoded with an entry at the wrong index', () => {
    const sent = appendOf([entry(43, new Uint8Array(1))]);
    expect(() => wholeFrame(origin, sent)).toThrow('expected entry 42, but found entry 43');
  });
});

test('references a large block without copying it, and merges small ones into one piece', () => {
  const large = new Uint8Array(40_000).fill(7);
  const small = new Uint8Array(300).fill(9);
  const sent = appendOf([entry(42, large), entry(43, small), entry(44, large), entry(45, small)]);
  const pieces = encodeRaftMessage(origin, sent);
  expect(pieces.map(({ length }) => length > 30_000)).toEqual([false, true, false, true, false]);
  expect(pieces[1]).toBe(large);
  expect(entriesIn(joinPieces(pieces)).map(({ data }) => hex(data))).toEqual(
    [large, small, large, small].map(hex),
  );
  expect(encodeRaftMessage(origin, appendOf([entry(42, small)]))).toHaveLength(1);
});

describe('two appends', () => {
  const data = new Uint8Array(100);
  const one = appendOf([entry(42, data)]);

  test('count as the same if only their receivers differ', () => {
    expect(isSameAppend(one, { ...appendOf([entry(42, data)]), to: 9 as MemberId })).toBe(true);
  });

  test.each<[string, Message]>([
    ['other data', appendOf([entry(42, new Uint8Array(100))])],
    ['more entries', appendOf([entry(42, data), entry(43, data)])],
    ['another position', appendOf([entry(41, data)], 40)],
    ['another commit index', { ...one, commit: 41 as Index }],
    ['another term', { ...one, term: 4 as Term }],
    ['another previous term', { ...one, prevTerm: 1 as Term }],
  ])('count as different if one has %s', (_, other) => {
    expect(isSameAppend(one, other as AppendMessage)).toBe(false);
  });
});
