import { utf8 } from '@cairn/ledger';
import { headerNames, rejection, subjectsOf } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { CHANNEL } from '../support/sample-channel.ts';
import {
  idsOfFrame,
  infoReply,
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveInfo,
  serveOthers,
  stage,
} from '../support/scripted-orderer.ts';
import { accept, submit } from '../support/submitting.ts';

describe('submitting', () => {
  test('resolves with the receipt and assigns a UUIDv7 when no id is given', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    const outcome = submit(world);
    await world.time.pass(1);
    expect(heard[0]!.ids[0]).toMatch(
      /^[0-9a-f]{8}-[0-9a-f]{4}-7[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$/,
    );
    expect(outcome.receipt).toEqual(receiptOf(heard[0]!.ids[0]!));
  });

  test('all submissions in one tick share a frame', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    const outcomes = ['a', 'b', 'c'].map((id) => submit(world, { id }));
    await world.time.pass(1);
    expect(heard.map(({ ids }) => ids)).toEqual([['a', 'b', 'c']]);
    expect(outcomes.every(({ receipt }) => receipt !== undefined)).toBe(true);
  });

  test('a frame holds at most 2,000 transactions', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    for (let i = 0; i < 4_201; i++) submit(world, { id: `t${i}` });
    await world.time.pass(1);
    expect(heard.map(({ ids }) => ids.length)).toEqual([2_000, 2_000, 201]);
  });

  test('a frame holds at most 512 KiB', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    for (let i = 0; i < 5; i++) submit(world, { id: `t${i}` }, 'x'.repeat(200 * 1024));
    await world.time.pass(1);
    expect(heard.map(({ ids }) => ids.length)).toEqual([2, 2, 1]);
    expect(heard.every(({ message }) => message.payload.length <= 512 * 1024)).toBe(true);
  });

  test('a transaction too large for a frame goes to the submit subject', async () => {
    const world = stage();
    const { ordererBus } = world;
    const seen: (string | undefined)[] = [];
    ordererBus.subscribe(subjectsOf().submit(CHANNEL), (message) => {
      seen.push(message.header(headerNames.transactionId), String(message.payload.length));
      ordererBus.publish(message.reply!, Buffer.from(JSON.stringify(receiptOf('large'))));
    });
    const outcome = submit(world, { id: 'large' }, 'x'.repeat(600 * 1024));
    await world.time.pass(1);
    expect(seen).toEqual(['large', String(600 * 1024)]);
    expect(outcome.receipt).toEqual(receiptOf('large'));
  });

  test("a caller's payload buffer is never reused to build a frame, even if it has the right size", async () => {
    const world = stage();
    const channel = world.client.channel(CHANNEL);
    const payload = new Uint8Array(512 * 1024).fill(7);
    world.ordererBus.subscribe(subjectsOf().submit(CHANNEL), (message) =>
      world.ordererBus.publish(message.reply!, Buffer.from(JSON.stringify(receiptOf('large')))),
    );
    const heard = serveBatch(world, accept);
    void channel.submit('x', { id: 'pins-the-channel' });
    await world.time.pass(1);
    await Promise.all([channel.submit(payload, { id: 'large' }), world.time.pass(1)]);
    for (let round = 0; round < 3; round++) {
      const part = new Uint8Array(100 * 1024).fill(round);
      void channel.submit(part, { id: `r${round}a` });
      void channel.submit(part, { id: `r${round}b` });
      await world.time.pass(1);
      expect(heard.at(-1)!.ids).toEqual([`r${round}a`, `r${round}b`]);
      expect(heard.at(-1)!.message.payload.at(-1)).toBe(round);
    }
    expect(payload.every((byte) => byte === 7)).toBe(true);
  });

  test('a transaction that the service would certainly reject is not sent', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    const outcomes = [
      submit(world, { id: 'config-1' }),
      submit(world, { id: 'with space' }),
      submit(world, {}, ''),
      submit(world, {}, 'x'.repeat(700 * 1024)),
    ];
    await world.time.pass(1);
    expect(outcomes.map(({ error }) => error?.code)).toEqual([
      'RESERVED_ID',
      'BAD_ID',
      'EMPTY_TRANSACTION',
      'TRANSACTION_TOO_LARGE',
    ]);
    expect(heard).toHaveLength(0);
  });

  test('a signed transaction carries author and signature', async () => {
    const world = stage();
    serveInfo(world);
    const heard = serveBatch(world, accept);
    const { signerOf } = await import('../support/sample-channel.ts');
    const outcome = submit(world, { id: 'signed', author: signerOf(9) });
    await world.time.pass(10);
    expect(outcome.receipt).toBeDefined();
    expect(heard[0]!.message.payload[5 + 5 + 1]).toBe(1);
  });
});

describe('retrying', () => {
  test('a temporary rejection is retried with the same id until it succeeds', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index < 3 ? ids.map(() => rejectionOf('NOT_LEADER', 100)) : ids.map((id) => receiptOf(id)),
    );
    const outcome = submit(world, { id: 'again' });
    await world.time.pass(2_000);
    expect(heard.map(({ ids }) => ids)).toEqual([['again'], ['again'], ['again'], ['again']]);
    expect(outcome.receipt).toEqual(receiptOf('again'));
  });

  test('retryAfterMs is honored, and extended by at most a quarter', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 0 ? ids.map(() => rejectionOf('THROTTLED', 800)) : ids.map((id) => receiptOf(id)),
    );
    submit(world);
    await world.time.pass(2_000);
    const waitedMs = heard[1]!.atMs - heard[0]!.atMs;
    expect(waitedMs).toBeGreaterThanOrEqual(800);
    expect(waitedMs).toBeLessThanOrEqual(1_000);
  });

  test('a permanent rejection rejects immediately', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }) => ids.map(() => rejectionOf('ID_CONFLICT')));
    const outcome = submit(world, { id: 'taken' });
    await world.time.pass(5_000);
    expect(outcome.error?.code).toBe('ID_CONFLICT');
    expect(outcome.error?.refusal.id).toBe('taken');
    expect(heard).toHaveLength(1);
  });

  test('only the transactions without an outcome are sent again', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 0
        ? [
            receiptOf('a'),
            rejectionOf('OVERLOADED', 50),
            rejectionOf('ID_CONFLICT'),
            rejectionOf('STOPPING', 50),
          ]
        : ids.map((id) => receiptOf(id)),
    );
    const outcomes = ['a', 'b', 'c', 'd'].map((id) => submit(world, { id }));
    await world.time.pass(1_000);
    expect(heard.map(({ ids }) => ids)).toEqual([
      ['a', 'b', 'c', 'd'],
      ['b', 'd'],
    ]);
    expect(outcomes.map(({ error }) => error?.code)).toEqual([
      undefined,
      undefined,
      'ID_CONFLICT',
      undefined,
    ]);
  });

  test('one rejection for the whole frame counts for each of its transactions', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 0 ? { all: rejectionOf('NOT_LEADER', 50) } : ids.map((id) => receiptOf(id)),
    );
    const outcomes = ['a', 'b'].map((id) => submit(world, { id }));
    await world.time.pass(1_000);
    expect(heard).toHaveLength(2);
    expect(outcomes.every(({ receipt }) => receipt !== undefined)).toBe(true);
  });

  test('an attempt without a reply times out after a second', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 0 ? 'silence' : ids.map((id) => receiptOf(id, { duplicate: true })),
    );
    const outcome = submit(world, { id: 'paused' });
    await world.time.pass(1_100);
    expect(heard[1]!.atMs - heard[0]!.atMs).toBe(1_000);
    expect(outcome.receipt).toEqual(receiptOf('paused', { duplicate: true }));
  });

  test('after a timeout, this frame and later ones are sent directly to the leader', async () => {
    const world = stage();
    const group = serveBatch(world, () => 'silence');
    const named = serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer2'));
    serveInfo(world, undefined, () => 'orderer2');
    const first = submit(world, { id: 'first' });
    await world.time.pass(1_100);
    const second = submit(world, { id: 'second' });
    await world.time.pass(10);
    expect(first.receipt).toBeDefined();
    expect(second.receipt).toBeDefined();
    expect(group.map(({ ids }) => ids)).toEqual([['first']]);
    expect(named.map(({ ids }) => ids)).toEqual([['first'], ['second']]);
  });

  test('a transaction is resent to the new leader right after the election if the old leader exited', async () => {
    const world = stage();
    const { time } = world;
    const begunAtMs = time.monotonicMs();
    const heard = serveBatch(world, () => 'silence');
    const next = serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer2'));
    let ledSinceMs = begunAtMs - 60_000;
    serveInfo(
      world,
      undefined,
      () => 'orderer2',
      () => time.monotonicMs() - ledSinceMs,
    );
    const outcome = submit(world);
    await time.pass(300);
    expect([heard.length, next.length]).toEqual([1, 0]);
    ledSinceMs = time.monotonicMs();
    await time.pass(110);
    expect([heard.length, next.length]).toEqual([1, 1]);
    expect(outcome.receipt).toBeDefined();
    expect(next[0]!.message.header(headerNames.sentWithinMs)).toBeDefined();
    await time.pass(10_000);
    expect([heard.length, next.length]).toEqual([1, 1]);
  });

  test('a reply is not lost if an orderer keeps reporting a new leader', async () => {
    const world = stage();
    const { time, ordererBus } = world;
    serveInfo(
      world,
      undefined,
      () => 'orderer2',
      () => 0,
    );
    for (const subject of [
      subjectsOf().batch(CHANNEL),
      subjectsOf().batchTo(CHANNEL, 'orderer2'),
    ]) {
      ordererBus.subscribe(subject, ({ payload, reply }) => {
        const [id] = idsOfFrame(payload);
        time.after(400, () => ordererBus.publish(reply!, utf8(JSON.stringify(receiptOf(id!)))));
      });
    }
    const outcome = submit(world);
    await time.pass(410);
    expect(outcome.receipt).toBeDefined();
    await time.pass(2_000);
    const next = submit(world);
    await time.pass(410);
    expect(next.receipt).toBeDefined();
  });

  test('a client polls rarely during a long outage', async () => {
    const world = stage();
    let survey = 0;
    serveInfo(world);
    world.ordererBus.subscribe(subjectsOf().info(CHANNEL), () => {
      survey += 1;
    });
    submit(world, { timeoutMs: 60_000 });
    await world.time.pass(5_000);
    survey = 0;
    await world.time.pass(10_000);
    // Five polls per second, plus one for each attempt to submit.
    expect(survey).toBeLessThan(100);
  });

  test('the client does not look up the leader while a busy leader keeps replying in order', async () => {
    const world = stage();
    const { time, ordererBus } = world;
    let survey = 0;
    ordererBus.subscribe(subjectsOf().info(CHANNEL), () => {
      survey += 1;
    });
    ordererBus.subscribe(subjectsOf().batch(CHANNEL), ({ payload, reply }) => {
      const lines = accept({ ids: idsOfFrame(payload) }).map((receipt) => JSON.stringify(receipt));
      time.after(400, () => ordererBus.publish(reply!, utf8(lines.join('\n'))));
    });
    const outcomes = [];
    for (let sent = 0; sent < 40; sent++) {
      outcomes.push(submit(world));
      await time.pass(50);
    }
    await time.pass(1_000);
    expect(outcomes.every(({ receipt }) => receipt !== undefined)).toBe(true);
    // Before the first reply, nothing is known about the leader.
    expect(survey).toBeLessThan(10);
  });

  test('a hung leader is abandoned as soon as an orderer reports its successor', async () => {
    const world = stage();
    const { time } = world;
    const begunAtMs = time.monotonicMs();
    serveBatch(world, () => 'silence');
    const old = serveBatch(world, () => 'silence', subjectsOf().batchTo(CHANNEL, 'orderer2'));
    const next = serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer3'));
    // The new leader takes over before the second attempt, but the other orderers learn of the new
    // leader only after that attempt.
    const isKnown = () => time.monotonicMs() >= begunAtMs + 1_200;
    serveInfo(
      world,
      undefined,
      () => (isKnown() ? 'orderer3' : 'orderer2'),
      () => time.monotonicMs() - (isKnown() ? begunAtMs + 990 : begunAtMs - 60_000),
    );
    const outcome = submit(world);
    await time.pass(1_190);
    expect([old.length, next.length]).toEqual([1, 0]);
    await time.pass(100);
    expect(outcome.receipt).toBeDefined();
  });

  test('a hung orderer does not delay the leader lookup', async () => {
    const world = stage();
    const { time, ordererBus } = world;
    const begunAtMs = time.monotonicMs();
    serveBatch(world, () => 'silence');
    serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer2'));
    let survey = 0;
    ordererBus.subscribe(subjectsOf().info(CHANNEL), (message) => {
      survey += 1;
      if (survey % 2 === 1) return;
      const headers = { [headerNames.leaderForMs]: `${time.monotonicMs() - begunAtMs - 20}` };
      const reply = { ...infoReply(), leader: 'orderer2' };
      ordererBus.publish(message.reply!, utf8(JSON.stringify(reply)), { headers });
    });
    const outcome = submit(world);
    await time.pass(230);
    expect(outcome.receipt).toBeDefined();
  });

  test('if an attempt sent directly to the leader also times out, the client looks up the new leader', async () => {
    const world = stage();
    let leader = 'orderer2';
    serveBatch(world, () => 'silence');
    const old = serveBatch(world, () => 'silence', subjectsOf().batchTo(CHANNEL, 'orderer2'));
    const fresh = serveBatch(world, accept, subjectsOf().batchTo(CHANNEL, 'orderer3'));
    serveInfo(world, undefined, () => leader);
    const outcome = submit(world, { id: 'a' });
    await world.time.pass(1_500);
    leader = 'orderer3';
    await world.time.pass(600);
    expect(old).toHaveLength(1);
    expect(fresh).toHaveLength(1);
    expect(outcome.receipt).toBeDefined();
  });

  test('a former leader is not addressed again', async () => {
    const world = stage();
    const group = serveBatch(world, ({ ids }, index) =>
      index === 0 ? 'silence' : ids.map((id) => receiptOf(id)),
    );
    const old = serveBatch(
      world,
      () => ({ all: rejectionOf('NOT_LEADER', 100) }),
      subjectsOf().batchTo(CHANNEL, 'orderer2'),
    );
    serveInfo(world, undefined, () => 'orderer2');
    const outcome = submit(world, { id: 'a' });
    await world.time.pass(1_600);
    expect(old).toHaveLength(1);
    expect(group).toHaveLength(2);
    expect(outcome.receipt).toBeDefined();
  });

  test('each attempt carries the time remaining until the deadline', async () => {
    const world = stage();
    const heard = serveBatch(world, () => 'silence');
    submit(world, { timeoutMs: 2_500 });
    await world.time.pass(5_000);
    const remaining = heard.map(({ message }) => message.header(headerNames.timeoutMs));
    expect(remaining).toEqual(['2500', '1500']);
  });

  test('each attempt without a reply lengthens the next timeout, and a reply resets it', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 4 ? ids.map(() => rejectionOf('OVERLOADED', 100)) : 'silence',
    );
    submit(world, { timeoutMs: 30_000 });
    await world.time.pass(14_000);
    const startsMs = heard.map(({ atMs }) => atMs - heard[0]!.atMs);
    expect(startsMs.slice(0, 5)).toEqual([0, 1_000, 3_000, 7_000, 11_000]);
    expect(startsMs[6]! - startsMs[5]!).toBe(1_000);
  });

  test('nothing is sent while the connection is down', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    world.clientBus.disconnect();
    const outcome = submit(world);
    await world.time.pass(3_000);
    expect(outcome).toEqual({});
    world.clientBus.reconnect();
    await world.time.pass(200);
    expect(heard).toHaveLength(1);
    expect(outcome.receipt).toBeDefined();
  });

  test('losing the connection during an attempt causes a retry with the same id', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      index === 0 ? 'silence' : ids.map((id) => receiptOf(id)),
    );
    const outcome = submit(world, { id: 'cut' });
    await world.time.pass(10);
    world.clientBus.disconnect();
    await world.time.pass(1_000);
    world.clientBus.reconnect();
    await world.time.pass(1_000);
    expect(heard.map(({ ids }) => ids)).toEqual([['cut'], ['cut']]);
    expect(outcome.receipt).toBeDefined();
  });

  test('a malformed reply is rejected', async () => {
    const world = stage();
    const wrong = [
      { raw: 'not JSON' },
      { raw: '' },
      [receiptOf('other')],
      [{ status: 200 }],
    ] as const;
    const heard = serveBatch(
      world,
      ({ ids }, index) => wrong[index] ?? ids.map((id) => receiptOf(id)),
    );
    const outcome = submit(world, { id: 'mine' });
    await world.time.pass(9_000);
    expect(heard).toHaveLength(5);
    expect(outcome.receipt).toEqual(receiptOf('mine'));
  });
});

describe('when the batch subject has no responders', () => {
  test('and neither does the info subject, the channel is reported as not found', async () => {
    const world = stage();
    serveOthers(world);
    const outcome = submit(world);
    await world.time.pass(300);
    expect(outcome.error?.code).toBe('CHANNEL_NOT_FOUND');
    expect(outcome.error?.status).toBe(404);
  });

  test('because no orderer has started yet, the submission waits for one', async () => {
    const world = stage();
    const outcome = submit(world);
    await world.time.pass(3_000);
    expect(outcome).toEqual({});
    serveBatch(world, accept);
    await world.time.pass(3_000);
    expect(outcome.receipt).toBeDefined();
  });

  test('on a channel that was served before, the submission waits', async () => {
    const world = stage();
    const service = serveBatch(world, accept);
    const before = submit(world, { id: 'before' });
    await world.time.pass(10);
    expect(before.receipt).toBeDefined();
    service.subscription?.close();
    const outcome = submit(world, { id: 'after' });
    await world.time.pass(3_000);
    expect(outcome).toEqual({});
    serveBatch(world, accept);
    await world.time.pass(600);
    expect(outcome.receipt).toBeDefined();
  });

  test('but the info subject does, the submission waits for a leader and succeeds', async () => {
    const world = stage();
    serveInfo(world);
    const outcome = submit(world);
    await world.time.pass(3_000);
    expect(outcome).toEqual({});
    serveBatch(world, accept);
    await world.time.pass(600);
    expect(outcome.receipt).toBeDefined();
  });

  test('until the deadline, NO_LEADER reports that the transaction was never ordered', async () => {
    const world = stage();
    serveInfo(world);
    const outcome = submit(world, { timeoutMs: 2_000 });
    await world.time.pass(2_001);
    expect(outcome.error?.code).toBe('NO_LEADER');
  });
});

describe('at the deadline', () => {
  test('the outcome is unknown if an attempt got no reply', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const outcome = submit(world, { id: 'lost', timeoutMs: 300 });
    await world.time.pass(299);
    expect(outcome).toEqual({});
    await world.time.pass(2);
    expect(outcome.error?.code).toBe('OUTCOME_UNKNOWN');
    expect(outcome.error?.status).toBe(504);
    expect(outcome.error?.refusal.id).toBe('lost');
  });

  test('the outcome is also unknown during a leader lookup', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    world.ordererBus.subscribe(subjectsOf().info(CHANNEL), () => {});
    const outcome = submit(world, { id: 'lost', timeoutMs: 1_200 });
    await world.time.pass(1_201);
    expect(outcome.error?.code).toBe('OUTCOME_UNKNOWN');
  });

  test('the outcome stays unknown even if later attempts were rejected', async () => {
    const world = stage();
    serveBatch(world, ({ ids }, index) =>
      index === 0 ? 'silence' : ids.map(() => rejectionOf('NOT_LEADER', 100)),
    );
    const outcome = submit(world, { timeoutMs: 3_000 });
    await world.time.pass(3_001);
    expect(outcome.error?.code).toBe('OUTCOME_UNKNOWN');
  });

  test('the error is the last rejection if it is certain that no attempt was ordered', async () => {
    const world = stage();
    serveBatch(world, ({ ids }) => ids.map(() => rejectionOf('OVERLOADED', 100)));
    const outcome = submit(world, { timeoutMs: 1_000 });
    await world.time.pass(1_001);
    expect(outcome.error?.code).toBe('OVERLOADED');
  });

  test('the error is DISCONNECTED if there is no connection', async () => {
    const world = stage();
    world.clientBus.disconnect();
    const outcome = submit(world, { timeoutMs: 1_000 });
    await world.time.pass(1_001);
    expect(outcome.error?.code).toBe('DISCONNECTED');
  });

  test('of one submission, submissions with later deadlines continue', async () => {
    const world = stage();
    serveBatch(world, ({ ids, atMs }) =>
      atMs < 3_000 ? 'silence' : ids.map((id) => receiptOf(id)),
    );
    const short = submit(world, { id: 'short', timeoutMs: 50 });
    const long = submit(world, { id: 'long' });
    await world.time.pass(51);
    expect(short.error?.code).toBe('OUTCOME_UNKNOWN');
    await world.time.pass(5_000);
    expect(long.receipt).toEqual(receiptOf('long'));
  });

  test('a submission fails permanently, and a late reply resolves only the submissions that are still waiting', async () => {
    const world = stage();
    const { ordererBus, time } = world;
    serveBatch(world, ({ ids, message }) => {
      const reply = ids.map((id) => JSON.stringify(receiptOf(id))).join('\n');
      time.after(200, () => ordererBus.publish(message.reply!, Buffer.from(reply)));
      return 'silence';
    });
    const controller = new AbortController();
    const late = submit(world, { id: 'late', timeoutMs: 100 });
    const abandoned = submit(world, { id: 'abandoned', signal: controller.signal });
    const kept = submit(world, { id: 'kept' });
    await time.pass(150);
    controller.abort(new Error('enough'));
    await time.pass(100);
    expect(late.error?.code).toBe('OUTCOME_UNKNOWN');
    expect((abandoned.error as Error).message).toBe('enough');
    expect(kept.receipt).toEqual(receiptOf('kept'));
    expect(late.receipt).toBeUndefined();
    expect(world.time.timerCount).toBe(0);
  });

  test('no timer is left running once no submission is pending', async () => {
    const world = stage();
    serveBatch(world, accept);
    submit(world);
    await world.time.pass(1);
    expect(world.time.timerCount).toBe(0);
  });
});

describe('a submission with an application-chosen id, which might have been used before,', () => {
  const unknownBecauseOf = (cause: string) => ({ code: 'OUTCOME_UNKNOWN', cause });

  test.each([
    ['there is no leader', 'NO_LEADER', (world: Stage) => serveInfo(world)],
    ['there is no connection', 'DISCONNECTED', (world: Stage) => world.clientBus.disconnect()],
    [
      'an orderer refuses the frame without checking its ids',
      'OVERLOADED',
      (world: Stage) => serveBatch(world, () => ({ all: rejectionOf('OVERLOADED', 100) })),
    ],
    [
      'the orderer does not know the outcome either',
      'NOT_LEADER',
      (world: Stage) =>
        serveBatch(world, ({ ids }) =>
          ids.map((id) => ({ ...rejection('OUTCOME_UNKNOWN', { cause: 'NOT_LEADER' }), id })),
        ),
    ],
  ] as const)(
    'has an unknown outcome where a generated id would get a definite error: %s',
    async (_, cause, begin) => {
      const world = stage();
      begin(world);
      const [chosen, fresh] = [
        submit(world, { id: 'a', timeoutMs: 1_000 }),
        submit(world, { timeoutMs: 1_000 }),
      ];
      await world.time.pass(1_001);
      expect(chosen.error?.refusal.error).toMatchObject(unknownBecauseOf(cause));
      expect(fresh.error?.code).toBe(cause);
    },
  );

  test('has an unknown outcome if no orderer replies, as the channel might exist', async () => {
    const world = stage();
    const outcome = submit(world, { id: 'a', timeoutMs: 1_000 });
    await world.time.pass(1_001);
    expect(outcome.error?.refusal.error).toMatchObject(unknownBecauseOf('NO_ANSWER'));
  });

  test('immediately fails with an unknown outcome if the channel is not found', async () => {
    const world = stage();
    serveOthers(world);
    const [chosen, fresh] = [submit(world, { id: 'a' }), submit(world)];
    await world.time.pass(300);
    const lasting = { ...unknownBecauseOf('CHANNEL_NOT_FOUND'), retryable: false };
    expect(chosen.error?.refusal.error).toMatchObject(lasting);
    expect(fresh.error?.code).toBe('CHANNEL_NOT_FOUND');
  });

  test('keeps an earlier unknown outcome when it is resubmitted to a closed client', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const before = submit(world, { id: 'a', timeoutMs: 300 });
    await world.time.pass(301);
    expect(before.error?.code).toBe('OUTCOME_UNKNOWN');
    await world.client.close();
    const [again, other] = [submit(world, { id: 'a' }), submit(world, { id: 'b' })];
    await world.time.pass(1);
    const lasting = { ...unknownBecauseOf('CLIENT_CLOSED'), retryable: false };
    expect(again.error?.refusal.error).toMatchObject(lasting);
    expect(other.error?.code).toBe('CLIENT_CLOSED');
  });
});

test('a retry states how long ago the first attempt was sent, so the leader does not call it a duplicate', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }, index) =>
    index === 0 ? 'silence' : ids.map((id) => receiptOf(id)),
  );
  submit(world, { id: 'a' });
  await world.time.pass(3_000);
  const sentWithinMs = heard.map(({ message }) => message.header('Cairn-Sent-Within-Ms'));
  expect(sentWithinMs[0]).toBeUndefined();
  const elapsedMs = heard[1]!.atMs - heard[0]!.atMs;
  expect(Number(sentWithinMs[1])).toBeGreaterThanOrEqual(elapsedMs);
});

test('a resubmission after a receipt is reported as a duplicate, even if the first reply to it is lost', async () => {
  const world = stage();
  // The leader cannot tell that the resubmission is a duplicate, because its own pending first
  // attempt could have ordered the transaction.
  serveBatch(world, ({ ids }, index) =>
    index === 1 ? 'silence' : ids.map((id) => receiptOf(id, { duplicate: false })),
  );
  const first = submit(world, { id: 'a' });
  await world.time.pass(10);
  const again = submit(world, { id: 'a' });
  await world.time.pass(3_000);
  expect(first.receipt).toMatchObject({ duplicate: false });
  expect(again.receipt).toMatchObject({ duplicate: true });
});

describe('the send window', () => {
  test('allows at most 16 MiB in flight', async () => {
    const world = stage();
    const heard = serveBatch(world, () => 'silence');
    for (let i = 0; i < 80; i++) submit(world, { id: `t${i}` }, 'x'.repeat(250 * 1024));
    await world.time.pass(500);
    const bytes = heard.reduce((total, { message }) => total + message.payload.length, 0);
    expect(bytes).toBeGreaterThan(15 * 1024 * 1024);
    expect(bytes).toBeLessThan(16.5 * 1024 * 1024);
  });

  test('eventually rejects a client that submits without waiting for receipts', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const outcomes = Array.from({ length: 400 }, (_, i) =>
      submit(world, { id: `t${i}` }, 'x'.repeat(250 * 1024)),
    );
    await world.time.pass(10);
    expect(outcomes.at(-1)!.error?.cause).toMatchObject({ code: 'OVERLOADED' });
    expect(outcomes[0]!.error).toBeUndefined();
  });

  test.each(['submit', 'submitMany', 'submitAtomic'] as const)(
    'does not report an id as rejected while %s has it in flight',
    async (method) => {
      const world = stage();
      serveBatch(world, () => 'silence');
      const channel = world.client.channel(CHANNEL);
      const items = ['other', 'sent'].map((id) => ({ id, payload: 'x' }));
      if (method === 'submit') submit(world, { id: 'sent' });
      else Promise.resolve(channel[method](items)).catch(() => {});
      await world.time.pass(10);
      const payload = 'x'.repeat(250 * 1024);
      for (let i = 0; i < 400; i++) submit(world, {}, payload);
      const [retry, fresh] = ['sent', undefined].map((id) => submit(world, { id }, payload));
      await world.time.pass(10);
      expect(retry!.error).toMatchObject({
        code: 'OUTCOME_UNKNOWN',
        cause: { code: 'OVERLOADED' },
      });
      expect(fresh!.error?.code).toBe('OVERLOADED');
    },
  );

  test('does not report an atomic batch as rejected if any of its ids may be in a block', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const channel = world.client.channel(CHANNEL);
    submit(world, { id: 'sent' });
    await world.time.pass(10);
    await world.client.close();
    const batch = channel.submitAtomic(['fresh', 'sent'].map((id) => ({ id, payload: 'x' })));
    await expect(batch).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  });

  test.each(['expired', 'aborted'])('frees the queue of %s submissions', async (how) => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const payload = 'x'.repeat(250 * 1024);
    // These fill the window, and stay at the head of the queue.
    for (let i = 0; i < 80; i++) submit(world, { timeoutMs: 60_000 }, payload);
    for (let round = 0; round < 4; round++) {
      const stop = new AbortController();
      const limit = how === 'expired' ? { timeoutMs: 100 } : { signal: stop.signal };
      for (let i = 0; i < 100; i++) submit(world, limit, payload);
      await world.time.pass(100);
      stop.abort();
    }
    expect(world.client.stats().shed).toBe(0);
  });

  test('keeps delivering receipts even if callers that it rejects retry immediately', async () => {
    const world = stage();
    serveBatch(world, accept);
    const channel = world.client.channel(CHANNEL);
    const payload = 'x'.repeat(250 * 1024);
    let receipts = 0;
    let rejections = 0;
    const work = async () => {
      while (rejections < 4_000) {
        try {
          await channel.submit(payload);
          receipts += 1;
          return;
        } catch {
          rejections += 1;
        }
      }
    };
    const all = Promise.all(Array.from({ length: 400 }, work));
    await world.time.pass(5_000);
    await all;
    expect(rejections).toBeGreaterThan(0);
    expect(receipts).toBe(400);
  });
});

describe('cancellation', () => {
  test('an aborted submission rejects with the reason and is not sent again', async () => {
    const world = stage();
    const heard = serveBatch(world, () => 'silence');
    const controller = new AbortController();
    const outcome = submit(world, { signal: controller.signal });
    await world.time.pass(100);
    controller.abort(new Error('enough'));
    await world.time.pass(3_000);
    expect((outcome.error as Error).message).toBe('enough');
    expect(heard).toHaveLength(1);
  });

  test('closing the client rejects each pending submission with what is known about its outcome', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const sent = submit(world, { id: 'sent' });
    await world.time.pass(10);
    const waiting = submit(world, {});
    await world.client.close();
    const late = submit(world, { id: 'late' });
    await world.time.pass(10);
    expect([sent, waiting, late].map(({ error }) => error?.code)).toEqual([
      'OUTCOME_UNKNOWN',
      'CLIENT_CLOSED',
      'CLIENT_CLOSED',
    ]);
    expect(world.time.timerCount).toBe(0);
  });
});
