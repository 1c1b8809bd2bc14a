/** In each kind of outage, the library, the JSON of its errors and the REST API give one cause. */
import type { CairnError } from '@cairn/client';
import { serveGateway } from '@cairn/gateway';
import { AllowedHosts } from '@cairn/http';
import {
  connectNatsBus,
  type ErrorCode,
  inboxPrefixOf,
  type Rejection,
  subjectsOf,
} from '@cairn/transport';
import { expect, onTestFinished, test } from 'vitest';
import { commandsIn } from '../cli/support.ts';
import { type ClusterOptions, startCluster, type TestCluster } from '../support/cluster.ts';
import { until } from '../support/until.ts';

const USER = 'web';
const TIMEOUT_MS = 2_000;
/** For the first submission, which must succeed even if a process stalls on a busy machine. */
const FIRST_TIMEOUT_MS = 30_000;

interface Outage {
  readonly name: string;
  readonly clusterOptions?: ClusterOptions;
  readonly start: (cluster: TestCluster, followers: readonly string[]) => unknown;
  /** The cause of a failed submission, or null if submissions succeed. */
  readonly cause: ErrorCode | null;
  /** The cause of the verdict of `channelStatus`, or of its error. */
  readonly status: string;
  /** The cause that a stream reports, or null if streams are not interrupted. */
  readonly stream: ErrorCode | null;
}

const killAll = (cluster: TestCluster, names: readonly string[]) =>
  Promise.all(names.map((name) => cluster.kill(name)));

const outages: readonly Outage[] = [
  {
    name: 'one orderer is killed',
    start: (cluster, [follower]) => cluster.kill(follower!),
    cause: null,
    status: 'MEMBER_DOWN',
    stream: null,
  },
  {
    name: 'there is no quorum',
    start: killAll,
    cause: 'NO_LEADER',
    status: 'NO_QUORUM',
    stream: 'NO_LEADER',
  },
  {
    name: 'two orderers hang',
    clusterOptions: { keepsPausedConnected: true },
    start(cluster, [survivor]) {
      for (const name of cluster.names) if (name !== survivor) cluster.pause(name);
    },
    cause: 'NO_ANSWER',
    status: 'NO_QUORUM',
    stream: 'NO_LEADER',
  },
  {
    name: 'all orderers are killed',
    start: (cluster) => killAll(cluster, cluster.names),
    cause: 'NO_LEADER',
    status: 'NO_ANSWER',
    stream: 'NO_ANSWER',
  },
  {
    name: 'NATS is killed',
    start: (cluster) => cluster.stopNats(),
    cause: 'DISCONNECTED',
    status: 'DISCONNECTED',
    stream: 'DISCONNECTED',
  },
  {
    name: 'NATS hangs',
    start: (cluster) => process.kill(cluster.natsPid, 'SIGSTOP'),
    cause: 'DISCONNECTED',
    status: 'DISCONNECTED',
    stream: 'DISCONNECTED',
  },
  {
    name: 'the channel is frozen',
    start: ({ directory }) => commandsIn(directory).done('channel', 'freeze', '-c', 'mychannel'),
    cause: 'FROZEN',
    status: 'FROZEN',
    stream: null,
  },
  {
    name: 'the login is removed',
    async start(cluster) {
      await commandsIn(cluster.directory).done('user', 'remove', USER);
      // The test's server has a copy of the configuration.
      await cluster.stopNats();
      await cluster.startNats();
    },
    cause: 'NOT_AUTHENTICATED',
    status: 'NOT_AUTHENTICATED',
    stream: 'NOT_AUTHENTICATED',
  },
];

/** Starts a gateway that outlives the orderers, and returns the URL of the channel. */
async function startGateway(cluster: TestCluster): Promise<string> {
  const natsServers = [cluster.natsUrl];
  const bus = await connectNatsBus({
    servers: natsServers,
    credentials: { kind: 'nkeySeed', nkeySeed: cluster.seed(USER) },
    inboxPrefix: inboxPrefixOf(USER),
    name: 'gateway',
  });
  const ignore = () => {};
  const gateway = await serveGateway(
    {
      bus,
      subjects: subjectsOf('cairn', USER),
      name: 'gateway',
      version: '0.0.0',
      natsServers,
      orderer: null,
      streamsMax: 10,
      usersFile: null,
      log: { debug: ignore, info: ignore, warn: ignore, error: ignore },
    },
    { host: '127.0.0.1', port: 0, setting: 'http', hosts: new AllowedHosts([]) },
  );
  onTestFinished(async () => {
    await gateway.close();
    await bus.close();
  });
  return `http://127.0.0.1:${gateway.port}/v1/channels/mychannel`;
}

const causeOfError = (error: CairnError) => ((error.cause ?? error) as CairnError).code;
const causeOfReply = ({ error }: Partial<Rejection>) => error?.cause ?? error?.code ?? null;

/** Opens an event stream, and returns a function that gives the cause in its latest `waiting` event. */
async function watchStream(url: string) {
  const { body } = await fetch(url);
  let text = '';
  const collect = new WritableStream<Uint8Array>({
    write(chunk) {
      text += Buffer.from(chunk);
    },
  });
  body!.pipeTo(collect).catch(() => {});
  return () => {
    const latest = [...text.matchAll(/^event: waiting\n(?:id: .*\n)?data: (.*)\n\n/gm)].at(-1);
    return latest === undefined ? null : causeOfReply(JSON.parse(latest[1]!));
  };
}

test.each(outages)('if $name, the cause is $cause', { timeout: 120_000 }, async (outage) => {
  const cluster = await startCluster({ orderers: 3, users: [USER], ...outage.clusterOptions });
  onTestFinished(() => cluster.close());
  const client = await cluster.sdk(USER);
  const channel = client.channel('mychannel');
  const url = await startGateway(cluster);
  let count = 0;
  const submit = async (timeoutMs = TIMEOUT_MS) => {
    const options = () => ({ id: `payment-${++count}`, timeoutMs });
    const headers = { 'Idempotency-Key': options().id, 'Cairn-Timeout-Ms': `${timeoutMs}` };
    const [error, response] = await Promise.all([
      channel.submit('pay', options()).then(
        () => null,
        (thrown: CairnError) => thrown,
      ),
      fetch(`${url}/transactions`, { method: 'POST', body: 'pay', headers }),
    ]);
    const reply = (await response.json()) as Partial<Rejection>;
    const logged = JSON.parse(JSON.stringify(error));
    // Even while the client is still finding out what happened, no error may lack its cause.
    if (reply.error?.code === 'OUTCOME_UNKNOWN') expect(reply.error.cause).toBeDefined();
    const library = error && causeOfError(error);
    expect(logged && causeOfReply(logged.refusal)).toBe(library);
    return { library, json: logged && (logged.cause ?? logged.code), rest: causeOfReply(reply) };
  };
  expect(await submit(FIRST_TIMEOUT_MS)).toEqual({ library: null, json: null, rest: null });
  const streams = await Promise.all(
    ['transaction-events', 'events'].map((route) => watchStream(`${url}/${route}`)),
  );
  const leader = await cluster.waitForLeader();

  await outage.start(
    cluster,
    cluster.names.filter((name) => name !== leader),
  );

  const { cause, status, stream } = outage;
  await until(
    `the library, its JSON and REST report ${cause}`,
    async () => Object.values(await submit()).every((each) => each === cause),
    30_000,
  );
  const readStatus = () =>
    client
      .channelStatus('mychannel', { timeoutMs: 2 * TIMEOUT_MS })
      .then((verdict) => verdict.cause, causeOfError);
  await expect.poll(readStatus, { timeout: 30_000 }).toBe(status);
  await expect
    .poll(() => streams.map((latest) => latest()), { timeout: 30_000 })
    .toEqual([stream, stream]);
});
