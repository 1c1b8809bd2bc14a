import { ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { afterEach, expect, test, vi } from 'vitest';
import type { ChannelInfo } from '../../src/model/api.ts';
import { Certification } from '../../src/model/certification.ts';

afterEach(() => void vi.unstubAllGlobals());

/** Compares a block with block 2 of a gateway whose first proofs are damaged. */
async function compare(damaged: number, hashOf = 2) {
  const model = new ModelChannel();
  model.grow(4);
  let proofs = 0;
  vi.stubGlobal('fetch', async (path: string) => {
    if (path.includes('/blocks/0')) return new Response(new Uint8Array(model.genesis));
    if (!path.endsWith('/proof/2')) return new Response(null, { status: 404 });
    return new Response(++proofs <= damaged ? 'no proof' : String(repliesOf(model)('proof 2')));
  });
  const channel = { channel: 'mychannel', channelId: model.channelId } as ChannelInfo;
  const found = await new Certification(channel).certificateOf(2, model.blocks[hashOf]!.hash);
  return { ...found, proofs };
}

test('a corrupt proof is requested again, and is reported only after three attempts', async () => {
  expect(await compare(2)).toEqual({ fault: null, proofs: 3 });
  expect(await compare(3)).toEqual({
    fault: expect.stringContaining('failed verification'),
    proofs: 3,
  });
});

test('a block that differs from the certified block is reported immediately', async () => {
  expect(await compare(0, 3)).toEqual({
    fault: expect.stringContaining('a different block'),
    proofs: 1,
  });
});
