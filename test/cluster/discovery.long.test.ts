/**
 * Tests service discovery, missing responders, and the broker's permissions with a plain NATS
 * client.
 */
import { connect, createInbox, type NatsConnection } from 'nats';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { request, requestUntilServed } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';

let cluster: TestCluster;
let nats: NatsConnection;
let leader: string;

beforeAll(async () => {
  cluster = await startCluster({ orderers: 3 });
  nats = await cluster.bare();
});

// Leadership can move at any time, so each test looks up the current leader.
beforeEach(async () => {
  ({ leader } = await cluster.settled());
});

afterAll(() => cluster?.close());

describe('Unknown subjects', () => {
  test.each([['submit'], ['batch'], ['fetch'], ['deliver'], ['transaction'], ['info']])(
    'an unknown channel has no responders for %s',
    async (door) => {
      expect(await request(nats, `cairn.nowhere.${door}`, 'newest')).toBe('no responders');
    },
  );

  test('an unknown orderer has no responders', async () => {
    expect(await request(nats, 'cairn.mychannel.info.orderer9')).toBe('no responders');
  });
});

describe('Discovery', () => {
  /** One for each orderer, one for each member of the channel, and one more on the leader. */
  const SERVICES = 7;

  const discover = async (verb: string) => {
    // biome-ignore lint/suspicious/noExplicitAny: what comes back is what is being tested.
    const found: any[] = [];
    const replies = createInbox('_INBOX.client');
    const subscription = nats.subscribe(replies, {
      callback: (_, reply) => found.push(reply.json()),
    });
    nats.publish(`$SRV.${verb}.cairn`, '', { reply: replies });
    await until('all services have replied', () => found.length >= SERVICES);
    // A surplus service would reply before its orderer answers a later request.
    for (const name of cluster.names) await request(nats, `cairn.mychannel.info.${name}`);
    subscription.unsubscribe();
    return found;
  };

  test('$SRV.PING finds one service per orderer, one per channel member, and one more on the leader', async () => {
    const all = await discover('PING');
    const found = all.filter(({ metadata }) => metadata.channel !== undefined);
    const ownNames = all
      .filter((one) => !found.includes(one))
      .map(({ metadata }) => metadata.orderer);
    expect(ownNames.sort()).toEqual([...cluster.names].sort());
    const orderers = found.map(({ metadata }) => metadata.orderer).sort();
    expect(orderers).toEqual([...cluster.names, leader].sort());
    for (const service of found) {
      expect(service).toMatchObject({ name: 'cairn', type: 'io.nats.micro.v1.ping_response' });
      expect(service.metadata.channel).toBe('mychannel');
    }
  });

  test('$SRV.INFO lists the endpoints, with submit and batch only on the leader', async () => {
    const found = await discover('INFO');
    const holding = (door: string) =>
      found
        .filter(({ endpoints }) =>
          endpoints.some(
            ({ subject }: { subject: string }) => subject === `cairn.mychannel.${door}`,
          ),
        )
        .map(({ metadata }) => metadata.orderer);
    expect(holding('submit')).toEqual([leader]);
    expect(holding('batch')).toEqual([leader]);
    for (const door of ['fetch', 'deliver', 'transaction', 'info']) {
      expect(holding(door).sort()).toEqual([...cluster.names].sort());
    }
  });

  test('$SRV.STATS counts requests and errors', async () => {
    const errorsBefore = await rejectedByLeader();
    await requestUntilServed(nats, 'cairn.mychannel.submit', '');
    expect(await rejectedByLeader()).toBe(errorsBefore + 1);
  });

  const rejectedByLeader = async () => {
    const endpoints = (await discover('STATS')).flatMap((service) => service.endpoints);
    const door = endpoints.find(({ subject }) => subject === 'cairn.mychannel.submit');
    expect(door.num_requests).toBeGreaterThanOrEqual(door.num_errors);
    expect(door.queue_group).toBe('q');
    return door.num_errors as number;
  };
});

/** Runs an action, and returns the server's error for it. */
async function violation(connection: NatsConnection, act: () => void): Promise<string> {
  const statuses = connection.status();
  act();
  await connection.flush();
  for await (const { type, data } of statuses) if (`${type}` === 'error') return `${data}`;
  return 'nothing';
}

describe('Permissions', () => {
  test.each([
    ['cairn.mychannel.raft.orderer1.orderer2'],
    ['cairn.heartbeat.orderer1.orderer2'],
    ['cairn.mychannel.events'],
    ['cairn.admin.orderer1.stop'],
    ['cairn.mychannel.submit.any.somebody-else'],
    ['cairn.mychannel.submit.orderer1.orderer1'],
    ['_INBOX.orderer1.guess'],
  ])('a client cannot publish %s', async (subject) => {
    const client = await cluster.bare();
    expect(await violation(client, () => client.publish(subject, 'x'))).toContain('PERMISSIONS');
  });

  test.each([
    ['cairn.mychannel.raft.orderer1.*'],
    ['cairn.>'],
    ['_INBOX.orderer1.>'],
    ['_INBOX.>'],
    ['_INBOX.*.*'],
    ['_INBOX.*.*.*'],
    ['*.*.*.*'],
    ['cairn.mychannel.submit'],
    ['cairn.mychannel.fetch.orderer1'],
  ])('a client cannot subscribe to %s', async (subject) => {
    const client = await cluster.bare();
    const said = await violation(client, () => {
      client.subscribe(subject, { callback: () => {} });
    });
    expect(said).toContain('PERMISSIONS');
  });

  test.each([
    ['cairn.mychannel.raft.orderer3.orderer2'],
    ['cairn.heartbeat.orderer3.orderer2'],
    ['cairn.admin.orderer2.stop'],
  ])('an orderer cannot publish %s, which belongs to another orderer', async (subject) => {
    const orderer = await cluster.bare('orderer1');
    expect(await violation(orderer, () => orderer.publish(subject, 'x'))).toContain('PERMISSIONS');
  });

  test("an orderer cannot subscribe to another orderer's messages", async () => {
    const orderer = await cluster.bare('orderer1');
    const said = await violation(orderer, () => {
      orderer.subscribe('cairn.*.raft.orderer2.*', { callback: () => {} });
    });
    expect(said).toContain('PERMISSIONS');
  });

  test('a connection without a key is rejected', async () => {
    await expect(connect({ servers: cluster.natsUrl, reconnect: false })).rejects.toThrow(
      /[Aa]uthorization/,
    );
  });
});
