import { deepStrictEqual } from 'node:assert';
import type { Receipt } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { type ChannelClient, isReceipt } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { receiptOf, serveBatch, stage } from '../support/scripted-orderer.ts';
import { settled } from '../support/scripted-tree.ts';

const timestampMs = 1_766_530_800_000;

const ways: Record<string, (channel: ChannelClient) => Promise<Receipt>> = {
  submit: (channel) => channel.submit('x', { id: 'a' }),
  submitMany: async (channel) => {
    const [first] = await channel.submitMany([{ id: 'a', payload: 'x' }]);
    if (first === undefined || !isReceipt(first.outcome)) throw new Error('There is no receipt.');
    return first.outcome;
  },
};

describe.each(Object.entries(ways))('a receipt of %s', (_, submit) => {
  function received(fields: Partial<Receipt> = { timestampMs }): Promise<Receipt> {
    const world = stage();
    serveBatch(world, () => [receiptOf('a', fields)]);
    return settled(world, submit(world.client.channel(CHANNEL)));
  }

  test("has its block's timestamp, also in JSON", async () => {
    const receipt = await received();
    expect(receipt.timestampMs).toBe(timestampMs);
    expect(JSON.parse(JSON.stringify(receipt))).toStrictEqual(receiptOf('a', { timestampMs }));
  });

  test('has the fields of the first release, in their order', async () => {
    expect(Object.keys(await received())).toEqual(Object.keys(receiptOf('a')));
  });

  test('strictly equals a clone of itself, and an object literal that omits the timestamp', async () => {
    const receipt = await received();
    deepStrictEqual(receipt, receiptOf('a'));
    deepStrictEqual({ ...receipt }, receipt);
    deepStrictEqual(structuredClone(receipt), receipt);
  });

  test('accepts fields that a program assigns', async () => {
    const own = { timestampMs: 17, note: 'paid' };
    const receipt = Object.assign(await received(), own);
    expect(JSON.parse(JSON.stringify(receipt))).toStrictEqual({ ...receiptOf('a'), ...own });
  });

  test('has no timestamp if the orderer sends none', async () => {
    const receipt = await received({});
    expect('timestampMs' in receipt).toBe(false);
    deepStrictEqual(receipt, receiptOf('a'));
  });
});
