import { expect, test } from 'vitest';
import {
  type Committed,
  checkTransfers,
  type Item,
  type Observation,
  type Reply,
} from './transfer-checker.ts';

const event = (id: string, amount: number, balance: number, payment?: string): Item => ({
  id,
  payload: JSON.stringify({ payment, amount, balance }),
});
const record = (id: string, status = 'paid'): Item => ({ id, payload: JSON.stringify({ status }) });
const placeAt = (block: number, index: number) => ({ block, index, blockHash: `hash-${block}` });

const openings = [event('a@1', 100, 100), event('b@1', 100, 100)];
const [payment, debit, credit] = [
  record('payment-1'),
  event('a@2', -30, 70, 'payment-1'),
  event('b@2', 30, 130, 'payment-1'),
];
const transfer = [payment, debit, credit];

const submitted = (items: Item[], reply: Reply = { kind: 'unknown' }): Observation => ({
  kind: 'submission',
  items,
  reply,
  endedMs: 1_000,
});
const receipts = (block: number): Reply => ({
  kind: 'committed',
  places: [0, 1, 2].map((index) => placeAt(block, index)),
});
const conflict = (index: number, sameBytes: boolean): Reply => ({
  kind: 'rejected',
  code: 'BATCH_CONFLICT',
  conflicts: [{ id: 'payment-1', ...placeAt(2, index), sameBytes }],
});
const read = (item: Item, startedMs: number): Observation => ({ kind: 'read', ...item, startedMs });

/** Block 1 holds the opening balances, and `blocks` follow it. */
function violationsOf(blocks: Item[][], ...observations: Observation[]): string[] {
  const chain = [openings, ...blocks].flatMap((items, at) =>
    items.map((item, index): Committed => ({ ...item, ...placeAt(at + 1, index) })),
  );
  return checkTransfers(chain, [submitted(openings), ...observations]);
}

/** Commits each batch in its own block, so that only the batches' content can be wrong. */
const violationsIn = (...batches: Item[][]) =>
  violationsOf(batches, ...batches.map((items) => submitted(items)));

const repeated = [payment, event('a@3', -30, 40, 'payment-1'), event('b@3', 30, 160, 'payment-1')];

test('accepts a transfer that was retried, repeated and read', () => {
  const observations = [
    submitted(transfer, { kind: 'rejected', code: 'NO_LEADER', conflicts: [] }),
    submitted(transfer, receipts(2)),
    submitted(repeated, conflict(0, true)),
    read(openings[0]!, 1_000),
    read(debit, 2_000),
    { kind: 'outcome', id: 'payment-1', status: 'paid' } as const,
  ];
  expect(violationsOf([transfer], ...observations)).toEqual([]);
});

test('detects a changed sum', () => {
  const inflated = [payment, debit, event('b@2', 31, 131, 'payment-1')];
  expect(violationsIn(inflated)).toEqual(['block 2 changes the sum by 1']);
});

test('detects an overdraft', () => {
  const batch = [payment, event('a@2', -101, -1, 'payment-1'), event('b@2', 101, 201, 'payment-1')];
  expect(violationsIn(batch)).toEqual(['a@2 overdraws the account']);
});

test('detects a skipped version and a lost update', () => {
  expect(violationsIn([payment, { ...debit, id: 'a@3' }, credit])).toEqual([
    'a@3 is out of sequence',
  ]);
  expect(violationsIn([payment, event('a@2', -20, 70, 'payment-1'), credit])).toEqual([
    'a@2 does not continue the previous balance',
  ]);
});

test('detects a payment that is applied twice', () => {
  expect(violationsIn(transfer, repeated.slice(1))).toEqual([
    'a@3 applies payment-1 twice',
    'b@3 applies payment-1 twice',
  ]);
});

test.each([
  ['lacks an item', [[payment]]],
  ['is split over blocks', [[payment], [debit, credit]]],
  ['is reordered', [[payment, credit, debit]]],
  ['is interrupted', [[payment, record('payment-2', 'declined'), debit, credit]]],
])('detects a batch that %s', (_, blocks) => {
  expect(violationsOf(blocks, submitted(transfer))).toContain(
    'payment-1 is not part of a complete batch in one block',
  );
});

test('detects a receipt for a lost, moved or different batch', () => {
  const expected = ['a receipt for payment-1 is false'];
  const other = [record('payment-1', 'declined'), debit, credit];
  expect(violationsOf([], submitted(transfer, receipts(2)))).toEqual(expected);
  expect(violationsOf([transfer], submitted(transfer, receipts(3)))).toEqual(expected);
  expect(violationsOf([transfer], submitted(transfer), submitted(other, receipts(2)))).toEqual(
    expected,
  );
});

test('detects a rejected batch in the chain', () => {
  const transient: Reply = { kind: 'rejected', code: 'NO_LEADER', conflicts: [] };
  expect(violationsOf([transfer], submitted(transfer, transient))).toEqual([
    'payment-1 is committed despite NO_LEADER',
  ]);
  expect(
    violationsOf([transfer], submitted(transfer), submitted(transfer, conflict(0, true))),
  ).toEqual(['payment-1 is committed despite BATCH_CONFLICT']);
});

test('detects a conflict with a wrong position or comparison', () => {
  for (const reply of [conflict(1, true), conflict(0, false)]) {
    expect(violationsOf([transfer], submitted(transfer), submitted(repeated, reply))).toEqual([
      'a conflict with payment-1 is false',
    ]);
  }
});

test('detects a false read, a stale read and a false outcome', () => {
  const observations = [
    submitted(transfer, receipts(2)),
    read(event('a@2', -30, 71), 2_000),
    read(openings[0]!, 1_001),
    { kind: 'outcome', id: 'payment-1', status: 'declined' } as const,
  ];
  expect(violationsOf([transfer], ...observations)).toEqual([
    'a read of a@2 is false',
    'a read of a@1 is stale',
    'payment-1 was falsely reported as declined',
  ]);
});
