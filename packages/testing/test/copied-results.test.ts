/** The client's results after a JSON cache or a worker thread, as its README describes them. */

import { once } from 'node:events';
import { deserialize, serialize } from 'node:v8';
import { Worker } from 'node:worker_threads';
import { type ChannelClient, isReceipt, jsonOf, type Receipt } from '@cairn/client';
import { BlockVerifier, ChannelPin, verifyProof } from '@cairn/client/verification';
import { nodeCrypto as crypto } from '@cairn/platform';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { startTestLedger, type TestLedger } from '../src/index.ts';

const ECHO = `const { parentPort } = require('node:worker_threads');
parentPort.on('message', (value) => parentPort.postMessage(value));`;
const worker = new Worker(ECHO, { eval: true });

async function throughWorker<T>(value: T): Promise<T> {
  worker.postMessage(value);
  return (await once(worker, 'message'))[0];
}
const throughJson = <T>(value: T): T => JSON.parse(JSON.stringify(value));

const event = { eventId: 'deposit-1', amount: 10 };
const payload = JSON.stringify(event);
const notBytes = /must be bytes/;

let ledger: TestLedger;
let channel: ChannelClient;
let receipt: Receipt;
beforeAll(async () => {
  ledger = await startTestLedger();
  channel = ledger.channel;
  const author = crypto.createSigner(new Uint8Array(32).fill(7));
  receipt = await channel.key('account').append(payload, { after: 0, author, certified: true });
});
afterAll(() => Promise.all([ledger.close(), worker.terminate()]));

async function firstOf<T>(items: AsyncIterable<T>, matches = (_: T) => true): Promise<T> {
  for await (const item of items) if (matches(item)) return item;
  throw new Error('no item matches');
}

test('a payload is decoded after a structured clone, and rejected after JSON', async () => {
  const groups = channel.followTransactions({ from: 'oldest' });
  for (const result of [
    (await channel.block(receipt.block)).transactions[0]!,
    (await firstOf(groups, (group) => group.transactions.length > 0)).transactions[0]!,
    (await channel.lookup(receipt.id))!,
    (await channel.key('account').newest())!,
    await firstOf(channel.key('account').history()),
    await channel.update({ id: 'decision', keys: ['account'] }, () => ({ payload })),
    verifyProof(receipt.proof!, { genesis: ledger.genesis }),
  ]) {
    expect(jsonOf(await throughWorker(result))).toEqual(event);
    expect(jsonOf(deserialize(serialize(result)))).toEqual(event);
    expect(() => jsonOf(throughJson(result))).toThrow(notBytes);
  }
});

test('a block can be cloned without its method', async () => {
  const block = await channel.block(receipt.block);
  const data = { ...block, toJSON: undefined };
  expect(jsonOf((await throughWorker(data)).transactions[0]!)).toEqual(event);
  expect(() => jsonOf(throughJson(block).transactions[0]!)).toThrow(notBytes);
});

test('results without bytes are unchanged', async () => {
  const conflict = await channel.submit('other', { id: receipt.id }).catch((error) => error);
  for (const result of [
    { ...receipt, timestampMs: receipt.timestampMs },
    conflict.refusal,
    await channel.transaction(receipt.id),
    await channel.info(),
    await channel.configuration(),
    await firstOf(channel.followHeaders({ from: 'oldest' })),
    (await firstOf(channel.followTransactions({ from: 1 }))).position,
    await ledger.client.channelStatus(channel.name),
    ledger.client.stats(),
  ]) {
    expect(throughJson(result)).toEqual(result);
    expect(await throughWorker(result)).toEqual(result);
  }
  expect([throughJson(receipt), await throughWorker(receipt)].every(isReceipt)).toBe(true);
});

test('bytes that passed through JSON are not reported as forged', async () => {
  const { genesis } = ledger;
  const found = (await channel.lookup(receipt.id))!;
  const block = await channel.block(receipt.block);
  for (const transaction of [throughJson(found), throughJson(block).transactions[0]!]) {
    expect(() => channel.isSignedByAuthor(transaction)).toThrow(notBytes);
    expect(() => verifyProof(receipt.proof!, { genesis, transaction })).toThrow(notBytes);
  }
  const transaction = await throughWorker(found);
  expect(channel.isSignedByAuthor(transaction)).toBe(true);
  expect(verifyProof(receipt.proof!, { genesis, transaction }).id).toBe(receipt.id);

  const pin = new ChannelPin(channel.name, channel.channelId);
  const fetch = async () => genesis;
  const verifier = new BlockVerifier({ channel: channel.name, crypto, pin, genesis, fetch });
  expect(() => verifier.read(throughJson(block.bytes), null)).toThrow(notBytes);
});

test('a client that does not know the channel id yet does not deny a signature', async () => {
  const found = (await channel.lookup(receipt.id))!;
  const fresh = ledger.connect().channel(channel.name);
  expect(() => fresh.isSignedByAuthor(found)).toThrow(/needs the channel id/);
  await fresh.info();
  expect(fresh.isSignedByAuthor(found)).toBe(true);
});
