/**
 * Tests per-user quotas on a real NATS server with the permissions from `cairn init`. A request
 * counts toward its sender's quota, regardless of its reply inbox.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { headerNames } from '@cairn/transport';
import { createInbox, type Msg, type NatsConnection } from 'nats';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { request } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

const STREAMS = 10;
let cluster: TestCluster;
let flood: NatsConnection;
let honest: NatsConnection;

beforeAll(async () => {
  cluster = await makeCluster({ orderers: 1, users: ['flood', 'honest'] });
  await cluster.startNats();
  await cluster.start('orderer1', { CAIRN_LIMITS_DELIVER_STREAMS_MAX: `${STREAMS}` });
  await cluster.found();
  [flood, honest] = await Promise.all([cluster.bare('flood'), cluster.bare('honest')]);
});

afterAll(() => cluster?.close());

/**
 * Opens a stream, and returns its first reply: block 0, or the status of a rejection. The
 * subscription stays open, because the orderer closes a stream whose inbox disappears.
 */
function follow(connection: NatsConnection, user: string): Promise<string> {
  const reply = createInbox(`_INBOX.${user}`);
  return new Promise((resolve) => {
    connection.subscribe(reply, { callback: (_error, message) => resolve(describeReply(message)) });
    connection.publish(`cairn.mychannel.deliver.any.${user}`, '{"start":"oldest"}', { reply });
  });
}

const describeReply = ({ headers }: Msg): string =>
  headers?.get(headerNames.errorCode) || `block ${headers?.get(headerNames.block)}`;

test("a flood with another user's reply inbox does not use up that user's quota", async () => {
  const replied: string[] = [];
  honest.subscribe('_INBOX.honest.victim', {
    callback: (_error, message) => replied.push(message.headers?.get('Status') ?? ''),
  });
  for (let at = 0; at < 5 * STREAMS; at++) {
    const reply = '_INBOX.honest.victim';
    flood.publish('cairn.mychannel.deliver.any.flood', '{"start":"next"}', { reply });
  }
  await until('the flood is refused', () => replied.length >= 4 * STREAMS);
  for (let at = 0; at < STREAMS / 2; at++) {
    expect(await follow(honest, 'honest')).toBe('block 0');
  }
  expect(await follow(honest, 'honest')).toBe('429');
  expect(await follow(flood, 'flood')).toBe('429');
});

test('a user cannot send requests in the name of another', async () => {
  const rejected: string[] = [];
  void (async () => {
    for await (const { permissionContext } of flood.status()) {
      if (permissionContext !== undefined) rejected.push(permissionContext.subject);
    }
  })();
  const forged = ['cairn.mychannel.submit.any.honest', 'cairn.mychannel.deliver.orderer1.honest'];
  for (const subject of forged) flood.publish(subject, 'x');
  await flood.flush();
  await until('the server has refused both', () => rejected.length === 2);
  expect(rejected).toEqual(forged);
});

test("one user's submissions are ordered during another user's flood", async () => {
  let isOver = false;
  const flooding = (async () => {
    while (!isOver) {
      for (let at = 0; at < 200; at++) {
        flood.publish('cairn.mychannel.submit.any.flood', 'x', { reply: '_INBOX.flood.none' });
      }
      await flood.flush();
      await sleep(20);
    }
  })();
  for (let at = 0; at < 20; at++) {
    const reply = await request(honest, 'cairn.mychannel.submit.any.honest', `honest ${at}`);
    expect(reply).toMatchObject({ json: { status: 200 } });
  }
  isOver = true;
  await flooding;
});
