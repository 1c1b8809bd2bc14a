/** Submissions to a leader that is slow or distant, but not dead. */
import { utf8 } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { createMemoryBroker } from '@cairn/test/support/memory';
import { subjectsOf } from '@cairn/transport';
import { expect, test } from 'vitest';
import { createClient } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import {
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';
import { seededRandom, VirtualTime } from '../support/virtual-time.ts';

/** The client has a round trip of 500 ms, and an uplink of 1 Mbit/s. */
function distantStage(): Stage {
  const time = new VirtualTime();
  let idleAtMs = 0;
  const broker = createMemoryBroker({
    setTimer: (delayMs, fire) => time.after(delayMs, fire),
    nowMs: () => time.monotonicMs(),
    schedule(deliver, { from, payloadBytes }) {
      if (from !== 'client') return void time.after(250, deliver);
      idleAtMs = Math.max(idleAtMs, time.monotonicMs()) + payloadBytes / 125;
      time.after(idleAtMs - time.monotonicMs() + 250, deliver);
    },
  });
  const clientBus = broker.connect({ name: 'client' });
  const client = createClient(clientBus, {
    clock: time,
    random: seededRandom(),
    crypto: nodeCrypto,
  });
  return { time, broker, clientBus, ordererBus: broker.connect({ name: 'orderer1' }), client };
}

/** `lineOf` returns null for a request that gets no reply. */
function serveSlowly(
  world: Stage,
  delayMs: number,
  lineOf: (id: string, index: number) => object | null,
) {
  return serveBatch(world, ({ ids, message }, index) => {
    const line = lineOf(ids[0]!, index);
    const reply = () => world.ordererBus.publish(message.reply!, utf8(JSON.stringify(line)));
    if (line !== null) world.time.after(delayMs, reply);
    return 'silence';
  });
}

test('frames that take seconds to upload are sent once', async () => {
  const world = distantStage();
  serveInfo(world);
  const heard = serveSlowly(world, 500, (id) => receiptOf(id));
  const outcomes = ['a', 'b'].map((id) => submit(world, { id }, 'x'.repeat(500_000)));
  await world.time.pass(30_000);
  expect(outcomes).toEqual([{ receipt: receiptOf('a') }, { receipt: receiptOf('b') }]);
  expect(heard).toHaveLength(2);
});

test.each([true, false])(
  'a frame that breaks the connection is resent in parts (ordered: %s)',
  async (ordered) => {
    const world = stage();
    const committed: string[] = [];
    serveBatch(world, ({ ids, message }) => {
      const uploadMs = message.payload.length / 125;
      if (uploadMs > 2_000) {
        world.clientBus.disconnect();
        world.time.after(100, () => world.clientBus.reconnect());
      } else {
        committed.push(...ids);
        const reply = utf8(ids.map((id) => JSON.stringify(receiptOf(id))).join('\n'));
        world.time.after(uploadMs, () => world.ordererBus.publish(message.reply!, reply));
      }
      return 'silence';
    });
    const ids = Array.from({ length: 40 }, (_, at) => `payment-${at}`);
    const items = ids.map((id) => ({ id, payload: 'x'.repeat(10_000) }));
    const call = world.client.channel(CHANNEL).submitMany(items, { ordered });
    const [results] = await Promise.all([call, world.time.pass(11_000)]);
    expect(results.map(({ outcome }) => outcome)).toEqual(ids.map((id) => receiptOf(id)));
    expect([...new Set(committed)]).toEqual(ids);
  },
);

test('a late receipt or conflict counts, and ends the resends', async () => {
  const world = stage();
  const heard = serveSlowly(world, 5_000, (id) =>
    id === 'a' ? receiptOf(id) : rejectionOf('ID_CONFLICT'),
  );
  const [a, b] = ['a', 'b'].map((id) =>
    submit(world, { id, trace: { traceparent: `00-${id.repeat(32)}-${id.repeat(16)}-01` } }),
  );
  await world.time.pass(5_001);
  expect([a!.receipt, b!.error?.code]).toEqual([receiptOf('a'), 'ID_CONFLICT']);
  const { length } = heard;
  await world.time.pass(10_000);
  expect([heard.length, world.time.timerCount]).toEqual([length, 0]);
});

test('a late rejection is not final, because a newer attempt may still commit', async () => {
  const world = stage();
  serveSlowly(world, 1_500, (id, index) =>
    index === 0 ? rejectionOf('NOT_A_WRITER') : receiptOf(id),
  );
  const outcome = submit(world, { id: 'a' });
  await world.time.pass(3_000);
  expect(outcome).toEqual({ receipt: receiptOf('a') });
});

test('a resend that was slower than it declared cannot make a submission its own duplicate', async () => {
  const world = stage();
  serveSlowly(world, 3_000, (id, index) =>
    index === 0 ? null : receiptOf(id, { duplicate: index === 1 }),
  );
  const outcome = submit(world, { id: 'a' });
  await world.time.pass(9_000);
  expect(outcome.receipt).toMatchObject({ duplicate: false });
});

test('a distant client finds the successor of a paused leader', async () => {
  const world = distantStage();
  serveBatch(world, () => 'silence');
  serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer2'));
  serveInfo(
    world,
    undefined,
    () => 'orderer2',
    () => 0,
  );
  const outcome = submit(world);
  await world.time.pass(1_200);
  expect(outcome.receipt).toBeDefined();
});

test('a distant client stops looking up the leader once it knows the round trip', async () => {
  const world = distantStage();
  serveInfo(world);
  serveSlowly(world, 500, (id) => receiptOf(id));
  submit(world);
  await world.time.pass(2_000);
  let lookups = 0;
  world.ordererBus.subscribe(subjectsOf().info(CHANNEL), () => void lookups++);
  const outcome = submit(world, { id: 'a' });
  await world.time.pass(2_000);
  expect([outcome.receipt, lookups]).toEqual([receiptOf('a'), 0]);
});

test('the lookups and resends of many silent channels share one budget', async () => {
  const { client, ordererBus, time } = stage();
  let messages = 0;
  ordererBus.subscribe('cairn.>', () => void messages++);
  for (let at = 0; at < 100; at++)
    client
      .channel(`channel-${at}`)
      .submit('x')
      .catch(() => {});
  await time.pass(2_000);
  expect(messages).toBeGreaterThan(200);
  expect(messages).toBeLessThanOrEqual(600);
});

test('untilCommitted reports a permanent rejection that follows a lost reply', async () => {
  const world = stage();
  serveBatch(world, (_, index) => (index === 0 ? 'silence' : [rejectionOf('NOT_A_WRITER')]));
  const call = world.client
    .channel(CHANNEL)
    .submitMany([{ payload: 'x' }], { untilCommitted: true });
  const [[submitted]] = await Promise.all([call, world.time.pass(3_000)]);
  expect(submitted!.outcome).toMatchObject({ error: { code: 'NOT_A_WRITER' } });
});
