/** Tests that a submission is sent with exactly the id, payload and signature that it was given. */
import { type Transaction, utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { encodeBatch } from '@cairn/transport';
import { expect, test } from 'vitest';
import { createClient } from '../../src/index.ts';
import { bodyBytesOf } from '../../src/submit/pending.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { CHANNEL_ID, serveBatch, stage } from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';
import { seededRandom } from '../support/virtual-time.ts';

const authorship = { author: new Uint8Array(32).fill(7), signature: new Uint8Array(64).fill(9) };
const author = nodeCrypto.createSigner(new Uint8Array(32).fill(1));
const signed = { id: 'payment-17', payload: utf8('pay 5'), ...authorship } as Transaction;
const frame = encodeBatch([{ transaction: signed, bodyBytes: bodyBytesOf(signed) }]);

test.each([{}, { author }])('submitMany sends the authorship of an item (%#)', async (choice) => {
  const world = stage();
  const heard = serveBatch(world, accept);
  const channel = world.client.channel(CHANNEL, { channelId: CHANNEL_ID, ...choice });
  channel.submitMany([{ id: 'payment-17', payload: 'pay 5', authorship }]).next();
  await world.time.pass(10);
  expect(heard.map(({ message }) => message.payload)).toEqual([frame]);
});

test('submitMany rejects an item with an invalid authorship', async () => {
  const item = { id: 'a', payload: 'b', authorship: { ...authorship, author: utf8('alice') } };
  const submitted = stage().client.channel(CHANNEL).submitMany([item]);
  await expect(submitted.next()).rejects.toThrow('The field authorship of a submission must be');
});

test.each([{ id: 'payment-18' }, { payload: utf8('pay 6') }])(
  'the authorship of another transaction is rejected (%#)',
  async (other) => {
    const world = stage();
    const heard = serveBatch(world, accept);
    const outcome = submit(
      world,
      { id: 'payment-17', authorship: { ...other, ...authorship } },
      'pay 5',
    );
    await world.time.pass(10);
    expect(outcome.error?.message).toContain('another id or payload');
    expect(heard).toHaveLength(0);
  },
);

test('a signed transaction that is passed as the authorship supplies a missing id', async () => {
  const world = stage();
  const heard = serveBatch(world, accept);
  submit(world, { authorship: { ...signed, ...authorship } }, 'pay 5');
  await world.time.pass(10);
  expect(heard.map(({ message }) => message.payload)).toEqual([frame]);
});

test('submit rejects an author together with an authorship', async () => {
  const world = stage();
  const outcome = submit(world, { id: 'payment-17', author, authorship });
  await world.time.pass(1);
  expect(outcome.error?.message).toContain('either author or authorship');
});

test("submitMany uses the client's default timeout", async () => {
  const world = stage();
  serveBatch(world, () => 'silence');
  const ports = { clock: world.time, random: seededRandom(), crypto: nodeCrypto, timeoutMs: 300 };
  const channel = createClient(world.clientBus, ports).channel(CHANNEL);
  const outcomes: unknown[] = [];
  const submitted = channel.submitMany([{ id: 'a', payload: 'b' }]);
  submitted.next().then(({ value }) => outcomes.push(value.outcome.error.code));
  await world.time.pass(1_000);
  expect(outcomes).toEqual(['OUTCOME_UNKNOWN']);
});
