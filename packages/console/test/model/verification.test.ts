import { decodeBlock, nobleCrypto, orThrow } from '@cairn/ledger';
import { ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { expect, onTestFinished, test, vi } from 'vitest';
import type { ChannelInfo } from '../../src/model/api.ts';
import {
  ChannelVerification,
  type CheckedBlock,
  faultIn,
  isCertified,
  requireVerified,
  transactionIn,
} from '../../src/model/verification.ts';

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

test('a certified block vouches only for the block that is hash-linked to it', async () => {
  const [honest, forged] = ['', ' to mallory'].map((note) => {
    const channel = new ModelChannel();
    channel.timeS = Math.floor(Date.now() / 1000);
    channel.grow(1);
    channel.grow(5, note);
    return channel;
  }) as [ModelChannel, ModelChannel];
  const proofs: string[] = [];
  onTestFinished(() => void vi.unstubAllGlobals());
  vi.stubGlobal('fetch', async (path: string) => {
    const number = Number(/blocks\/(\d+)/.exec(path)?.[1] ?? -1);
    const block = (number === 2 ? forged : honest).blocks[number];
    if (block !== undefined) return new Response(new Uint8Array(block.bytes));
    const request = path.split(`${honest.channelId}/`)[1]!.replace('/', ' ');
    proofs.push(request);
    return new Response(repliesOf(honest)(request) as string);
  });
  const info = { channel: 'mychannel', channelId: honest.channelId } as ChannelInfo;
  const verification = new ChannelVerification(info);
  await verification.certification.update();
  await Promise.all([2, 3, 4, 5].map((number) => verification.check(number)));
  proofs.length = 0;
  expect(isCertified(await verification.checkCertified(4))).toBe(true);
  expect(proofs).toEqual(['proof 5']);
  expect(faultIn(await verification.checkCertified(2))).toContain('certified a different block 2');
});
