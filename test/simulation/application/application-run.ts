/** The parts that all modes with real clients share: a cluster, its checkers and a workload. */
import { setImmediate } from 'node:timers/promises';
import { finalChain } from '../clients/guarantees.ts';
import { allOracles } from '../oracle/index.ts';
import { type FailureReporter, type Observer, observerOf } from '../oracle/observer.ts';
import { Coverage } from '../runs/coverage.ts';
import type { Failure, RunOptions, RunResult } from '../runs/run.ts';
import { Trace } from '../trace/trace.ts';
import { Cluster, type ClusterOptions } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import { type Era, findContradiction } from './history.ts';
import { LedgerModel } from './ledger-model.ts';
import { type Report, Workload } from './workload.ts';
import { submit } from './writes.ts';

/** Enough for a committed block to become readable on an orderer with a healthy disk. */
const VISIBLE_MS = 1_000;

export class ApplicationRun implements FailureReporter {
  readonly observer = observerOf([]);
  readonly cluster: Cluster;
  readonly workload: Workload;
  readonly #options: RunOptions;
  readonly #trace: Trace;
  readonly #coverage = new Coverage();
  readonly #eras: Era[] = [];
  #failure: Failure | null = null;
  #last: RunResult['last'] = [];

  constructor(options: RunOptions, topology: Omit<ClusterOptions, 'seed'>) {
    const { seed, listener } = options;
    this.#options = options;
    this.cluster = new Cluster({ ...topology, seed, hasRandomQueues: true }, this.observer);
    this.#trace = new Trace(this.cluster.world, listener);
    this.workload = new Workload(seed, this.cluster, this.#trace, this.report);
  }

  get leader(): SimulatedNode | undefined {
    return this.cluster.leader(this.cluster.channels[0]!)?.node;
  }

  /** Replaces the observers. The trace always remains. */
  observe(observers: readonly Partial<Observer>[]): void {
    Object.assign(this.observer, observerOf([this.#trace, this.#coverage, ...observers]));
  }

  /** Starts the orderers, and commits a transaction for the first reads to refer to. */
  async start(observers: readonly Partial<Observer>[]): Promise<void> {
    const { cluster, workload } = this;
    this.observe([...observers, ...allOracles(cluster, this)]);
    for (const node of cluster.nodes) node.start();
    while (this.leader === undefined) await cluster.world.sleep(100);
    await workload.perform(workload.rival, submit);
  }

  fail(invariant: string, sentence: string): void {
    if (this.#record(invariant, sentence)) this.cluster.world.stop();
  }

  /** A failed call does not stop the run, so the trace shows all of them. */
  readonly report: Report = (invariant, { description, startMs }, text) => {
    this.#record(invariant, `${description}, begun at ${startMs} ms, ${text}`);
  };

  #record(invariant: string, sentence: string): boolean {
    if (invariant !== (this.#options.onlyInvariant ?? invariant)) return false;
    if (this.#failure === null) this.#last = this.#trace.last;
    this.#failure ??= { invariant, sentence, atMs: this.cluster.world.nowMs };
    this.#trace.acted(`violation of ${invariant}: ${sentence}`);
    return true;
  }

  /** Reads the ledger of the calls so far. Clients must be unable to extend it any further. */
  async endEra(nodes: readonly SimulatedNode[]): Promise<LedgerModel> {
    const { world, channels } = this.cluster;
    await world.sleep(VISIBLE_MS);
    const ledger = new LedgerModel(finalChain(this.cluster, nodes, channels[0]!, this)!);
    this.#eras.push({ ledger, fromMs: this.#eras.at(-1)?.untilMs ?? 0, untilMs: world.nowMs });
    return ledger;
  }

  /** Closes the clients, and judges all their results. Returns the final ledger. */
  async judge(nodes: readonly SimulatedNode[]): Promise<LedgerModel> {
    const { applications, rival, history } = this.workload;
    for (const { client } of [...applications, rival]) await client.close();
    const ledger = await this.endEra(nodes);
    for (const { name, client } of applications) {
      const { queued, inFlight } = client.stats();
      if (queued === 0 && inFlight === 0) continue;
      this.fail('progress', `${name} still counts ${queued} calls queued, ${inFlight} in flight`);
    }
    for (const call of history.calls) {
      const contradiction = findContradiction(call, this.#eras);
      if (contradiction !== null) this.report('model', call, `is wrong: ${contradiction}`);
    }
    return ledger;
  }

  async play(script: () => Promise<void>): Promise<RunResult> {
    const { world } = this.cluster;
    const crash = (error: unknown) => this.fail('crash', String(Object(error).stack ?? error));
    // An unhandled rejection in the library would end the process of a real application.
    process.on('unhandledRejection', crash);
    await world.runTask(script).catch(crash);
    await setImmediate();
    process.off('unhandledRejection', crash);
    const { seed, safetyMs, profile } = this.#options;
    const { receipts, submissions } = this.workload.history;
    return {
      seed,
      profile: profile!,
      safetyMs,
      failure: this.#failure,
      hash: this.#trace.hash,
      simulatedMs: world.nowMs,
      events: world.events,
      blocks: this.#eras.at(-1)?.ledger.blocks.length ?? 0,
      submitted: new Set([...submissions, ...receipts].map(({ id }) => id)).size,
      committed: new Set(receipts.map(({ id }) => id)).size,
      leaderChanges: this.#coverage.hit.get('leader elected') ?? 0,
      marks: Object.fromEntries(this.#coverage.hit),
      messageFaults: [],
      last: this.#last,
    };
  }
}
