import { ONE_DEADLINE } from '@cairn/transport';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import type { Submission, SubmitManyOptions, Submitted } from '../../src/index.ts';
import { CHANNEL, signerOf } from '../support/sample-channel.ts';
import {
  CHANNEL_ID,
  receiptOf,
  rejectionOf,
  type Stage,
  serveBatch,
  serveInfo,
  stage,
} from '../support/scripted-orderer.ts';
import { accept } from '../support/submitting.ts';

/** A frame holds four of these payloads. */
const QUARTER = new Uint8Array(120_000);

const numbered = (count: number, prefix = 't', payload: Submission['payload'] = QUARTER) =>
  Array.from({ length: count }, (_, at) => ({ id: `${prefix}${at}`, payload }));

const idsOf = (items: readonly { readonly id: string }[]) => items.map(({ id }) => id);

const codesOf = (items: readonly Submitted[]) =>
  items.map(({ outcome }) =>
    'error' in outcome ? [outcome.error.code, outcome.error.cause].join(' ').trim() : 200,
  );

const reject = (id: string, ...reason: Parameters<typeof rejectionOf>) => ({
  ...rejectionOf(...reason),
  id,
});

function start({ client }: Stage, input: Iterable<Submission>, options: SubmitManyOptions = {}) {
  const outcomes = client.channel(CHANNEL).submitMany(input, { ordered: true, ...options });
  const seen = { items: [] as Submitted[], isDone: false, outcomes };
  void (async () => {
    for await (const item of outcomes) seen.items.push(item);
    seen.isDone = true;
  })();
  return seen;
}

test('concurrent calls each keep their order through lost, partial and rejected requests', async () => {
  const fault = fc.constantFrom('none', 'lost', 'noReply', 'partial', 'tooLarge');
  const counts = fc.array(fc.integer({ min: 1, max: 30 }), { minLength: 1, maxLength: 3 });
  const property = fc.property(counts, fc.array(fault), async (lengths, faults) => {
    const world = stage(64 * 1024);
    const ledger = new Set<string>();
    serveInfo(world);
    serveBatch(world, ({ ids }, index) => {
      const kind = faults[index];
      if (kind === 'lost') return 'silence';
      if (kind === 'tooLarge' && ids.length > 1) return { all: rejectionOf('BATCH_TOO_LARGE') };
      for (const id of kind === 'partial' ? ids.slice(0, ids.length >> 1) : ids) ledger.add(id);
      if (kind === 'noReply') return 'silence';
      return ids.map((id) => (ledger.has(id) ? receiptOf(id) : reject(id, 'OVERLOADED')));
    });
    const inputs = lengths.map((length, at) => numbered(length, `${at}-`, 'x'.repeat(7_000)));
    const calls = inputs.map((input) => start(world, input, { timeoutMs: 60_000 }));
    await world.time.pass(60_000);
    for (const [at, input] of inputs.entries()) {
      expect([...ledger].filter((id) => id.startsWith(`${at}-`))).toEqual(idsOf(input));
      expect(codesOf(calls[at]!.items)).toEqual(input.map(() => 200));
    }
  });
  await fc.assert(property, { numRuns: 25 });
});

test('small calls share a frame, but no call is divided between two frames', async () => {
  const world = stage();
  const heard = serveBatch(world, accept);
  for (const prefix of 'abc') start(world, numbered(prefix === 'a' ? 1 : 2, prefix));
  await world.time.pass(10);
  expect(heard.map(({ ids }) => ids.join())).toEqual(['a0,b0,b1', 'c0,c1']);
});

test('signed transactions stay within the part of a frame that a leader admits together', async () => {
  const world = stage();
  const heard = serveBatch(world, accept);
  const channel = world.client.channel(CHANNEL, { author: signerOf(9), channelId: CHANNEL_ID });
  for (const input of [numbered(10, 'a', 'x'), numbered(70, 'b', 'x')]) {
    void channel.submitMany(input, { ordered: true }).then();
  }
  await world.time.pass(10);
  expect(heard.map(({ ids }) => ids.length)).toEqual([10, 64, 6]);
});

test('an invalid or conflicting transaction holds nothing back', async () => {
  const world = stage();
  serveBatch(world, ({ ids }) =>
    ids.map((id) => (id === 't1' ? reject(id, 'ID_CONFLICT') : receiptOf(id))),
  );
  const seen = start(world, [{ id: 'bad id', payload: 'x' }, ...numbered(6)]);
  await world.time.pass(10);
  expect(codesOf(seen.items)).toEqual(['BAD_ID', 200, 'ID_CONFLICT', 200, 200, 200, 200]);
});

test('a missing permission stops the call, and each item of an array gets an outcome', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => reject(id, 'NOT_A_WRITER')));
  const input = [...numbered(3), { payload: QUARTER }];
  const seen = start(world, input, { concurrency: 1, untilCommitted: true });
  await world.time.pass(10);
  expect(heard).toHaveLength(1);
  // Only an id that the library generated is known to be in no block.
  const unknown = 'OUTCOME_UNKNOWN NOT_A_WRITER';
  expect(codesOf(seen.items)).toEqual(['NOT_A_WRITER', unknown, unknown, 'NOT_A_WRITER']);
});

test('a timeout closes an endless input, and each transaction that was read gets an outcome', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => reject(id, 'FROZEN')));
  const input = { read: 0, isClosed: false };
  function* endless() {
    try {
      for (;;) yield { id: `t${input.read++}`, payload: QUARTER };
    } finally {
      input.isClosed = true;
    }
  }
  const seen = start(world, endless(), { timeoutMs: 1_000, concurrency: 6 });
  await world.time.pass(20_000);
  expect(heard.flatMap(({ ids }) => ids)).toEqual(['t0', 't1', 't2', 't3']);
  expect([seen.isDone, input.isClosed, seen.items.length]).toEqual([true, true, input.read]);
  expect(codesOf(seen.items).slice(3, 5)).toEqual(['FROZEN', 'OUTCOME_UNKNOWN FROZEN']);
});

test('the rest of a frame is not resent without a transaction that has failed', async () => {
  const world = stage();
  const heard = serveBatch(world, () => [
    reject('t0', 'NOT_SIGNED'),
    receiptOf('t1'),
    reject('t2', 'OVERLOADED'),
  ]);
  const seen = start(world, numbered(3));
  await world.time.pass(5_000);
  expect(heard).toHaveLength(1);
  expect(codesOf(seen.items)).toEqual(['NOT_SIGNED', 200, 'OVERLOADED']);
});

test.each([
  [false, 12],
  [true, 4],
])('with one deadline for the call: %s, %i slow transactions commit', async (isOne, count) => {
  const world = stage();
  serveBatch(world, ({ ids }, index) =>
    ids.map((id) => (index % 2 === 0 ? reject(id, 'OVERLOADED', 600) : receiptOf(id))),
  );
  const options = { timeoutMs: 1_000, [ONE_DEADLINE]: isOne };
  const seen = start(world, numbered(12), options);
  await world.time.pass(5_000);
  expect(seen.items).toHaveLength(12);
  expect(codesOf(seen.items).filter((code) => code === 200)).toHaveLength(count);
});

test('untilCommitted outlasts the longest timeout that an orderer accepts', async () => {
  const world = stage();
  const endMs = world.time.monotonicMs() + 700_000;
  const heard = serveBatch(world, ({ ids, atMs }) =>
    ids.map((id) => (atMs < endMs && id !== 't0' ? reject(id, 'FROZEN', 90_000) : receiptOf(id))),
  );
  const seen = start(world, numbered(6), { untilCommitted: true });
  await world.time.pass(900_000);
  const frames = [...new Set(heard.map(({ ids }) => ids.join()))];
  expect(frames).toEqual(['t0,t1,t2,t3', 't1,t2,t3', 't4,t5']);
  expect(codesOf(seen.items)).toEqual([200, 200, 200, 200, 200, 200]);
});

test('nothing more is sent after the application leaves the loop', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => reject(id, 'OVERLOADED')));
  const seen = start(world, numbered(6));
  await world.time.pass(10);
  await seen.outcomes.return?.();
  await world.time.pass(20_000);
  expect(heard).toHaveLength(1);
});

test('closing the client ends a call that retries until it commits', async () => {
  const world = stage();
  serveBatch(world, () => 'silence');
  const seen = start(world, numbered(6), { untilCommitted: true });
  await world.time.pass(10);
  void world.client.close();
  await world.time.pass(20_000);
  expect(seen.isDone).toBe(true);
  expect(codesOf(seen.items)).toEqual(Array(6).fill('OUTCOME_UNKNOWN CLIENT_CLOSED'));
});
