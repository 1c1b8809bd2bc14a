/** Tests the archiver's wait for a checkpoint that covers the newest block. */
import type { ChannelClient } from '@cairn/client';
import { LightClient } from '@cairn/client/verification';
import { toHex, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { temporaryFolder } from '@cairn/test/support/folder';
import { firstVoters, ModelChannel, repliesOf } from '@cairn/test/support/model-channel';
import { expect, test } from 'vitest';
import { Archiver } from '../src/archiver.ts';

const CERTIFIED = 6;
const HEIGHT = 10;

/** Archives a channel whose voters sign the last blocks after the first request, or never. */
function archive(signsLater: boolean, timeoutMs: number) {
  const model = new ModelChannel(firstVoters, 'mychannel');
  model.grow(HEIGHT - 1);
  let certified = CERTIFIED;
  const fetch = async (request: string) => {
    const reply = repliesOf(model, certified)(request);
    if (signsLater) certified = HEIGHT;
    return typeof reply === 'string' ? utf8(reply) : reply;
  };
  const channel = {
    name: 'mychannel',
    height: async () => HEIGHT,
    readTree: fetch,
    blocks: ({ from, to }: { from: number; to: number }) =>
      model.blocks.slice(from, to + 1).map(({ hash, bytes }) => ({ hash: toHex(hash), bytes })),
  };
  return new Archiver({
    channel: channel as unknown as ChannelClient,
    channelId: model.channelId,
    light: new LightClient({ genesis: model.genesis, crypto: nodeCrypto, fetch }),
    directory: temporaryFolder(),
    isChecking: false,
    timeoutMs,
    signal: new AbortController().signal,
  }).copy(true);
}

test('the archiver waits until the voters have signed the newest block', async () => {
  expect(await archive(true, 10_000)).toMatchObject({ blocks: HEIGHT, height: HEIGHT });
});

test('the archiver reports the blocks that were not certified in time', async () => {
  expect(await archive(false, 0)).toMatchObject({ blocks: CERTIFIED, height: HEIGHT });
});
