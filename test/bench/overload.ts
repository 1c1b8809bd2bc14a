/**
 * `overload`: calls arrive at a multiple of the capacity, and then at half of it. The library or the
 * gateway reaches NATS over a narrow link, so that the link is the limit. Otherwise, the arrivals
 * would exhaust the CPU that they share with the cluster, and could not keep their rate.
 */
import { randomUUID } from 'node:crypto';
import { Agent, request } from 'node:http';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { startTcpProxy } from '../support/tcp-proxy.ts';
import type { Bench } from './bench.ts';
import { dataFolder, parseChoice, parseCounts, readFlags, type Values } from './options.ts';
import { type CairnCluster, startCairn } from './support/cairn-cluster.ts';
import { checkoutsOf, connectWith, otherCheckout } from './support/checkout.ts';
import { startGateway, writeUsersFile } from './support/gateway.ts';
import { CHANNEL, payloadOf, timeSeconds } from './support/load.ts';
import { type Figures, report, systemOf } from './support/report.ts';
import { ownMemoryMiB } from './support/resources.ts';
import { runRounds, type Trial } from './support/rounds.ts';
import { type Workspace, withWorkspace } from './support/workspace.ts';

const CALLS = ['block', 'update', 'rest-block', 'rest-submit', 'rest-batch'] as const;
type CallName = (typeof CALLS)[number];
type RestCallName = Exclude<CallName, 'block' | 'update'>;

const flags = {
  calls: { value: CALLS.join(), meaning: 'kinds of call' },
  apart: { value: '1,150,400', meaning: 'round trips between the client and NATS, in ms' },
  loads: { value: '2,5', meaning: 'arrival rates, as multiples of the capacity' },
  'link-kbps': { value: 1_000, meaning: 'bandwidth of the link to NATS' },
  'timeout-ms': { value: 3_000, meaning: 'time after which a caller gives up' },
  timeouts: { value: 3, meaning: 'length of the measured overload, in timeouts' },
  rounds: { value: 1, meaning: 'repetitions of each measurement' },
  against: otherCheckout,
  folder: dataFolder,
};
type Options = Values<typeof flags>;

export const overloadBench: Bench = {
  name: 'overload',
  summary: 'successful calls per second above the capacity, and the recovery afterward',
  flags,
  run(words) {
    const options = readFlags(flags, words);
    return withWorkspace(options.folder, (workspace) => runOverload(workspace, options));
  },
};

const PAYLOAD = payloadOf(1_000);
const BLOCKS = 200;
const WAITING_CALLERS = 200;
const CALLS_PER_WAITING_CALLER = 3;
const PATIENT_TIMEOUT_MS = 60_000;
const ARRIVAL_INTERVAL_MS = 5;

interface Scenario {
  readonly name: CallName;
  readonly roundTripMs: number;
  /** A multiple of the capacity. */
  readonly load: number;
}

interface Caller {
  /** The process that contains the client's queues. */
  readonly pid: number;
  call(timeoutMs: number): Promise<unknown>;
  close(): unknown;
}

async function runOverload(workspace: Workspace, options: Options): Promise<void> {
  const names = options.calls.split(',').map((name) => parseChoice('calls', name, CALLS));
  const loads = parseCounts('loads', options.loads);
  const scenarios = names.flatMap((name) =>
    parseCounts('apart', options.apart).flatMap((roundTripMs) =>
      loads.map((load) => ({ name, roundTripMs, load })),
    ),
  );
  const systems: { system: string; cluster: CairnCluster }[] = [];
  for (const checkout of checkoutsOf(options.against)) {
    const cluster = await startCairn(workspace, checkout);
    await cluster.addChannel(CHANNEL);
    const client = await cluster.connect();
    for (let count = 0; count < BLOCKS; count++) await client.channel(CHANNEL).submit(PAYLOAD);
    await client.close();
    systems.push({ system: systemOf('Cairn', checkout), cluster });
  }
  const trials = scenarios.flatMap((scenario) =>
    systems.map<Trial>(({ system, cluster }) => ({
      system,
      load: `${scenario.name}, ${scenario.roundTripMs} ms, ${scenario.load} times`,
      measure: () => measure(workspace, cluster, scenario, options),
    })),
  );
  report('Overload', await runRounds(trials, options.rounds));
}

async function measure(
  workspace: Workspace,
  cluster: CairnCluster,
  { name, roundTripMs, load }: Scenario,
  { 'link-kbps': kilobitsPerSecond, 'timeout-ms': timeoutMs, timeouts: measuredTimeouts }: Options,
): Promise<Figures> {
  const link = await startTcpProxy(cluster.broker.url);
  workspace.defer(() => link.close());
  link.speed = { delayMs: roundTripMs / 2, kilobitsPerSecond };
  // The overload gets a new client, which has learned nothing from the measurement of the capacity.
  const reference = await startCaller(workspace, cluster, link.url, name);
  const capacity = await measureCapacity(reference);
  await reference.close();

  const caller = await startCaller(workspace, cluster, link.url, name);
  let successes = 0;
  /** Starts calls for a number of timeouts, without waiting for their results. */
  const arrive = async (callsPerSecond: number, timeouts: number) => {
    const calls: Promise<boolean>[] = [];
    const startMs = performance.now();
    for (let ms = 0; ms < timeouts * timeoutMs; ms = performance.now() - startMs) {
      while (calls.length < (ms * callsPerSecond) / 1_000) {
        calls.push(
          caller.call(timeoutMs).then(
            () => ++successes > 0,
            () => false,
          ),
        );
      }
      await sleep(ARRIVAL_INTERVAL_MS);
    }
    return calls;
  };
  await arrive(load * capacity, 2);
  const before = { successes, memoryMiB: ownMemoryMiB(caller.pid) };
  const seconds = await timeSeconds(() => arrive(load * capacity, measuredTimeouts));
  const goodput = (successes - before.successes) / seconds;
  const growthMiB = ownMemoryMiB(caller.pid) - before.memoryMiB;
  await arrive(capacity / 2, 2);
  const results = await Promise.all(await arrive(capacity / 2, 1));
  await caller.close();
  return {
    'capacity (calls/s)': capacity,
    'successes / capacity': goodput / capacity,
    'success after two timeouts (%)': (100 * results.filter(Boolean).length) / results.length,
    'memory growth (MiB)': growthMiB,
  };
}

/** Returns the calls per second of callers that wait for their replies, and never give up. */
async function measureCapacity(caller: Caller): Promise<number> {
  const callInTurn = async (): Promise<void> => {
    for (let count = 0; count < CALLS_PER_WAITING_CALLER; count++) {
      await caller.call(PATIENT_TIMEOUT_MS);
    }
  };
  const run = () => Promise.all(Array.from({ length: WAITING_CALLERS }, callInTurn));
  return (WAITING_CALLERS * CALLS_PER_WAITING_CALLER) / (await timeSeconds(run));
}

/** Returns a caller whose first call has already found the channel. */
async function startCaller(
  workspace: Workspace,
  cluster: CairnCluster,
  natsUrl: string,
  name: CallName,
): Promise<Caller> {
  const caller =
    name === 'block' || name === 'update'
      ? await startLibraryCaller(cluster, natsUrl, name)
      : await startRestCaller(workspace, cluster, natsUrl, name);
  await caller.call(PATIENT_TIMEOUT_MS);
  return caller;
}

const randomBlock = (): number => 1 + Math.floor(Math.random() * BLOCKS);

async function startLibraryCaller(
  cluster: CairnCluster,
  natsUrl: string,
  name: 'block' | 'update',
): Promise<Caller> {
  const client = await connectWith(cluster.checkout, natsUrl);
  const channel = client.channel(CHANNEL);
  const keys = [randomUUID()];
  const decide = () => ({ payload: PAYLOAD, append: ['+1'] });
  return {
    pid: process.pid,
    call: (timeoutMs) =>
      name === 'block'
        ? channel.block(randomBlock(), { timeoutMs })
        : channel.update({ id: randomUUID(), keys, timeoutMs }, decide),
    close: () => client.close(),
  };
}

function restRequestOf(name: RestCallName): { path: string; body?: Uint8Array | string } {
  switch (name) {
    case 'rest-block':
      return { path: `blocks/${randomBlock()}` };
    case 'rest-submit':
      return { path: 'transactions', body: PAYLOAD };
    case 'rest-batch': {
      const payload = Buffer.from(PAYLOAD).toString('base64');
      const transactions = [{ id: randomUUID(), payload }];
      return { path: 'batches', body: JSON.stringify({ transactions }) };
    }
  }
}

/** A read has no timeout header, so the gateway learns of its deadline when the caller hangs up. */
async function startRestCaller(
  workspace: Workspace,
  cluster: CairnCluster,
  natsUrl: string,
  name: RestCallName,
): Promise<Caller> {
  const usersFile = join(cluster.folder, 'users.json');
  writeUsersFile(usersFile, null);
  const gateway = await startGateway(workspace, cluster, usersFile, { natsUrl });
  const agent = new Agent({ keepAlive: true });
  const call = (timeoutMs: number) =>
    new Promise<void>((resolve, reject) => {
      const { path, body } = restRequestOf(name);
      const type = name === 'rest-batch' ? 'application/json' : 'application/octet-stream';
      const headers = { 'Cairn-Timeout-Ms': timeoutMs, 'Content-Type': type };
      const settings = {
        agent,
        signal: AbortSignal.timeout(timeoutMs),
        ...(body !== undefined && { method: 'POST', headers }),
      };
      request(`${gateway.url}/v1/channels/${CHANNEL}/${path}`, settings, (response) => {
        const { statusCode = 0 } = response;
        // The reply to a batch has the status 200 even if its transactions have failed.
        const settle = (reply: string) =>
          statusCode < 300 && !reply.includes('"error"') ? resolve() : reject(new Error(reply));
        text(response).then(settle, reject);
      })
        .on('error', reject)
        .end(body);
    });
  return {
    pid: gateway.pid,
    call,
    close() {
      agent.destroy();
      return gateway.kill();
    },
  };
}
