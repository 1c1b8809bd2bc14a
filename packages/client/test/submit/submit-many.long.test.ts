import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Submission, Submitted } from '../../src/index.ts';
import { CHANNEL, signerOf } from '../support/sample-channel.ts';
import {
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';

const accept = ({ ids }: { ids: readonly string[] }) => ids.map((id) => receiptOf(id));

function numbered(count: number): Submission[] {
  return Array.from({ length: count }, (_, i) => ({ id: `t${i}`, payload: `payload ${i}` }));
}

function collect(outcomes: AsyncIterable<Submitted>) {
  const seen: { items: Submitted[]; done: boolean; error: unknown } = {
    items: [],
    done: false,
    error: null,
  };
  void (async () => {
    try {
      for await (const item of outcomes) seen.items.push(item);
    } catch (error) {
      seen.error = error;
    }
    seen.done = true;
  })();
  return seen;
}

function channelOf({ client }: Stage) {
  return client.channel(CHANNEL);
}

describe('submitMany', () => {
  test('with an author reads a single-reader stream and closes it at the end', async () => {
    const world = stage();
    serveInfo(world);
    serveBatch(world, accept);
    let isClosed = false;
    const stream = new ReadableStream<Submission>({
      start: (controller) => numbered(5).forEach((each) => void controller.enqueue(each)),
      cancel: () => {
        isClosed = true;
      },
    });
    const channel = world.client.channel(CHANNEL, { author: signerOf(9) });
    const outcomes = channel.submitMany(stream as AsyncIterable<Submission>, { concurrency: 1 });
    const first = outcomes.next();
    await world.time.pass(100);
    expect(await first).toMatchObject({ value: { id: 't0', outcome: { status: 200 } } });
    await outcomes.return?.();
    await world.time.pass(100);
    expect(isClosed).toBe(true);
  });

  test('yields outcomes in input order, whichever frame gets its reply first', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 0, max: 1_500 }),
        fc.integer({ min: 1, max: 700 }),
        fc.array(fc.boolean(), { maxLength: 6 }),
        async (count, concurrency, heldBack) => {
          const world = stage();
          serveBatch(world, ({ ids }, index) =>
            heldBack[index]
              ? ids.map(() => rejectionOf('OVERLOADED', 50))
              : ids.map((id) => receiptOf(id)),
          );
          const seen = collect(channelOf(world).submitMany(numbered(count), { concurrency }));
          await world.time.pass(10_000);
          expect(seen.done).toBe(true);
          expect(seen.items.map(({ id }) => id)).toEqual(numbered(count).map(({ id }) => id));
          expect(seen.items.every(({ outcome }) => outcome.status === 200)).toBe(true);
        },
      ),
      { numRuns: 15 },
    );
  });

  test('yields a rejection in order, without blocking the other submissions', async () => {
    const world = stage();
    serveBatch(world, ({ ids }) =>
      ids.map((id) => (id === 't1' ? rejectionOf('ID_CONFLICT') : receiptOf(id))),
    );
    const input = [...numbered(2), { id: 'bad id', payload: 'x' }, { id: 'empty', payload: '' }];
    const seen = collect(channelOf(world).submitMany(input));
    await world.time.pass(10);
    const codes = seen.items.map(({ outcome }) => ('error' in outcome ? outcome.error.code : 200));
    expect(codes).toEqual([200, 'ID_CONFLICT', 'BAD_ID', 'EMPTY_TRANSACTION']);
  });

  test('with `untilCommitted` retries until it gets a receipt or a permanent rejection', async () => {
    const world = stage();
    const up = { isUp: false };
    serveBatch(world, ({ ids }) =>
      ids.map((id) => {
        if (id === 't1') return rejectionOf('ID_CONFLICT');
        return up.isUp ? receiptOf(id) : rejectionOf('OVERLOADED', 50);
      }),
    );
    const options = { untilCommitted: true, timeoutMs: 10 };
    const seen = collect(channelOf(world).submitMany(numbered(3), options));
    await world.time.pass(1_300_000);
    expect(seen.items).toEqual([]);
    up.isUp = true;
    await world.time.pass(10_000);
    expect(seen.items.map(({ id, outcome }) => [id, outcome.status])).toEqual([
      ['t0', 200],
      ['t1', 409],
      ['t2', 200],
    ]);
    expect(seen.done).toBe(true);
  });

  test('with `untilCommitted` ends when the client is closed', async () => {
    const world = stage();
    serveBatch(world, ({ ids }) => ids.map(() => rejectionOf('OVERLOADED', 50)));
    const seen = collect(channelOf(world).submitMany(numbered(2), { untilCommitted: true }));
    await world.time.pass(100);
    await world.client.close();
    await world.time.pass(10_000);
    expect(seen).toMatchObject({ done: true, error: null });
    expect(seen.items).toHaveLength(2);
    expect(world.time.timerCount).toBe(0);
  });

  test('reads no more input than the limit on submissions in flight allows', async () => {
    const world = stage();
    let read = 0;
    function* input() {
      for (;;) yield { id: `t${read++}`, payload: 'x' };
    }
    serveBatch(world, () => 'silence');
    collect(channelOf(world).submitMany(input(), { concurrency: 100 }));
    await world.time.pass(10);
    expect(read).toBe(100);
  });

  test('pauses reading the input while the consumer of outcomes is slow', async () => {
    const world = stage();
    let read = 0;
    function* input() {
      for (;;) yield { id: `t${read++}`, payload: 'x' };
    }
    serveBatch(world, accept);
    const outcomes = channelOf(world).submitMany(input(), { concurrency: 100 });
    const first = outcomes.next();
    await world.time.pass(100);
    expect((await first).value).toMatchObject({ id: 't0' });
    expect(read).toBeLessThanOrEqual(101);
    await outcomes.return?.();
  });

  test('does not hold back outcomes while the input is slow', async () => {
    const world = stage();
    async function* input() {
      yield { id: 'first', payload: 'x' };
      await new Promise((resolve) => world.time.after(60_000, () => resolve(null)));
      yield { id: 'second', payload: 'x' };
    }
    serveBatch(world, accept);
    const seen = collect(channelOf(world).submitMany(input()));
    await world.time.pass(10);
    expect(seen.items.map(({ id }) => id)).toEqual(['first']);
    await world.time.pass(60_000);
    expect(seen.items.map(({ id }) => id)).toEqual(['first', 'second']);
    expect(seen.done).toBe(true);
  });

  test('throws an input error after yielding the outcomes of the items already read', async () => {
    const world = stage();
    function* input() {
      yield { id: 'read', payload: 'x' };
      throw new Error('the file ended badly');
    }
    serveBatch(world, accept);
    const seen = collect(channelOf(world).submitMany(input()));
    await world.time.pass(10);
    expect(seen.items).toHaveLength(1);
    expect(seen.error).toEqual(new Error('the file ended badly'));
  });

  test('closes the input if the consumer stops early', async () => {
    const world = stage();
    let closed = false;
    function* input() {
      try {
        for (let i = 0; ; i++) yield { id: `t${i}`, payload: 'x' };
      } finally {
        closed = true;
      }
    }
    serveBatch(world, accept);
    const reading = (async () => {
      for await (const _ of channelOf(world).submitMany(input(), { concurrency: 10 })) break;
    })();
    await world.time.pass(10);
    await reading;
    expect(closed).toBe(true);
  });

  test('submits items as they arrive if the input yields one per tick', async () => {
    const world = stage();
    async function* input() {
      for (const submission of numbered(50)) {
        await new Promise((resolve) => world.time.after(1, () => resolve(null)));
        yield submission;
      }
    }
    serveBatch(world, accept);
    const seen = collect(channelOf(world).submitMany(input()));
    await world.time.pass(100);
    expect(seen.items).toHaveLength(50);
  });

  test('keeps mixed outcomes from one frame in order, including retried ones', async () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }, index) =>
      ids.map((id) => {
        if (id === 't1') return receiptOf(id, { duplicate: true });
        if (id === 't2') return rejectionOf('ID_CONFLICT');
        return id === 't3' && index === 0 ? rejectionOf('OVERLOADED', 50) : receiptOf(id);
      }),
    );
    const seen = collect(channelOf(world).submitMany(numbered(5)));
    await world.time.pass(10);
    expect(seen.items.map(({ id }) => id)).toEqual(['t0', 't1', 't2']);
    await world.time.pass(1_000);
    expect(seen.items.map(({ outcome }) => outcome.status)).toEqual([200, 200, 409, 200, 200]);
    expect(heard.map(({ ids }) => ids)).toEqual([['t0', 't1', 't2', 't3', 't4'], ['t3']]);
    expect(seen.done).toBe(true);
  });

  test('yields an expired deadline like any other outcome', async () => {
    const world = stage();
    async function* input() {
      yield { id: 'early', payload: 'x' };
      await new Promise((resolve) => world.time.after(600, () => resolve(null)));
      yield { id: 'late', payload: 'x' };
    }
    serveBatch(world, ({ ids, atMs }) =>
      atMs < 2_500 ? 'silence' : ids.map((id) => receiptOf(id)),
    );
    const seen = collect(channelOf(world).submitMany(input(), { timeoutMs: 1_200 }));
    await world.time.pass(5_000);
    const codes = seen.items.map(({ outcome }) => ('error' in outcome ? outcome.error.code : 200));
    expect(codes).toEqual(['OUTCOME_UNKNOWN', 200]);
    expect(seen.done).toBe(true);
  });

  test('resolves the submissions in flight and fails the remaining input if the client closes', async () => {
    const world = stage();
    serveBatch(world, () => 'silence');
    const seen = collect(channelOf(world).submitMany(numbered(30), { concurrency: 10 }));
    await world.time.pass(10);
    await world.client.close();
    await world.time.pass(10);
    const codes = seen.items.map(({ outcome }) => ('error' in outcome ? outcome.error.code : 200));
    expect(codes.slice(0, 10)).toEqual(Array(10).fill('OUTCOME_UNKNOWN'));
    expect(codes.slice(10)).toEqual(Array(20).fill('CLIENT_CLOSED'));
    expect(seen.done).toBe(true);
    expect(world.time.timerCount).toBe(0);
  });

  test('keeps reading the input while the consumer is busy with an outcome', async () => {
    const world = stage();
    const heard = serveBatch(world, accept);
    const outcomes = channelOf(world).submitMany(numbered(3), { concurrency: 1 });
    const first = outcomes.next();
    await world.time.pass(10);
    expect((await first).value).toMatchObject({ id: 't0' });
    expect(heard.map(({ ids }) => ids)).toEqual([['t0'], ['t1']]);
  });

  test('throws for an invalid item as it does for an input error', async () => {
    const world = stage();
    serveBatch(world, accept);
    const input = [...numbered(2), { id: 'none' } as unknown as Submission, ...numbered(1)];
    const seen = collect(channelOf(world).submitMany(input));
    await world.time.pass(10);
    expect(seen.items.map(({ id }) => id)).toEqual(['t0', 't1']);
    expect(seen.error).toMatchObject({ code: 'MALFORMED_REQUEST' });
  });

  test.each([
    ['a string', 'pay 1 to bob'],
    ['bytes', new TextEncoder().encode('pay 1 to bob')],
  ])('rejects a bare payload and names its type: %s', async (kind, payload) => {
    const input = [payload] as unknown as Submission[];
    const seen = collect(channelOf(stage()).submitMany(input));
    await expect
      .poll(() => seen.error)
      .toMatchObject({
        message: `A submission must be an object { payload, id? }, not ${kind}.`,
      });
  });

  test.each(['at once', 'in time'])(
    'closes the input after an invalid item if the input delivers %s',
    async (how) => {
      const world = stage();
      serveBatch(world, accept);
      let closed = false;
      function* atOnce() {
        try {
          yield* [{ id: 't0', payload: 'good' }, 17 as unknown as Submission];
        } finally {
          closed = true;
        }
      }
      async function* inTime() {
        yield* atOnce();
      }
      const input = how === 'at once' ? atOnce() : inTime();
      const seen = collect(channelOf(world).submitMany(input));
      await world.time.pass(100);
      expect([seen.items.length, seen.done, closed]).toEqual([1, true, true]);
      expect(seen.error).toBeInstanceOf(Error);
    },
  );
});

describe('the iterator that submitMany returns', () => {
  test('resolves concurrent calls in order, and then always reports the end', async () => {
    const world = stage();
    serveBatch(world, accept);
    const outcomes = channelOf(world).submitMany(numbered(3));
    const steps = Promise.all(Array.from({ length: 5 }, () => outcomes.next()));
    await world.time.pass(10);
    expect((await steps).map(({ value }) => value?.id)).toEqual([
      't0',
      't1',
      't2',
      undefined,
      undefined,
    ]);
    expect(await outcomes.next()).toEqual({ done: true, value: undefined });
  });

  test('reports an input error once', async () => {
    const world = stage();
    const next = (): IteratorResult<Submission> => {
      throw new Error('no file');
    };
    const outcomes = channelOf(world).submitMany({ [Symbol.iterator]: () => ({ next }) });
    await expect(outcomes.next()).rejects.toThrow('no file');
    expect(await outcomes.next()).toEqual({ done: true, value: undefined });
  });

  test('when stopped, ends all pending calls and reads nothing more', async () => {
    const world = stage();
    let read = 0;
    async function* input() {
      for (;;) {
        await new Promise((resolve) => world.time.after(100, () => resolve(null)));
        yield { id: `t${read++}`, payload: 'x' };
      }
    }
    const heard = serveBatch(world, () => 'silence');
    const outcomes = channelOf(world).submitMany(input());
    const waiting = outcomes.next();
    await world.time.pass(150);
    expect(await outcomes.return?.('enough')).toEqual({ done: true, value: 'enough' });
    expect(await waiting).toEqual({ done: true, value: undefined });
    await world.time.pass(500);
    expect(heard[0]!.ids).toEqual(['t0']);
    expect(read).toBeLessThanOrEqual(2);
  });

  test('when stopped by an error, rethrows it and closes the input', async () => {
    const world = stage();
    let closed = false;
    function* input() {
      try {
        for (const submission of numbered(50)) yield submission;
      } finally {
        closed = true;
      }
    }
    const outcomes = channelOf(world).submitMany(input(), { concurrency: 5 });
    void outcomes.next();
    await expect(outcomes.throw?.(new Error('changed my mind'))).rejects.toThrow('changed my mind');
    expect(closed).toBe(true);
  });
});
