import { expect, test } from 'vitest';
import type { Chain } from './chain.ts';
import { checkChain } from './checks.ts';
import { type StreamLog, transactionItem } from './observations.ts';

const receipt = { channel: 'c', id: 'update-1', block: 2, index: 0, blockHash: 'ab' };
const chain: Chain = {
  channel: 'c',
  submitted: new Map([[receipt.id, transactionItem(receipt)]]),
  items: { blocks: ['1', '2'], transactions: [] },
  counters: [1],
};

function check({ receipts = [receipt], items = ['1', '2'], counters = [1] }): string {
  const streams: StreamLog[] = [{ name: 'follow', channel: 'c', content: 'blocks', items }];
  return checkChain({ ...chain, counters }, { receipts, streams }).join('\n');
}

test('observations that match the chain pass, even if a retry repeated a receipt', () => {
  expect(check({ receipts: [receipt, receipt] })).toBe('');
});

test.each([
  ['a moved receipt', { receipts: [{ ...receipt, index: 1 }] }, 'lacks the receipt'],
  ['a lost receipt', { receipts: [receipt, { ...receipt, id: 'lost' }] }, 'lacks the receipt'],
  ['a transaction without a receipt', { receipts: [] }, 'No client has a receipt'],
  ['a lost increment', { counters: [1, 1] }, 'has the value 1'],
  ['a repeated increment', { counters: [1, 2] }, 'counter is 2 after 1'],
  ['a gap in a stream', { items: ['2'] }, 'delivered 2 instead of 1'],
  ['a short stream', { items: ['1'] }, 'delivered nothing instead of 2'],
  ['a repeated delivery', { items: ['1', '2', '2'] }, 'delivered 2 instead of nothing'],
])('%s is reported', (_, changes, problem) => {
  expect(check(changes)).toContain(problem);
});
