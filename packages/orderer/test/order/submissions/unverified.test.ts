/** Tests requests that wait for their authors' signatures to be verified. */
import {
  encodeBodyTransaction,
  encodeKey,
  parseTxId,
  signTransaction,
  utf8,
  ZERO_HASH,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { expect, test } from 'vitest';
import { AuthorSignatures } from '../../../src/blocks/author-signatures.ts';
import type { Part } from '../../../src/order/submissions/reply-writer.ts';
import { SubmitRequest } from '../../../src/order/submissions/request.ts';
import { UnverifiedRequests } from '../../../src/order/submissions/unverified.ts';
import type { ChannelRecord } from '../../../src/state/channel-record.ts';
import { encoded, frameOf } from '../../support/submission-fixture.ts';

const writer = nodeCrypto.createSigner(new Uint8Array(32).fill(7));
const writers = { keys: [encodeKey(writer.publicKey)] };

/** Uses fake verification threads that respond only when the test allows it. */
function waiting(transactionsMax = 100_000) {
  const verified: number[] = [];
  const replies: (() => void)[] = [];
  const authors = new AuthorSignatures(nodeCrypto, ZERO_HASH, (signed, done) => {
    verified.push(signed.length);
    replies.push(() => done(signed.map(() => true)));
  });
  const known = new Set<string>();
  const admitted: SubmitRequest[] = [];
  const channel = {
    authors,
    log: { config: { policies: { writers } } },
    host: { limits: { queue: { transactionsMax } } },
    clock: { monotonicMs: () => 0 },
  };
  const unverified = new UnverifiedRequests(channel as unknown as ChannelRecord, {
    isKnown: (request, position) => known.has(request.idOf(position)),
    admitted: () => 0,
    admit: (request) => admitted.push(request),
  });
  const requestOf = (user: string, receivedAtMs: number, ids: readonly string[]) => {
    const transactions = ids.map((id) => {
      const content = { id: parseTxId(id), payload: utf8('x') };
      return encodeBodyTransaction(signTransaction(nodeCrypto, writer, ZERO_HASH, content));
    });
    return new SubmitRequest(frameOf(transactions), receivedAtMs, 1e9, () => {}, user);
  };
  const add = (user: string, receivedAtMs: number, ...ids: readonly string[]) =>
    unverified.add(requestOf(user, receivedAtMs, ids));
  /** Adds enough transactions that no more verifications can start. */
  const fill = () =>
    add('one', 0, ...Array.from({ length: 256 }, (_, number) => `first-${number}`));
  return { add, fill, known, verified, replies, admitted, unverified };
}

const idsOf = (requests: readonly SubmitRequest[]) => requests.map((request) => request.idOf(0));

test('a known id needs no signature check, and gets its existing outcome', () => {
  const { add, known, verified, admitted } = waiting();
  known.add('known');
  add('one', 0, 'new-1', 'known', 'new-2');
  expect(verified).toEqual([2]);
  add('one', 0, 'known');
  expect(idsOf(admitted)).toEqual(['known']);
});

test('a transaction that an earlier attempt has queued in the meantime is not verified again', () => {
  const { add, fill, known, verified, replies } = waiting();
  fill();
  add('one', 0, 'a', 'b');
  known.add('a');
  replies[0]!();
  expect(verified).toEqual([256, 1]);
});

test('expired requests are rejected unverified, while running verifications continue', () => {
  const { add, fill, verified, replies, admitted, unverified } = waiting();
  fill();
  add('one', 0, 'late');
  add('two', 500, 'early');
  expect(unverified.takeLate(1_000)).toEqual([]);
  expect(unverified.takeLate(1_001)).toMatchObject([[{ user: 'one' }, 'THROTTLED']]);
  expect([unverified.has('late'), unverified.has('early')]).toEqual([false, true]);
  replies[0]!();
  replies[1]!();
  expect(verified).toEqual([256, 1]);
  expect(idsOf(admitted)).toEqual(['first-0', 'early']);
});

test('a user is rejected immediately if its backlog is too long, and others are not', () => {
  const { add, fill, unverified } = waiting();
  fill();
  // Report a rate of 100 transactions per second.
  unverified.ordered(100, 1_000);
  expect(add('one', 0, ...Array.from({ length: 101 }, (_, number) => `more-${number}`))).toBeNull();
  expect(add('one', 0, 'late')).toBe('OVERLOADED');
  expect(add('two', 0, 'early')).toBeNull();
});

test('the transactions of different users are verified round-robin', () => {
  const { add, fill, replies, admitted } = waiting();
  fill();
  for (const id of ['a', 'b', 'c']) add('one', 0, id);
  add('two', 0, 'd');
  for (let at = 0; at < 5; at++) replies[at]!();
  expect(idsOf(admitted)).toEqual(['first-0', 'a', 'd', 'b', 'c']);
});

test('one user can fill the verification queue, but a second user still gets an equal share of it', () => {
  const { add } = waiting(4);
  expect(add('one', 0, 'a', 'b', 'c', 'd')).toBeNull();
  expect(add('one', 0, 'e')).toBe('OVERLOADED');
  expect(add('two', 0, 'f', 'g')).toBeNull();
  expect(add('two', 0, 'h')).toBe('THROTTLED');
});

test('a request that has already ended is not admitted', () => {
  const { add, replies, admitted, unverified } = waiting();
  add('one', 0, 'a');
  expect(unverified.takeAll()).toHaveLength(1);
  expect(unverified.has('a')).toBe(false);
  for (const respond of replies) respond();
  expect(admitted).toEqual([]);
});

test('the parts of a request get one reply, in transaction order', () => {
  const outcomes: (readonly Part[])[] = [];
  const ids = ['a', 'b', 'c', 'd', 'e'];
  const frame = frameOf(ids.map((id) => encoded(id, 'x')));
  const request = new SubmitRequest(frame, 0, 1e9, (outcome) => outcomes.push(outcome), 'one');
  const parts = request.inParts(2);
  expect(parts.map(({ count, user }) => [count, user])).toEqual([
    [2, 'one'],
    [2, 'one'],
    [1, 'one'],
  ]);
  for (const part of [...parts].reverse()) {
    expect(outcomes).toEqual([]);
    for (let position = 0; position < part.count; position++) {
      const location = { block: part.count, index: position, blockHash: 'ab', timestampMs: 0 };
      part.end(position, part.idOf(position), { location, duplicate: false });
    }
  }
  expect(outcomes).toHaveLength(1);
  expect(outcomes[0]!.map(({ idAt }) => idAt(0))).toEqual(ids);
});
