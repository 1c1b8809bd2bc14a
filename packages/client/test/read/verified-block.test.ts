import { jsonOfBlock, parseChannelName } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { createVerifiedBlock } from '../../src/read/verified-block.ts';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';

test("a block's JSON from the native base64 encoder equals the ledger's portable JSON", () => {
  const channel = sampleChannel();
  const block = channel.addData(['a', 'ab', 'abc', '\u{1f4b0}?>~\0']);
  const channelId = channel.blocks[0]!.hash;
  const naming = { channel: parseChannelName(CHANNEL), channelId, nameOf: () => 'orderer1' };
  expect(createVerifiedBlock(block, naming, false).toJSON()).toEqual(jsonOfBlock(block, naming));
});
