/** Receipts for blocks that were lost in a recovery. */
import type { VerifiedBlock } from '@cairn/client';
import { ModelChannel } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { findRecoveryUpTo } from '../../src/verify/receipt.ts';

const readerOf = ({ blocks }: ModelChannel) => ({
  block: async (wanted: number | string) => {
    const { header, bytes } = blocks.at(typeof wanted === 'number' ? wanted : -1)!;
    return { ...header, bytes } as unknown as VerifiedBlock;
  },
});

test('a block that a recovery may have lost is distinguished from one that never existed', async () => {
  const channel = new ModelChannel();
  channel.grow(5);
  expect(await findRecoveryUpTo(readerOf(channel), 3)).toBeNull();
  expect(await findRecoveryUpTo(readerOf(channel), 1_000)).toBeNull();
  const recovery = channel.blocks.length;
  channel.recover(1);
  channel.grow(3);
  for (const lost of [recovery, recovery + 2, 1_000]) {
    expect(await findRecoveryUpTo(readerOf(channel), lost)).toBe(recovery);
  }
  expect(await findRecoveryUpTo(readerOf(channel), recovery - 1)).toBeNull();
});
