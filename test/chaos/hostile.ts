/**
 * Measures the cost of hostile messages to the orderers, and their effect on a well-behaved client.
 *
 * First, it sends each kind of message alone and measures the CPU time on the orderers' main
 * threads. Then it sends all kinds together, while the well-behaved client submits at a constant
 * rate.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { CairnError, type ChannelClient } from '@cairn/client';
import type { NatsConnection } from 'nats';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { type GuardedProcess, startGuarded } from '../support/guarded-process.ts';
import { until } from '../support/until.ts';
import { check, type Fault } from './checker.ts';
import { collectChains, leadersInLogs } from './collect.ts';
import { percentile } from './failover.ts';
import { History, payloadOf } from './history.ts';
import { connectHostile, type HostileClientOptions, publishHostile } from './hostile-client.ts';
import { type HostileKind, hostileKinds } from './hostile-messages.ts';
import { memoryOf, type ResidentMemory } from './memory.ts';
import { settle } from './settle.ts';

export interface HostileOptions {
  readonly seconds: number;
  readonly orderers: number;
  /** The rates of valid submissions and of hostile messages. */
  readonly honestPerSecond: number;
  readonly hostilePerSecond: number;
}

export interface KindCost {
  readonly name: string;
  /** The median main-thread CPU time per message, on the busiest orderer. */
  readonly cpuMs: number;
}

export interface HostileResult {
  readonly costs: readonly KindCost[];
  readonly submitted: number;
  readonly withinASecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly refusals: ReadonlyMap<string, number>;
  readonly growth: ResidentMemory;
  readonly ended: readonly string[];
  readonly faults: readonly Fault[];
}

const CHANNEL = 'mychannel';
const HEIGHT = `cairn_ledger_height{channel="${CHANNEL}"}`;
const QUIET_MS = 2_000;
const HOSTILE = 'client';
const HONEST = 'honest';
const TRIALS = 7;
const TRIAL_MS = 150;
const WARM_UP_SECONDS = 15;
const SAMPLE_MS = 1_000;
const PROMPT_MS = 1_000;
const SUBMIT_TIMEOUT_MS = 10_000;

export async function runHostile(
  options: HostileOptions,
  say: (line: string) => void,
): Promise<HostileResult> {
  const cluster = await startCluster({ orderers: options.orderers, users: [HONEST] });
  try {
    return await attack(cluster, options, say);
  } finally {
    await cluster.close();
  }
}

async function attack(
  cluster: TestCluster,
  options: HostileOptions,
  say: (line: string) => void,
): Promise<HostileResult> {
  const honest = new HonestClient(await honestChannel(cluster), options.honestPerSecond);
  say(`warming up for ${WARM_UP_SECONDS} s`);
  await honest.run(WARM_UP_SECONDS);
  say(`each of ${hostileKinds.length} kinds of message alone`);
  const costs = await costsOfKinds(cluster);
  const memory = new MemoryWatch(cluster);
  say(`all kinds together for ${options.seconds} s`);
  honest.forget();
  const attacker = await startHostileClient(cluster, options.hostilePerSecond);
  await honest.run(options.seconds);
  attacker.signal('SIGKILL');
  memory.stop();
  const ended = cluster.names.filter((name) => !cluster.isRunning(name));
  const { latenciesMs, refusals, history } = honest;
  const prompt = latenciesMs.filter((latencyMs) => latencyMs <= PROMPT_MS).length;
  say('waiting until all orderers have the same height');
  await untilNothingIsOrdered(cluster);
  const height = await settle(cluster, await honestChannel(cluster), history);
  const chains = await collectChains(cluster, CHANNEL, height);
  const leaders = leadersInLogs(cluster, CHANNEL);
  return {
    costs,
    submitted: honest.submitted,
    withinASecond: prompt / honest.submitted,
    p50Ms: percentile(latenciesMs, 50),
    p99Ms: percentile(latenciesMs, 99),
    refusals,
    growth: memory.growth,
    ended,
    faults: check({ history, chains, served: [], leaders, strangersAllowed: true }),
  };
}

/** The hostile client's last submissions may still be waiting for their block. */
async function untilNothingIsOrdered(cluster: TestCluster): Promise<void> {
  const heights = async () => [...(await cluster.metricOfAll(HEIGHT)).values()].join();
  await until(
    'no more blocks are cut',
    async () => {
      const before = await heights();
      await sleep(QUIET_MS);
      return (await heights()) === before;
    },
    60_000,
  );
}

async function honestChannel(cluster: TestCluster): Promise<ChannelClient> {
  const client = await cluster.sdk(HONEST);
  return client.channel(CHANNEL, { genesis: cluster.genesis() });
}

/** Submits transactions at a constant rate, regardless of earlier outcomes. */
class HonestClient {
  readonly history = new History();
  readonly refusals = new Map<string, number>();
  latenciesMs: number[] = [];
  submitted = 0;
  readonly #channel: ChannelClient;
  readonly #everyMs: number;
  #ids = 0;

  constructor(channel: ChannelClient, perSecond: number) {
    this.#channel = channel;
    this.#everyMs = 1000 / perSecond;
  }

  /** Resolves when every submission has finished. */
  async run(seconds: number): Promise<void> {
    const open = new Set<Promise<void>>();
    const startMs = performance.now();
    const count = Math.round((seconds * 1000) / this.#everyMs);
    for (let n = 0; n < count; n++) {
      const waitMs = startMs + n * this.#everyMs - performance.now();
      if (waitMs > 1) await sleep(waitMs);
      const one = this.#submit();
      open.add(one);
      void one.finally(() => open.delete(one));
    }
    await Promise.all(open);
  }

  forget(): void {
    this.latenciesMs = [];
    this.submitted = 0;
    this.refusals.clear();
  }

  async #submit(): Promise<void> {
    const id = `honest-${this.#ids++}`;
    const attempt = this.history.begin(id);
    this.submitted += 1;
    try {
      const receipt = await this.#channel.submit(payloadOf(id), {
        id,
        timeoutMs: SUBMIT_TIMEOUT_MS,
      });
      const { block, index, blockHash } = receipt;
      this.history.end(attempt, { kind: 'acknowledged', place: { block, index, blockHash } });
      this.latenciesMs.push(attempt.endedMs - attempt.submittedMs);
    } catch (error) {
      if (!(error instanceof CairnError)) throw error;
      const { code } = error;
      this.refusals.set(code, (this.refusals.get(code) ?? 0) + 1);
      const isUnknown = code === 'OUTCOME_UNKNOWN';
      this.history.end(attempt, isUnknown ? { kind: 'unknown' } : { kind: 'refused', code });
    }
  }
}

async function startHostileClient(
  cluster: TestCluster,
  perSecond: number,
): Promise<GuardedProcess> {
  const options: HostileClientOptions = {
    ...hostileLogin(cluster),
    channel: CHANNEL,
    orderers: cluster.names,
    victimInbox: `_INBOX.${HONEST}`,
    perSecond,
  };
  return startGuarded({
    command: process.execPath,
    parameters: [
      fileURLToPath(new URL('./hostile-client.js', import.meta.url)),
      JSON.stringify(options),
    ],
    outputFile: join(cluster.directory, 'logs', 'hostile-client.log'),
  });
}

function hostileLogin(cluster: TestCluster) {
  return { server: cluster.natsUrl, seed: cluster.seed(HOSTILE), inbox: `_INBOX.${HOSTILE}` };
}

async function costsOfKinds(cluster: TestCluster): Promise<KindCost[]> {
  const nats = await connectHostile(hostileLogin(cluster));
  const idleMs = await medianCost(cluster, async () => {});
  const costs: KindCost[] = [];
  for (const kind of hostileKinds) {
    const cpuMs = await medianCost(cluster, (trial) => sendOne(cluster, nats, kind, trial));
    costs.push({ name: kind.name, cpuMs: Math.max(0, cpuMs - idleMs) });
  }
  await nats.close();
  return costs;
}

async function sendOne(
  cluster: TestCluster,
  nats: NatsConnection,
  kind: HostileKind,
  trial: number,
): Promise<void> {
  const orderer = cluster.names[trial % cluster.names.length]!;
  const target = { channel: CHANNEL, orderer, victimInbox: `_INBOX.${HONEST}` };
  publishHostile(nats, kind.message({ ...target, ownInbox: `_INBOX.${HOSTILE}` }, trial));
  await nats.flush();
}

/** Returns the median CPU time of the busiest orderer in a fixed interval after `send`. */
async function medianCost(
  cluster: TestCluster,
  send: (trial: number) => Promise<void>,
): Promise<number> {
  const costs: number[] = [];
  for (let trial = 0; trial < TRIALS; trial++) {
    const before = cluster.names.map((name) => mainThreadMs(cluster.process(name)));
    await send(trial);
    await sleep(TRIAL_MS);
    const after = cluster.names.map((name) => mainThreadMs(cluster.process(name)));
    // An orderer that had already exited is ignored. An orderer that exits during the measurement
    // is assigned an infinite cost.
    costs.push(
      Math.max(0, ...after.map((ms, at) => ms - before[at]!).filter((ms) => !Number.isNaN(ms))),
    );
  }
  return percentile(costs, 50);
}

/** Reads the main thread's CPU time on Linux. Returns infinity if the process has exited. */
function mainThreadMs({ pid, isRunning }: GuardedProcess): number {
  if (!isRunning()) return Number.POSITIVE_INFINITY;
  const [runningNs = ''] = readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'utf8').split(' ');
  return Number(runningNs) / 1e6;
}

/** Tracks the largest growth in any orderer's resident memory. */
class MemoryWatch {
  readonly #cluster: TestCluster;
  readonly #start: ReadonlyMap<string, ResidentMemory>;
  readonly #timer: NodeJS.Timeout;
  growth: ResidentMemory = { allocatedMb: 0, mappedFileMb: 0 };

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#start = new Map(cluster.names.map((name) => [name, this.#residentOf(name)]));
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
    this.#sample();
  }

  #sample(): void {
    for (const [name, start] of this.#start) {
      if (!this.#cluster.isRunning(name)) continue;
      const now = this.#residentOf(name);
      const { allocatedMb, mappedFileMb } = this.growth;
      this.growth = {
        allocatedMb: Math.max(allocatedMb, now.allocatedMb - start.allocatedMb),
        mappedFileMb: Math.max(mappedFileMb, now.mappedFileMb - start.mappedFileMb),
      };
    }
  }

  #residentOf(name: string): ResidentMemory {
    return memoryOf(this.#cluster.process(name));
  }
}
