/**
 * The IPC protocol between a benchmark and its client process.
 *
 * The client is a separate process, so that its CPU time is counted separately. It exits when the
 * benchmark exits and the IPC channel closes.
 */
import { fork } from 'node:child_process';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type LatencyReport, latencyReportOf } from '../support/statistics.ts';

export interface LoadPlan {
  /** The NATS server's address. */
  readonly url: string;
  /** The subject to which plain NATS clients publish. */
  readonly subject: string;
  readonly sizeBytes: number;
  /**
   * The number of transactions that a Cairn client keeps in flight (0 for the library's default),
   * or the number of messages that a JetStream client keeps in flight.
   */
  readonly windowSize: number;
  /** Transactions per JetStream message, or records per Cairn transaction. */
  readonly packedTransactions: number;
  /** If set, the client signs with this key, and is the channel's only writer. */
  readonly authorSeed?: string;
  /** The number of sequential submissions to the idle cluster before the load starts. */
  readonly loneTransactions: number;
  readonly warmUpMs: number;
  readonly measureMs: number;
}

export interface LoadReport {
  /** The number acknowledged during the measurement. */
  readonly transactions: number;
  readonly refused: number;
  readonly elapsedMs: number;
  readonly latencyMs: LatencyReport;
  /** The latency of a single transaction on an idle cluster. */
  readonly loneLatencyMs: LatencyReport;
}

export type ClientMessage =
  | { readonly kind: 'measuring' }
  | { readonly kind: 'progress'; readonly transactions: number }
  | { readonly kind: 'measured'; readonly report: LoadReport }
  | { readonly kind: 'failed'; readonly sentence: string };

export interface ClientHandlers<Measured> {
  readonly pid: (pid: number) => void;
  readonly measuring: () => void;
  readonly progress: (transactions: number) => void;
  /** Called when the measurement ends, while the client and the cluster are still running. */
  readonly measured: () => Measured;
}

export interface ClientProgram {
  /** The name of a program in this directory, without its extension. */
  readonly name: 'cairn-client' | 'bare-client';
  readonly nodeOptions?: readonly string[];
  /** The built checkout that runs the client. Defaults to this one. */
  readonly checkout?: string;
}

/** Runs a client until it reports its results. */
export function runClient<Measured>(
  program: ClientProgram,
  plan: LoadPlan,
  handlers: ClientHandlers<Measured>,
): Promise<{ readonly report: LoadReport; readonly after: Measured }> {
  const file =
    program.checkout === undefined
      ? fileURLToPath(new URL(`./${program.name}.js`, import.meta.url))
      : join(program.checkout, 'test/dist/bench/peers', `${program.name}.js`);
  const child = fork(file, [JSON.stringify(plan)], { execArgv: [...(program.nodeOptions ?? [])] });
  handlers.pid(child.pid ?? 0);
  return new Promise((resolve, reject) => {
    let measured: { readonly report: LoadReport; readonly after: Measured } | null = null;
    child.on('message', (message: ClientMessage) => {
      switch (message.kind) {
        case 'measuring':
          return handlers.measuring();
        case 'progress':
          return handlers.progress(message.transactions);
        case 'measured':
          measured = { report: message.report, after: handlers.measured() };
          child.disconnect();
          return;
        case 'failed':
          return reject(new Error(`${program.name}: ${message.sentence}`));
      }
    });
    child.once('exit', (code) => {
      if (measured === null) reject(new Error(`${program.name} ended with ${code}`));
      else resolve(measured);
    });
  });
}

/** Records the measurements inside the client process. */
export class Meter {
  readonly #plan: LoadPlan;
  readonly #latenciesMs: number[] = [];
  #loneLatencyMs: LatencyReport = { p50: Number.NaN, p99: Number.NaN };
  #measuringSinceMs: number | null = null;
  #endAtMs = Number.POSITIVE_INFINITY;
  #transactions = 0;
  #refused = 0;

  constructor(plan: LoadPlan) {
    this.#plan = plan;
  }

  /** Measures sequential calls of `submit`. */
  async measureLone(submit: () => Promise<unknown>): Promise<void> {
    const { loneTransactions } = this.#plan;
    const latenciesMs = new Float64Array(loneTransactions);
    for (let i = -LONE_WARM_UP; i < loneTransactions; i++) {
      const startMs = performance.now();
      await submit();
      if (i >= 0) latenciesMs[i] = performance.now() - startMs;
    }
    this.#loneLatencyMs = latencyReportOf(latenciesMs);
  }

  /** Marks the start of the load. */
  startLoad(): void {
    const { warmUpMs, measureMs } = this.#plan;
    setTimeout(() => {
      this.#measuringSinceMs = performance.now();
      this.#endAtMs = this.#measuringSinceMs + measureMs;
      tell({ kind: 'measuring' });
    }, warmUpMs);
  }

  get isOver(): boolean {
    return performance.now() >= this.#endAtMs;
  }

  /** Records that this many transactions, submitted at `startMs`, were just acknowledged. */
  acknowledged(startMs: number, transactions: number): void {
    const nowMs = performance.now();
    if (this.#measuringSinceMs === null || nowMs >= this.#endAtMs) return;
    this.#transactions += transactions;
    this.#latenciesMs.push(nowMs - startMs);
  }

  refused(transactions: number): void {
    this.#refused += transactions;
  }

  /** Sends the results to the benchmark when the measurement ends. */
  reportAtEnd(): void {
    const timer = setInterval(() => {
      if (!this.isOver) {
        tell({ kind: 'progress', transactions: this.#transactions });
        return;
      }
      clearInterval(timer);
      tell({ kind: 'measured', report: this.#report() });
    }, PROGRESS_MS);
  }

  #report(): LoadReport {
    return {
      transactions: this.#transactions,
      refused: this.#refused,
      elapsedMs: this.#plan.measureMs,
      latencyMs: latencyReportOf(Float64Array.from(this.#latenciesMs)),
      loneLatencyMs: this.#loneLatencyMs,
    };
  }
}

const PROGRESS_MS = 250;
const LONE_WARM_UP = 20;

function tell(message: ClientMessage): void {
  process.send?.(message);
}

/**
 * The client's entry point. It receives one plan, sends one report, and exits with the benchmark.
 */
export function runAsClient(run: (plan: LoadPlan) => Promise<void>): void {
  process.on('disconnect', () => process.exit(0));
  // The benchmark may have exited while this program was loading.
  if (process.connected !== true) process.exit(0);
  const plan = JSON.parse(process.argv[2] ?? '{}') as LoadPlan;
  run(plan).catch((error: unknown) => {
    tell({ kind: 'failed', sentence: error instanceof Error ? error.message : String(error) });
    setTimeout(() => process.exit(1), PROGRESS_MS);
  });
}
