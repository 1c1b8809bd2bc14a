import { decodeBlock, nobleCrypto, orThrow } from '@cairn/ledger';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { type CheckedBlock, requireVerified, transactionIn } from '../src/verification.ts';

test('a transaction is shown as verified only under its own id', () => {
  const channel = new ModelChannel();
  channel.grow(1);
  const block = orThrow(decodeBlock(nobleCrypto, channel.blocks[1]!.bytes));
  const checked: CheckedBlock = { header: null, block, byteCount: 0, checks: [] };
  const found = transactionIn(checked, 1, 'tx-1-b');
  expect(found).toMatchObject({ fault: null, transaction: { id: 'tx-1-b' } });
  for (const index of [0, 2]) {
    const other = transactionIn(checked, index, 'tx-1-b');
    expect(other).toEqual({ fault: expect.stringContaining('not tx-1-b'), transaction: null });
  }
  const checks = [{ name: 'signature', fault: 'It is false.' }] as const;
  expect(transactionIn({ ...checked, checks }, 1, 'tx-1-b').fault).toBe('It is false.');
  expect(requireVerified(checked)).toBe(block);
  expect(() => requireVerified({ ...checked, checks })).toThrow('It is false.');
});
