/** Tests the leader's rules for atomic batches, and every place that could split one. */
import { defaultBatch, encodeKey } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { describe, expect, test } from 'vitest';
import { bodyParts, SubmissionQueue } from '../src/submissions/queue.ts';
import { SubmitRequest } from '../src/submissions/request.ts';
import { blockOf, Desk, encoded, frameOf, idsIn, type Submitted } from './support/desk.ts';
import { MemoryCluster } from './support/memory-cluster.ts';
import { settle, simulatedClient } from './support/simulated-client.ts';

/** Each item is `ID`, or `ID<REQUIRED` if it requires another id. All payloads are `x`. */
function submitAtomic(desk: Desk, items: readonly string[], deadlineAtMs = 1_000): Submitted {
  const parts = items.map((item) => item.split('<'));
  const frame = frameOf(parts.map(([id]) => encoded(id!, 'x')));
  const requiredIds = parts.map(([, required]) => required ?? null);
  return desk.submitFrame({ ...frame, requiredIds }, deadlineAtMs);
}

function commitBlock(desk: Desk, number: number, payloads: Record<string, string>): void {
  const parts = Object.entries(payloads).map(([id, payload]) => encoded(id, payload));
  for (const id of Object.keys(payloads)) desk.foundCommitted(id, blockOf(parts, number));
}

/** Also checks that all items got the same rejection. */
function errorOf({ lines }: Submitted): unknown {
  expect(new Set(lines?.map((line) => JSON.stringify(line))).size).toBe(1);
  return Reflect.get(Object(lines![0]), 'error');
}

const queued = ({ submissions: { queue } }: Desk) => idsIn(queue.take(queue.count));
const pending = { code: 'OUTCOME_UNKNOWN', cause: 'ID_PENDING', retryable: true };

describe('the admission of an atomic batch', () => {
  test('a new batch commits consecutively, and a retry gets the original receipts', () => {
    const desk = new Desk();
    desk.submit([['before', 'x']]);
    const batch = submitAtomic(desk, ['a', 'b']);
    const block = desk.propose(5, 2);
    desk.commit(5, 2, block);
    const receipts = [1, 2].map((index) => ({ status: 200, block: 5, index }));
    expect(batch.lines).toMatchObject(receipts.map((each) => ({ ...each, duplicate: false })));
    for (const id of ['a', 'b']) desk.foundCommitted(id, block);
    desk.isFrozen = true;
    const retry = submitAtomic(desk, ['a', 'b<gone']);
    expect(retry.lines).toMatchObject(receipts.map((each) => ({ ...each, duplicate: true })));
    expect(desk.submissions.openRequests).toBe(0);
  });

  test.each([
    [['a', 'b', 'a'], { code: 'MALFORMED_BATCH', item: 2 }],
    [['a', 'config-1'], { code: 'RESERVED_ID', item: 1 }],
  ])('%j is malformed', (items, error) => {
    const desk = new Desk();
    expect(errorOf(submitAtomic(desk, items))).toMatchObject(error);
    expect(queued(desk)).toEqual([]);
  });

  test('a conflict lists each committed id, and needs no quorum check', () => {
    const desk = new Desk();
    desk.isConfirmed = false;
    commitBlock(desk, 3, { other: 'x', a: 'x', c: 'different' });
    desk.foundInTail('b', 9, 1);
    expect(errorOf(submitAtomic(desk, ['a', 'b', 'c', 'd']))).toMatchObject({
      code: 'BATCH_CONFLICT',
      retryable: false,
      conflicts: [
        { item: 0, id: 'a', block: 3, index: 1, sameBytes: true },
        { item: 2, id: 'c', block: 3, index: 2, sameBytes: false },
      ],
    });
    expect(queued(desk)).toEqual([]);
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
      const desk = new Desk();
      for (const [number, payloads] of blocks.entries()) commitBlock(desk, number + 1, payloads);
      expect(errorOf(submitAtomic(desk, ['a', 'b']))).toMatchObject({ code: 'BATCH_CONFLICT' });
    },
  );

  test('an unreadable id makes the outcome unknown, even if another id is committed', () => {
    const desk = new Desk();
    commitBlock(desk, 3, { a: 'x' });
    desk.found.set('b', { kind: 'unreadable' });
    const unknown = { code: 'OUTCOME_UNKNOWN', cause: 'DATA_DAMAGED' };
    expect(errorOf(submitAtomic(desk, ['a', 'b']))).toMatchObject(unknown);
    expect(errorOf(submitAtomic(desk, ['c<b']))).toMatchObject(unknown);
  });

  test('a batch is rejected instead of waiting if one of its ids is queued or not yet committed', () => {
    const desk = new Desk();
    desk.submit([['single', 'x']]);
    submitAtomic(desk, ['batched']);
    desk.foundInTail('inherited', 9, 1);
    for (const id of ['single', 'batched', 'inherited']) {
      expect(errorOf(submitAtomic(desk, ['a', id])), id).toMatchObject(pending);
      expect(errorOf(submitAtomic(desk, [`a<${id}`])), id).toMatchObject(pending);
    }
    expect(queued(desk)).toEqual(['single', 'batched']);
  });

  test('a required id must be committed or come earlier in the batch', () => {
    const desk = new Desk();
    commitBlock(desk, 3, { 'k@1': 'x' });
    const early = submitAtomic(desk, ['a', 'k@3<k@2', 'k@2<k@1']);
    expect(errorOf(early)).toMatchObject({ code: 'VERSION_CONFLICT', item: 1 });
    submitAtomic(desk, ['a', 'k@2<k@1', 'k@3<k@2']);
    expect(queued(desk)).toEqual(['a', 'k@2', 'k@3']);
  });

  const obstacles: [string, object, (desk: Desk) => unknown][] = [
    ['VERSION_CONFLICT', { item: 1 }, (desk) => desk.found.clear()],
    ['FROZEN', {}, (desk) => Object.assign(desk, { isFrozen: true })],
    ['DISK_FULL', {}, (desk) => Object.assign(desk, { isOutOfSpace: true })],
    ['TRANSACTION_TOO_LARGE', { item: 1 }, (desk) => Object.assign(desk, { bytesMax: 6 })],
    ['BATCH_EXCEEDS_BLOCK', {}, (desk) => Object.assign(desk, { maxTransactions: 1 })],
    ['BATCH_EXCEEDS_BLOCK', {}, (desk) => Object.assign(desk, { bytesMax: 12, preferredBytes: 1 })],
    ['OVERLOADED', {}, (desk) => desk.submit([['other', 'x']])],
  ];

  test.each(obstacles)('%s is final only after a quorum check', (code, fields, prepare) => {
    for (const isLeader of [true, false]) {
      const desk = new Desk({ transactionsMax: 2, bytesMax: 1024 });
      commitBlock(desk, 3, { 'k@1': 'x' });
      prepare(desk);
      desk.isConfirmed = false;
      const batch = submitAtomic(desk, ['a', 'k@2<k@1']);
      expect(batch.lines).toBeNull();
      expect(queued(desk).filter((id) => id !== 'other')).toEqual([]);
      desk.isConfirmed = true;
      if (isLeader) desk.quorumChecks.advance();
      else desk.quorumChecks.failAll();
      const error = isLeader ? { code, ...fields } : { code: 'OUTCOME_UNKNOWN', cause: code };
      expect(errorOf(batch)).toMatchObject(error);
    }
  });
});

describe('a queued atomic batch', () => {
  function cut(desk: Desk, nowMs: number): string[] {
    const runs = desk.submissions.dropInvalid(desk.submissions.queue.take(100), nowMs);
    desk.quorumChecks.advance();
    return idsIn(runs);
  }

  test.each(['a sweep', 'a cut'])(
    'expires as a whole at %s, even if a separate submission of one of its ids has a later deadline',
    (moment) => {
      const desk = new Desk();
      const batch = submitAtomic(desk, ['debit', 'credit'], 100);
      const single = desk.submit([['debit', 'x']], 5_000);
      expect(errorOf(single)).toMatchObject({ code: 'OUTCOME_UNKNOWN', retryable: true });
      expect(errorOf(single), 'older clients cannot read new causes').not.toHaveProperty('cause');
      if (moment === 'a sweep') desk.submissions.sweep(200);
      expect(cut(desk, 200)).toEqual([]);
      expect(errorOf(batch)).toMatchObject({ code: 'DEADLINE_PASSED' });
    },
  );

  test('is not kept alive by an earlier submission of one of its ids whose block was overwritten', () => {
    const desk = new Desk();
    const single = desk.submit([['debit', 'x']], 5_000);
    desk.propose(5, 2);
    desk.submissions.lostLeadership('NOT_LEADER');
    desk.found.clear();
    submitAtomic(desk, ['debit', 'credit'], 100);
    desk.commit(5, 3, null);
    expect(errorOf(single)).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
    desk.submissions.sweep(200);
    expect(queued(desk)).toEqual([]);
  });

  test.each([
    [{ bytesMax: 6 }, { code: 'TRANSACTION_TOO_LARGE', item: 1 }],
    [{ maxTransactions: 1 }, { code: 'BATCH_EXCEEDS_BLOCK' }],
    [{ bytesMax: 12, preferredBytes: 1 }, { code: 'BATCH_EXCEEDS_BLOCK' }],
  ])('is rejected whole if the limits are lowered to %j', (limits, error) => {
    const desk = new Desk();
    const batch = submitAtomic(desk, ['a', 'longer']);
    Object.assign(desk, limits);
    expect(cut(desk, 0)).toEqual([]);
    expect(errorOf(batch)).toMatchObject(error);
  });

  test('has an unknown outcome as soon as its leader is deposed', () => {
    const desk = new Desk();
    const proposed = submitAtomic(desk, ['a', 'b']);
    desk.propose(5, 2);
    const waiting = submitAtomic(desk, ['c', 'd']);
    desk.submissions.lostLeadership('NOT_LEADER');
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
    const { request } = submitAtomic(new Desk(), ['a', 'b']);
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
