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
    ask(subject: string): BusMessage[] {
      const answers: BusMessage[] = [];
      const inbox = bus.createInbox();
      bus.subscribe(inbox, (message) => answers.push(message));
      bus.publish(subject, bytesOf(''), { reply: inbox });
      return answers;
    },
  };
}

test('a delayed reply counts its processing time, and an unanswered request counts none', () => {
  const { bus, advance, ask } = steppedWorld();
  const waiting: ServiceRequest[] = [];
  bus.serve(serviceAt('door', (request) => waiting.push(request)));
  const answers = ask('door');
  ask('door');
  advance(12);
  waiting[0]?.respond(bytesOf('late'));
  expect(answers.map(textOf)).toEqual(['late']);
  const [statistics] = ask('$SRV.STATS').map((message) => JSON.parse(textOf(message)));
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

test('a message without a reply subject is handled, and answering it does nothing', () => {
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

test('every instance answers discovery, each under its own id', () => {
  const { bus, ask } = steppedWorld();
  bus.serve(serviceAt('door', () => {}));
  bus.serve(serviceAt('door', () => {}));
  const ids = ask('$SRV.PING.cairn').map((message) => JSON.parse(textOf(message)).id);
  expect(new Set(ids).size).toBe(2);
  expect(ask(`$SRV.INFO.cairn.${ids[0]}`)).toHaveLength(1);
});

test('a released request can still be answered, but its payload cannot be read', () => {
  const { bus, ask } = steppedWorld();
  const waiting: ServiceRequest[] = [];
  bus.serve(serviceAt('door', (request) => waiting.push(request)));
  const answers = ask('door');
  waiting[0]!.release();
  expect(() => waiting[0]!.payload).toThrow('cannot be read after it is released');
  waiting[0]!.respond(bytesOf('late'));
  expect(answers.map(textOf)).toEqual(['late']);
});

test('a client that polls discovery in a loop does not hide services from other clients', () => {
  const { bus, advance } = steppedWorld();
  bus.serve(serviceAt('door', () => {}));
  const answersTo = { clumsy: 0, billing: 0 };
  for (const user of ['clumsy', 'billing'] as const) {
    bus.subscribe(`_INBOX.${user}.*`, () => {
      answersTo[user] += 1;
    });
  }
  const ask = (user: string, times: number): void => {
    for (let time = 0; time < times; time++) {
      bus.publish('$SRV.PING.cairn', bytesOf(''), { reply: `_INBOX.${user}.${time}` });
    }
  };
  ask('clumsy', 3_000);
  ask('billing', 3);
  ask('clumsy', 3_000);
  expect(answersTo).toEqual({ clumsy: 500, billing: 3 });
  advance(1_000);
  ask('clumsy', 1);
  expect(answersTo.clumsy).toBe(501);
});
