/** Runs operations in applications, records them in the history, and judges how each call ends. */
import { CairnError, type ReadOptions } from '@cairn/client';
import { toHex } from '@cairn/ledger';
import type { Trace } from '../trace/trace.ts';
import type { Cluster } from '../world/cluster.ts';
import type { Rng } from '../world/random.ts';
import { Application } from './application.ts';
import { type CallRecord, type Check, History } from './history.ts';
import type { Call, Cost, Operation } from './operation.ts';
import { reads } from './reads.ts';
import { PULSE_MS, streams } from './streams.ts';
import { submit, writes } from './writes.ts';

export const operations = [...writes, ...reads, ...streams];

/** How long a call may outlive its limit, so that the error of its last request can arrive. */
const GRACE_MS = 100;
/** A call that is still running this long after the workload has stopped is stuck. */
const DRAIN_MS = 60_000;

export type Report = (invariant: string, call: CallRecord, text: string) => void;

export interface FinishedCall {
  readonly record: CallRecord;
  readonly cost: Cost;
  readonly hasFailed: boolean;
}

export class Workload {
  readonly history: History;
  readonly applications: readonly Application[];
  /** Writes in the background, and competes for keys. */
  readonly rival: Application;
  /** The orderers that calls may address by name. */
  orderers: readonly string[];
  /** Returns whether the current faults explain an error. Null if every call must succeed. */
  isExcused: ((error: CairnError, operation: Operation, call: CallRecord) => boolean) | null = null;
  boundMsOf: Call['boundMsOf'] = () => 0;
  readonly #cluster: Cluster;
  readonly #trace: Trace;
  readonly #report: Report;

  constructor(seed: number, cluster: Cluster, trace: Trace, report: Report) {
    const open = (name: string) => new Application(name, seed, cluster, trace);
    const genesis = { number: 0, hash: toHex(cluster.genesis[0]!.hash) };
    this.history = new History(genesis, () => cluster.world.nowMs);
    this.applications = ['app1', 'app2', 'app3'].map(open);
    this.rival = open('rival');
    this.orderers = cluster.nodes.map(({ name }) => name);
    this.#cluster = cluster;
    this.#trace = trace;
    this.#report = report;
  }

  /** With `patienceMs`, the application gives up after that time, by a timeout or a signal. */
  async perform(
    application: Application,
    operation: Operation,
    patienceMs?: number,
  ): Promise<FinishedCall> {
    const { world } = this.#cluster;
    const limits = this.#createLimits(application.rng, operation, patienceMs);
    const [limit] = Object.keys(limits);
    const description = `${operation.name} by ${application.name}`;
    const record: CallRecord = {
      description,
      startMs: world.nowMs,
      endMs: Infinity,
      knowsChannelId: application.channel.channelId !== null,
      steps: [],
    };
    const cost: Cost = { blocks: [], bytes: 0, roundTrips: 0, waitMs: 0 };
    this.history.calls.push(record);
    this.#trace.called(`${description} begins`);
    let outcome = 'succeeds';
    try {
      await operation.run(this.#createCall(application, record, limits, cost));
    } catch (error) {
      outcome = `fails with ${error instanceof CairnError ? `${error.code}: ${error.message}` : error}`;
      const isAborted = limits.signal?.aborted && error === limits.signal.reason;
      const isExcused = error instanceof CairnError && this.isExcused?.(error, operation, record);
      if (!isAborted && !isExcused) this.#report('progress', record, outcome);
    }
    record.endMs = world.nowMs;
    const tookMs = record.endMs - record.startMs;
    this.#trace.called(`${description}, after ${tookMs} ms, ${outcome}`);
    if (limit !== undefined && tookMs > patienceMs! + GRACE_MS) {
      this.#report('progress', record, `took ${tookMs} ms despite a ${limit} of ${patienceMs} ms`);
    }
    return { record, cost, hasFailed: outcome !== 'succeeds' };
  }

  #createLimits(rng: Rng, { obeys }: Operation, patienceMs: number | undefined): ReadOptions {
    if (patienceMs === undefined || obeys.length === 0) return {};
    if (rng.pick(obeys) === 'timeoutMs') return { timeoutMs: patienceMs };
    const controller = new AbortController();
    this.#cluster.world.in(patienceMs, () => controller.abort(new Error('aborted')));
    return { signal: controller.signal };
  }

  #createCall(application: Application, record: CallRecord, limits: ReadOptions, cost: Cost): Call {
    const { history, orderers, rival } = this;
    const { channel, rng } = application;
    const { tip } = history;
    const checks: Check[] = [];
    record.steps.push(checks);
    return {
      ...{ application, channel, rng, limits, history, orderers, rival, cost, record },
      boundMsOf: this.boundMsOf,
      cluster: this.#cluster,
      mayBeInterrupted: this.isExcused !== null,
      keys: this.applications.flatMap(({ keys }) => keys),
      expect: (expectation) => {
        // A receipt for a block that a recovery discarded promises nothing about the new ledger.
        checks.push((ledger) => expectation(ledger, ledger.hasPlace(tip) ? tip.number + 1 : 0));
      },
      step: () => this.#createCall(application, record, limits, cost),
    };
  }

  /** Commits blocks in the background until `work` and all calls have finished. */
  async drain(work: Promise<unknown>, durationMs = 0): Promise<void> {
    const { world } = this.#cluster;
    const findRunning = () => this.history.calls.filter(({ endMs }) => endMs === Infinity);
    let isWorking = true;
    void work.finally(() => {
      isWorking = false;
    });
    const watchdog = world.after(durationMs + DRAIN_MS, () => {
      for (const call of findRunning()) this.#report('progress', call, 'never ends');
      world.stop();
    });
    do {
      await this.perform(this.rival, submit);
      await world.sleep(PULSE_MS);
    } while (isWorking || findRunning().length > 0);
    watchdog.cancel();
  }
}

export function pickOperation(rng: Rng, choices: readonly Operation[] = operations): Operation {
  let left = rng.real() * choices.reduce((sum, { weight = 1 }) => sum + weight, 0);
  for (const operation of choices) {
    left -= operation.weight ?? 1;
    if (left < 0) return operation;
  }
  return submit;
}
