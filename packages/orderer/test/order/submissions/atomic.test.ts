/** Tests the leader's rules for atomic batches, and every place that could split one. */
import { defaultBatch, encodeKey } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { bodyParts, SubmissionQueue } from '../../../src/order/submissions/queue.ts';
import { SubmitRequest } from '../../../src/order/submissions/request.ts';
import { MemoryCluster } from '../../support/memory-cluster.ts';
import { settle, simulatedClient } from '../../support/simulated-client.ts';
import {
  blockOf,
  encoded,
  frameOf,
  idsIn,
  SubmissionFixture,
  type Submitted,
} from '../../support/submission-fixture.ts';

/** Each item is `ID`, or `ID<REQUIRED` if it requires another id. All payloads are `x`. */
function submitAtomic(
  fixture: SubmissionFixture,
  items: readonly string[],
  deadlineAtMs = 1_000,
): Submitted {
  const parts = items.map((item) => item.split('<'));
  const frame = frameOf(parts.map(([id]) => encoded(id!, 'x')));
  const requiredIds = parts.map(([, required]) => required ?? null);
  return fixture.submitFrame({ ...frame, requiredIds }, deadlineAtMs);
}

function commitBlock(
  fixture: SubmissionFixture,
  number: number,
  payloads: Record<string, string>,
): void {
  const parts = Object.entries(payloads).map(([id, payload]) => encoded(id, payload));
  for (const id of Object.keys(payloads)) fixture.foundCommitted(id, blockOf(parts, number));
}

/** Also checks that all items got the same rejection. */
function errorOf({ lines }: Submitted): unknown {
  expect(new Set(lines?.map((line) => JSON.stringify(line))).size).toBe(1);
  return Reflect.get(Object(lines![0]), 'error');
}

const queued = ({ submissions: { queue } }: SubmissionFixture) => idsIn(queue.take(queue.count));
const pending = { code: 'OUTCOME_UNKNOWN', cause: 'ID_PENDING', retryable: true };

describe('the admission of an atomic batch', () => {
  test('a new batch commits consecutively, and a retry gets the original receipts', () => {
    const fixture = new SubmissionFixture();
    fixture.submit([['before', 'x']]);
    const batch = submitAtomic(fixture, ['a', 'b']);
    const block = fixture.propose(5, 2);
    fixture.commit(5, 2, block);
    const receipts = [1, 2].map((index) => ({ status: 200, block: 5, index }));
    expect(batch.lines).toMatchObject(receipts.map((each) => ({ ...each, duplicate: false })));
    for (const id of ['a', 'b']) fixture.foundCommitted(id, block);
    fixture.isFrozen = true;
    const retry = submitAtomic(fixture, ['a', 'b<gone']);
    expect(retry.lines).toMatchObject(receipts.map((each) => ({ ...each, duplicate: true })));
    expect(fixture.submissions.openRequests).toBe(0);
  });

  test.each([
    [['a', 'b', 'a'], { code: 'MALFORMED_BATCH', item: 2 }],
    [['a', 'config-1'], { code: 'RESERVED_ID', item: 1 }],
  ])('%j is malformed', (items, error) => {
    const fixture = new SubmissionFixture();
    expect(errorOf(submitAtomic(fixture, items))).toMatchObject(error);
    expect(queued(fixture)).toEqual([]);
  });

  test('a conflict lists each committed id, and needs no quorum check', () => {
    const fixture = new SubmissionFixture();
    fixture.isConfirmed = false;
    commitBlock(fixture, 3, { other: 'x', a: 'x', c: 'different' });
    fixture.foundInTail('b', 9, 1);
    expect(errorOf(submitAtomic(fixture, ['a', 'b', 'c', 'd']))).toMatchObject({
      code: 'BATCH_CONFLICT',
      retryable: false,
      conflicts: [
        { item: 0, id: 'a', block: 3, index: 1, sameBytes: true },
        { item: 2, id: 'c', block: 3, index: 2, sameBytes: false },
      ],
    });
    expect(queued(fixture)).toEqual([]);
  });

  test.each<[string, Record<string, string>[]]>([
    ['in another order', [{ b: 'x', a: 'x' }]],
    ['with a gap', [{ a: 'x', other: 'x', b: 'x' }]],
    ['in two blocks', [{ a: 'x' }, { other: 'x', b: 'x' }]],
    ['with other bytes', [{ a: 'x', b: 'y' }]],
    ['only in part', [{ a: 'x' }]],
  ])(
    'items that were already committed %s cause a conflict instead of counting as a retry',
    (_, blocks) => {
      const fixture = new SubmissionFixture();
      for (const [number, payloads] of blocks.entries()) commitBlock(fixture, number + 1, payloads);
      expect(errorOf(submitAtomic(fixture, ['a', 'b']))).toMatchObject({ code: 'BATCH_CONFLICT' });
    },
  );

  test('an unreadable id makes the outcome unknown, even if another id is committed', () => {
    const fixture = new SubmissionFixture();
    commitBlock(fixture, 3, { a: 'x' });
    fixture.found.set('b', { kind: 'unreadable' });
    const unknown = { code: 'OUTCOME_UNKNOWN', cause: 'DATA_DAMAGED' };
    expect(errorOf(submitAtomic(fixture, ['a', 'b']))).toMatchObject(unknown);
    expect(errorOf(submitAtomic(fixture, ['c<b']))).toMatchObject(unknown);
  });

  test('a batch is rejected instead of waiting if one of its ids is queued or not yet committed', () => {
    const fixture = new SubmissionFixture();
    fixture.submit([['single', 'x']]);
    submitAtomic(fixture, ['batched']);
    fixture.foundInTail('inherited', 9, 1);
    for (const id of ['single', 'batched', 'inherited']) {
      expect(errorOf(submitAtomic(fixture, ['a', id])), id).toMatchObject(pending);
      expect(errorOf(submitAtomic(fixture, [`a<${id}`])), id).toMatchObject(pending);
    }
    expect(queued(fixture)).toEqual(['single', 'batched']);
  });

  test('a required id must be committed or come earlier in the batch', () => {
    const fixture = new SubmissionFixture();
    commitBlock(fixture, 3, { 'k@1': 'x' });
    const early = submitAtomic(fixture, ['a', 'k@3<k@2', 'k@2<k@1']);
    expect(errorOf(early)).toMatchObject({ code: 'VERSION_CONFLICT', item: 1 });
    submitAtomic(fixture, ['a', 'k@2<k@1', 'k@3<k@2']);
    expect(queued(fixture)).toEqual(['a', 'k@2', 'k@3']);
  });

  const obstacles: [string, object, (fixture: SubmissionFixture) => unknown][] = [
    ['VERSION_CONFLICT', { item: 1 }, (fixture) => fixture.found.clear()],
    ['FROZEN', {}, (fixture) => Object.assign(fixture, { isFrozen: true })],
    ['DISK_FULL', {}, (fixture) => Object.assign(fixture, { isOutOfSpace: true })],
    ['TRANSACTION_TOO_LARGE', { item: 1 }, (fixture) => Object.assign(fixture, { bytesMax: 6 })],
    ['BATCH_EXCEEDS_BLOCK', {}, (fixture) => Object.assign(fixture, { maxTransactions: 1 })],
    [
      'BATCH_EXCEEDS_BLOCK',
      {},
      (fixture) => Object.assign(fixture, { bytesMax: 12, preferredBytes: 1 }),
    ],
    ['OVERLOADED', {}, (fixture) => fixture.submit([['other', 'x']])],
  ];

  test.each(obstacles)('%s is final only after a quorum check', (code, fields, prepare) => {
    for (const isLeader of [true, false]) {
      const fixture = new SubmissionFixture({ transactionsMax: 2, bytesMax: 1024 });
      commitBlock(fixture, 3, { 'k@1': 'x' });
      prepare(fixture);
      fixture.isConfirmed = false;
      const batch = submitAtomic(fixture, ['a', 'k@2<k@1']);
      expect(batch.lines).toBeNull();
      expect(queued(fixture).filter((id) => id !== 'other')).toEqual([]);
      fixture.isConfirmed = true;
      if (isLeader) fixture.quorumChecks.advance();
      else fixture.quorumChecks.failAll();
      const error = isLeader ? { code, ...fields } : { code: 'OUTCOME_UNKNOWN', cause: code };
      expect(errorOf(batch)).toMatchObject(error);
    }
  });
});

describe('a queued atomic batch', () => {
  function cut(fixture: SubmissionFixture, nowMs: number): string[] {
    const runs = fixture.submissions.dropInvalid(fixture.submissions.queue.take(100), nowMs);
    fixture.quorumChecks.advance();
    return idsIn(runs);
  }

  test.each(['a sweep', 'a cut'])(
    'expires as a whole at %s, even if a separate submission of one of its ids has a later deadline',
    (moment) => {
      const fixture = new SubmissionFixture();
      const batch = submitAtomic(fixture, ['debit', 'credit'], 100);
      const single = fixture.submit([['debit', 'x']], 5_000);
      expect(errorOf(single)).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true });
      expect(errorOf(single), 'older clients cannot read new causes').not.toHaveProperty('cause');
      if (moment === 'a sweep') fixture.submissions.sweep(200);
      expect(cut(fixture, 200)).toEqual([]);
      expect(errorOf(batch)).toMatchObject({ code: 'DEADLINE_PASSED' });
    },
  );

  test('is not kept alive by an earlier submission of one of its ids whose block was overwritten', () => {
    const fixture = new SubmissionFixture();
    const single = fixture.submit([['debit', 'x']], 5_000);
    fixture.propose(5, 2);
    fixture.submissions.lostLeadership('NOT_LEADER');
    fixture.found.clear();
    submitAtomic(fixture, ['debit', 'credit'], 100);
    fixture.commit(5, 3, null);
    expect(errorOf(single)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    fixture.submissions.sweep(200);
    expect(queued(fixture)).toEqual([]);
  });

  test.each([
    [{ bytesMax: 6 }, { code: 'TRANSACTION_TOO_LARGE', item: 1 }],
    [{ maxTransactions: 1 }, { code: 'BATCH_EXCEEDS_BLOCK' }],
    [{ bytesMax: 12, preferredBytes: 1 }, { code: 'BATCH_EXCEEDS_BLOCK' }],
  ])('is rejected whole if the limits are lowered to %j', (limits, error) => {
    const fixture = new SubmissionFixture();
    const batch = submitAtomic(fixture, ['a', 'longer']);
    Object.assign(fixture, limits);
    expect(cut(fixture, 0)).toEqual([]);
    expect(errorOf(batch)).toMatchObject(error);
  });

  test('has an unknown outcome as soon as its leader is deposed', () => {
    const fixture = new SubmissionFixture();
    const proposed = submitAtomic(fixture, ['a', 'b']);
    fixture.propose(5, 2);
    const waiting = submitAtomic(fixture, ['c', 'd']);
    fixture.submissions.lostLeadership('NOT_LEADER');
    expect(errorOf(proposed)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    expect(errorOf(proposed)).not.toHaveProperty('cause');
    expect(errorOf(waiting)).toMatchObject({ code: 'OUTCOME_UNKNOWN', cause: 'NOT_LEADER' });
  });
});

describe('cutting blocks', () => {
  /** Queues requests such as `alice:3` (single transactions) and `bob:[4]` (an atomic batch). */
  function blocksOf(requests: readonly string[], capacity: Partial<typeof defaultBatch>): string[] {
    const queue = new SubmissionQueue({ transactionsMax: 1_000, bytesMax: 1_000_000 }, 7);
    for (const [number, text] of requests.entries()) {
      const [user, size] = text.split(':') as [string, string];
      const ids = Array.from({ length: Number(size.replace(/\D/g, '')) }, (_, at) => 100 + at);
      const frame = frameOf(ids.map((id) => encoded(`${number}-${id}`, 'x'.repeat(7))));
      const atomic = size.startsWith('[') && { requiredIds: ids.map(() => null) };
      const request = new SubmitRequest({ ...frame, ...atomic }, 0, 1_000, () => {}, user);
      for (const position of ids.keys()) queue.push(request, position);
    }
    const blocks: string[] = [];
    while (queue.count > 0) {
      const runs = queue.takeFor({ ...defaultBatch, ...capacity });
      blocks.push(runs.map(({ request, from, to }) => `${request.user}:${to - from}`).join(' '));
    }
    return blocks;
  }

  test.each([{ maxTransactions: 5 }, { preferredBytes: 5 * 20 }])(
    'a batch that does not fit in the rest of a block of %j starts the next one',
    (capacity) => {
      expect(blocksOf(['a:3', 'a:[3]', 'a:[2]', 'a:1'], capacity)).toEqual([
        'a:3',
        'a:3 a:2',
        'a:1',
      ]);
    },
  );

  test("a batch is allowed to exceed its user's share of a block, and a busy user cannot starve it", () => {
    expect(blocksOf(['a:200', 'b:[90]'], { maxTransactions: 100 })).toEqual([
      'a:50',
      'b:90 a:10',
      'a:100',
      'a:40',
    ]);
  });

  test('a block with part of a batch fails an assertion', () => {
    const { request } = submitAtomic(new SubmissionFixture(), ['a', 'b']);
    expect(() => bodyParts([{ request, from: 0, to: 1 }])).toThrow('all of an atomic batch');
  });
});

test('a large signed batch is verified as a whole', async () => {
  const [author, stranger] = [7, 8].map((seed) =>
    nodeCrypto.createSigner(new Uint8Array(32).fill(seed)),
  );
  const writers = { keys: [encodeKey(author!.publicKey)] };
  const cluster = new MemoryCluster({ seed: 21, orderers: 1, policies: { writers } });
  cluster.start();
  cluster.awaitLeader();
  const channel = simulatedClient(cluster, cluster.clientBus).channel('mychannel');
  const items = Array.from({ length: 70 }, (_, at) => ({ id: `item-${at}`, payload: 'x' }));
  const authorship = { author: author!.publicKey, signature: new Uint8Array(64) };
  const forged = [...items, { id: 'forged', payload: 'x', authorship }];
  await expect(settle(cluster, channel.submitAtomic(forged, { author }))).rejects.toMatchObject({
    code: 'NOT_SIGNED',
    refusal: { error: { item: 70 } },
  });
  await expect(
    settle(cluster, channel.submitAtomic(items, { author: stranger })),
  ).rejects.toMatchObject({ code: 'NOT_A_WRITER' });
  const receipts = await settle(cluster, channel.submitAtomic(items, { author }));
  expect(receipts).toMatchObject(items.map(({ id }, index) => ({ id, block: 1, index })));
});
