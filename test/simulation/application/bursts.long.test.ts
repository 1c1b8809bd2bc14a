/** Tests bursts, full queues, shared reads and long waits on a simulated cluster. */
import { type CairnError, type ChannelClient, isReceipt } from '@cairn/client';
import { expect, test } from 'vitest';
import type { Cluster } from '../world/cluster.ts';
import type { Application } from './application.ts';
import { ApplicationRun } from './application-run.ts';

interface Stage extends Pick<Application, 'channel' | 'client' | 'link' | 'rng'> {
  readonly run: ApplicationRun;
  readonly world: Cluster['world'];
  /** A channel of another client, next to the broker. */
  readonly nearby: ChannelClient;
}

function scenario(name: string, roundTripMs: number, script: (stage: Stage) => Promise<void>) {
  test(name, { timeout: 300_000 }, async () => {
    const run = new ApplicationRun({ seed: 1, profile: 'client', safetyMs: 0 }, { orderers: 3 });
    const { cluster, workload } = run;
    const application = workload.applications[0]!;
    cluster.network.addDelay(application.name, roundTripMs / 2);
    await cluster.world.runTask(async () => {
      await run.start([]);
      run.observe([]);
      await script({ ...application, run, world: cluster.world, nearby: workload.rival.channel });
    });
    expect(cluster.world.stopped).toBe(false);
  });
}

const outcomeOf = (call: Promise<unknown>): Promise<string> =>
  call.then(
    () => 'ok',
    (error: CairnError) => [error.code, Object(error.cause).code].join(' ').trim(),
  );

/** Starts all calls at once, and counts their outcomes. */
async function burst(count: number, call: (at: number) => Promise<unknown>) {
  const counts: Record<string, number> = {};
  const calls = Array.from({ length: count }, (_, at) => outcomeOf(call(at)));
  for (const outcome of await Promise.all(calls)) counts[outcome] = (counts[outcome] ?? 0) + 1;
  return counts;
}

function deafenFollower({ cluster: { nodes, network }, leader }: ApplicationRun): void {
  const deaf = nodes.find((node) => node !== leader)!;
  for (const { name } of nodes) if (name !== deaf.name) network.setCut(name, deaf.name, true);
}

const decide = () => ({ payload: 'paid', append: ['+1'] });

scenario('20,000 reads at once succeed, despite a stall', 150, async ({ channel, link }) => {
  link.stall(5_500);
  expect(await burst(20_000, () => channel.transaction('payment-1'))).toEqual({ ok: 20_000 });
});

scenario('60,000 submissions at once succeed', 150, async ({ channel }) => {
  expect(await burst(60_000, () => channel.submit('x'))).toEqual({ ok: 60_000 });
});

scenario('6,000 updates of separate keys at once succeed', 400, async ({ channel }) => {
  await channel.block(1);
  const pay = (at: number) => channel.update({ id: `payment-${at}`, keys: [`${at}`] }, decide);
  expect(await burst(6_000, pay)).toEqual({ ok: 6_000 });
});

scenario(
  'steady reads recover from a stall at their start',
  400,
  async ({ channel, link, world }) => {
    link.stall(1_500);
    const reads: Promise<string>[] = [];
    for (let at = 0; at < 1_500; at++, await world.sleep(4)) {
      reads.push(outcomeOf(channel.key('account').newest({ timeoutMs: 1_500 })));
    }
    expect(new Set(await Promise.all(reads.slice(-375)))).toEqual(new Set(['ok']));
  },
);

for (const [stallMs, timeoutMs, failuresMax] of [
  [1_500, 3_000, 0],
  // The oldest calls have only six round trips left, and must share them with the whole backlog.
  [2_000, 3_000, 10],
  [6_000, 10_000, 0],
] as const) {
  scenario(
    `steady updates survive a stall of ${stallMs} ms with a timeout of ${timeoutMs} ms`,
    150,
    async ({ channel, link, world, rng }) => {
      await channel.block(1);
      world.in(2_000, () => link.stall(stallMs));
      const outcomes = await burst(720, async (at) => {
        await world.sleep(16 * at);
        const keys = [`from-${rng.below(400)}`, `to-${rng.below(400)}`];
        const transfer = () => ({ payload: 'paid', append: ['-1', '+1'] });
        await Promise.all([
          channel.update({ id: `${at}`, keys, timeoutMs }, transfer),
          channel.key('shop').newest({ timeoutMs }),
        ]);
      });
      expect(outcomes.ok, JSON.stringify(outcomes)).toBeGreaterThanOrEqual(720 - failuresMax);
    },
  );
}

scenario('the backlog of a stall is submitted within five round trips', 300, async (stage) => {
  const { channel, link, world } = stage;
  await channel.submit('first');
  world.in(2_000, () => link.stall(6_000));
  const resumedAtMs = world.nowMs + 8_000;
  const outcomes = await burst(800, async (at) => {
    await world.sleep(10 * at);
    await channel.submit('x'.repeat(4_000));
  });
  expect(outcomes).toEqual({ ok: 800 });
  expect(world.nowMs - resumedAtMs).toBeLessThanOrEqual(5 * 300);
});

scenario('a backlog of submissions that drains in time loses none', 40, async (stage) => {
  const { channel, link, world } = stage;
  await channel.submit('first');
  link.bytesPerMs = 100;
  const submitEvery = (intervalMs: number, count: number, payload: string) =>
    burst(count, (at) => world.sleep(intervalMs * at).then(() => channel.submit(payload)));
  const outcomes = [submitEvery(20, 350, 'x'.repeat(4_096)), submitEvery(500, 28, 'x')];
  expect(await Promise.all(outcomes)).toEqual([{ ok: 350 }, { ok: 28 }]);
});

for (const [bytes, bytesPerMs, load] of [
  [100_000, 250, 0.9],
  [100_000, 250, 2],
  [10_000, 100, 5],
] as const) {
  scenario(
    `transactions of ${bytes} bytes keep a link busy at ${load} times its capacity`,
    300,
    async ({ channel, link, world }) => {
      const [payload, turns] = ['x'.repeat(bytes), 160];
      await channel.submit('first');
      link.bytesPerMs = bytesPerMs;
      let lateSuccesses = 0;
      await burst(turns * load, async (at) => {
        await world.sleep((at * bytes) / (bytesPerMs * load));
        await channel.submit(payload, { timeoutMs: 2_000 });
        if (at >= (turns * load) / 2) lateSuccesses++;
      });
      expect(lateSuccesses).toBeGreaterThanOrEqual(((load < 1 ? load : 0.8) * turns) / 2);
    },
  );
}

scenario('large transactions survive a rise in the round trip', 100, async (stage) => {
  const { run, channel, world } = stage;
  await channel.submit('first');
  world.in(3_000, () => run.cluster.network.addDelay(run.workload.applications[0]!.name, 200));
  const outcomes = await burst(150, async (at) => {
    await world.sleep(100 * at);
    await channel.submit('x'.repeat(50_000), { timeoutMs: 1_500 });
  });
  expect(outcomes).toEqual({ ok: 150 });
});

for (const [name, roundTripMs, intervalMs, timeoutMs, count] of [
  ['submissions', 600, 20, 2_000, 600],
  ['reads', 900, 5, 2_000, 1_200],
  ['reads', 3_000, 40, 10_000, 600],
] as const) {
  scenario(`steady ${name} survive a rise to ${roundTripMs} ms`, 100, async (stage) => {
    const { run, channel, world } = stage;
    await channel.submit('first');
    const { cluster, workload } = run;
    const addedMs = (roundTripMs - 100) / 2;
    world.in(2_000, () => cluster.network.addDelay(workload.applications[0]!.name, addedMs));
    const outcomes = await burst(count, async (at) => {
      await world.sleep(intervalMs * at);
      if (name === 'reads') await channel.transaction('payment-1', { timeoutMs });
      else await channel.submit('x'.repeat(4_000), { timeoutMs });
    });
    expect(outcomes).toEqual({ ok: count });
  });
}

scenario('transfers between a few accounts recover from a long stall', 400, async (stage) => {
  const { channel, link, world, rng } = stage;
  await channel.block(1);
  world.in(2_000, () => link.stall(11_000));
  const outcomes = await burst(1_600, async (at) => {
    await world.sleep(25 * at);
    const from = rng.below(60);
    const keys = [`account-${from}`, `account-${(from + rng.between(1, 59)) % 60}`];
    const transfer = () => ({ payload: 'paid', append: ['-1', '+1'] });
    const receipt = channel.update({ id: `${at}`, keys }, transfer);
    // Only the calls from 12 seconds after the stall must succeed.
    await (at < 1_000 ? outcomeOf(receipt) : receipt);
  });
  expect(outcomes).toEqual({ ok: 1_600 });
});

scenario('an outage is not reported as overload', 10, async ({ run, channel, client, world }) => {
  await channel.submit('first');
  for (const node of run.cluster.nodes.slice(1)) node.crash();
  const outcomes = await burst(500, async (at) => {
    await world.sleep(10 * at);
    await channel.submit('x', { timeoutMs: 3_000 });
  });
  expect(outcomes).not.toHaveProperty('OVERLOADED');
  expect([outcomes.ok, client.stats().shed]).toEqual([undefined, 0]);
});

scenario('a retry gets the receipt of its aborted update', 400, async ({ channel, world }) => {
  await channel.update({ id: 'first', keys: ['shop'] }, decide);
  const stop = new AbortController();
  const payment = { id: 'payment', keys: ['shop'] };
  const aborted = channel.update({ ...payment, signal: stop.signal }, () => {
    world.in(300, () => stop.abort('the caller has left'));
    return decide();
  });
  const neighbor = channel.update({ id: 'neighbor', keys: ['shop'] }, decide);
  await expect(aborted).rejects.toBe('the caller has left');
  const startMs = world.nowMs;
  const receipt = await channel.update(payment, () => expect.unreachable());
  expect(world.nowMs - startMs).toBeLessThan(400);
  expect(await neighbor).toMatchObject({ block: receipt.block, duplicate: false });
  expect(receipt).toEqual(await channel.update(payment, decide));
});

scenario('a few updates are not shed after slow batches', 2, async ({ channel, link, world }) => {
  const pay = (id: string, timeoutMs: number) =>
    channel.update({ id, keys: ['shop'], timeoutMs }, decide);
  const paySlowly = (id: string) =>
    channel.update({ id, keys: ['shop'] }, () => {
      link.stall(1_000);
      return decide();
    });
  await paySlowly('first');
  const second = paySlowly('second');
  await world.sleep(300);
  expect(await outcomeOf(pay('third', 1_500))).toBe('ok');
  await second;
});

scenario('a few impatient updates do not starve the others', 150, async ({ channel, world }) => {
  await channel.block(1);
  const outcomes = await burst(1_500, async (at) => {
    await world.sleep(4 * at);
    const pay = (timeoutMs: number) =>
      channel.update({ id: `${at}`, keys: ['shop'], timeoutMs }, decide);
    await (at % 7 === 0 ? outcomeOf(pay(120)) : pay(3_000));
  });
  expect(outcomes).toEqual({ ok: 1_500 });
});

for (const limit of ['timeoutMs', 'signal']) {
  scenario(`a few impatient reads do not starve those with a ${limit}`, 40, async (stage) => {
    const { channel, nearby, link, world } = stage;
    const { block } = await nearby.submit('x'.repeat(3_000));
    await channel.block(block);
    link.bytesPerMs = 100;
    const outcomes = await burst(400, async (at) => {
      await world.sleep(20 * at);
      if (at % 50 === 0) void outcomeOf(channel.height({ timeoutMs: 1_000 }));
      const stop = new AbortController();
      world.in(8_000, () => stop.abort({ code: 'aborted' }));
      await channel.block(
        block,
        limit === 'signal' ? { signal: stop.signal } : { timeoutMs: 8_000 },
      );
    });
    expect(outcomes).toEqual({ ok: 400 });
  });
}

for (const name of ['lookup', 'certified submit', 'history'] as const) {
  scenario(`stats counts only the shed errors that callers of ${name} see`, 40, async (stage) => {
    const { channel, client, nearby, link, world } = stage;
    const key = nearby.key('account');
    for (let after = 0; after < 60; after++) {
      await key.append(JSON.stringify({ eventId: 'x'.repeat(3_000) }), { after });
    }
    await channel.block(1);
    link.bytesPerMs = 30;
    const limits = { timeoutMs: 1_500 };
    const outcomes = await burst(600, async (at) => {
      await world.sleep(10 * at);
      if (name === 'lookup') await channel.lookup(`account@${1 + (at % 60)}`, limits);
      else if (name === 'history') {
        for await (const _ of channel.key('account').history({ limit: 2, ...limits }));
      } else await channel.submit('x', { certified: true, ...limits });
    });
    const seen = (outcomes['NO_ANSWER OVERLOADED'] ?? 0) + (outcomes.OVERLOADED ?? 0);
    expect(client.stats().shed, JSON.stringify(outcomes)).toBe(seen);
    if (name !== 'certified submit') expect(seen).toBeGreaterThan(0);
  });
}

scenario(
  'shed calls name the queue, are counted, and commit nothing',
  400,
  async ({ channel, client }) => {
    const timeoutMs = 3_000;
    await channel.block(1);
    const pay = (at: number) => channel.update({ id: `${at}`, keys: ['shop'], timeoutMs }, decide);
    const { ok, ...failed } = await burst(600, pay);
    expect(failed).toEqual({ 'OUTCOME_UNKNOWN OVERLOADED': 600 - ok! });
    expect((await channel.key('shop').newest())?.version).toBe(ok);
    const reading = burst(500, () => channel.height({ timeoutMs: 500 }));
    await expect(channel.height({ timeoutMs: 300 })).rejects.toThrow('in the queue of this client');
    const shedReads = (await reading)['NO_ANSWER OVERLOADED']!;
    expect(client.stats()).toMatchObject({ queued: 0, shed: 600 - ok! + shedReads + 1 });
  },
);

for (const [queue, code, call] of [
  ['reads', 'NO_ANSWER', (channel, _, signal) => channel.transaction('a', { signal })],
  [
    'updates',
    'OUTCOME_UNKNOWN',
    (channel, id, signal) => channel.update({ id, keys: ['a'], signal }, decide),
  ],
] satisfies [
  string,
  string,
  (channel: ChannelClient, id: string, signal: AbortSignal) => unknown,
][]) {
  scenario(
    `a full queue of ${queue} rejects after a short delay`,
    400,
    async ({ channel, world }) => {
      const stop = new AbortController();
      const waiting = burst(100_000, (at) => call(channel, `${at}`, stop.signal));
      const startMs = world.nowMs;
      expect(await outcomeOf(call(channel, 'excess', stop.signal))).toBe(`${code} OVERLOADED`);
      expect(world.nowMs - startMs).toBe(10);
      stop.abort({ code: 'aborted' });
      expect(await waiting).toEqual({ aborted: 100_000 });
      await call(channel, 'later', new AbortController().signal);
    },
  );
}

scenario(
  'an overload sheds neither a stream nor submitMany',
  150,
  async ({ channel, client, link, world }) => {
    link.bytesPerMs = 100;
    const flood = burst(3_000, async (at) => {
      await world.sleep(4 * at);
      const limits = { timeoutMs: 1_000 };
      await Promise.all([channel.height(limits), channel.submit('x'.repeat(1_000), limits)]);
    });
    await world.sleep(4_000);
    const rows = await channel.submitMany([{ payload: 'a' }, { payload: 'b' }]);
    expect(rows.map(({ outcome }) => isReceipt(outcome))).toEqual([true, true]);
    expect(await burst(10, () => channel.blocks({ to: 0 }).next())).toEqual({ ok: 10 });
    await flood;
    expect(client.stats().shed).toBeGreaterThan(1_000);
  },
);

scenario(
  'a long timeout covers the config block that a burst needs',
  2,
  async ({ channel, nearby, link }) => {
    for (let count = 0; count < 100; count++) await nearby.submit('x'.repeat(20_000));
    await channel.height();
    // The first window of blocks alone takes longer than the default timeout.
    link.bytesPerMs = 100;
    expect(await burst(100, (at) => channel.block(at + 2, { timeoutMs: 90_000 }))).toEqual({
      ok: 100,
    });
    expect(link.bytes).toBeLessThan(1.2 * 100 * 20_000);
  },
);

scenario(
  'a shared download outlasts the lookup that started it',
  2,
  async ({ channel, nearby, link, world }) => {
    const { id } = await nearby.submit('x'.repeat(200_000));
    await world.sleep(100);
    link.bytesPerMs = 10;
    const lookups = [1_000, undefined, 60_000].map((timeoutMs) =>
      channel.lookup(id, { timeoutMs }),
    );
    expect(await Promise.all(lookups.map(outcomeOf))).toEqual(['NO_ANSWER', 'NO_ANSWER', 'ok']);
    expect(link.bytes).toBeLessThan(1.2 * 200_000);
  },
);

scenario(
  'a stream leaves a cut-off member promptly',
  2,
  async ({ run, channel, nearby, world }) => {
    deafenFollower(run);
    const { block } = await nearby.submit('x');
    // The member accepts streams until it has been without a leader for a while.
    await world.sleep(10_000);
    await channel.block(block);
    for (let count = 0; count < 30; count++) {
      const startMs = world.nowMs;
      for await (const _ of channel.blocks({ from: block, to: block }));
      expect(world.nowMs - startMs).toBeLessThan(250);
    }
  },
);

scenario('waitMs may exceed the default timeout', 2, async ({ channel, nearby, world }) => {
  const next = await channel.height();
  const waits = [15_000, 25_000].map((waitMs) => outcomeOf(channel.block(next, { waitMs })));
  await world.sleep(22_000);
  await nearby.submit('x');
  expect(await Promise.all(waits)).toEqual(['BLOCK_NOT_FOUND', 'ok']);
});

scenario(
  'a member that lags does not decide that a block is uncertified',
  300,
  async ({ run, client, nearby, world }) => {
    deafenFollower(run);
    await nearby.submit('x');
    await world.sleep(3_000);
    const outcomes = await burst(30, () => {
      // A new channel does not know the leader yet.
      const channel = client.channel(nearby.name);
      client.release(channel);
      return channel.findState();
    });
    expect(outcomes).toEqual({ ok: 30 });
  },
);

scenario(
  'retried transfers keep completing when their reads exceed the link',
  150,
  async ({ channel, nearby, link, rng, world }) => {
    const [accounts, perBlock] = [1_000, 50];
    const payload = JSON.stringify({ eventId: 'opened' });
    for (let first = 0; first < accounts; first += perBlock) {
      const keys = Array.from({ length: perBlock }, (_, at) => `${first + at}`);
      await nearby.submitAtomic(keys.map((key) => ({ key, after: 0, payload })));
    }
    await channel.height();
    // This carries about 12 of the 25 transfers that arrive per second.
    link.bytesPerMs = 30;
    world.in(5_000, () => link.stall(10_000));
    const [countFromMs, endMs] = [world.nowMs + 25_000, world.nowMs + 45_000];
    let completed = 0;
    async function transfer(id: string): Promise<void> {
      const from = rng.below(accounts);
      const keys = [`${from}`, `${(from + rng.between(1, accounts - 1)) % accounts}`];
      const move = () => ({ payload: 'moved', append: ['-1', '+1'] });
      while ((await outcomeOf(channel.update({ id, keys, timeoutMs: 3_000 }, move))) !== 'ok') {
        if (world.nowMs > endMs) return;
        await world.sleep(1_000);
      }
      if (world.nowMs >= countFromMs && world.nowMs < endMs) completed++;
    }
    const transfers: Promise<void>[] = [];
    while (world.nowMs < endMs) {
      transfers.push(transfer(`transfer-${transfers.length}`));
      await world.sleep(40);
    }
    await Promise.all(transfers);
    expect(completed).toBeGreaterThan((12 * 20) / 2);
  },
);
