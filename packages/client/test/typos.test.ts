/** Which unknown options are rejected, and which only cause a warning, as in earlier releases. */
import { CairnError } from '@cairn/transport';
import { describe, expect, test } from 'vitest';
import { findIntendedOption } from '../src/compat/released-options.ts';
import type { SubmitOptions } from '../src/index.ts';
import { CHANNEL } from './support/sample-channel.ts';
import { receiptOf, serveBatch, stage } from './support/scripted-orderer.ts';

const ofSubmit = ['id', 'timeoutMs', 'signal', 'author', 'authorship', 'certified', 'trace'];
const ofMany = ['timeoutMs', 'concurrency', 'untilCommitted'];

describe('an unknown option name', () => {
  test.each([
    ['ID', 'id'],
    ['_id', 'id'],
    ['message_id', 'id'],
    ['transactionId', 'id'],
    ['txid', 'id'],
    ['idempotencyKey', 'id'],
    ['timeout', 'timeoutMs'],
    ['timeout_ms', 'timeoutMs'],
    ['timeoutMillis', 'timeoutMs'],
    ['TimeOutMS', 'timeoutMs'],
    ['timoutMs', 'timeoutMs'],
    ['Certified', 'certified'],
    ['certifed', 'certified'],
  ])('is a typo: %s means %s', (name, meant) => {
    expect(findIntendedOption(name, ofSubmit)).toBe(meant);
  });

  test.each(['until_committed', 'untilCommited'])('is a typo for submitMany: %s', (name) => {
    expect(findIntendedOption(name, ofMany)).toBe('untilCommitted');
  });

  test.each([
    ...['userId', 'orderId', 'traceId', 'ip', 'comment', 'retries', 'auth', 'signed', 'meta'],
    ...['waitMs', 'connectTimeoutMs', 'stallTimeoutMs', 'untilCommitted', 'kid', 'idle'],
  ])("is not a typo if it could be the application's own option: %s", (name) => {
    expect(findIntendedOption(name, ofSubmit)).toBeNull();
  });
});

class PaymentOptions {
  readonly #number = 17;
  get id(): string {
    return `order-${this.#number}`;
  }
}
class Misspelt {
  get messageId(): string {
    return 'order-17';
  }
}
class Mistyped extends PaymentOptions {
  get timeoutMs(): string {
    return '5s';
  }
}

describe('submit', () => {
  const play = () => {
    const world = stage();
    const heard = serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id)));
    const submit = async (options: unknown): Promise<unknown> => {
      const given = world.client.channel(CHANNEL).submit('x', options as SubmitOptions);
      const outcome = given.then(
        ({ id }) => id,
        (error) => (error instanceof CairnError ? error.message : error),
      );
      await world.time.pass(100);
      return outcome;
    };
    return { submit, heard };
  };

  test.each([
    ['a misspelled option', { ID: 'a' }, /has no option "ID"\. Did you mean id\?$/],
    ['a misspelled option in a prototype', Object.create({ ID: 'a' }), /Did you mean id\?$/],
    [
      'a misspelled option in a class',
      new Misspelt(),
      /has no option "messageId"\. Did you mean id\?$/,
    ],
    ['a wrong value from a class', new Mistyped(), /timeoutMs of submit must be a number/],
    ['a list', ['order-17'], /as an object, not an array/],
    ['a Map', new Map([['id', 'a']]), /as an object, not a collection/],
    ['a promise of options', Promise.resolve({ id: 'a' }), /as an object, not a promise/],
    ['a signal', new AbortController().signal, /as an object, not an AbortSignal/],
  ])('sends nothing for %s', async (_, options, sentence) => {
    const { submit, heard } = play();
    expect(await submit(options)).toMatch(sentence);
    expect(heard).toHaveLength(0);
  });

  test('accepts options from a class or a prototype, and undefined values', async () => {
    const { submit } = play();
    expect(await submit(new PaymentOptions())).toBe('order-17');
    expect(await submit(Object.create({ id: 'order-18' }))).toBe('order-18');
    expect(await submit({ id: 'order-19', ID: undefined, timeout: undefined })).toBe('order-19');
    expect(await submit(Object.assign(Object.create(null), { id: 'order-20' }))).toBe('order-20');
  });

  test('accepts a name that looks like a typo if the correctly named option is also present', async () => {
    const { submit } = play();
    expect(await submit({ id: 'order-21', messageId: 'm-1', timeoutMs: 50, timeout: 50 })).toBe(
      'order-21',
    );
  });
});

test('submitMany rejects an item with a misnamed id, and accepts other fields', async () => {
  const world = stage();
  const heard = serveBatch(world, ({ ids }) => ids.map((id) => receiptOf(id)));
  const channel = world.client.channel(CHANNEL);
  const items = [
    { payload: 'a', id: 'a' },
    { payload: 'b', ID: 'b' },
  ] as never;
  await expect(channel.submitMany(items)).rejects.toThrow(
    'A submission has no field "ID". Did you mean id?',
  );
  expect(heard).toHaveLength(0);
  const outcomes = channel.submitMany([{ payload: 'c', orderId: 7, customer: 'x' }] as never);
  const taken = outcomes.next();
  await world.time.pass(100);
  expect(await taken).toMatchObject({ value: { outcome: { status: 200 } } });
});
