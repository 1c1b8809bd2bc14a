import { createMemoryBroker } from '@cairn/test/support/memory';
import { expect, test } from 'vitest';
import type { BusMessage, ServiceRequest } from '../../src/index.ts';
import { bytesOf, serviceAt, textOf } from './bus-conformance.ts';

function steppedWorld() {
  let nowMs = 1_000_000;
  const broker = createMemoryBroker({ schedule: (deliver) => deliver(), nowMs: () => nowMs });
  const bus = broker.connect({ name: 'orderer1' });
  return {
    bus,
    advance: (ms: number) => {
      nowMs += ms;
    },
    call(subject: string): BusMessage[] {
      const replies: BusMessage[] = [];
      const inbox = bus.createInbox();
      bus.subscribe(inbox, (message) => replies.push(message));
      bus.publish(subject, bytesOf(''), { reply: inbox });
      return replies;
    },
  };
}

test('a delayed reply counts its processing time, and a request without a reply counts none', () => {
  const { bus, advance, call } = steppedWorld();
  const waiting: ServiceRequest[] = [];
  bus.serve(serviceAt('door', (request) => waiting.push(request)));
  const replies = call('door');
  call('door');
  advance(12);
  waiting[0]?.respond(bytesOf('late'));
  expect(replies.map(textOf)).toEqual(['late']);
  const [statistics] = call('$SRV.STATS').map((message) => JSON.parse(textOf(message)));
  expect(statistics.started).toBe('1970-01-01T00:16:40.000Z');
  expect(statistics.endpoints).toEqual([
    {
      name: 'door',
      subject: 'door',
      queue_group: 'q',
      num_requests: 2,
      num_errors: 0,
      last_error: '',
      processing_time: 12_000_000,
      average_processing_time: 6_000_000,
    },
  ]);
});

test('a message without a reply subject is handled, and replying to it does nothing', () => {
  const { bus } = steppedWorld();
  const handled: (string | null)[] = [];
  bus.serve(
    serviceAt('door', (request) => {
      handled.push(request.reply);
      request.respond(bytesOf('to nobody'));
    }),
  );
  bus.publish('door', bytesOf('x'));
  expect(handled).toEqual([null]);
});

test('every instance replies to discovery, each under its own id', () => {
  const { bus, call } = steppedWorld();
  bus.serve(serviceAt('door', () => {}));
  bus.serve(serviceAt('door', () => {}));
  const ids = call('$SRV.PING.cairn').map((message) => JSON.parse(textOf(message)).id);
  expect(new Set(ids).size).toBe(2);
  expect(call(`$SRV.INFO.cairn.${ids[0]}`)).toHaveLength(1);
});

test('a released request can still be replied to, but its payload cannot be read', () => {
  const { bus, call } = steppedWorld();
  const waiting: ServiceRequest[] = [];
  bus.serve(serviceAt('door', (request) => waiting.push(request)));
  const replies = call('door');
  waiting[0]!.release();
  expect(() => waiting[0]!.payload).toThrow('cannot be read after it is released');
  waiting[0]!.respond(bytesOf('late'));
  expect(replies.map(textOf)).toEqual(['late']);
});

test('a client that polls discovery in a loop does not hide services from other clients', () => {
  const { bus, advance } = steppedWorld();
  bus.serve(serviceAt('door', () => {}));
  const repliesTo = { clumsy: 0, billing: 0 };
  for (const user of ['clumsy', 'billing'] as const) {
    bus.subscribe(`_INBOX.${user}.*`, () => {
      repliesTo[user] += 1;
    });
  }
  const request = (user: string, times: number): void => {
    for (let time = 0; time < times; time++) {
      bus.publish('$SRV.PING.cairn', bytesOf(''), { reply: `_INBOX.${user}.${time}` });
    }
  };
  request('clumsy', 3_000);
  request('billing', 3);
  request('clumsy', 3_000);
  expect(repliesTo).toEqual({ clumsy: 500, billing: 3 });
  advance(1_000);
  request('clumsy', 1);
  expect(repliesTo.clumsy).toBe(501);
});
