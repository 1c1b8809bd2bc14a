/**
 * Adds an orderer to a busy channel with a long history, and kills it repeatedly while it catches
 * up. Measures how long it takes to become a voter, and how much memory it uses.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import { startCluster, type TestCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { until } from '../support/until.ts';
import { memoryOf } from './memory.ts';

export interface CatchUpOptions {
  /** The number of transactions in the channel before the orderer joins. */
  readonly transactions: number;
  readonly kills: number;
}

export interface CatchUpResult {
  readonly height: number;
  readonly kills: number;
  /** The time from the command that adds the orderer until it becomes a voter. */
  readonly joinedAfterMs: number;
  /**
   * The peak memory of any of the orderer's processes, excluding and including the mapped data
   * file.
   */
  readonly allocatedMb: number;
  readonly residentMb: number;
  readonly submittedMeanwhile: number;
  readonly rejectedMeanwhile: number;
  readonly slowestMs: number;
}

const CHANNEL = 'mychannel';
const NEWCOMER = 'orderer4';
const PAYLOAD = 'x'.repeat(100);
const OPEN_MAX = 20_000;
const WRITE_EVERY_MS = 5;
const JOIN_TIMEOUT_MS = 600_000;

export async function runCatchUp(
  { transactions, kills }: CatchUpOptions,
  say: (line: string) => void,
): Promise<CatchUpResult> {
  const cluster = await startCluster({
    orderers: 4,
    channels: { [CHANNEL]: `channel: ${CHANNEL}\nmembers: [orderer1, orderer2, orderer3]\n` },
  });
  const memory = new MemoryPeak(cluster);
  try {
    const channel = (await cluster.sdk()).channel(CHANNEL, { genesis: cluster.genesis() });
    say(`submitting ${transactions} transactions`);
    await fill(channel, transactions);
    const { height } = await channel.info();
    say(`${height} blocks; ${NEWCOMER} joins`);
    const writer = new Writer(channel);
    const startMs = performance.now();
    const words = ['member', 'add', NEWCOMER, '-c', CHANNEL, '--dir', cluster.directory];
    const added = cairn([...words, '--timeout-ms', `${JOIN_TIMEOUT_MS}`], {
      timeoutMs: JOIN_TIMEOUT_MS,
    });
    for (let kill = 1; kill <= kills; kill++) {
      const reached = Math.floor((height * kill) / (kills + 1));
      await cluster.waitForHeight(reached, [NEWCOMER]);
      await cluster.kill(NEWCOMER);
      say(`${NEWCOMER} killed with more than ${reached} blocks`);
      await cluster.start(NEWCOMER);
    }
    const { exitCode, stderr } = await added;
    if (exitCode !== 0) throw new Error(`cairn ${words.join(' ')}: ${stderr}`);
    const votes = async () => (await cluster.readiness(NEWCOMER))?.ready === true;
    await until(`${NEWCOMER} votes`, votes, JOIN_TIMEOUT_MS);
    const joinedAfterMs = performance.now() - startMs;
    return { height, kills, joinedAfterMs, ...memory.peak, ...(await writer.stop()) };
  } finally {
    memory.stop();
    await cluster.close();
  }
}

async function fill(channel: ChannelClient, transactions: number): Promise<void> {
  function* payloads() {
    for (let n = 0; n < transactions; n++) yield { id: `before-${n}`, payload: PAYLOAD };
  }
  const options = { concurrency: OPEN_MAX, timeoutMs: 60_000 };
  for await (const { id, outcome } of channel.submitMany(payloads(), options)) {
    if (outcome.status !== 200) throw new Error(`${id} was refused: ${JSON.stringify(outcome)}`);
  }
}

/** Keeps submitting transactions without waiting for their receipts. */
class Writer {
  readonly #channel: ChannelClient;
  readonly #open = new Set<Promise<void>>();
  #isStopped = false;
  #submitted = 0;
  #rejected = 0;
  #slowestMs = 0;
  readonly #ended: Promise<void>;

  constructor(channel: ChannelClient) {
    this.#channel = channel;
    this.#ended = this.#run();
  }

  async #run(): Promise<void> {
    while (!this.#isStopped) {
      const open = this.#submit().finally(() => this.#open.delete(open));
      this.#open.add(open);
      await sleep(WRITE_EVERY_MS);
    }
    await Promise.all(this.#open);
  }

  async #submit(): Promise<void> {
    const startMs = performance.now();
    this.#submitted += 1;
    try {
      await this.#channel.submit(PAYLOAD);
    } catch {
      this.#rejected += 1;
    }
    this.#slowestMs = Math.max(this.#slowestMs, performance.now() - startMs);
  }

  async stop() {
    this.#isStopped = true;
    await this.#ended;
    return {
      submittedMeanwhile: this.#submitted,
      rejectedMeanwhile: this.#rejected,
      slowestMs: this.#slowestMs,
    };
  }
}

const SAMPLE_MS = 100;

class MemoryPeak {
  readonly #cluster: TestCluster;
  readonly #timer: NodeJS.Timeout;
  readonly peak = { allocatedMb: 0, residentMb: 0 };

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
    this.#timer = setInterval(() => this.#sample(), SAMPLE_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  #sample(): void {
    if (!this.#cluster.isRunning(NEWCOMER)) return;
    const { allocatedMb, mappedFileMb } = memoryOf(this.#cluster.process(NEWCOMER));
    this.peak.allocatedMb = Math.max(this.peak.allocatedMb, allocatedMb);
    this.peak.residentMb = Math.max(this.peak.residentMb, allocatedMb + mappedFileMb);
  }
}
