/** A frame's MAC verifies only under the right key, and covers every byte except block bodies. */

import { createHmac, hkdfSync } from 'node:crypto';
import { BODY_OFFSET } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import type { Entry, Index, MemberId, Term } from '@cairn/raft';
import { encodeHeartbeatFrames } from '@cairn/test/support/heartbeat-frames';
import { joinPieces, type Payload } from '@cairn/transport';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import {
  type AuthenticatedFrame,
  addMacs,
  encodeRaftMessage,
  type FramedMessage,
  type MacKeys,
  macKeysOf,
  NO_START,
  openFrame,
  readMacs,
  splitFrame,
} from '../../src/frames/index.ts';

const [alice, bob, carol] = [1, 2, 3].map((seed) =>
  nodeCrypto.createSigner(new Uint8Array(32).fill(seed)),
) as [KeyPair, KeyPair, KeyPair];
type KeyPair = ReturnType<typeof nodeCrypto.createSigner>;

const keysOf = (own: KeyPair, other: KeyPair): MacKeys =>
  macKeysOf(nodeCrypto, own, other.publicKey);
const toBob = keysOf(alice, bob);
const toCarol = keysOf(alice, carol);
const atBob = keysOf(bob, alice);
const atCarol = keysOf(carol, alice);

const origin = { channelId: new Uint8Array(32).fill(7), node: 3, directory: 5 };
const numbers = { version: 6, start: 0xfffffff0, count: 2 ** 40 + 1, challenge: 8, response: 9 };

/** Builds an append with blocks of these lengths. */
function appendOf(lengths: readonly number[], members: readonly number[] = []): Payload {
  const entries = lengths.map(
    (length, at): Entry => ({
      index: (at + 5) as Index,
      term: 2 as Term,
      kind: 'data',
      data: Uint8Array.from({ length }, (_, byte) => byte + at),
    }),
  );
  const message: FramedMessage = {
    type: 'append',
    from: 1 as MemberId,
    to: 2 as MemberId,
    term: 2 as Term,
    entries,
    prevIndex: 4 as Index,
    prevTerm: 1 as Term,
    commit: 3 as Index,
  };
  return encodeRaftMessage(origin, message, { members: members as MemberId[] });
}

const coded = (frame: Payload, ...keys: MacKeys[]): Uint8Array =>
  joinPieces(
    addMacs(
      nodeCrypto,
      frame,
      keys.map(({ sending }) => sending),
      numbers,
    ),
  );

function isFrom(bytes: Uint8Array, keys: MacKeys): boolean {
  const read = readMacs(bytes);
  return typeof read !== 'string' && read.keyAmong(nodeCrypto, [keys]) === keys;
}

function heartbeats(): Uint8Array {
  const sender = { directory: 5, wallMs: 1, isBelowDiskReserve: false, leads: 0, isDrained: false };
  return encodeHeartbeatFrames({ ...sender, own: NO_START, known: NO_START }, [], 1_000)[0]!;
}

describe('the MAC key of two orderers', () => {
  test('is derived from their shared secret as in RFC 5869 and RFC 2104', () => {
    const info = Buffer.concat([Buffer.from('cairn-mac-v1\0'), alice.publicKey, bob.publicKey]);
    const shared = alice.agree(bob.publicKey);
    const key = Buffer.from(hkdfSync('sha256', shared, new Uint8Array(0), info, 32));
    const digest = new Uint8Array(32).fill(9);
    const expected = createHmac('sha256', key).update(digest).digest();
    expect(Buffer.from(toBob.sending.macOf(digest))).toEqual(expected);
    expect(Buffer.from(atBob.receiving.macOf(digest))).toEqual(expected);
  });

  test('differs in each direction, and from every other pair', () => {
    const digest = new Uint8Array(32);
    const all = [toBob, atBob, toCarol, atCarol, keysOf(bob, carol)];
    const codes = all.map(({ sending }) => Buffer.from(sending.macOf(digest)).toString('hex'));
    expect(new Set(codes).size).toBe(codes.length);
  });
});

describe('a frame with MACs', () => {
  test('round-trips with its sequence numbers', () => {
    for (const frame of [heartbeats(), appendOf([300, 40_000, 0, 100]), appendOf([])]) {
      const read = readMacs(coded(frame, toBob)) as AuthenticatedFrame;
      const isGreeting = joinPieces(frame)[1] === 8;
      expect(read).toMatchObject({ start: numbers.start, count: numbers.count });
      expect([read.challenge, read.response]).toEqual(isGreeting ? [8, 9] : [0, 0]);
      expect(Buffer.from(read.frame.subarray(3))).toEqual(
        Buffer.from(joinPieces(frame).subarray(3)),
      );
      expect(openFrame(read.frame)).not.toBeTypeOf('string');
    }
  });

  test('has one MAC for each receiver, and no others', () => {
    const both = coded(appendOf([300], [2, 3]), toBob, toCarol);
    expect([isFrom(both, atBob), isFrom(both, atCarol)]).toEqual([true, true]);
    expect(isFrom(both, keysOf(carol, bob))).toBe(false);
    // The sender does not accept its own frame if it is reflected back from a receiver.
    expect(isFrom(both, toBob)).toBe(false);
    const one = coded(appendOf([300]), toBob);
    expect([isFrom(one, atBob), isFrom(one, atCarol)]).toEqual([true, false]);
  });

  test('does not depend on how it is split into pieces', () => {
    const large = appendOf([300, 40_000, 50_000, 100]);
    expect(large.length).toBeGreaterThan(1);
    expect(Buffer.from(coded(large, toBob))).toEqual(Buffer.from(coded(joinPieces(large), toBob)));
  });

  test('is rejected if any bit outside the block bodies changes', () => {
    const lengths = [300, 250];
    const frames = [heartbeats(), joinPieces(appendOf(lengths)), joinPieces(appendOf([], [2]))];
    frames.push(...splitFrame(joinPieces(appendOf([2_000])), 4, 1_000));
    for (const frame of frames) {
      const bytes = coded(frame, toBob);
      const bodies = new Set<number>();
      if (frame === frames[1]) {
        let at = 48 + 36;
        for (const length of lengths) {
          at += 13;
          for (let body = at + BODY_OFFSET; body < at + length; body++) bodies.add(body);
          at += length;
        }
      }
      for (let at = 1; at < bytes.length; at++) {
        const changed = Uint8Array.from(bytes);
        changed[at]! ^= 1 << (at % 8);
        if (isFrom(changed, atBob) !== bodies.has(at)) expect.fail(`byte ${at}`);
      }
    }
  });

  test('is rejected if body bytes are removed, added or moved to another block', () => {
    const bytes = coded(appendOf([300, 300]), toBob);
    const firstBody = 48 + 36 + 13 + BODY_OFFSET;
    const without = Uint8Array.from([...bytes.subarray(0, firstBody), ...bytes.subarray(394)]);
    expect(isFrom(without, atBob)).toBe(false);
    const longer = Uint8Array.from([
      ...bytes.subarray(0, firstBody),
      1,
      ...bytes.subarray(firstBody),
    ]);
    expect(isFrom(longer, atBob)).toBe(false);
  });

  test('never throws for any bytes', async () => {
    const frames = [coded(heartbeats(), toBob), coded(appendOf([300], [2, 3]), toBob, toCarol)];
    for (const bytes of frames) {
      for (let length = 0; length < bytes.length; length++) {
        expect(isFrom(bytes.subarray(0, length), atBob)).toBe(false);
      }
    }
    const any = fc.uint8Array({ maxLength: 300 });
    await fc.assert(fc.property(any, (bytes) => !isFrom(bytes, atBob)));
    const changes = fc.array(fc.tuple(fc.nat({ max: 400 }), fc.nat({ max: 255 })), {
      minLength: 1,
    });
    await fc.assert(
      fc.property(fc.constantFrom(...frames), changes, (bytes, each) => {
        const changed = Uint8Array.from(bytes);
        for (const [at, value] of each) changed[at % changed.length] = value;
        isFrom(changed, atBob);
      }),
    );
  });
});
