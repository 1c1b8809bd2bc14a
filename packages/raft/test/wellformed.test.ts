/**
 * Tests the validation of numbers from other members: honest values always pass, and harmful ones
 * never do.
 */
import {
  type Entry,
  faultOf,
  type Message,
  messageEntriesMax,
  plausibleTermAt,
  type Receiver,
} from '@cairn/raft';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { bytes, id, index, term } from './network.ts';
import { acknowledged, append, heartbeat, rejected, Solo, vote } from './solo.ts';

const now = 1_790_000_000_000;
const leader: Receiver = { role: 'leader', term: term(5), lastIndex: index(20) };
const follower: Receiver = { ...leader, role: 'follower' };
const validate = (message: Message, receiver = follower) =>
  faultOf(message, receiver, plausibleTermAt(now));

const entry = (at: number, of: number, kind: Entry['kind'] = 'data'): Entry => ({
  index: index(at),
  term: term(of),
  kind,
  data: kind === 'noop' ? new Uint8Array(0) : bytes('x'),
});

describe('a term is accepted', () => {
  test('after any realistic number of elections', () => {
    const everyFifthOfASecondForAYear = 5 * 365 * 24 * 3600;
    const clocks = [0, now];
    for (const wallMs of clocks) {
      const requested = vote(2, everyFifthOfASecondForAYear, [1, 1], { force: true });
      expect(faultOf(requested, follower, plausibleTermAt(wallMs))).toBeNull();
    }
  });

  test('unless too little time has passed for that many elections', () => {
    for (const at of [2 ** 41, 2 ** 45, 2 ** 52, 2 ** 53 - 2 ** 33]) {
      expect(validate(vote(2, at, [1, 1], { force: true }))).toBe('unexplainedTerm');
      expect(validate(append(2, at))).toBe('unexplainedTerm');
      expect(validate(heartbeat(2, at))).toBe('unexplainedTerm');
      expect(validate(acknowledged(2, at, 0))).toBe('unexplainedTerm');
    }
  });

  test('if it is one above the current limit, once a millisecond has passed and raised that limit', () => {
    const highest = plausibleTermAt(now);
    expect(faultOf(vote(2, highest + 1, [1, 1]), follower, plausibleTermAt(now + 1))).toBeNull();
  });
});

describe('a message is rejected', () => {
  test('if it is a snapshot', () => {
    const conf = {
      voters: [id(1)],
      outgoing: [],
      learners: [],
      learnersNext: [],
    };
    const snapshot = { index: index(2 ** 40), term: term(5), conf, data: new Uint8Array(0) };
    const message: Message = { type: 'snapshot', from: id(2), to: id(1), term: term(5), snapshot };
    expect(validate(message)).toBe('kindNotInUse');
  });

  test('if it refers to entries that this leader never had', () => {
    expect(validate(acknowledged(2, 5, 21), leader)).toBe('beyondLog');
    expect(validate(rejected(2, 5, 21, [1, 1]), leader)).toBe('beyondLog');
    expect(validate(acknowledged(2, 5, 20), leader)).toBeNull();
    expect(validate(rejected(2, 5, 20, [21, 1]), leader)).toBe('badNumber');
  });

  test('if the first entry of a term is not a no-op, or a no-op appears later in a term', () => {
    const taken = [entry(4, 3, 'noop'), entry(5, 3), entry(6, 5, 'noop')];
    expect(validate(append(2, 5, { prev: [3, 2], entries: taken }))).toBeNull();
    const repeated = [entry(4, 3, 'noop'), entry(5, 3, 'noop')];
    expect(validate(append(2, 5, { prev: [3, 2], entries: repeated }))).toBe('badNumber');
    expect(validate(append(2, 5, { prev: [3, 2], entries: [entry(4, 3)] }))).toBe('badNumber');
  });

  test('if it has more entries than a leader sends in one append', () => {
    const entries = Array.from({ length: messageEntriesMax + 1 }, (_, at) => entry(at + 2, 2));
    expect(validate(append(2, 5, { prev: [1, 2], entries }))).toBe('badNumber');
    expect(validate(append(2, 5, { prev: [1, 2], entries: entries.slice(1) }))).toBe('badNumber');
    expect(validate(append(2, 5, { prev: [1, 2], entries: entries.slice(0, -1) }))).toBeNull();
  });
});

test('a leader sends no more entries in one append than a follower accepts', () => {
  const terms = Array.from({ length: messageEntriesMax + 10 }, () => 1);
  const solo = new Solo({ terms });
  const sent = [...solo.lead(), ...solo.step(rejected(2, solo.core.term, terms.length, [0, 0]))];
  const counts = sent.map((message) => (message.type === 'append' ? message.entries.length : 0));
  expect(Math.max(...counts)).toBe(messageEntriesMax);
});

test('the highest accepted numbers can still be incremented safely', () => {
  const solo = new Solo({ terms: [1, 1, 1] });
  solo.lead();
  solo.step(rejected(2, solo.core.term, 3, [2 ** 53 - 1, 0]));
  expect(solo.core.role).toBe('leader');
  solo.step(heartbeat(2, 2 ** 53 - 2 ** 32));
  solo.campaign();
  solo.step(vote(3, solo.core.term + 1, [9, 9]));
  expect(solo.core.term).toBeGreaterThan(2 ** 52);
});

const number = fc.oneof(
  fc.integer({ min: 0, max: 30 }),
  fc.maxSafeNat(),
  fc.constantFrom(2 ** 32, 2 ** 40, now, now + 1, 2 ** 52, 2 ** 53 - 2),
);

test('no message moves the term above the bound, or prevents a later election', async () => {
  const output = fc.oneof(
    fc
      .tuple(number, number, number, fc.boolean())
      .map(([at, last, of, pre]) => vote(2, at, [last, of], { pre, force: !pre })),
    fc.tuple(number, number).map(([at, commit]) => heartbeat(2, at, commit)),
    fc
      .tuple(number, number, number, number)
      .map(([at, prev, of, commit]) => append(2, at, { prev: [prev, of], commit })),
    fc.tuple(number, number).map(([at, upTo]) => acknowledged(2, at, upTo)),
    fc
      .tuple(number, number, number, number)
      .map(([at, probed, hint, of]) => rejected(2, at, probed, [hint, of])),
  );
  await fc.assert(
    fc.property(fc.array(output, { maxLength: 30 }), fc.boolean(), (messages, leads) => {
      const solo = new Solo({ terms: [1, 1, 1], commit: 3 });
      if (leads) solo.lead();
      for (const message of messages) {
        if (faultOf(message, solo.core, plausibleTermAt(now)) === null) solo.step(message);
      }
      expect(solo.core.term).toBeLessThanOrEqual(now);
      // Every member with the same term accepts a candidate for the next term.
      const next = vote(3, solo.core.term + 1, [2 ** 20, solo.core.term], { force: true });
      expect(faultOf(next, solo.core, plausibleTermAt(now + 1))).toBeNull();
      solo.step(next);
      expect(solo.core.status.vote).toBe(3);
    }),
    { numRuns: 500 },
  );
});
