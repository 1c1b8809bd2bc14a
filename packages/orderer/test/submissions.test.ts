import { describe, expect, test, vi } from 'vitest';
import { blockOf, Desk, encoded, frameOf, idsIn } from './support/desk.ts';

const receipt = (duplicate: boolean) => [{ status: 200, duplicate }];
const refused = (status: number, code: string) => [{ status, error: { code } }];

/** This request ordered nothing, but an earlier request with the same id might have. */
const cause = {
  status: 504,
  error: { code: 'OUTCOME_UNKNOWN', cause: expect.any(String) },
};
const passed = refused(504, 'DEADLINE_PASSED')[0]!;

describe('the life cycle of a submission', () => {
  test('a committed transaction gets its receipt once', () => {
    const desk = new Desk();
    const one = desk.submit([['a', 'x']]);
    const block = desk.propose(5, 2);
    desk.commit(5, 2, block);
    desk.commit(6, 2, blockOf([encoded('b', 'x')], 6));
    expect(one).toMatchObject({ replies: 1, lines: [{ status: 200, block: 5, index: 0 }] });
    expect(desk.submissions.openRequests).toBe(0);
  });

  test('a rejected transaction does not affect the rest of its batch', () => {
    const desk = new Desk();
    const frame = desk.submit([
      ['a', 'x'],
      ['config-1', 'x'],
      ['b', 'y'],
    ]);
    desk.commit(5, 2, desk.propose(5, 2));
    expect(frame.lines).toMatchObject([
      { status: 200, index: 0 },
      { status: 400, error: { code: 'RESERVED_ID' } },
      { status: 200, index: 1 },
    ]);
  });

  test('an id that is repeated in one batch is a duplicate or a conflict', () => {
    const desk = new Desk();
    const frame = desk.submit([
      ['a', 'x'],
      ['a', 'x'],
      ['a', 'other'],
    ]);
    desk.commit(5, 2, desk.propose(5, 2));
    expect(frame.lines).toMatchObject([
      { status: 200, index: 0, duplicate: false },
      { status: 200, index: 0, duplicate: true },
      { status: 409, error: { code: 'ID_CONFLICT' } },
    ]);
  });

  test('a full queue rejects new transactions', () => {
    const desk = new Desk({ transactionsMax: 1, bytesMax: 1024 });
    desk.submit([['a', 'x']]);
    expect(desk.submit([['b', 'x']]).lines).toMatchObject(refused(503, 'OVERLOADED'));
    expect(desk.submit([['a', 'x']]).lines, 'a duplicate needs no room').toBeNull();
  });

  test('a full queue admits only a prefix of a request, even if a later transaction fits', () => {
    const desk = new Desk({ transactionsMax: 100, bytesMax: 1024 });
    const large = 'x'.repeat(600);
    desk.submit([
      ['a', large],
      ['b', large],
      ['c', 'x'],
    ]);
    desk.submit([['of-another-request', 'x']]);
    expect(idsIn(desk.submissions.queue.take(100))).toEqual(['a', 'of-another-request']);
  });

  test('a transaction is not queued if an earlier one in its request was rejected for having too many waiters', () => {
    const desk = new Desk({ transactionsMax: 2, bytesMax: 1024 });
    for (let attempt = 0; attempt < 9; attempt++) desk.submit([['a', 'x']], 100);
    desk.submit([
      ['a', 'x'],
      ['b', 'x'],
    ]);
    // No request waits for "a" after its deadline, so it leaves the queue.
    desk.submissions.sweep(100);
    expect(idsIn(desk.submissions.queue.take(2))).toEqual([]);
  });

  test('a transaction does not overtake an earlier one whose id record is damaged', () => {
    const desk = new Desk();
    desk.found.set('b', { kind: 'unreadable' });
    desk.submit(['a', 'b', 'c'].map((id) => [id, 'x']));
    expect(idsIn(desk.submissions.queue.take(3))).toEqual(['a']);
  });

  test('lowering a limit does not revoke an earlier receipt', () => {
    const desk = new Desk();
    desk.submit([['a', 'x'.repeat(100)]]);
    const block = desk.propose(5, 2);
    desk.bytesMax = 50;
    const again = desk.submit([['a', 'x'.repeat(100)]]);
    const fresh = desk.submit([['b', 'x'.repeat(100)]]);
    desk.commit(5, 2, block);
    expect(again.lines).toMatchObject(receipt(true));
    expect(fresh.lines).toMatchObject([{ id: 'b', ...refused(413, 'TRANSACTION_TOO_LARGE')[0] }]);
  });

  test('losing leadership fails queued transactions, while proposed transactions keep waiting for an outcome', () => {
    const desk = new Desk();
    const proposed = desk.submit([['a', 'x']]);
    desk.propose(5, 2);
    const queued = desk.submit([['b', 'x']]);
    desk.submissions.lostLeadership('NOT_LEADER');
    expect(queued.lines).toMatchObject([cause]);
    expect(proposed.lines).toBeNull();
    desk.submissions.sweep(2_000);
    expect(proposed.lines).toMatchObject(refused(504, 'OUTCOME_UNKNOWN'));
  });

  test('shutdown answers every pending request', () => {
    const desk = new Desk();
    const all = [desk.submit([['a', 'x']])];
    desk.propose(5, 2);
    all.push(desk.submit([['a', 'x']]), desk.submit([['b', 'x']]));
    desk.submissions.endAll('STOPPING');
    expect(all.map(({ replies }) => replies)).toEqual([1, 1, 1]);
  });
});

describe('a transaction proposed by a deposed leader', () => {
  function heldAt(desk: Desk) {
    const held = desk.submit([['a', 'x']]);
    const block = desk.propose(5, 2);
    desk.submissions.lostLeadership('NOT_LEADER');
    desk.found.clear();
    return { held, block };
  }

  test('gets its receipt when the same entry commits', () => {
    const desk = new Desk();
    const { held, block } = heldAt(desk);
    desk.commit(5, 2, block);
    expect(held.lines).toMatchObject(receipt(false));
  });

  test("gets its receipt when another leader's block contains its id", () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    desk.commit(4, 3, blockOf([encoded('a', 'x')], 4));
    expect(held.lines).toMatchObject([{ status: 200, block: 4 }]);
  });

  test("gets 409 when another leader's block has a different payload under its id", () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    desk.commit(4, 3, blockOf([encoded('a', 'other')], 4));
    expect(held.lines).toMatchObject(refused(409, 'ID_CONFLICT'));
  });

  test('is not ordered when another entry commits at its index', () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    desk.commit(5, 3, null);
    expect(held.lines).toMatchObject([cause]);
  });

  test('is not rejected while its id appears at a later index in the log', () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    desk.foundInTail('a', 6, 3);
    desk.commit(5, 3, null);
    expect(held.lines).toBeNull();
    desk.commit(6, 3, blockOf([encoded('a', 'x')], 6));
    expect(held).toMatchObject({ replies: 1, lines: [{ status: 200, block: 6 }] });
  });

  test('is not rejected if the same orderer has become leader again and has its id queued', () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    const again = desk.submit([['a', 'x']]);
    desk.commit(5, 3, null);
    expect([held.lines, again.lines]).toEqual([null, null]);
    desk.commit(7, 4, desk.propose(7, 4));
    expect(held).toMatchObject({ replies: 1, lines: [{ status: 200, block: 7 }] });
    expect(again).toMatchObject({ replies: 1, lines: [{ status: 200, block: 7 }] });
  });

  test('is not ordered when the later entry with its id is overwritten too', () => {
    const desk = new Desk();
    const { held } = heldAt(desk);
    desk.foundInTail('a', 6, 3);
    desk.commit(5, 3, null);
    desk.found.clear();
    desk.commit(6, 4, null);
    expect(held).toMatchObject({ replies: 1, lines: [cause] });
  });
});

describe('deadlines', () => {
  test('a deadline that expires between periodic checks is enforced when the block is cut', () => {
    const desk = new Desk();
    const late = desk.submit([['a', 'x']], 100);
    const early = desk.submit([['b', 'x']], 1_000);
    const { submissions } = desk;
    const due = submissions.dropInvalid(submissions.queue.take(2), 100);
    expect(idsIn(due)).toEqual(['b']);
    desk.quorumChecks.advance();
    expect(late.lines).toMatchObject([
      { status: 504, error: { code: 'DEADLINE_PASSED', proposed: false } },
    ]);
    expect(early.lines).toBeNull();
  });

  test('a retry keeps its order if only a part of the expired request was taken for a block', () => {
    const desk = new Desk();
    const { submissions } = desk;
    const frame = ['a', 'b', 'c'].map((id): [string, string] => [id, 'x']);
    desk.submit(frame, 100);
    expect(submissions.dropInvalid(submissions.queue.take(1), 100)).toEqual([]);
    desk.submit(frame, 1_000, 100);
    expect(idsIn(submissions.queue.take(3))).toEqual(['a', 'b', 'c']);
  });

  test('a transaction without waiters leaves the queue', () => {
    const desk = new Desk();
    const late = desk.submit([['a', 'x']], 100);
    desk.submissions.sweep(100);
    desk.quorumChecks.advance();
    expect(late.lines).toMatchObject(refused(504, 'DEADLINE_PASSED'));
    expect(desk.submissions.queue.count).toBe(0);
    expect(desk.submissions.queue.bytes).toBe(0);
  });

  test('"never ordered" is not reported while another request for the same id is pending', () => {
    const desk = new Desk();
    const late = desk.submit([['a', 'x']], 100);
    const other = desk.submit([['a', 'other bytes']], 1_000);
    desk.submissions.sweep(100);
    expect(late.lines).toMatchObject(refused(504, 'OUTCOME_UNKNOWN'));
    desk.commit(5, 2, desk.propose(5, 2));
    expect(other.lines).toMatchObject(refused(409, 'ID_CONFLICT'));
    expect(late.replies).toBe(1);
  });

  test('the expiry of many requests that wait for the same id needs only one queue lookup', () => {
    const desk = new Desk();
    desk.submit([['a', 'x']], 100);
    const frame = Array.from({ length: 50 }, (): [string, string] => ['a', 'x']);
    const others = Array.from({ length: 4 }, () => desk.submit(frame, 100));
    const find = vi.spyOn(desk.submissions.queue, 'find');
    desk.submissions.sweep(100);
    expect(find).toHaveBeenCalledTimes(1);
    desk.quorumChecks.advance();
    for (const { lines } of others) expect(lines).toMatchObject(frame.map(() => passed));
  });
});

describe('a rejection that names a transaction id', () => {
  /**
   * The rejections that only a leader can issue. Each comes from a leader that has not yet passed a
   * quorum check.
   */
  const refusals: readonly [string, (desk: Desk) => { lines: unknown[] | null }][] = [
    ['DEADLINE_PASSED', (desk) => lateIn(desk)],
    [
      'TRANSACTION_TOO_LARGE',
      (desk) => {
        desk.bytesMax = 10;
        return desk.submit([['a', 'x'.repeat(100)]]);
      },
    ],
    [
      'FROZEN',
      (desk) => {
        desk.isFrozen = true;
        return desk.submit([['a', 'x']]);
      },
    ],
    [
      'DISK_FULL',
      (desk) => {
        desk.isOutOfSpace = true;
        return desk.submit([['a', 'x']]);
      },
    ],
    [
      'OVERLOADED',
      (desk) => {
        desk.submit([['b', 'x'.repeat(900)]]);
        return desk.submit([['a', 'x'.repeat(900)]]);
      },
    ],
  ];

  function lateIn(desk: Desk) {
    const late = desk.submit([['a', 'x']], 100);
    desk.submissions.sweep(100);
    return late;
  }

  const unconfirmed = () => {
    const desk = new Desk({ transactionsMax: 100, bytesMax: 1024 });
    desk.isConfirmed = false;
    return desk;
  };

  test.each(refusals)('%s is held until a quorum check confirms the leader', (code, refuse) => {
    const desk = unconfirmed();
    const submitted = refuse(desk);
    desk.quorumChecks.advance();
    expect(submitted.lines).toBeNull();
    desk.isConfirmed = true;
    desk.quorumChecks.advance();
    expect(submitted.lines).toMatchObject([{ id: 'a', error: { code } }]);
  });

  test.each(refusals)('%s is not reported by a leader that fails the quorum check', (_, refuse) => {
    const desk = unconfirmed();
    const submitted = refuse(desk);
    desk.quorumChecks.advance();
    desk.submissions.lostLeadership('NOT_LEADER');
    expect(submitted).toMatchObject({ replies: 1, lines: [{ id: 'a', ...cause }] });
    expect(desk.quorumChecks.isPending).toBe(false);
  });

  test('is reported without a quorum check if this orderer generated the id', () => {
    const desk = unconfirmed();
    desk.isFrozen = true;
    const frame = { ...frameOf([encoded('a', 'x')]), id: 'made' } as const;
    expect(desk.submitFrame(frame).lines).toMatchObject(refused(503, 'FROZEN'));
  });

  test('is not reported by an orderer that does not lead', () => {
    const desk = new Desk();
    const [request, batch] = [{ id: 'chosen' } as const, {}].map((id) => {
      const frame = { ...frameOf([encoded('a', 'x')]), ...id };
      return desk.refuseRequest(frame, 'NOT_LEADER');
    });
    expect(request!.lines).toMatchObject([{ id: 'a', ...cause }]);
    expect(batch!.lines).toMatchObject(refused(503, 'NOT_LEADER'));
    expect(batch!.lines).not.toMatchObject([{ id: 'a' }]);
  });

  test('waits for the quorum check only if the number of waiting rejections is below a limit', () => {
    const desk = new Desk({ transactionsMax: 2, bytesMax: 1024 });
    desk.isConfirmed = false;
    desk.isFrozen = true;
    const waiting = Array.from({ length: 10 }, (_, at) => desk.submit([[`a-${at}`, 'x']]));
    const late = desk.submit([['b', 'x']]);
    expect(waiting.map(({ lines }) => lines)).toEqual(waiting.map(() => null));
    expect(late.lines).toMatchObject([{ id: 'b', ...cause }]);
  });
});

describe('memory limits', () => {
  test('only a limited number of requests can wait for the same transaction, and later requests must retry', () => {
    const desk = new Desk({ transactionsMax: 1, bytesMax: 1024 });
    const first = desk.submit([['a', 'x']]);
    const waiting = Array.from({ length: 4 }, () => desk.submit([['a', 'x']]));
    const late = desk.submit([['a', 'x']]);
    expect(late.lines).toMatchObject([{ id: 'a', ...refused(504, 'OUTCOME_UNKNOWN')[0] }]);
    const block = desk.propose(5, 2);
    expect(desk.submit([['a', 'x']]).lines).toMatchObject(refused(504, 'OUTCOME_UNKNOWN'));
    desk.commit(5, 2, block);
    for (const each of [first, ...waiting]) expect(each).toMatchObject({ replies: 1 });
    desk.foundCommitted('a', block);
    expect(desk.submit([['a', 'x']]).lines, 'who need not wait').toMatchObject(receipt(true));
    desk.submissions.sweep(20);
    desk.submit([['b', 'x']]);
    expect(desk.submit([['b', 'x']]).lines, 'once there is room').toBeNull();
  });

  test('a few transactions from a large batch do not keep the whole batch alive', () => {
    const desk = new Desk({ transactionsMax: 2, bytesMax: 1024 * 1024 });
    desk.submit([
      ['a', 'x'],
      ['b', 'y'],
      ['c', 'z'.repeat(100_000)],
    ]);
    const runs = desk.submissions.queue.take(2);
    expect(idsIn(runs)).toEqual(['a', 'b']);
    for (const { request } of runs) expect(request.bytes.buffer.byteLength).toBeLessThan(100);
    const { body } = desk.block(runs, 1);
    expect(Buffer.from(body.bytes).includes(Buffer.from(encoded('b', 'y')))).toBe(true);
  });

  test('a batch that is accepted completely is not copied', () => {
    const desk = new Desk();
    const frame = frameOf([encoded('a', 'x'.repeat(1_000))]);
    desk.submitFrame(frame);
    expect(desk.submissions.queue.take(1)[0]!.request.bytes).toBe(frame.bytes);
  });
});
