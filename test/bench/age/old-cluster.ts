/** Runs a checkout's orderers and commands on a copy of an old ledger, and measures their cost. */
import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { natsServerEnvironment } from '@cairn/cli';
import { encodeSeed } from '@cairn/ledger';
import { dropPartialLine } from '../../support/complete-lines.ts';
import { type GuardedProcess, startGuarded } from '../../support/guarded-process.ts';
import { startNatsServer } from '../../support/nats-server.ts';
import { freePorts } from '../../support/ports.ts';
import { Orderer } from '../support/cairn-cluster.ts';
import { cliOf } from '../support/checkout.ts';
import { childrenCpuSeconds, cpuSecondsOf, type NamedProcess } from '../support/cpu-time.ts';
import { copyDataFile } from '../support/ledger/data-files.ts';
import { LEARNER, seedOf, VOTER } from '../support/ledger/history.ts';
import { sum } from '../support/statistics.ts';
import { type Ledger, type LedgerPlan, ledgerOf } from './ledgers.ts';

const HOLD_PROBE = new URL('./hold-probe.js', import.meta.url).href;
/** Commands draw a progress bar only on a terminal. */
const PRETEND_TERMINAL = 'data:text/javascript,process.stderr.isTTY=true';
const POLL_MS = 200;
const STALLED_MS = 300_000;

/** One column of the results: a checkout and a size. */
export interface Candidate extends LedgerPlan {
  readonly label: string;
  readonly checkout: string;
  readonly isBaseline: boolean;
  /** Holds the candidate's copies of the ledgers, which all rows share. */
  readonly folder: string;
  readonly windowSeconds: number;
  readonly starts: number;
}

export interface Cost {
  readonly cpuSeconds: number;
  readonly seconds: number;
}

/** The cost of the blocks that an operation processed in one window. */
export interface Rate extends Cost {
  readonly blocks: number;
  readonly holdMs: number;
}

export class OldCluster {
  readonly candidate: Candidate;
  readonly ledger: Ledger;
  readonly folder: string;
  readonly natsUrl: string;
  readonly voter: Orderer;
  /** Starts without data in every row. */
  readonly learner: Orderer;
  readonly #readLogLength = new Map<GuardedProcess, number>();

  private constructor(candidate: Candidate, ledger: Ledger, natsUrl: string, ports: number[]) {
    this.candidate = candidate;
    this.ledger = ledger;
    this.natsUrl = natsUrl;
    this.folder = join(candidate.folder, ledger.kind);
    mkdirSync(this.folder, { recursive: true });
    const create = (name: string): Orderer => {
      const orderer = new Orderer(name, natsUrl, { folder: this.folder }, ports.splice(0, 2));
      writeFileSync(`${orderer.directory}.signing.nk`, `${encodeSeed(seedOf(name))}\n`);
      return orderer;
    };
    this.voter = create(VOTER);
    this.learner = create(LEARNER);
    if (!existsSync(this.voter.directory)) copyDataFile(ledger.directory, this.voter.directory);
  }

  /** Runs `use` on a cluster whose orderers have not started yet. */
  static async run(
    candidate: Candidate,
    kind: Ledger['kind'],
    use: (cluster: OldCluster) => Promise<void>,
  ): Promise<void> {
    const ledger = await ledgerOf(kind, candidate);
    const broker = await startNatsServer({ environment: natsServerEnvironment(process.env) });
    const cluster = new OldCluster(candidate, ledger, broker.url, await freePorts(4));
    try {
      await use(cluster);
    } finally {
      await cluster.discardLearner();
      await cluster.stopVoter();
      await broker.stop();
    }
  }

  async launch(orderer: Orderer): Promise<void> {
    await orderer.start(this.candidate.checkout, ['--import', HOLD_PROBE]);
  }

  async start(orderer: Orderer): Promise<void> {
    await this.launch(orderer);
    await orderer.waitForProbe('/readyz');
    this.takeHoldMs();
  }

  /** Also removes the crash marker, so that an unfinished check does not affect the next start. */
  async stopVoter(): Promise<void> {
    await this.voter.stop();
    rmSync(join(this.voter.directory, 'open'), { force: true });
  }

  async discardLearner(): Promise<void> {
    await this.learner.kill();
    rmSync(this.learner.directory, { recursive: true, force: true });
  }

  get #running(): Orderer[] {
    return [this.voter, this.learner].filter(({ current }) => current?.isRunning());
  }

  /** Returns the longest hold of an orderer's event loop since the previous call, in CPU time. */
  takeHoldMs(): number {
    const holds = this.#running.flatMap(({ current }) => {
      const log = dropPartialLine(current!.output());
      const unread = log.slice(this.#readLogLength.get(current!));
      this.#readLogLength.set(current!, log.length);
      return [...unread.matchAll(/^hold-ms (\d+)$/gm)].map(([, ms]) => Number(ms));
    });
    return holds.reduce((longest, ms) => Math.max(longest, ms), 1);
  }

  /** Returns the CPU time of the running orderers, of `others`, and of finished child processes. */
  #cpuSeconds(others: readonly NamedProcess[] = []): number {
    const finished = [process, ...this.#running].map(childrenCpuSeconds);
    return sum([...finished, ...cpuSecondsOf([...this.#running, ...others]).values()]);
  }

  /** Measures work that may start orderers and run commands, but stops no orderer. */
  async measure(work: () => Promise<unknown>): Promise<Cost> {
    const [cpuSeconds, startMs] = [this.#cpuSeconds(), performance.now()];
    await work();
    const seconds = (performance.now() - startMs) / 1_000;
    return { cpuSeconds: this.#cpuSeconds() - cpuSeconds, seconds };
  }

  /**
   * Measures an operation from its first progress, until it has processed `total` blocks or used
   * the window's CPU time. The first quarter is a warm-up, which counts only for the longest hold.
   */
  async measureRate(
    readBlocks: () => Promise<number>,
    total: number,
    command?: GuardedProcess,
  ): Promise<Rate> {
    const others = command === undefined ? [] : [{ name: 'command', pid: command.pid }];
    const samples: Omit<Rate, 'holdMs'>[] = [];
    for (let progressAtMs = performance.now(); ; await sleep(POLL_MS)) {
      // An orderer does not respond until it has started.
      const blocks = await readBlocks().catch(() => 0);
      const [cpuSeconds, nowMs] = [this.#cpuSeconds(others), performance.now()];
      if (Number.isNaN(cpuSeconds)) break;
      if (nowMs - progressAtMs > STALLED_MS) throw new Error(`Stalled after ${blocks} blocks.`);
      if (blocks <= (samples.at(-1)?.blocks ?? 0)) continue;
      if (samples.length === 0) this.takeHoldMs();
      progressAtMs = nowMs;
      samples.push({ blocks, cpuSeconds, seconds: nowMs / 1_000 });
      const isOver = cpuSeconds - samples[0]!.cpuSeconds >= this.candidate.windowSeconds;
      if (blocks >= total || (isOver && samples.length > 2)) break;
    }
    const [first, last] = [samples[Math.floor(samples.length / 4)], samples.at(-1)];
    const between = (field: keyof Cost | 'blocks') =>
      first === last ? Number.NaN : last![field] - first![field];
    return {
      blocks: between('blocks'),
      cpuSeconds: between('cpuSeconds'),
      seconds: between('seconds'),
      holdMs: this.takeHoldMs(),
    };
  }

  startNode(...parameters: readonly string[]): Promise<GuardedProcess> {
    const outputFile = join(this.folder, 'commands.log');
    return startGuarded({ command: process.execPath, parameters, outputFile });
  }

  startCommand(words: readonly string[], nodeOptions: readonly string[] = []) {
    const cli = cliOf(this.candidate.checkout);
    return this.startNode(...nodeOptions, cli, ...words, '--dir', this.folder);
  }

  /** Runs a command to its end, and returns its output. */
  async command(...words: readonly string[]): Promise<string> {
    return outputOf(await this.startCommand(words));
  }

  /** Measures a command by its progress bar for one window, and then kills it. */
  async measureCommand(...words: readonly string[]): Promise<Rate> {
    const command = await this.startCommand(words, ['--import', PRETEND_TERMINAL]);
    const readBlocks = async () =>
      Number([...command.output().matchAll(/verifying[^\d%]*(?:\d+%)? +(\d+)/g)].at(-1)?.[1] ?? 0);
    try {
      const rate = await this.measureRate(readBlocks, this.ledger.height, command);
      if (!command.isRunning()) await outputOf(command);
      return rate;
    } finally {
      await command.kill();
    }
  }
}

export async function outputOf(command: GuardedProcess): Promise<string> {
  const exitCode = await command.ended;
  if (exitCode === 0) return command.output();
  throw new Error(`A command exited with ${exitCode}: ${command.output().slice(-2_000)}`);
}
