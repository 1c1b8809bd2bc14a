import { createMemoryBroker, type MemoryDelivery } from '@cairn/test/support/memory';
import { expect, test } from 'vitest';
import {
  clientPermissions,
  inboxPrefixOf,
  ordererPermissions,
  type SubjectPermissions,
} from '../../src/index.ts';
import { type BusWorld, bytesOf, describeBus, textOf } from '../bus/bus-conformance.ts';
import { describeGate } from '../bus/gate-conformance.ts';

function permissionsOf(name: string): SubjectPermissions | undefined {
  if (/^orderer/.test(name)) return ordererPermissions('cairn', name);
  if (name === 'alice' || name === 'bob') return clientPermissions('cairn', name);
  return undefined;
}

async function openWorld(): Promise<BusWorld> {
  const broker = createMemoryBroker();
  return {
    connect: async (name, options) => {
      const permissions = permissionsOf(name);
      return broker.connect({
        name,
        ...options,
        ...(permissions !== undefined && { permissions, inboxPrefix: inboxPrefixOf(name) }),
      });
    },
    stopServer: async () => broker.stop(),
    startServer: async () => broker.start(),
    send: async (...messages) => {
      for (const { subject, reply = null, headerBlock, payload = '' } of messages) {
        const block = headerBlock === undefined ? null : bytesOf(headerBlock);
        broker.inject({ subject, reply, headerBlock: block, payload: bytesOf(payload) });
      }
    },
    close: async () => {},
  };
}

describeBus('memory bus', openWorld);
describeGate('memory bus', openWorld);

interface Held {
  readonly deliver: () => void;
  readonly delivery: MemoryDelivery;
}

function holdingBroker() {
  const held: Held[] = [];
  const broker = createMemoryBroker({
    schedule: (deliver, delivery) => held.push({ deliver, delivery }),
    choose: () => 0,
  });
  return { broker, held };
}

test('the caller decides whether, when, how often and in which order messages arrive', () => {
  const { broker, held } = holdingBroker();
  const [first, second] = [broker.connect({ name: 'first' }), broker.connect({ name: 'second' })];
  const received: string[] = [];
  second.subscribe('news', (message) => received.push(textOf(message)));
  for (const text of ['a', 'b', 'c']) first.publish('news', bytesOf(text));
  expect(received).toEqual([]);
  expect(held.map(({ delivery }) => delivery)).toEqual(
    Array.from({ length: 3 }, () => ({
      from: 'first',
      to: 'second',
      subject: 'news',
      payloadBytes: 1,
    })),
  );
  held[2]?.deliver();
  held[0]?.deliver();
  held[0]?.deliver();
  expect(received).toEqual(['c', 'a', 'a']);
});

test('a message in flight to a lost connection never arrives, even after it reconnects', () => {
  const { broker, held } = holdingBroker();
  const [first, second] = [broker.connect({ name: 'first' }), broker.connect({ name: 'second' })];
  const received: string[] = [];
  second.subscribe('news', (message) => received.push(textOf(message)));
  first.publish('news', bytesOf('old'));
  second.disconnect();
  second.reconnect();
  first.publish('news', bytesOf('new'));
  for (const { deliver } of held) deliver();
  expect(received).toEqual(['new']);
});

test('the injected chooser picks which member of a queue group gets a message', () => {
  const { broker, held } = holdingBroker();
  const bus = broker.connect({ name: 'one' });
  const counts = [0, 0];
  bus.subscribe('work', () => counts[0]!++, { queue: 'q' });
  bus.subscribe('work', () => counts[1]!++, { queue: 'q' });
  for (let number = 0; number < 10; number++) bus.publish('work', bytesOf(''));
  for (const { deliver } of held) deliver();
  expect(counts).toEqual([10, 0]);
});

test('receivers share no bytes with each other or with the publisher', async () => {
  const broker = createMemoryBroker();
  const bus = broker.connect({ name: 'one' });
  const received: Uint8Array[] = [];
  bus.subscribe('bytes', ({ payload }) => received.push(payload));
  bus.subscribe('bytes', ({ payload }) => received.push(payload));
  const sent = new Uint8Array([1, 2, 3]);
  bus.publish('bytes', sent);
  sent.fill(9);
  await new Promise((resolve) => setTimeout(resolve, 1));
  received[0]?.fill(7);
  expect(received[1]).toEqual(new Uint8Array([1, 2, 3]));
});
