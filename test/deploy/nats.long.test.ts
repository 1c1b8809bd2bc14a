import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect as connectClient } from '@cairn/client';
import { connect, type NatsConnection, NatsError, nkeyAuthenticator } from 'nats';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { type GuardedDirectory, makeGuardedDirectory } from '../support/guarded-directory.ts';
import type { GuardedProcess } from '../support/guarded-process.ts';
import { startNatsServer } from '../support/nats-server.ts';
import { createNkey } from '../support/nkey.ts';
import { request } from '../support/plain-nats.ts';
import { until } from '../support/until.ts';
import {
  logOf,
  type NatsClusterOptions,
  type NatsPlace,
  natsPlaces,
  natsUrls,
  startNatsCluster,
  startServer,
  untilConnected,
} from './support/nats-cluster.ts';

let cluster: TestCluster;
let directory: GuardedDirectory;
let servers: Map<string, GuardedProcess>;
let options: NatsClusterOptions;
let places: NatsPlace[];

beforeAll(async () => {
  cluster = await makeCluster({ orderers: 3 });
  directory = makeGuardedDirectory('cairn-nats-cluster-');
  places = natsPlaces(Number(new URL(cluster.natsUrl).port));
  options = { directory: directory.path, generated: join(cluster.directory, 'nats'), places };
  servers = await startNatsCluster(options);
  // Each orderer starts on a different server, so that their traffic crosses the routes.
  await Promise.all(
    cluster.names.map((name, at) =>
      cluster.start(name, { CAIRN_NATS_SERVERS: natsUrls(rotated(places, at)) }),
    ),
  );
  await cluster.found();
});

afterAll(async () => {
  await cluster?.close();
  for (const server of servers?.values() ?? []) server.signal('SIGKILL');
  await directory?.remove();
});

const rotated = <T>(list: readonly T[], by: number): T[] => [
  ...list.slice(by % list.length),
  ...list.slice(0, by % list.length),
];

/** Connects a plain client with a login key to one server, and records its permission errors. */
async function connectAt(server: number, user: string) {
  const nats = await connect({
    servers: natsUrls([places[server]!]),
    authenticator: nkeyAuthenticator(new TextEncoder().encode(cluster.seed(user))),
    inboxPrefix: `_INBOX.${user}`,
    reconnect: false,
  });
  const refused: string[] = [];
  void (async () => {
    for await (const { permissionContext } of nats.status()) {
      if (permissionContext !== undefined) {
        refused.push(`${permissionContext.operation} ${permissionContext.subject}`);
      }
    }
  })();
  return { nats, refused };
}

async function rejectedTo(user: string, attempt: (nats: NatsConnection) => void) {
  const { nats, refused } = await connectAt(0, user);
  attempt(nats);
  await nats.flush();
  await until('the server has refused', () => refused.length > 0);
  await nats.close();
  return refused;
}

/** Starts a fourth server that has no users and a route to the first, and connects to it. */
async function connectThroughRoute(login: string) {
  const route = `nats://${login}127.0.0.1:${places[0]!.routePort}`;
  const configuration = `cluster { name: cairn, listen: "127.0.0.1:-1", routes: ["${route}"] }`;
  const server = await startNatsServer({ configuration });
  onTestFinished(() => server.stop());
  const nats = await connect({ servers: server.url, reconnect: false });
  onTestFinished(() => nats.close());
  return { server, submit: () => request(nats, 'cairn.mychannel.submit', 'through a route') };
}

const routePassword = (): string => readFileSync(join(options.generated, 'route.password'), 'utf8');

describe('three clustered servers with the configuration that compose uses', () => {
  test('order a transaction that is submitted through one server, and serve its block through another', async () => {
    const first = await connectAt(1, 'client');
    const receipt = await request(first.nats, 'cairn.mychannel.submit', 'hello');
    expect(receipt).toMatchObject({ json: { status: 200 } });
    const { block } = (receipt as { json: { block: number } }).json;
    const second = await connectAt(2, 'client');
    const fetched = await request(second.nats, 'cairn.mychannel.fetch', `${block}`);
    expect(fetched).toMatchObject({ json: { block: { number: block } } });
    await Promise.all([first.nats.close(), second.nats.close()]);
  });

  test('reject a connection without a key', async () => {
    const rejection = await connect({ servers: natsUrls(places), reconnect: false }).catch(
      (error: unknown) => error,
    );
    expect(rejection).toBeInstanceOf(NatsError);
    expect((rejection as NatsError).isAuthError()).toBe(true);
  });

  test.each([
    ['without credentials', ''],
    ['with a wrong password', 'route:wrong@'],
  ])('reject a submission through the route port %s', async (_, login) => {
    const { server, submit } = await connectThroughRoute(login);
    await until('the route is rejected', () => server.log().includes('Authorization Violation'));
    expect(await submit()).toBe('no responders');
  });

  test('accept the same submission with the route password, and never log the password', async () => {
    const { submit } = await connectThroughRoute(`route:${routePassword()}@`);
    await expect.poll(submit, { timeout: 15_000 }).toMatchObject({ json: { status: 200 } });
    for (const place of places) expect(logOf(place, options)).not.toContain(routePassword());
  });

  test('still require the route password after they reload their users', async () => {
    servers.get('nats1')!.signal('SIGHUP');
    await until('nats1 has reloaded', () =>
      /Reloaded server conf/.test(logOf(places[0]!, options)),
    );
    const { server } = await connectThroughRoute('');
    await until('the route is rejected', () => server.log().includes('Authorization Violation'));
  });

  test('reject an unknown login immediately, although each server advertises the others', async () => {
    const login = { nkeySeed: createNkey().seed };
    const servers = natsUrls([places[1]!]);
    await expect(connectClient({ servers, credentials: login })).rejects.toMatchObject({
      code: 'NOT_AUTHENTICATED',
    });
  });

  test('let a client send requests, but never publish as an orderer', async () => {
    for (const subject of [
      'cairn.mychannel.raft.orderer1.orderer2',
      'cairn.heartbeat.orderer1.orderer2',
      'cairn.mychannel.events',
      'cairn.admin.orderer1.stop',
      '_INBOX.orderer1.guess',
    ]) {
      const rejected = await rejectedTo('client', (nats) => nats.publish(subject));
      expect(rejected).toEqual([`publish ${subject}`]);
    }
  });

  test("do not let clients subscribe to the orderers' subjects", async () => {
    for (const subject of ['cairn.*.raft.>', 'cairn.heartbeat.>', 'cairn.mychannel.submit', '>']) {
      const rejected = await rejectedTo('client', (nats) => void nats.subscribe(subject));
      expect(rejected).toEqual([`subscription ${subject}`]);
    }
  });

  test('let an orderer publish only as itself', async () => {
    const own = ['cairn.mychannel.raft.orderer3.orderer2', 'cairn.heartbeat.orderer3.orderer2'];
    const speaking = (subjects: readonly string[]) => (nats: NatsConnection) => {
      for (const subject of subjects) nats.publish(subject);
    };
    const others = own.map((subject) => subject.replace('orderer2', 'orderer1'));
    const rejected = await rejectedTo('orderer2', speaking([...own, ...others]));
    expect(rejected).toEqual(others.map((subject) => `publish ${subject}`));
  });

  test('support a rolling restart of the orderers without rejected submissions', async () => {
    const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
    let submitted = 0;
    let isOver = false;
    const submitting = (async () => {
      while (!isOver) await channel.submit(`during the upgrade ${submitted++}`);
    })();
    for (const [at, name] of cluster.names.entries()) {
      expect(await cluster.stop(name)).toBe(0);
      await cluster.start(name, { CAIRN_NATS_SERVERS: natsUrls(rotated(places, at)) });
      await until(`${name} is ready`, async () => (await cluster.readiness(name))?.ready);
    }
    isOver = true;
    await submitting;
    expect(submitted).toBeGreaterThan(10);
  });

  test('restart in turn under load, with no lost transaction and no leader change', {
    timeout: 150_000,
  }, async ({ annotate }) => {
    const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
    await channel.submit('before the restarts');
    const terms = () => cluster.metricOfAll('cairn_raft_term{channel="mychannel"}');
    const before = { leader: (await cluster.settled()).leader, terms: await terms() };

    const blocks = new Map<string, number>();
    let slowestMs = 0;
    let isOver = false;
    const load = Promise.all(
      Array.from({ length: 8 }, async (_, client) => {
        for (let count = 0; !isOver; count++) {
          const [id, startMs] = [`restart-${client}-${count}`, performance.now()];
          blocks.set(id, (await channel.submit(id, { id })).block);
          slowestMs = Math.max(slowestMs, performance.now() - startMs);
          await sleep(20);
        }
      }),
    );
    load.catch(() => {});
    for (const place of places) {
      servers.get(place.name)!.signal('SIGUSR2');
      await servers.get(place.name)!.ended;
      servers.set(place.name, await startServer(place, options));
      await untilConnected(place, options);
    }
    isOver = true;
    await load;

    expect({ leader: await cluster.leader(), terms: await terms() }).toEqual(before);
    const committed: [string, number][] = [];
    const [from, to] = [Math.min(...blocks.values()), Math.max(...blocks.values())];
    for await (const block of channel.blocks({ from, to })) {
      for (const { id } of block.transactions) committed.push([id, block.number]);
    }
    expect(blocks.size).toBeGreaterThan(100);
    expect(committed.sort()).toEqual([...blocks].sort());
    await annotate(`${blocks.size} transactions, the slowest in ${Math.round(slowestMs)} ms`);
  });

  test('keep ordering when one server is down', async () => {
    const atFirst = await connectClient({
      servers: natsUrls([places[0]!]),
      credentials: { nkeySeed: cluster.seed('client') },
      user: 'client',
    });
    await servers.get('nats1')!.kill();
    const { nats } = await connectAt(1, 'client');
    const ordered = await until('something is ordered', async () => {
      const reply = await request(nats, 'cairn.mychannel.submit', 'still here').catch(() => null);
      return reply !== null && reply !== 'no responders' && reply.json?.status === 200;
    });
    expect(ordered).toBe(true);
    await nats.close();
    // The client was given only the address of the server that is down.
    expect(await atFirst.channel('mychannel').submit('elsewhere')).toMatchObject({ status: 200 });
    await atFirst.close();
  });
});
