/** External limits on a frame (the server's max_payload), and internal errors. */
import { nodeCrypto, type Random } from '@cairn/platform';
import { expect, test } from 'vitest';
import { createClient } from '../../src/index.ts';
import { receiptOf, rejectionOf, serveBatch, stage } from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';
import { seededRandom } from '../support/virtual-time.ts';

test('a frame holds only as many transactions as one reply can acknowledge', async () => {
  const world = stage(128 * 1024);
  const heard = serveBatch(world, accept);
  for (let i = 0; i < 500; i++) submit(world, { id: `t${i}` });
  await world.time.pass(1);
  expect(heard.map(({ ids }) => ids.length)).toEqual([244, 244, 12]);
});

test('frames are split if the server restarts with a smaller max_payload', async () => {
  const world = stage();
  const heard = serveBatch(world, (_, index) => (index < 2 ? 'silence' : accept(heard[index]!)));
  const small = Array.from({ length: 500 }, (_, i) => submit(world, { id: `small-${i}` }));
  await world.time.pass(1);
  const large = ['a', 'b'].map((id) => submit(world, { id }, 'x'.repeat(60 * 1024)));
  await world.time.pass(10);
  const never = submit(world, { id: 'never' }, 'x'.repeat(200 * 1024));
  world.clientBus.disconnect();
  await world.time.pass(100);
  world.broker.start({ payloadBytesMax: 100 * 1024 });
  await world.time.pass(5_000);
  expect(heard.slice(0, 2).map(({ ids }) => ids.length)).toEqual([500, 2]);
  expect(
    heard
      .slice(2)
      .flatMap(({ ids }) => ids)
      .sort(),
  ).toEqual(
    heard
      .slice(0, 2)
      .flatMap(({ ids }) => ids)
      .sort(),
  );
  expect(heard.slice(2).every(({ message }) => message.payload.length < 100 * 1024)).toBe(true);
  expect([...small, ...large].every(({ receipt }) => receipt !== undefined)).toBe(true);
  expect(never.error?.code).toBe('TRANSACTION_TOO_LARGE');
});

test('a transaction over max_payload is rejected, and frames stay below that limit', async () => {
  const world = stage(64 * 1024);
  const heard = serveBatch(world, accept);
  const tooLarge = submit(world, {}, 'x'.repeat(62 * 1024));
  const outcomes = ['a', 'b', 'c'].map((id) => submit(world, { id }, 'x'.repeat(25 * 1024)));
  await world.time.pass(1);
  expect(tooLarge.error?.code).toBe('TRANSACTION_TOO_LARGE');
  expect(heard.map(({ ids }) => ids)).toEqual([['a', 'b'], ['c']]);
  expect(outcomes.every(({ receipt }) => receipt !== undefined)).toBe(true);
});

test('an internal error while handling a reply crashes neither the application nor its submissions', async () => {
  const { time, broker, ordererBus } = stage();
  const failures: unknown[] = [];
  const clientBus = broker.connect({ name: 'buggy', onFailure: (error) => failures.push(error) });
  const bug = new TypeError('a bug in the handling of a reply');
  const seeded = seededRandom();
  let isBroken = false;
  const random: Random = {
    ...seeded,
    below: (limit) => {
      if (!isBroken) return seeded.below(limit);
      isBroken = false;
      throw bug;
    },
  };
  const client = createClient(clientBus, { clock: time, random, crypto: nodeCrypto });
  const world = { time, broker, ordererBus, clientBus, client };
  const heard = serveBatch(world, ({ ids }, index) => {
    isBroken = index === 0;
    return isBroken ? { all: rejectionOf('OVERLOADED', 50) } : ids.map((id) => receiptOf(id));
  });
  const outcome = submit(world, { id: 'survivor' });
  await time.pass(2_000);
  expect(failures).toEqual([bug]);
  expect(heard.map(({ ids }) => ids)).toEqual([['survivor'], ['survivor']]);
  expect(outcome.receipt).toBeDefined();
});
