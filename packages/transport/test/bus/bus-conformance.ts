/**
 * The conformance tests for every bus, which run against both NATS and the in-memory broker.
 *
 * Each test has the users orderer1, orderer2, alice and bob, with the permissions of their roles.
 * Any other user is unrestricted.
 */

import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import type {
  Bus,
  BusMessage,
  DropReason,
  RequestOutcome,
  ServiceRequest,
} from '../../src/index.ts';
import { EVERY_USER, subjectsOf } from '../../src/index.ts';

export interface WorldConnectOptions {
  readonly onDropped?: (reason: DropReason) => void;
  readonly onError?: (text: string) => void;
  readonly onFailure?: (error: unknown) => void;
}

/** A message from a client that ignores Cairn's rules. */
export interface HostileMessage {
  readonly subject: string;
  readonly reply?: string;
  readonly headerBlock?: string;
  readonly payload?: string;
}

export interface BusWorld {
  send(...messages: readonly HostileMessage[]): Promise<void>;
  connect(name: string, options?: WorldConnectOptions): Promise<Bus>;
  stopServer(): Promise<void>;
  startServer(): Promise<void>;
  close(): Promise<void>;
}

const subjects = subjectsOf();

export function bytesOf(text: string): Uint8Array {
  return new TextEncoder().encode(text);
}

export function textOf(message: BusMessage): string {
  return new TextDecoder().decode(message.payload);
}

export async function eventually(condition: () => boolean, limitMs = 10_000): Promise<void> {
  const deadlineMs = Date.now() + limitMs;
  while (!condition()) {
    if (Date.now() > deadlineMs) throw new Error(`still not true: ${condition}`);
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

/**
 * Resolves when everything that this bus has sent, including subscriptions, has made a round trip.
 */
export async function settled(bus: Bus): Promise<void> {
  const inbox = bus.createInbox();
  let arrived = false;
  const subscription = bus.subscribe(inbox, () => {
    arrived = true;
  });
  bus.publish(inbox, bytesOf('settled'));
  await eventually(() => arrived);
  subscription.close();
}

export function request(
  bus: Bus,
  subject: string,
  payload = '',
  options: { timeoutMs?: number; headers?: Record<string, string> } = {},
): Promise<RequestOutcome> {
  return new Promise((resolve) => {
    bus.request(subject, bytesOf(payload), { timeoutMs: 5000, ...options }, resolve);
  });
}

export async function requestText(bus: Bus, subject: string, payload = ''): Promise<string> {
  const outcome = await request(bus, subject, payload);
  return outcome.kind === 'reply' ? textOf(outcome.message) : outcome.kind;
}

export function serviceAt(subject: string, handle: (request: ServiceRequest) => void) {
  return {
    version: '1.2.3',
    description: 'a service of the conformance suite',
    metadata: { channel: 'mychannel', orderer: 'orderer1' },
    endpoints: [{ name: 'door', subject, handle, metadata: { verb: 'door' } }],
  };
}

export function echo(request: ServiceRequest): void {
  request.respond(request.payload);
}

/** Gives each test in the enclosing suite a new broker, and closes its buses afterward. */
export function worldOfEachTest(openWorld: () => Promise<BusWorld>) {
  let world: BusWorld;
  const opened: Bus[] = [];

  beforeEach(async () => {
    world = await openWorld();
  });

  afterEach(async () => {
    await Promise.all(opened.splice(0).map((bus) => bus.close()));
    await world.close();
  });

  return {
    get world(): BusWorld {
      return world;
    },
    async connect(user = 'tester', options: WorldConnectOptions = {}): Promise<Bus> {
      const bus = await world.connect(user, options);
      opened.push(bus);
      return bus;
    },
  };
}

export function describeBus(name: string, openWorld: () => Promise<BusWorld>): void {
  describe(`the ${name}`, () => {
    const given = worldOfEachTest(openWorld);
    const { connect } = given;

    test('delivers the messages of one publisher in order', async () => {
      const [publisher, subscriber] = [await connect(), await connect()];
      const received: string[] = [];
      subscriber.subscribe('numbers', (message) => received.push(textOf(message)));
      await settled(subscriber);
      const sent = Array.from({ length: 1000 }, (_, number) => String(number));
      for (const number of sent) publisher.publish('numbers', bytesOf(number));
      await eventually(() => received.length === sent.length);
      expect(received).toEqual(sent);
    });

    test('delivers a payload that was sent in pieces as one, with and without headers', async () => {
      const [publisher, subscriber] = [await connect(), await connect()];
      const received: string[] = [];
      subscriber.subscribe('pieces', (message) => received.push(textOf(message)));
      await settled(subscriber);
      const pieces = ['a ', 'payload', '', ' in pieces'].map(bytesOf);
      publisher.publish('pieces', pieces);
      publisher.publish('pieces', pieces, { headers: { Kind: 'test' } });
      publisher.publish('pieces', [bytesOf('one piece')]);
      await eventually(() => received.length === 3);
      expect(received).toEqual(['a payload in pieces', 'a payload in pieces', 'one piece']);
    });

    test('matches * against one token, and > against all remaining tokens', async () => {
      const bus = await connect();
      const received: string[] = [];
      bus.subscribe('a.*.c', (message) => received.push(`star ${message.subject}`));
      bus.subscribe('a.>', (message) => received.push(`rest ${message.subject}`));
      for (const subject of ['a', 'a.b', 'a.b.c', 'a.b.c.d', 'b.b.c']) {
        bus.publish(subject, bytesOf(''));
      }
      await settled(bus);
      expect(received.toSorted()).toEqual(['rest a.b', 'rest a.b.c', 'rest a.b.c.d', 'star a.b.c']);
    });

    test('gives a message to one member of a queue group and to every plain subscriber', async () => {
      const bus = await connect();
      const counts = { first: 0, second: 0, plain: 0 };
      bus.subscribe('work', () => counts.first++, { queue: 'q' });
      bus.subscribe('work', () => counts.second++, { queue: 'q' });
      bus.subscribe('work', () => counts.plain++);
      for (let number = 0; number < 100; number++) bus.publish('work', bytesOf('x'));
      await settled(bus);
      expect(counts.plain).toBe(100);
      expect(counts.first + counts.second).toBe(100);
      expect(counts.first).toBeGreaterThan(0);
      expect(counts.second).toBeGreaterThan(0);
    });

    test('delivers nothing more once a subscription is closed', async () => {
      const bus = await connect();
      const received: string[] = [];
      const subscription = bus.subscribe('news', (message) => received.push(textOf(message)));
      bus.publish('news', bytesOf('one'));
      await settled(bus);
      subscription.close();
      subscription.close();
      bus.publish('news', bytesOf('two'));
      await settled(bus);
      expect(received).toEqual(['one']);
    });

    test('does not modify a payload after it was handed over', async () => {
      const bus = await connect();
      const received: Uint8Array[] = [];
      bus.subscribe('kept', (message) => received.push(message.payload));
      for (let number = 0; number < 50; number++) {
        bus.publish('kept', new Uint8Array(20_000).fill(number));
      }
      await settled(bus);
      expect(received).toHaveLength(50);
      for (const [number, payload] of received.entries()) {
        expect(payload.every((byte) => byte === number)).toBe(true);
      }
    });

    test('carries headers, and matches their names exactly', async () => {
      const bus = await connect();
      const received: (string | undefined)[] = [];
      bus.subscribe('headed', (message) => {
        received.push(
          ...['Nats-Msg-Id', 'nats-msg-id', 'Status', 'Absent'].map((name) => message.header(name)),
        );
      });
      bus.publish('headed', bytesOf(''), {
        headers: { 'Nats-Msg-Id': 'payment-17', Status: '100' },
      });
      bus.publish('headed', bytesOf(''), { headers: {} });
      await settled(bus);
      expect(received.slice(0, 4)).toEqual(['payment-17', undefined, '100', undefined]);
      expect(received.slice(4)).toEqual([undefined, undefined, undefined, undefined]);
    });

    test('reports the reply subject, or null', async () => {
      const bus = await connect();
      const received: (string | null)[] = [];
      bus.subscribe('asked', (message) => received.push(message.reply));
      bus.publish('asked', bytesOf(''), { reply: '_INBOX.answers.here' });
      bus.publish('asked', bytesOf(''));
      await settled(bus);
      expect(received).toEqual(['_INBOX.answers.here', null]);
    });

    test('immediately replies to a request that has no responders', async () => {
      const bus = await connect();
      expect(await request(bus, 'nobody.home')).toEqual({ kind: 'noResponders' });
    });

    test('tells a publisher with a reply subject that there are no subscribers', async () => {
      const bus = await connect();
      const inbox = bus.createInbox();
      const statuses: (string | undefined)[] = [];
      bus.subscribe(inbox, (message) => statuses.push(message.header('Status')));
      bus.publish('nobody.home', bytesOf('x'), { reply: inbox });
      await eventually(() => statuses.length > 0);
      expect(statuses).toEqual(['503']);
    });

    test('times out a request without a reply', async () => {
      const bus = await connect();
      bus.subscribe('silent', () => {});
      expect(await request(bus, 'silent', '', { timeoutMs: 50 })).toEqual({ kind: 'timeout' });
    });

    test('completes a ping after the queued messages, or when it is closed', async () => {
      const bus = await connect();
      const ping = () => new Promise<void>((resolve) => bus.ping!(resolve));
      const sizes: number[] = [];
      bus.subscribe('large', ({ payload }) => sizes.push(payload.length));
      bus.publish('large', new Uint8Array(1_000));
      await ping();
      expect(sizes).toEqual([1_000]);
      await Promise.all([ping(), bus.close()]);
    });

    test('accepts one reply for a request, and ignores later replies', async () => {
      const reasons: DropReason[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      bus.subscribe('twice', (message) => {
        bus.publish(message.reply ?? '', bytesOf('first'));
        bus.publish(message.reply ?? '', bytesOf('second'));
      });
      const outcomes: RequestOutcome[] = [];
      bus.request('twice', bytesOf(''), { timeoutMs: 5000 }, (outcome) => outcomes.push(outcome));
      await eventually(() => outcomes.length > 0);
      await settled(bus);
      expect(outcomes.map((outcome) => outcome.kind)).toEqual(['reply']);
      expect(reasons).toEqual(['unexpectedReply']);
    });

    test('waits for the service when JetStream acknowledges a captured request first', async () => {
      const bus = await connect();
      const acknowledgements = [
        '{"stream":"ARCHIVE", "seq":17}',
        '{"stream":"ARCHIVE", "domain":"hub", "seq":17, "duplicate": true}',
        '{"error":{"code":503,"err_code":10077,"description":"maximum messages exceeded"},"stream":"ARCHIVE","seq":0}',
      ];
      bus.subscribe('captured', ({ reply }) => {
        for (const text of [...acknowledgements, '{"status":200,"stream":"x","seq":1}']) {
          bus.publish(reply ?? '', bytesOf(text));
        }
      });
      const outcome = await request(bus, 'captured');
      const reply =
        outcome.kind === 'reply' ? new TextDecoder().decode(outcome.message.payload) : '';
      expect(reply).toContain('"status":200');
    });

    test('never completes a cancelled request', async () => {
      const bus = await connect();
      let outcomes = 0;
      bus.subscribe('slow', (message) => bus.publish(message.reply ?? '', bytesOf('late')));
      const request = bus.request('slow', bytesOf(''), { timeoutMs: 20 }, () => outcomes++);
      request.cancel();
      await settled(bus);
      await new Promise((resolve) => setTimeout(resolve, 60));
      expect(outcomes).toBe(0);
    });

    test('carries the largest payload, and rejects one more byte without losing the connection', async () => {
      const reasons: string[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      const sizes: number[] = [];
      bus.subscribe('large', (message) => sizes.push(message.payload.length));
      const largest = bus.payloadBytesMax;
      expect(bus.publish('large', new Uint8Array(largest))).toBe(true);
      expect(bus.publish('large', new Uint8Array(largest + 1))).toBe(false);
      expect(bus.publish('large', new Uint8Array(largest), { headers: { a: 'b' } })).toBe(false);
      await settled(bus);
      expect(sizes).toEqual([largest]);
      expect(reasons).toEqual(['tooLarge', 'tooLarge']);
      expect(bus.connected).toBe(true);
    });

    test('rejects a subject that would inject a protocol command', async () => {
      const bus = await connect();
      let outcomes = 0;
      for (const subject of ['', 'a b', 'a\r\nPUB b 0\r\n']) {
        expect(() => bus.publish(subject, bytesOf(''))).toThrow(RangeError);
        expect(() => bus.subscribe(subject, () => {})).toThrow(RangeError);
        const request = () => bus.request(subject, bytesOf(''), { timeoutMs: 1 }, () => outcomes++);
        expect(request).toThrow(RangeError);
      }
      await new Promise((resolve) => setTimeout(resolve, 20));
      expect(outcomes).toBe(0);
    });

    test('rejects a header that would corrupt the header block', async () => {
      const bus = await connect();
      for (const headers of [{ 'a b': 'x' }, { 'a:': 'x' }, { a: 'x\r\nb: y' }]) {
        expect(() => bus.publish('headed', bytesOf(''), { headers })).toThrow(RangeError);
      }
    });

    test('reconnects after an outage, with its subscriptions and without old messages', async () => {
      const reasons: string[] = [];
      const publisher = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      const subscriber = await connect();
      const received: string[] = [];
      const states: boolean[] = [];
      subscriber.subscribe('news', (message) => received.push(textOf(message)));
      await settled(subscriber);
      publisher.onConnectionChange((connected) => states.push(connected));
      await given.world.stopServer();
      await eventually(() => !publisher.connected && !subscriber.connected);
      for (let number = 0; number < 20; number++) {
        expect(publisher.publish('news', bytesOf(`lost ${number}`))).toBe(false);
        await new Promise((resolve) => setTimeout(resolve, 10));
      }
      expect(await request(publisher, 'news')).toEqual({ kind: 'disconnected' });
      await given.world.startServer();
      await eventually(() => publisher.connected && subscriber.connected);
      await settled(subscriber);
      expect(publisher.publish('news', bytesOf('new'))).toBe(true);
      await settled(publisher);
      await eventually(() => received.length > 0);
      expect(received).toEqual(['new']);
      expect(states).toEqual([false, true]);
      expect(reasons).toEqual(Array.from({ length: 21 }, () => 'disconnected'));
    });

    test('fails pending requests when the connection is lost, and completes new ones afterward', async () => {
      const bus = await connect();
      const server = await connect();
      server.subscribe('silent', () => {});
      server.serve(serviceAt('door', echo));
      await settled(server);
      expect(await requestText(bus, 'door', 'before')).toBe('before');
      const open = request(bus, 'silent', '', { timeoutMs: 60_000 });
      await settled(bus);
      await given.world.stopServer();
      expect(await open).toEqual({ kind: 'disconnected' });
      await given.world.startServer();
      await eventually(() => bus.connected && server.connected);
      await settled(server);
      expect(await requestText(bus, 'door', 'after')).toBe('after');
    });

    test('lets an orderer publish only as itself', async () => {
      const errors: string[] = [];
      const first = await connect('orderer1', { onError: (text) => errors.push(text) });
      const second = await connect('orderer2');
      const heard: string[] = [];
      second.subscribe(subjects.raftFor('mychannel', 'orderer2'), ({ subject }) =>
        heard.push(subject),
      );
      second.subscribe(subjects.heartbeatFor('orderer2'), ({ subject }) => heard.push(subject));
      await settled(second);
      const forged = { channel: 'mychannel', to: 'orderer2', from: 'orderer3' };
      const genuine = { channel: 'mychannel', to: 'orderer2', from: 'orderer1' };
      first.publish(subjects.raft(forged), bytesOf('x'));
      first.publish(subjects.heartbeat(forged), bytesOf('x'));
      first.publish(subjects.raft(genuine), bytesOf('x'));
      first.publish(subjects.heartbeat(genuine), bytesOf('x'));
      await eventually(() => heard.length === 2 && errors.length === 2);
      expect(heard).toEqual([subjects.raft(genuine), subjects.heartbeat(genuine)]);
      expect(errors[0]).toContain(subjects.raft(forged));
    });

    test('denies users access to member subjects, administration and other inboxes', async () => {
      const errors: string[] = [];
      const alice = await connect('alice', { onError: (text) => errors.push(text) });
      const from = { channel: 'mychannel', to: 'orderer1', from: 'alice' };
      const forbidden = [
        subjects.raft(from),
        subjects.heartbeat(from),
        subjects.admin('orderer1', 'stop'),
        subjects.events('mychannel'),
        '_INBOX.orderer1.guess',
        subjectsOf('cairn', 'bob').submit('mychannel'),
        subjectsOf('cairn', 'bob').infoFrom('mychannel', 'orderer1'),
      ];
      for (const subject of forbidden) alice.publish(subject, bytesOf('x'));
      const inboxes = [
        '_INBOX.>',
        '_INBOX.bob.>',
        '_INBOX.*',
        '_INBOX.*.*',
        '_INBOX.*.*.*',
        '*.*.*.*',
      ];
      for (const inbox of inboxes) alice.subscribe(inbox, () => {});
      alice.subscribe(subjects.raftFor('mychannel', 'orderer1'), () => {});
      alice.subscribe(subjects.submit('mychannel'), () => {}, { queue: 'q' });
      await eventually(() => errors.length === forbidden.length + inboxes.length + 2);
      expect(alice.connected).toBe(true);
    });

    test('immediately reports a request that the server denies as not allowed', async () => {
      const alice = await connect('alice');
      const outcomes = await Promise.all([
        request(alice, subjects.admin('orderer1', 'stop'), '', { timeoutMs: 60_000 }),
        request(alice, subjects.admin('orderer1', 'stop'), '', { timeoutMs: 60_000 }),
        request(alice, subjects.info('mychannel')),
      ]);
      expect(outcomes.map(({ kind }) => kind)).toEqual(['reply', 'reply', 'noResponders']);
      const [first] = outcomes;
      if (first?.kind !== 'reply') throw new Error('no reply');
      expect(first.message.header('Nats-Service-Error-Code')).toBe('403');
      expect(JSON.parse(textOf(first.message))).toMatchObject({
        status: 403,
        error: { code: 'NOT_ALLOWED', retryable: false },
      });
    });

    test("carries a user's requests under that user's name", async () => {
      const [orderer, alice] = [await connect('orderer1'), await connect('alice')];
      const ofUsers = subjectsOf('cairn', EVERY_USER);
      orderer.serve(serviceAt(ofUsers.info('mychannel'), echo));
      orderer.serve(serviceAt(ofUsers.infoFrom('mychannel', 'orderer1'), echo));
      await settled(orderer);
      const own = subjectsOf('cairn', 'alice');
      expect(await requestText(alice, own.info('mychannel'), 'any')).toBe('any');
      expect(await requestText(alice, own.infoFrom('mychannel', 'orderer1'), 'one')).toBe('one');
    });

    test('lets a user query an orderer, and send exactly one acknowledgement for each message from that orderer', async () => {
      const errors: string[] = [];
      const orderer = await connect('orderer1');
      const alice = await connect('alice', { onError: (text) => errors.push(text) });
      const acknowledged: string[] = [];
      const acknowledgements = orderer.createInbox();
      orderer.subscribe(acknowledgements, (message) => acknowledged.push(textOf(message)));
      orderer.serve(
        serviceAt(subjects.deliver('mychannel'), (request) => {
          orderer.publish(request.reply ?? '', bytesOf('block'), { reply: acknowledgements });
        }),
      );
      await settled(orderer);
      const inbox = alice.createInbox();
      alice.subscribe(inbox, (message) => {
        alice.publish(message.reply ?? '', bytesOf('one'));
        alice.publish(message.reply ?? '', bytesOf('two'));
      });
      alice.publish(subjects.deliver('mychannel'), bytesOf('{}'), { reply: inbox });
      await eventually(() => acknowledged.length > 0 && errors.length > 0);
      expect(acknowledged).toEqual(['one']);
    });

    test('replies to discovery as ADR-32 specifies', async () => {
      const bus = await connect();
      bus.serve(serviceAt('door', echo));
      await settled(bus);
      await requestText(bus, 'door', 'x');
      const ping = JSON.parse(await requestText(bus, '$SRV.PING'));
      expect(ping).toMatchObject({
        type: 'io.nats.micro.v1.ping_response',
        name: 'cairn',
        version: '1.2.3',
        metadata: { channel: 'mychannel', orderer: 'orderer1' },
      });
      const info = JSON.parse(await requestText(bus, '$SRV.INFO.cairn'));
      expect(info.endpoints).toEqual([
        { name: 'door', subject: 'door', queue_group: 'q', metadata: { verb: 'door' } },
      ]);
      const statistics = JSON.parse(await requestText(bus, `$SRV.STATS.cairn.${ping.id}`));
      expect(statistics.endpoints[0]).toMatchObject({ num_requests: 1, num_errors: 0 });
    });

    test('shares requests among instances of a service', async () => {
      const bus = await connect();
      const counts = [0, 0];
      for (const instance of [0, 1]) {
        bus.serve(
          serviceAt('door', (request) => {
            counts[instance] = (counts[instance] ?? 0) + 1;
            echo(request);
          }),
        );
      }
      await settled(bus);
      for (let number = 0; number < 40; number++) await requestText(bus, 'door', 'x');
      expect((counts[0] ?? 0) + (counts[1] ?? 0)).toBe(40);
      expect(Math.min(...counts)).toBeGreaterThan(0);
    });

    test('marks an error reply and counts it', async () => {
      const bus = await connect();
      bus.serve(
        serviceAt('door', (request) =>
          request.respondError(503, 'no leader\r\nnow', bytesOf('{"status":503}')),
        ),
      );
      await settled(bus);
      const outcome = await request(bus, 'door');
      if (outcome.kind !== 'reply') throw new Error(outcome.kind);
      expect(outcome.message.header('Nats-Service-Error-Code')).toBe('503');
      expect(outcome.message.header('Nats-Service-Error')).toBe('no leader now');
      expect(textOf(outcome.message)).toBe('{"status":503}');
      const statistics = JSON.parse(await requestText(bus, '$SRV.STATS.cairn'));
      expect(statistics.endpoints[0]).toMatchObject({
        num_requests: 1,
        num_errors: 1,
        last_error: 'no leader now',
      });
    });

    test('replies to the requests that arrived before a service stopped, and reports no responders for later ones', async () => {
      const bus = await connect();
      const client = await connect();
      let handled = 0;
      const service = bus.serve(
        serviceAt('door', (request) => {
          handled += 1;
          service.close();
          request.respond(bytesOf('answered'));
        }),
      );
      await settled(bus);
      const outcomes = await Promise.all(
        Array.from({ length: 20 }, () => request(client, 'door', 'x', { timeoutMs: 2000 })),
      );
      expect(outcomes.filter((outcome) => outcome.kind === 'timeout')).toEqual([]);
      expect(outcomes.filter((outcome) => outcome.kind === 'reply')).toHaveLength(handled);
      expect(handled).toBeGreaterThan(0);
      expect(await request(client, 'door')).toEqual({ kind: 'noResponders' });
      expect(await request(client, '$SRV.PING.cairn')).toEqual({ kind: 'noResponders' });
    });

    test('does not let a requester choose the subject on which an orderer publishes', async () => {
      const reasons: string[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      let submitted = 0;
      bus.subscribe(subjects.submit('mychannel'), () => submitted++);
      bus.serve(serviceAt('door', echo));
      await settled(bus);
      bus.publish('door', bytesOf('a forged transaction'), { reply: subjects.submit('mychannel') });
      bus.publish('$SRV.PING', bytesOf(''), { reply: subjects.submit('mychannel') });
      await settled(bus);
      expect(submitted).toBe(0);
      expect(reasons).toEqual(['badReply', 'badReply']);
    });

    test('sends and delivers nothing after it is closed', async () => {
      const bus = await connect();
      const other = await connect();
      let received = 0;
      bus.subscribe('news', () => received++);
      await settled(bus);
      const open = request(bus, 'news.silent', '', { timeoutMs: 60_000 });
      await bus.close();
      await bus.close();
      expect(['disconnected', 'noResponders']).toContain((await open).kind);
      expect(bus.connected).toBe(false);
      expect(bus.publish('news', bytesOf(''))).toBe(false);
      expect(await request(bus, 'news')).toEqual({ kind: 'disconnected' });
      other.publish('news', bytesOf(''));
      await settled(other);
      expect(received).toBe(0);
    });
  });
}
