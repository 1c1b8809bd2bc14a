/**
 * `submitMany` without a loop: awaiting submits an array, and no submission is silently dropped.
 */
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type { Submission } from '../../src/index.ts';
import { CHANNEL } from '../support/sample-channel.ts';
import { receiptOf, rejectionOf, serveBatch, stage } from '../support/scripted-orderer.ts';

const numbered = (count: number): Submission[] =>
  Array.from({ length: count }, (_, i) => ({ id: `t${i}`, payload: `payload ${i}` }));

function play() {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) =>
    ids.map((id) => (id === 't1' ? rejectionOf('ID_CONFLICT') : receiptOf(id))),
  );
  const submitted = () => heard.flatMap(({ ids }) => ids);
  return { world, submitted, channel: world.client.channel(CHANNEL) };
}

describe('an array passed to submitMany', () => {
  test('is submitted by `await` alone, which returns the outcomes as a list', async () => {
    const { world, submitted, channel } = play();
    const awaited = (async () => await channel.submitMany(numbered(9_000)))();
    await world.time.pass(10_000);
    const list = await awaited;
    expect(submitted()).toHaveLength(9_000);
    expect(list).toHaveLength(9_000);
    expect(list.slice(0, 3).map(({ id, outcome }) => [id, outcome.status])).toEqual([
      ['t0', 200],
      ['t1', 409],
      ['t2', 200],
    ]);
    expect(world.time.timerCount).toBe(0);
  });

  test('can still be iterated by programs that await the iterator first', async () => {
    const { world, channel } = play();
    const open = async () => channel.submitMany(numbered(3));
    const opened = open();
    await world.time.pass(1_000);
    const outcomes = await opened;
    expect(await outcomes.next()).toMatchObject({ done: false, value: { id: 't0' } });
    const ids: string[] = [];
    for await (const { id } of outcomes) ids.push(id);
    expect(ids).toEqual(['t0', 't1', 't2']);
  });

  test('with one invalid item is rejected as a whole', async () => {
    const { submitted, channel } = play();
    const items = [...numbered(2), { id: 'bad', payload: 17 } as never];
    await expect(channel.submitMany(items)).rejects.toMatchObject({ code: 'MALFORMED_REQUEST' });
    expect(submitted()).toEqual([]);
  });
});

test('an input that is not an array is read only when iterated, even after `await`', async () => {
  const { world, submitted, channel } = play();
  async function* endless(): AsyncGenerator<Submission> {
    for (let i = 0; ; i++) yield { id: `e${i}`, payload: 'x' };
  }
  const outcomes = await channel.submitMany(endless(), { concurrency: 2 });
  await world.time.pass(100);
  expect(submitted()).toEqual([]);
  const first = outcomes.next();
  await world.time.pass(100);
  expect(await first).toMatchObject({ value: { id: 'e0' } });
  await outcomes.return?.();
});

describe('unread outcomes', () => {
  const warned: string[] = [];
  const listen = ({ message }: Error) => warned.push(message);
  beforeEach(() => void process.on('warning', listen));
  afterEach(() => {
    process.off('warning', listen);
    warned.length = 0;
  });
  const warnings = () => warned.filter((text) => text.startsWith('submitMany has submitted'));
  const turn = () => new Promise((resolve) => setImmediate(resolve));

  test('cause a warning after a second, and when the client is closed', async () => {
    const { world, submitted, channel } = play();
    channel.submitMany(numbered(2));
    await world.time.pass(900);
    await turn();
    expect(warnings()).toHaveLength(0);
    await world.time.pass(200);
    await turn();
    expect(warnings()).toHaveLength(1);
    channel.submitMany(numbered(2));
    await world.client.close();
    await turn();
    expect(warnings()).toHaveLength(2);
    expect(submitted()).toEqual([]);
    expect(world.time.timerCount).toBe(0);
  });

  test('cause no warning if iteration has already started or been abandoned', async () => {
    const { world, channel } = play();
    await channel.submitMany(numbered(2)).return?.();
    const read = channel.submitMany(numbered(2)).next();
    await world.time.pass(2_000);
    await read;
    await turn();
    expect(warnings()).toHaveLength(0);
  });
});
