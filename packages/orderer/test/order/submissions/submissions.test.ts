import { describe, expect, test, vi } from 'vitest';
import {
  blockOf,
  encoded,
  frameOf,
  idsIn,
  SubmissionFixture,
} from '../../support/submission-fixture.ts';

const receipt = (duplicate: boolean) => [{ status: 200, duplicate }];
const rejected = (status: number, code: string) => [{ status, error: { code } }];

/** This request ordered nothing, but an earlier request with the same id might have. */
const cause = {
  status: 504,
  error: { code: 'OUTCOME_UNKNOWN', cause: expect.any(String) },
};
const passed = rejected(504, 'DEADLINE_PASSED')[0]!;

describe('the life cycle of a submission', () => {
  test('a committed transaction gets its receipt once', () => {
    const fixture = new SubmissionFixture();
    const one = fixture.submit([['a', 'x']]);
    const block = fixture.propose(5, 2);
    fixture.commit(5, 2, block);
    fixture.commit(6, 2, blockOf([encoded('b', 'x')], 6));
    expect(one).toMatchObject({ replies: 1, lines: [{ status: 200, block: 5, index: 0 }] });
    expect(fixture.submissions.openRequests).toBe(0);
  });

  test('a rejected transaction does not affect the rest of its batch', () => {
    const fixture = new SubmissionFixture();
    const frame = fixture.submit([
      ['a', 'x'],
      ['config-1', 'x'],
      ['b', 'y'],
    ]);
    fixture.commit(5, 2, fixture.propose(5, 2));
    expect(frame.lines).toMatchObject([
      { status: 200, index: 0 },
      { status: 400, error: { code: 'RESERVED_ID' } },
      { status: 200, index: 1 },
    ]);
  });

  test('an id that is repeated in one batch is a duplicate or a conflict', () => {
    const fixture = new SubmissionFixture();
    const frame = fixture.submit([
      ['a', 'x'],
      ['a', 'x'],
      ['a', 'other'],
    ]);
    fixture.commit(5, 2, fixture.propose(5, 2));
    expect(frame.lines).toMatchObject([
      { status: 200, index: 0, duplicate: false },
      { status: 200, index: 0, duplicate: true },
      { status: 409, error: { code: 'ID_CONFLICT' } },
    ]);
  });

  test('a full queue rejects new transactions', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 1, bytesMax: 1024 });
    fixture.submit([['a', 'x']]);
    expect(fixture.submit([['b', 'x']]).lines).toMatchObject(rejected(503, 'OVERLOADED'));
    expect(fixture.submit([['a', 'x']]).lines, 'a duplicate needs no room').toBeNull();
  });

  test('a full queue admits only a prefix of a request, even if a later transaction fits', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 100, bytesMax: 1024 });
    const large = 'x'.repeat(600);
    fixture.submit([
      ['a', large],
      ['b', large],
      ['c', 'x'],
    ]);
    fixture.submit([['of-another-request', 'x']]);
    expect(idsIn(fixture.submissions.queue.take(100))).toEqual(['a', 'of-another-request']);
  });

  test('a transaction is not queued if an earlier one in its request was rejected for having too many waiters', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 2, bytesMax: 1024 });
    for (let attempt = 0; attempt < 9; attempt++) fixture.submit([['a', 'x']], 100);
    fixture.submit([
      ['a', 'x'],
      ['b', 'x'],
    ]);
    // No request waits for "a" after its deadline, so it leaves the queue.
    fixture.submissions.sweep(100);
    expect(idsIn(fixture.submissions.queue.take(2))).toEqual([]);
  });

  test('a transaction does not overtake an earlier one whose id record is damaged', () => {
    const fixture = new SubmissionFixture();
    fixture.found.set('b', { kind: 'unreadable' });
    fixture.submit(['a', 'b', 'c'].map((id) => [id, 'x']));
    expect(idsIn(fixture.submissions.queue.take(3))).toEqual(['a']);
  });

  test('lowering a limit does not revoke an earlier receipt', () => {
    const fixture = new SubmissionFixture();
    fixture.submit([['a', 'x'.repeat(100)]]);
    const block = fixture.propose(5, 2);
    fixture.bytesMax = 50;
    const again = fixture.submit([['a', 'x'.repeat(100)]]);
    const fresh = fixture.submit([['b', 'x'.repeat(100)]]);
    fixture.commit(5, 2, block);
    expect(again.lines).toMatchObject(receipt(true));
    expect(fresh.lines).toMatchObject([{ id: 'b', ...rejected(413, 'TRANSACTION_TOO_LARGE')[0] }]);
  });

  test('losing leadership fails queued transactions, while proposed transactions keep waiting for an outcome', () => {
    const fixture = new SubmissionFixture();
    const proposed = fixture.submit([['a', 'x']]);
    fixture.propose(5, 2);
    const queued = fixture.submit([['b', 'x']]);
    fixture.submissions.lostLeadership('NOT_LEADER');
    expect(queued.lines).toMatchObject([cause]);
    expect(proposed.lines).toBeNull();
    fixture.submissions.sweep(2_000);
    expect(proposed.lines).toMatchObject(rejected(504, 'OUTCOME_UNKNOWN'));
  });

  test('shutdown replies to every pending request', () => {
    const fixture = new SubmissionFixture();
    const all = [fixture.submit([['a', 'x']])];
    fixture.propose(5, 2);
    all.push(fixture.submit([['a', 'x']]), fixture.submit([['b', 'x']]));
    fixture.submissions.endAll('STOPPING');
    expect(all.map(({ replies }) => replies)).toEqual([1, 1, 1]);
  });
});

describe('a transaction proposed by a deposed leader', () => {
  function heldAt(fixture: SubmissionFixture) {
    const held = fixture.submit([['a', 'x']]);
    const block = fixture.propose(5, 2);
    fixture.submissions.lostLeadership('NOT_LEADER');
    fixture.found.clear();
    return { held, block };
  }

  test('gets its receipt when the same entry commits', () => {
    const fixture = new SubmissionFixture();
    const { held, block } = heldAt(fixture);
    fixture.commit(5, 2, block);
    expect(held.lines).toMatchObject(receipt(false));
  });

  test("gets its receipt when another leader's block contains its id", () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    fixture.commit(4, 3, blockOf([encoded('a', 'x')], 4));
    expect(held.lines).toMatchObject([{ status: 200, block: 4 }]);
  });

  test("gets 409 when another leader's block has a different payload under its id", () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    fixture.commit(4, 3, blockOf([encoded('a', 'other')], 4));
    expect(held.lines).toMatchObject(rejected(409, 'ID_CONFLICT'));
  });

  test('is not ordered when another entry commits at its index', () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    fixture.commit(5, 3, null);
    expect(held.lines).toMatchObject([cause]);
  });

  test('is not rejected while its id appears at a later index in the log', () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    fixture.foundInTail('a', 6, 3);
    fixture.commit(5, 3, null);
    expect(held.lines).toBeNull();
    fixture.commit(6, 3, blockOf([encoded('a', 'x')], 6));
    expect(held).toMatchObject({ replies: 1, lines: [{ status: 200, block: 6 }] });
  });

  test('is not rejected if the same orderer has become leader again and has its id queued', () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    const again = fixture.submit([['a', 'x']]);
    fixture.commit(5, 3, null);
    expect([held.lines, again.lines]).toEqual([null, null]);
    fixture.commit(7, 4, fixture.propose(7, 4));
    expect(held).toMatchObject({ replies: 1, lines: [{ status: 200, block: 7 }] });
    expect(again).toMatchObject({ replies: 1, lines: [{ status: 200, block: 7 }] });
  });

  test('is not ordered when the later entry with its id is overwritten too', () => {
    const fixture = new SubmissionFixture();
    const { held } = heldAt(fixture);
    fixture.foundInTail('a', 6, 3);
    fixture.commit(5, 3, null);
    fixture.found.clear();
    fixture.commit(6, 4, null);
    expect(held).toMatchObject({ replies: 1, lines: [cause] });
  });
});

describe('deadlines', () => {
  test('a deadline that expires between periodic checks is enforced when the block is cut', () => {
    const fixture = new SubmissionFixture();
    const late = fixture.submit([['a', 'x']], 100);
    const early = fixture.submit([['b', 'x']], 1_000);
    const { submissions } = fixture;
    const due = submissions.dropInvalid(submissions.queue.take(2), 100);
    expect(idsIn(due)).toEqual(['b']);
    fixture.quorumChecks.advance();
    expect(late.lines).toMatchObject([
      { status: 504, error: { code: 'DEADLINE_PASSED', proposed: false } },
    ]);
    expect(early.lines).toBeNull();
  });

  test('a retry keeps its order if only a part of the expired request was taken for a block', () => {
    const fixture = new SubmissionFixture();
    const { submissions } = fixture;
    const frame = ['a', 'b', 'c'].map((id): [string, string] => [id, 'x']);
    fixture.submit(frame, 100);
    expect(submissions.dropInvalid(submissions.queue.take(1), 100)).toEqual([]);
    fixture.submit(frame, 1_000, 100);
    expect(idsIn(submissions.queue.take(3))).toEqual(['a', 'b', 'c']);
  });

  test('a transaction without waiters leaves the queue', () => {
    const fixture = new SubmissionFixture();
    const late = fixture.submit([['a', 'x']], 100);
    fixture.submissions.sweep(100);
    fixture.quorumChecks.advance();
    expect(late.lines).toMatchObject(rejected(504, 'DEADLINE_PASSED'));
    expect(fixture.submissions.queue.count).toBe(0);
    expect(fixture.submissions.queue.bytes).toBe(0);
  });

  test('"never ordered" is not reported while another request for the same id is pending', () => {
    const fixture = new SubmissionFixture();
    const late = fixture.submit([['a', 'x']], 100);
    const other = fixture.submit([['a', 'other bytes']], 1_000);
    fixture.submissions.sweep(100);
    expect(late.lines).toMatchObject(rejected(504, 'OUTCOME_UNKNOWN'));
    fixture.commit(5, 2, fixture.propose(5, 2));
    expect(other.lines).toMatchObject(rejected(409, 'ID_CONFLICT'));
    expect(late.replies).toBe(1);
  });

  test('the expiry of many requests that wait for the same id needs only one queue lookup', () => {
    const fixture = new SubmissionFixture();
    fixture.submit([['a', 'x']], 100);
    const frame = Array.from({ length: 50 }, (): [string, string] => ['a', 'x']);
    const others = Array.from({ length: 4 }, () => fixture.submit(frame, 100));
    const find = vi.spyOn(fixture.submissions.queue, 'find');
    fixture.submissions.sweep(100);
    expect(find).toHaveBeenCalledTimes(1);
    fixture.quorumChecks.advance();
    for (const { lines } of others) expect(lines).toMatchObject(frame.map(() => passed));
  });
});

describe('a rejection that names a transaction id', () => {
  /**
   * The rejections that only a leader can issue. Each comes from a leader that has not yet passed a
   * quorum check.
   */
  const rejections: readonly [
    string,
    (fixture: SubmissionFixture) => { lines: unknown[] | null },
  ][] = [
    ['DEADLINE_PASSED', (fixture) => lateIn(fixture)],
    [
      'TRANSACTION_TOO_LARGE',
      (fixture) => {
        fixture.bytesMax = 10;
        return fixture.submit([['a', 'x'.repeat(100)]]);
      },
    ],
    [
      'FROZEN',
      (fixture) => {
        fixture.isFrozen = true;
        return fixture.submit([['a', 'x']]);
      },
    ],
    [
      'DISK_FULL',
      (fixture) => {
        fixture.isOutOfSpace = true;
        return fixture.submit([['a', 'x']]);
      },
    ],
    [
      'OVERLOADED',
      (fixture) => {
        fixture.submit([['b', 'x'.repeat(900)]]);
        return fixture.submit([['a', 'x'.repeat(900)]]);
      },
    ],
  ];

  function lateIn(fixture: SubmissionFixture) {
    const late = fixture.submit([['a', 'x']], 100);
    fixture.submissions.sweep(100);
    return late;
  }

  const unconfirmed = () => {
    const fixture = new SubmissionFixture({ transactionsMax: 100, bytesMax: 1024 });
    fixture.isConfirmed = false;
    return fixture;
  };

  test.each(rejections)('%s is held until a quorum check confirms the leader', (code, reject) => {
    const fixture = unconfirmed();
    const submitted = reject(fixture);
    fixture.quorumChecks.advance();
    expect(submitted.lines).toBeNull();
    fixture.isConfirmed = true;
    fixture.quorumChecks.advance();
    expect(submitted.lines).toMatchObject([{ id: 'a', error: { code } }]);
  });

  test.each(rejections)(
    '%s is not reported by a leader that fails the quorum check',
    (_, reject) => {
      const fixture = unconfirmed();
      const submitted = reject(fixture);
      fixture.quorumChecks.advance();
      fixture.submissions.lostLeadership('NOT_LEADER');
      expect(submitted).toMatchObject({ replies: 1, lines: [{ id: 'a', ...cause }] });
      expect(fixture.quorumChecks.isPending).toBe(false);
    },
  );

  test('is reported without a quorum check if this orderer generated the id', () => {
    const fixture = unconfirmed();
    fixture.isFrozen = true;
    const frame = { ...frameOf([encoded('a', 'x')]), id: 'made' } as const;
    expect(fixture.submitFrame(frame).lines).toMatchObject(rejected(503, 'FROZEN'));
  });

  test('is not reported by an orderer that does not lead', () => {
    const fixture = new SubmissionFixture();
    const [request, batch] = [{ id: 'chosen' } as const, {}].map((id) => {
      const frame = { ...frameOf([encoded('a', 'x')]), ...id };
      return fixture.rejectRequest(frame, 'NOT_LEADER');
    });
    expect(request!.lines).toMatchObject([{ id: 'a', ...cause }]);
    expect(batch!.lines).toMatchObject(rejected(503, 'NOT_LEADER'));
    expect(batch!.lines).not.toMatchObject([{ id: 'a' }]);
  });

  test('waits for the quorum check only if the number of waiting rejections is below a limit', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 2, bytesMax: 1024 });
    fixture.isConfirmed = false;
    fixture.isFrozen = true;
    const waiting = Array.from({ length: 10 }, (_, at) => fixture.submit([[`a-${at}`, 'x']]));
    const late = fixture.submit([['b', 'x']]);
    expect(waiting.map(({ lines }) => lines)).toEqual(waiting.map(() => null));
    expect(late.lines).toMatchObject([{ id: 'b', ...cause }]);
  });
});

describe('memory limits', () => {
  test('only a limited number of requests can wait for the same transaction, and later requests must retry', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 1, bytesMax: 1024 });
    const first = fixture.submit([['a', 'x']]);
    const waiting = Array.from({ length: 4 }, () => fixture.submit([['a', 'x']]));
    const late = fixture.submit([['a', 'x']]);
    expect(late.lines).toMatchObject([{ id: 'a', ...rejected(504, 'OUTCOME_UNKNOWN')[0] }]);
    const block = fixture.propose(5, 2);
    expect(fixture.submit([['a', 'x']]).lines).toMatchObject(rejected(504, 'OUTCOME_UNKNOWN'));
    fixture.commit(5, 2, block);
    for (const each of [first, ...waiting]) expect(each).toMatchObject({ replies: 1 });
    fixture.foundCommitted('a', block);
    expect(fixture.submit([['a', 'x']]).lines, 'who need not wait').toMatchObject(receipt(true));
    fixture.submissions.sweep(20);
    fixture.submit([['b', 'x']]);
    expect(fixture.submit([['b', 'x']]).lines, 'once there is room').toBeNull();
  });

  test('a few transactions from a large batch do not keep the whole batch alive', () => {
    const fixture = new SubmissionFixture({ transactionsMax: 2, bytesMax: 1024 * 1024 });
    fixture.submit([
      ['a', 'x'],
      ['b', 'y'],
      ['c', 'z'.repeat(100_000)],
    ]);
    const runs = fixture.submissions.queue.take(2);
    expect(idsIn(runs)).toEqual(['a', 'b']);
    for (const { request } of runs) expect(request.bytes.buffer.byteLength).toBeLessThan(100);
    const { body } = fixture.block(runs, 1);
    expect(Buffer.from(body.bytes).includes(Buffer.from(encoded('b', 'y')))).toBe(true);
  });

  test('a batch that is accepted completely is not copied', () => {
    const fixture = new SubmissionFixture();
    const frame = frameOf([encoded('a', 'x'.repeat(1_000))]);
    fixture.submitFrame(frame);
    expect(fixture.submissions.queue.take(1)[0]!.request.bytes).toBe(frame.bytes);
  });
});
