/** A condition or filter is honored or rejected, but never ignored. */

import { startTestLedger, type TestLedger } from '@cairn/test/support/test-ledger';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { connect } from '../src/index.ts';
import { LightClient, verifyProof } from '../src/verification.ts';

let ledger: TestLedger;
beforeAll(async () => {
  ledger = await startTestLedger();
});
afterAll(() => ledger.close());

const EVENT = '{"eventId":"a"}';
const fetch = async () => null;

const calls = {
  connect: (options) => connect({ ...options, servers: 'invalid://', connectTimeoutMs: 0 }),
  channel: (options) => ledger.client.channel('mychannel', options),
  submit: (options) => ledger.channel.submit('a', options),
  submitMany: (options) => ledger.channel.submitMany([{ payload: 'a' }], options),
  item: (fields) => ledger.channel.submitMany([{ id: 'a', payload: 'a', ...fields }]),
  submitAtomic: (options) => ledger.channel.submitAtomic([{ id: 'a', payload: 'a' }], options),
  atomicItem: (fields) => ledger.channel.submitAtomic([{ id: 'a', payload: 'a', ...fields }]),
  append: (options) => ledger.channel.key('seat').append(EVENT, { after: 0, ...options }),
  newest: (options) => ledger.channel.key('seat').newest(options),
  block: (options) => ledger.channel.block('newest', options),
  blocks: (options) => ledger.channel.blocks(options),
  follow: (options) => ledger.channel.follow(options),
  followHeaders: (options) => ledger.channel.followHeaders(options),
  firstBlockSince: (options) => ledger.channel.firstBlockSince(0, options),
  lookup: (options) => ledger.channel.lookup('a', options),
  verifyProof: (options) => verifyProof('', { genesis: ledger.genesis, ...options }),
  LightClient: (options) => new LightClient({ genesis: ledger.genesis, fetch, ...options }),
  update: (options) => new LightClient({ genesis: ledger.genesis, fetch }).update(options),
  inject: (options) => ledger.injectUnknownOutcome({ committed: true, ...options }),
} satisfies Record<string, (options: object) => unknown>;

test.each<[keyof typeof calls, string[]]>([
  ['connect', ['channelId', 'genesis']],
  ['channel', ['kind', 'certified']],
  ['submit', ['key', 'after', 'AFTER', 'afer', 'after_version', 'expectedVersion', 'version']],
  ['submit', ['If-Match', 'ifNoneMatch', 'dryRun', 'channelId', 'settledBy']],
  ['submit', ['expectedRevision', 'expectedHeight', 'ifNotExists']],
  ['blocks', ['reverse', 'order', 'last', 'type', 'where', 'writer', 'maxBlocks']],
  ['newest', ['asOf', 'atBlock']],
  ['submitMany', ['key', 'after', 'certified', 'author']],
  ['item', ['key', 'after', 'afterVersion', 'expected_version']],
  ['submitAtomic', ['id', 'key', 'after', 'authorship', 'dryRun', 'timeout', 'comment']],
  ['atomicItem', ['expectedVersion', 'afer', 'author', 'comment']],
  ['append', ['key', 'expectedVersion', 'before', 'dryRun']],
  ['newest', ['after', 'before', 'since', 'until', 'reverse', 'limit', 'certified']],
  ['block', ['kind', 'since']],
  ['blocks', ['key', 'after', 'limit', 'count', 'certified', 'author', 'idPrefix', 'ids']],
  ['blocks', ['Since', 'snice', 'sinceMs', 'untill', 'fromBlock', 'startTime', 'endDate']],
  ['follow', ['to', 'after', 'count', 'start']],
  ['followHeaders', ['to']],
  ['firstBlockSince', ['kind', 'until']],
  ['lookup', ['certified', 'author']],
  ['verifyProof', ['witness', 'minSignatures', 'id', 'channelId']],
  ['LightClient', ['witnesses', 'maxAgeMs']],
  ['update', ['maxAge', 'signatures']],
  ['inject', ['id', 'count']],
])('%s rejects %j, and commits nothing', async (call, names) => {
  for (const name of names) {
    await expect((async () => await calls[call]({ [name]: 1 }))(), name).rejects.toMatchObject({
      code: 'MALFORMED_REQUEST',
      message: expect.stringContaining(`"${name}"`),
    });
  }
  expect((await ledger.channel.info()).height).toBe(1);
});

test('submit rejects a condition and suggests append, even if the condition is a getter of a class', async () => {
  class Reservation {
    get after(): number {
      return 0;
    }
  }
  await expect(calls.submit(new Reservation())).rejects.toThrow('.append(payload, { after })');
});

test('requesting a certified block is an error if verification is turned off', async () => {
  const channel = ledger.client.channel('mychannel', { verify: false });
  await expect(channel.block(0, { certified: true })).rejects.toThrow('verify: false');
});

test('unknown options that are not conditions, and conditions without effect, are still accepted', async () => {
  const warning = vi.spyOn(process, 'emitWarning').mockImplementation(() => {});
  onTestFinished(() => warning.mockRestore());
  const data = { comment: 'a', userId: 7, batch: 1, status: 'new', amount: 5, retries: 3 };
  const own = { ...data, channel: 'mychannel', channels: ['mychannel'] };
  await calls.submit({ ...own, from: 'alice', to: 'bob', dryRun: false, after: undefined });
  await calls.item({ ...own, version: 1, certified: true, author: 'alice' });
  await calls.append({ ...own, key: 'seat', expectedVersion: undefined, afterVersion: 0 });
  await calls.block(own);
  await calls.newest({ ...own, format: 'json', order: 'asc', reverse: false });
  expect((await ledger.channel.info()).height).toBe(4);
});
