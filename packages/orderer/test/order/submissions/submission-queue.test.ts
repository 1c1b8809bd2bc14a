import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Run } from '../../../src/order/submissions/queue.ts';
import { bodyParts, SubmissionQueue, splitRunBy } from '../../../src/order/submissions/queue.ts';
import { SubmitRequest } from '../../../src/order/submissions/request.ts';
import { encoded, frameOf, idsIn } from '../../support/submission-fixture.ts';

const roomy = { transactionsMax: 1_000, bytesMax: 1_000_000 };

function requestOf(ids: readonly string[], payload = 'x', user = ''): SubmitRequest {
  const frame = frameOf(ids.map((id) => encoded(id, payload)));
  return new SubmitRequest(frame, 0, 1_000, () => {}, user);
}

const idsOf = (user: string, count: number): string[] =>
  Array.from({ length: count }, (_, at) => `${user}-${at}`);

/** Returns the user's transactions in these runs, in order. */
const partOf = (user: string, runs: readonly Run[]): string[] =>
  idsIn(runs).filter((id) => id.startsWith(user));

function pushAll(queue: SubmissionQueue, request: SubmitRequest): void {
  for (let position = 0; position < request.count; position++) queue.push(request, position);
}

function find(queue: SubmissionQueue, id: string): string | null {
  const found = queue.find(Buffer.from(id), 0, id.length);
  return found === null ? null : found.request.idOf(found.position);
}

function sizesIn(runs: readonly Run[]): number[] {
  return runs.flatMap(({ request, from, to }) =>
    Array.from({ length: to - from }, (_, at) => request.sizeOf(from + at)),
  );
}

describe('the submission queue', () => {
  test('is limited by count and by bytes', () => {
    const bytes = encoded('a', 'x').length;
    const queue = new SubmissionQueue({ transactionsMax: 2, bytesMax: bytes + 10 }, 1);
    queue.push(requestOf(['a']), 0);
    expect([queue.hasRoomFor('', 10), queue.hasRoomFor('', 11)]).toEqual([true, false]);
    queue.push(requestOf(['b']), 0);
    expect(queue.hasRoomFor('', 0)).toBe(false);
  });

  test('drops transactions that are no longer wanted', () => {
    const queue = new SubmissionQueue(roomy, 1);
    const request = requestOf(['a', 'b', 'c', 'd']);
    pushAll(queue, request);
    queue.take(1);
    queue.removeAbandoned((_, position) => position === 2);
    expect([queue.count, find(queue, 'b'), find(queue, 'c')]).toEqual([1, null, 'c']);
    expect(queue.bytes).toBe(request.sizeOf(2));
    expect(idsIn(queue.take(5))).toEqual(['c']);
  });

  test('behaves like a list under any pushes, takes and put-backs', async () => {
    const step = fc.oneof(
      fc.record({ push: fc.integer({ min: 1, max: 9 }) }),
      fc.record({ take: fc.nat(5), back: fc.boolean() }),
    );
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 60 }), fc.nat(), (steps, seed) => {
        const queue = new SubmissionQueue(roomy, seed);
        let model: string[] = [];
        let number = 0;
        for (const each of steps) {
          if ('push' in each) {
            const ids = Array.from({ length: each.push }, () => `id-${number++}`);
            pushAll(queue, requestOf(ids, 'x'.repeat(each.push)));
            model.push(...ids);
          } else {
            const runs = queue.take(each.take);
            expect(idsIn(runs)).toEqual(model.slice(0, each.take));
            if (each.back) queue.putBack(runs);
            else model = model.slice(each.take);
          }
          const all = queue.take(queue.count);
          expect(idsIn(all)).toEqual(model);
          expect([queue.count, queue.bytes]).toEqual([0, 0]);
          queue.putBack(all);
          expect(queue.bytes).toBe(sizesIn(all).reduce((sum, size) => sum + size, 0));
          expect(queue.count).toBe(model.length);
          for (let gone = 0; gone < number; gone++) {
            const id = `id-${gone}`;
            expect(find(queue, id)).toBe(model.includes(id) ? id : null);
          }
        }
      }),
      { numRuns: 60 },
    );
  });

  test('merges adjacent transactions of one request into one body part', () => {
    const queue = new SubmissionQueue(roomy, 1);
    const [one, other] = [requestOf(['a', 'b', 'c', 'd']), requestOf(['e'])];
    for (const position of [0, 1, 3]) queue.push(one, position);
    queue.push(other, 0);
    const runs = queue.take(4);
    expect(runs.map(({ from, to }) => [from, to])).toEqual([
      [0, 2],
      [3, 4],
      [0, 1],
    ]);
    const parts = bodyParts(runs).map((part) => Buffer.from(part).toString('latin1'));
    const text = (id: string) => Buffer.from(encoded(id, 'x')).toString('latin1');
    expect(parts).toEqual([text('a') + text('b'), text('d'), text('e')]);
  });
});

describe('a queue that is shared by users', () => {
  const block = { maxTransactions: 500, preferredBytes: 512 * 1024 };

  test("puts a light user's transactions into the next block, however many others wait", () => {
    const queue = new SubmissionQueue({ transactionsMax: 5_000, bytesMax: 1e9 }, 1);
    for (let at = 0; at < 8; at++)
      pushAll(queue, requestOf(idsOf(`flood${at}`, 500), 'x', 'flood'));
    pushAll(queue, requestOf(idsOf('honest', 3), 'x', 'honest'));
    const runs = queue.takeFor(block);
    expect(partOf('honest', runs)).toEqual(idsOf('honest', 3));
    expect(idsIn(runs)).toHaveLength(500);
  });

  test("gives waiting users equal parts of each block, and keeps each user's order", () => {
    const queue = new SubmissionQueue(roomy, 1);
    const users = ['a', 'b', 'c', 'd'];
    for (const user of users) pushAll(queue, requestOf(idsOf(user, 200), 'x', user));
    const small = { ...block, maxTransactions: 100 };
    const taken = Array.from({ length: 4 }, () => queue.takeFor(small)).flat();
    for (const user of users) expect(partOf(user, taken)).toEqual(idsOf(user, 100));
  });

  test('serves every user in turn, even if there are more users than fit in one block', () => {
    const queue = new SubmissionQueue(roomy, 1);
    const users = Array.from({ length: 30 }, (_, at) => `user${at}x`);
    for (const user of users) pushAll(queue, requestOf(idsOf(user, 20), 'x', user));
    const runs = [1, 2, 3].flatMap(() => queue.takeFor({ ...block, maxTransactions: 200 }));
    for (const user of users) expect(partOf(user, runs)).toHaveLength(20);
  });

  test("accepts a user's equal share, even if another user has filled the queue", () => {
    const queue = new SubmissionQueue({ transactionsMax: 100, bytesMax: 1e9 }, 1);
    pushAll(queue, requestOf(idsOf('flood', 100), 'x', 'flood'));
    expect([queue.hasRoomFor('flood', 1), queue.rejectionFor('flood')]).toEqual([
      false,
      'OVERLOADED',
    ]);
    expect([queue.hasRoomFor('honest', 1, 50), queue.hasRoomFor('honest', 1, 51)]).toEqual([
      true,
      false,
    ]);
    pushAll(queue, requestOf(idsOf('honest', 50), 'x', 'honest'));
    expect([queue.hasRoomFor('honest', 1), queue.rejectionFor('honest')]).toEqual([
      false,
      'THROTTLED',
    ]);
    expect([queue.hasRoomFor('flood', 1), queue.rejectionFor('flood')]).toEqual([
      false,
      'THROTTLED',
    ]);
  });

  test('rejects a frame that fits only in part if its user already has transactions queued', () => {
    const queue = new SubmissionQueue({ transactionsMax: 100, bytesMax: 1e9 }, 1);
    const frame = frameOf(idsOf('next', 60).map((id) => encoded(id, 'x')));
    expect(queue.rejectionOfFrame('alice', frame)).toBeNull();
    pushAll(queue, requestOf(idsOf('alice', 60), 'x', 'alice'));
    expect(queue.rejectionOfFrame('alice', frame)).toBe('OVERLOADED');
    expect(queue.rejectionOfFrame('bob', frame)).toBeNull();
  });

  test("puts the transactions of a rejected proposal back at the front of each user's queue", () => {
    const queue = new SubmissionQueue(roomy, 1);
    for (const user of ['a', 'b']) pushAll(queue, requestOf(idsOf(user, 120), 'x', user));
    queue.putBack(queue.takeFor({ ...block, maxTransactions: 130 }));
    const all = queue.take(queue.count);
    for (const user of ['a', 'b']) expect(partOf(user, all)).toEqual(idsOf(user, 120));
    expect([queue.count, queue.bytes]).toEqual([0, 0]);
  });
});

describe('a run of adjacent transactions', () => {
  test('is split where the outcome changes', () => {
    const run = { request: requestOf(['a']), from: 2, to: 7 };
    const parts = splitRunBy(run, (position) => position === 4 || position > 5);
    expect(parts.map(({ from, to, holds }) => [from, to, holds])).toEqual([
      [2, 4, false],
      [4, 5, true],
      [5, 6, false],
      [6, 7, true],
    ]);
  });
});
