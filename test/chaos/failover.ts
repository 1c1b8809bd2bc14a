/**
 * Measures how long submissions are delayed when a leader is killed, stopped or paused.
 *
 * The delay runs from the signal to the next receipt. The client retries every few milliseconds, so
 * it adds almost no delay of its own.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { NatsConnection } from 'nats';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { request } from '../support/plain-nats.ts';
import { check, type Fault } from './checker.ts';
import { collectChains, leadersInLogs } from './collect.ts';
import { History } from './history.ts';
import { settle } from './settle.ts';
import { Workload } from './workload.ts';

export interface FailoverOptions {
  readonly rounds: number;
  readonly orderers: number;
  /** The round-trip time between two orderers. */
  readonly apartMs: number;
}

export interface PauseResult {
  readonly transactions: number;
  readonly slowestMs: number;
  readonly unanswered: number;
  readonly notAcknowledged: number;
  readonly faults: readonly Fault[];
}

export interface FailoverResult {
  readonly killGapsMs: readonly number[];
  readonly stopGapsMs: readonly number[];
  readonly pause: PauseResult;
}

const CHANNEL = 'mychannel';
const RETRY_MS = 20;
const PAUSE_TRANSACTIONS = 6_000;
const PAUSE_LOAD_SECONDS = 12;
const PAUSE_AFTER_MS = 3_000;
const PAUSED_MS = 6_000;

export async function runFailover(
  { rounds, orderers, apartMs }: FailoverOptions,
  say: (line: string) => void,
): Promise<FailoverResult> {
  const cluster = await startCluster({ orderers, apartMs });
  try {
    const nats = await cluster.bare();
    const killGapsMs: number[] = [];
    const stopGapsMs: number[] = [];
    for (let round = 1; round <= rounds; round++) {
      killGapsMs.push(await gapAfter(cluster, nats, 'SIGKILL'));
      stopGapsMs.push(await gapAfter(cluster, nats, 'SIGTERM'));
      const [kill, stop] = [killGapsMs.at(-1)!, stopGapsMs.at(-1)!].map(Math.round);
      say(`round ${round} of ${rounds}: killed ${kill} ms, stopped ${stop} ms`);
    }
    say('pausing the leader under load');
    return { killGapsMs, stopGapsMs, pause: await pauseLeader(cluster, nats) };
  } finally {
    await cluster.close();
  }
}

/**
 * Signals the leader and returns the time until the next receipt. Restarts the orderer afterward.
 */
async function gapAfter(
  cluster: TestCluster,
  nats: NatsConnection,
  signal: 'SIGKILL' | 'SIGTERM',
): Promise<number> {
  const leader = await cluster.waitForLeader(CHANNEL);
  const last = await receiptOf(nats);
  await cluster.waitForHeight(last + 1);
  await sleep(1_500);
  const startMs = performance.now();
  cluster.process(leader).signal(signal);
  await receiptNotBy(cluster, nats, leader);
  const gapMs = performance.now() - startMs;
  await cluster.process(leader).ended;
  await cluster.start(leader);
  return gapMs;
}

/** Sends a request every few milliseconds, and returns the block number of the first receipt. */
function receiptOf(nats: NatsConnection): Promise<number> {
  return new Promise((resolve) => {
    const submitOnce = async (): Promise<void> => {
      try {
        const reply = await request(nats, `cairn.${CHANNEL}.submit`, 'x');
        if (reply === 'no responders' || reply.json?.status !== 200) return;
        clearInterval(timer);
        resolve(reply.json.block);
      } catch {
        // The request went to a leader that has exited, so it timed out.
      }
    };
    const timer = setInterval(() => void submitOnce(), RETRY_MS);
  });
}

/** A stopping leader still commits pending entries, so wait for a block from its successor. */
async function receiptNotBy(
  cluster: TestCluster,
  nats: NatsConnection,
  former: string,
): Promise<void> {
  for (;;) {
    const number = await receiptOf(nats);
    const reply = await request(nats, `cairn.${CHANNEL}.fetch`, `${number}`);
    if (reply !== 'no responders' && reply.json?.block?.proposer !== former) return;
    if (!cluster.isRunning(former)) return;
  }
}

async function pauseLeader(cluster: TestCluster, nats: NatsConnection): Promise<PauseResult> {
  const sdk = (await cluster.sdk()).channel(CHANNEL, { genesis: cluster.genesis() });
  const history = new History();
  const workload = new Workload(CHANNEL, { sdk, bare: nats }, history);
  const leader = await cluster.waitForLeader(CHANNEL);
  const load = { transactions: PAUSE_TRANSACTIONS, seconds: PAUSE_LOAD_SECONDS };
  const running = workload.run(load);
  await sleep(PAUSE_AFTER_MS);
  cluster.pause(leader);
  await sleep(PAUSED_MS);
  cluster.continue(leader);
  await running;
  const height = await settle(cluster, sdk, history);
  const chains = await collectChains(cluster, CHANNEL, height);
  const leaders = leadersInLogs(cluster, CHANNEL);
  const attempts = [...history.attempts.values()];
  const faults = check({ history, chains, served: [], leaders, strangersAllowed: true });
  return {
    transactions: attempts.length,
    slowestMs: Math.max(...attempts.map(({ submittedMs, endedMs }) => endedMs - submittedMs)),
    unanswered: history.count('open'),
    notAcknowledged: history.count('refused') + history.count('unknown'),
    faults,
  };
}

/** Returns the nearest-rank percentile. The samples need not be sorted. */
export function percentile(samples: readonly number[], percent: number): number {
  const sorted = [...samples].sort((left, right) => left - right);
  const rank = Math.max(1, Math.ceil((percent / 100) * sorted.length));
  return sorted[rank - 1] ?? Number.NaN;
}
