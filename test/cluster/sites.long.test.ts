/** Network faults between three sites, each with its own NATS server and orderer. */
import { pathToFileURL } from 'node:url';
import { type Client, connect } from '@cairn/client';
import { returnToServer } from '@cairn/daemon';
import { silentLogger } from '@cairn/orderer';
import { connectNatsBus, inboxPrefixOf, subjectsOf } from '@cairn/transport';
import { afterAll, afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { releasedCode } from '../releases/released-code.ts';
import { makeCluster, type TestCluster } from '../support/cluster.ts';
import { cairnHere } from '../support/command.ts';
import { OUTSIDE, Sites } from '../support/sites.ts';
import { steadyChannel } from '../support/steady-channel.ts';
import { startTcpProxy } from '../support/tcp-proxy.ts';
import { until } from '../support/until.ts';

const [A, B, C] = ['orderer1', 'orderer2', 'orderer3'] as const;
const PATIENCE = { timeoutMs: 60_000 };
const TERM = 'cairn_raft_term{channel="mychannel"}';

let sites: Sites;
let cluster: TestCluster;

const cairn = (...words: string[]) => cairnHere([...words, '--dir', cluster.directory]);

beforeAll(async () => {
  // On a busy machine, a short pause must not cause an election or close a connection.
  const channels = { mychannel: steadyChannel('mychannel'), other: steadyChannel('other') };
  cluster = await makeCluster({ orderers: 3, channels });
  sites = new Sites(cluster);
  sites.pingsMax = 30;
  await cairn('user', 'add', 'limited', '--channels', 'mychannel');
  await sites.startNetwork();
  await Promise.all(cluster.names.map((name) => sites.startOrderer(name)));
  await cluster.found();
});

afterEach(async () => {
  sites.heal();
  await sites.waitForMesh();
});

afterAll(() => sites?.close());

/** Makes A lead `mychannel`, and B lead `other`. */
async function placeLeaders(): Promise<void> {
  // Both are checked in one pass, because an orderer that leads both channels gives one away.
  const arePlaced = async () => {
    let transfers = 0;
    for (const [channel, name] of Object.entries({ mychannel: A, other: B })) {
      if ((await cluster.leader(channel)) === name) continue;
      await cairn('member', 'transfer-leader', name, '-c', channel);
      transfers++;
    }
    return transfers === 0;
  };
  await until('the leaders are in place', arePlaced, PATIENCE.timeoutMs);
}

async function connectTo(url: string, name: string, user = 'client'): Promise<Client> {
  const credentials = { nkeySeed: cluster.seed(user) };
  const client = await connect({ servers: url, credentials, user, name });
  onTestFinished(() => client.close());
  return client;
}

/** Returns the sites whose servers have a connection with this name. */
async function serversOf(name: string): Promise<string[]> {
  const lists = await Promise.all(cluster.names.map((site) => sites.connections(site)));
  return cluster.names.filter((_, at) => lists[at]!.includes(name));
}

async function areOrderersHome(): Promise<boolean> {
  const isHome = async (site: string) => {
    const names = await sites.connections(site);
    return ['doors', 'members'].every((purpose) => names.includes(`cairn-${site}-${purpose}`));
  };
  return (await Promise.all(cluster.names.map(isHome))).every(Boolean);
}

function follow(client: Pick<Client, 'channel'>) {
  const seen = { numbers: [] as number[], reasons: [] as unknown[], error: null as unknown };
  const blocks = client.channel('mychannel').follow({
    from: 'oldest',
    onConnectionChange: (_, reason) => reason && seen.reasons.push(reason.code),
  });
  (async () => {
    for await (const { number } of blocks) seen.numbers.push(number);
  })().catch((error) => Object.assign(seen, { error }));
  return seen;
}

type Consumer = ReturnType<typeof follow>;

/** Submits through every client, and waits until every consumer has every block exactly once. */
async function expectProgress(clients: readonly Client[], consumers: readonly Consumer[]) {
  const submitting = clients.map((client) => client.channel('mychannel').submit('x', PATIENCE));
  const last = Math.max(...(await Promise.all(submitting)).map(({ block }) => block));
  const isDone = ({ numbers, error }: Consumer) => numbers.length > last || error !== null;
  await until('the consumers have caught up', () => consumers.every(isDone), PATIENCE.timeoutMs);
  for (const { numbers, error } of consumers) {
    expect({ numbers, error }).toEqual({ numbers: numbers.map((_, at) => at), error: null });
  }
}

/** Connects a client and six consumers to each server. The clients are named `at-<site>`. */
async function populate() {
  await placeLeaders();
  const clients = await Promise.all(
    cluster.names.map((site) => connectTo(sites.url(site), `at-${site}`)),
  );
  const consumers = clients.flatMap((client) => Array.from({ length: 6 }, () => follow(client)));
  await expectProgress(clients, consumers);
  return { clients, consumers };
}

const untilRoutes = (site: string, count: number) =>
  until(
    `${site} has ${count} routes`,
    async () => (await sites.countRoutes(site)) === count,
    60_000,
  );

test('a cut between the leader and a follower moves only the stranded clients', async () => {
  const { clients, consumers } = await populate();
  const limited = await connectTo(sites.url(C), 'limited', 'limited');
  const onlyReading = follow(await connectTo(sites.url(C), 'reader'));
  let behindBalancer: string = C;
  const balancer = await startTcpProxy(() => Number(new URL(sites.url(behindBalancer)).port));
  onTestFinished(() => balancer.close());
  const balanced = await connectTo(`nats://127.0.0.1:${balancer.port}`, 'balanced');
  behindBalancer = B;
  await expectProgress([limited, balanced], [onlyReading]);

  sites.cut(A, C);
  await untilRoutes(C, 1);
  await expectProgress([...clients, limited, balanced], [...consumers, onlyReading]);

  for (const name of [`at-${C}`, 'limited', 'balanced']) {
    await expect.poll(async () => (await serversOf(name)).join()).toBeOneOf([A, B]);
  }
  for (const site of [A, B]) expect(await serversOf(`at-${site}`)).toEqual([site]);
  expect(await areOrderersHome()).toBe(true);
});

test('a consumer of release 0.7 continues when its orderer is cut off', async ({ skip }) => {
  const file = await releasedCode('0.7.0', 'library', skip);
  const released: { connect: typeof connect } = await import(pathToFileURL(file).href);
  await placeLeaders();
  const credentials = { nkeySeed: cluster.seed('client') };
  const client = await released.connect({ servers: sites.url(B), credentials, user: 'client' });
  onTestFinished(() => client.close());
  const consumers = Array.from({ length: 24 }, () => follow(client));
  await expectProgress([client], consumers);
  sites.cut(A, C);
  await expectProgress([client], consumers);
});

test('a client that needs leaders on both sides of a cut settles', async () => {
  await placeLeaders();
  const client = await connectTo(sites.url(A), `at-${A}`);
  // The client cannot use the only server that reaches both leaders.
  sites.cut(OUTSIDE, C);
  sites.cut(A, B);
  await untilRoutes(A, 1);
  await client.channel('other').submit('first', PATIENCE);
  await expect.poll(() => serversOf(`at-${A}`)).toEqual([B]);

  const before = sites.connectionAttempts;
  const stop = new AbortController();
  const options = { ...PATIENCE, signal: stop.signal };
  const stranded = client
    .channel('mychannel')
    .submit('x', options)
    .catch(() => 'stranded');
  // Each search probes three servers, and the second search begins after the first has ended.
  const hasSearchedTwice = () => sites.connectionAttempts >= before + 6;
  await until('the client has searched twice', hasSearchedTwice, PATIENCE.timeoutMs);
  expect(await serversOf(`at-${A}`)).toEqual([B]);
  stop.abort();
  expect(await stranded).toBe('stranded');
});

test.each([
  ['a follower', C],
  ['the leader', A],
])('clients and consumers continue when the site of %s is lost', async (_, site) => {
  const { clients, consumers } = await populate();
  // Otherwise the loss of one site could disconnect the orderer of another.
  expect(await areOrderersHome()).toBe(true);
  const term = async () => (await cluster.metricOfAll(TERM)).get(B);
  const before = await term();
  sites.isolate(site);
  await expectProgress(clients, consumers);
  expect((await term()) !== before).toBe(site === A);
  expect(await serversOf(`at-${B}`)).toEqual([B]);
});

test('without a quorum, no client moves, probes back off, and old blocks stay readable', async () => {
  const { clients, consumers } = await populate();
  const [before, startMs] = [sites.connectionAttempts, performance.now()];
  await Promise.all([A, B].map((name) => cluster.kill(name)));
  const progress = expectProgress(clients, consumers);
  progress.catch(() => {});
  const isTold = ({ reasons }: Consumer) => reasons.length > 0;
  await until('the consumers are told', () => consumers.every(isTold), PATIENCE.timeoutMs);
  const attempts = () => sites.connectionAttempts - before;
  await until('the clients have searched twice', () => attempts() >= 18, PATIENCE.timeoutMs);
  // Three clients probe three servers, at most every two seconds.
  expect(attempts()).toBeLessThanOrEqual((9 * (performance.now() - startMs)) / 2_000);
  for (const [at, site] of cluster.names.entries()) {
    expect(await serversOf(`at-${site}`)).toEqual([site]);
    expect(await clients[at]!.channel('mychannel').block(1)).toMatchObject({ number: 1 });
  }
  await Promise.all([A, B].map((name) => sites.startOrderer(name)));
  await progress;
});

test('a connection does not return to a server that cannot reach the peers', async () => {
  const bus = await connectNatsBus({
    servers: [sites.url(B), sites.url(C)],
    keepsOrder: true,
    credentials: { kind: 'nkeySeed', nkeySeed: cluster.seed('client') },
    inboxPrefix: inboxPrefixOf('client'),
    name: 'returning',
  });
  onTestFinished(() => bus.close());
  sites.cut(A, C);
  await untilRoutes(C, 1);
  const orderer = {
    name: B,
    stopping: false,
    subjects: subjectsOf(),
    channels: [{ name: 'mychannel' }] as never,
    peerSilence: () => new Map([A, C].map((name) => [name, 0])),
  };
  onTestFinished(() => void Object.assign(orderer, { stopping: true }));
  const before = sites.connectionAttempts;
  void returnToServer(sites.url(C), [bus], orderer, silentLogger, 50);
  await until('it has probed four times', () => sites.connectionAttempts >= before + 4);
  expect(bus.server?.name).toBe(`nats-${B}`);
  sites.heal();
  await expect.poll(() => bus.server?.name).toBe(`nats-${C}`);
});

test('orderers return after a rolling restart of NATS, without an election', {
  timeout: 180_000,
}, async () => {
  const { clients, consumers } = await populate();
  const terms = () => cluster.metricOfAll(TERM);
  await cluster.settled();
  const before = await terms();
  for (const site of cluster.names) {
    sites.server(site).signal('SIGUSR2');
    await sites.server(site).ended;
    await sites.startServer(site);
    await sites.waitForMesh();
  }
  expect(await areOrderersHome()).toBe(false);
  await until('the orderers have returned', areOrderersHome, 120_000);
  await expectProgress(clients, consumers);
  expect(await terms()).toEqual(before);
});
