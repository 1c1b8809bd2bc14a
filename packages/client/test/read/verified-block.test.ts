import { jsonOfBlock, jsonOfHeader, parseChannelName } from '@cairn/ledger';
import { expect, test } from 'vitest';
import { createVerifiedBlock } from '../../src/read/verified-block.ts';
import { CHANNEL, sampleChannel } from '../support/sample-channel.ts';

test('a block with a lazily checked signature has the same fields, and checks only once', () => {
  const channel = sampleChannel();
  const block = channel.addData(['a', 'b']);
  const channelId = channel.blocks[0]!.hash;
  const naming = { channel: parseChannelName(CHANNEL), channelId, nameOf: () => 'orderer1' };
  let checks = 0;
  const lazy = createVerifiedBlock(block, naming, true, () => void checks++);
  expect([lazy.transactions.length, checks]).toEqual([2, 0]);
  const plain = {
    ...jsonOfHeader(block, naming),
    certified: true,
    bytes: Buffer.from(block.bytes),
    transactions: lazy.transactions,
    toJSON: expect.any(Function),
  };
  for (const each of [lazy, new Proxy(lazy, {}), createVerifiedBlock(block, naming, true)]) {
    expect(Object.entries(each)).toEqual(Object.entries(plain));
    expect(each).toStrictEqual(plain);
    expect(each.bytes).toBe(each.bytes);
  }
  expect(checks).toBe(1);

  const named = Object.fromEntries(Object.entries(Object.getOwnPropertyDescriptors(lazy)));
  const binding = new Proxy(lazy, {
    get(target, name, receiver) {
      const value: unknown = Reflect.get(target, name, receiver);
      return typeof value === 'function' ? value.bind(target) : value;
    },
  });
  for (const each of [Object.defineProperties({}, named), binding])
    expect({ ...each }).toEqual(plain);
  expect(Object.assign(lazy, { bytes: undefined })).toEqual({ ...plain, bytes: undefined });
});

test("a block's JSON from the native base64 encoder equals the ledger's portable JSON", () => {
  const channel = sampleChannel();
  const block = channel.addData(['a', 'ab', 'abc', '\u{1f4b0}?>~\0']);
  const channelId = channel.blocks[0]!.hash;
  const naming = { channel: parseChannelName(CHANNEL), channelId, nameOf: () => 'orderer1' };
  expect(createVerifiedBlock(block, naming, false).toJSON()).toEqual(jsonOfBlock(block, naming));
});
