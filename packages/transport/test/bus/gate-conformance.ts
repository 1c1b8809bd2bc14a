/** The conformance tests for malformed messages, and for handlers that throw. */
import { describe, expect, test } from 'vitest';
import { HEADER_BLOCK_BYTES_MAX } from '../../src/bus/arrival-gate.ts';
import type { BusMessage } from '../../src/index.ts';
import {
  type BusWorld,
  bytesOf,
  echo,
  eventually,
  request,
  requestText,
  serviceAt,
  settled,
  textOf,
  worldOfEachTest,
} from './bus-conformance.ts';

export function describeGate(name: string, openWorld: () => Promise<BusWorld>): void {
  describe(`the input validation of the ${name}`, () => {
    const given = worldOfEachTest(openWorld);
    const { connect } = given;

    test('drops a message with an unusable reply subject, and continues', async () => {
      const reasons: string[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      bus.serve(serviceAt('door', echo));
      let received = 0;
      bus.subscribe('news', () => received++);
      await settled(bus);
      const replies = [
        ...['_INBOX.\v', '_INBOX.a\u0001', '_INBOX.\u00e9', '_INBOX.', '_INBOX', '_INBOX..a'],
        ...['_INBOX.a.', '_INBOX.*', '_INBOX.a.>', 'cairn.mychannel.submit'],
        `_INBOX.${'a'.repeat(4_000)}`,
      ];
      const subjectsHere = ['$SRV.PING', 'door', 'news'];
      await given.world.send(
        ...replies.flatMap((reply) => subjectsHere.map((subject) => ({ subject, reply }))),
      );
      await eventually(() => reasons.length === 3 * replies.length);
      expect(new Set(reasons)).toEqual(new Set(['badReply']));
      expect(received).toBe(0);
      expect(await requestText(bus, 'door', 'still here')).toBe('still here');
    });

    test('rejects an oversized header block, regardless of its content', async () => {
      const reasons: string[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      const handled: (string | undefined)[] = [];
      bus.serve(serviceAt('door', (request) => handled.push(request.header('Nats-Msg-Id'))));
      const inbox = bus.createInbox();
      const replies: BusMessage[] = [];
      bus.subscribe(inbox, (message) => replies.push(message));
      await settled(bus);
      const headed = (lines: string) => ({
        subject: 'door',
        reply: inbox,
        headerBlock: `NATS/1.0\r\nNats-Msg-Id: 17\r\n${lines}\r\n`,
      });
      const most = HEADER_BLOCK_BYTES_MAX - 'NATS/1.0\r\nNats-Msg-Id: 17\r\n\r\n'.length;
      const many = Array.from({ length: 20_000 }, (_, at) => `${at.toString(36)}:\r\n`);
      await given.world.send(
        headed(`X:${'y'.repeat(most - 4)}\r\n`),
        headed(`X:${'y'.repeat(most - 3)}\r\n`),
        headed(many.join('')),
      );
      await eventually(() => replies.length === 2);
      expect(handled).toEqual(['17']);
      expect(reasons).toEqual(['longHeaders', 'longHeaders']);
      expect(replies[0]!.header('Nats-Service-Error-Code')).toBe('400');
      expect(JSON.parse(textOf(replies[0]!)).error.code).toBe('BAD_HEADER');
    });

    test('parses malformed headers as far as possible', async () => {
      const bus = await connect();
      const received: (string | undefined)[] = [];
      bus.subscribe('headed', (message) => received.push(message.header('Nats-Msg-Id')));
      await settled(bus);
      const lines = [
        'Nats-Msg-Id: first\r\nNats-Msg-Id: second',
        'bad n\u00e4me: x\r\nno colon\r\nNats-Msg-Id:  padded \t',
        'Nats-Msg-Id: folded\r\n value',
        'nats-msg-id: other case\r\nX-Nats-Msg-Id: x\r\nNats-Msg-Id : x',
      ];
      await given.world.send(
        ...lines.map((line) => ({ subject: 'headed', headerBlock: `NATS/1.0\r\n${line}\r\n\r\n` })),
      );
      await eventually(() => received.length === lines.length);
      expect(received).toEqual(['first', 'padded', 'folded', undefined]);
    });

    test('reports an exception in a handler, and keeps running', async () => {
      const reasons: string[] = [];
      const failures: unknown[] = [];
      const bus = await connect('tester', {
        onDropped: (reason) => reasons.push(reason),
        onFailure: (error) => failures.push(error),
      });
      const bug = new Error('a bug');
      const fail = () => {
        throw bug;
      };
      const received: string[] = [];
      bus.subscribe('news', fail);
      bus.subscribe('news', (message) => received.push(textOf(message)));
      bus.serve(serviceAt('door', fail));
      await settled(bus);
      bus.publish('news', bytesOf('one'));
      bus.publish('news', bytesOf('two'));
      const outcome = await request(bus, 'door');
      if (outcome.kind !== 'reply') throw new Error(outcome.kind);
      expect(outcome.message.header('Nats-Service-Error-Code')).toBe('500');
      expect(JSON.parse(textOf(outcome.message)).error.code).toBe('INTERNAL');
      bus.request('nobody.home', bytesOf(''), { timeoutMs: 5_000 }, fail);
      await eventually(() => failures.length === 4);
      expect(received).toEqual(['one', 'two']);
      expect(failures).toEqual([bug, bug, bug, bug]);
      expect(reasons).toEqual(failures.map(() => 'handlerFailed'));
    });

    test("rejects a request that exceeds its endpoint's limit before calling the handler", async () => {
      const reasons: string[] = [];
      const bus = await connect('tester', { onDropped: (reason) => reasons.push(reason) });
      const definition = serviceAt('door', echo);
      const [endpoint] = definition.endpoints;
      const roomy = { ...endpoint!, name: 'roomy', subject: 'roomy', payloadBytesMax: 2_000 };
      bus.serve({ ...definition, endpoints: [endpoint!, roomy] });
      await settled(bus);
      expect(await requestText(bus, 'door', 'x'.repeat(1_024))).toHaveLength(1_024);
      expect(await requestText(bus, 'roomy', 'x'.repeat(2_000))).toHaveLength(2_000);
      const rejected = [
        await requestText(bus, 'door', 'x'.repeat(1_025)),
        await requestText(bus, 'roomy', 'x'.repeat(2_001)),
      ];
      expect(rejected.map((text) => JSON.parse(text).error)).toEqual([
        expect.objectContaining({
          code: 'MALFORMED_REQUEST',
          message: 'The request has 1025 bytes; door takes at most 1024.',
        }),
        expect.objectContaining({
          message: 'The request has 2001 bytes; roomy takes at most 2000.',
        }),
      ]);
      expect(reasons).toEqual(['longRequest', 'longRequest']);
    });
  });
}
