/**
 * One simulation run, in two phases.
 *
 * In the safety phase, the fault plan runs while clients submit and read. In the liveness phase,
 * all faults are healed. The nodes that have kept their data must then commit a new submission
 * within ten election timeouts, reply to every client, and reach the same height. A run in which
 * too little happened also fails, because it proves nothing.
 */
import { type Orderer, thisRelease } from '@cairn/orderer';
import { nodeCrypto } from '@cairn/platform';
import { nextRelease } from '../../support/next-release.ts';
import { AtomicClients } from '../clients/atomic-clients.ts';
import { Clients } from '../clients/clients.ts';
import { checkRequests, finalChain } from '../clients/guarantees.ts';
import { QueryClients } from '../clients/query-clients.ts';
import { Readers } from '../clients/readers.ts';
import { ExitChecker } from '../faults/exit-checker.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import { Nemesis } from '../faults/nemesis.ts';
import type { Plan } from '../faults/plan.ts';
import { planOf } from '../faults/planner.ts';
import { type Profile, profileOf } from '../faults/profile.ts';
import { allOracles, type MakeOracles } from '../oracle/index.ts';
import { type FailureReporter, type Observer, observerOf } from '../oracle/observer.ts';
import { Trace, type TracedEvent } from '../trace/trace.ts';
import { Cluster, standardLimits } from '../world/cluster.ts';
import { keyedHashCrypto } from '../world/crypto.ts';
import type { MessageFault } from '../world/message-faults.ts';
import { createRng } from '../world/random.ts';
import { Certificates } from './certificates.ts';
import { Coverage, type MarkName } from './coverage.ts';
import { checkLiveness } from './liveness.ts';
import { PruningChecker } from './pruning.ts';

export interface Failure {
  /** For example 'I-4', 'promise 2', 'liveness', 'vacuity', or 'crash' for an uncaught error. */
  readonly invariant: string;
  readonly sentence: string;
  readonly atMs: number;
}

export interface RunResult {
  readonly seed: number;
  readonly profile: string;
  readonly safetyMs: number;
  readonly failure: Failure | null;
  readonly hash: string;
  readonly simulatedMs: number;
  readonly events: number;
  readonly blocks: number;
  /** The number of transactions, not counting retries. */
  readonly submitted: number;
  readonly committed: number;
  readonly leaderChanges: number;
  readonly marks: Readonly<Partial<Record<MarkName, number>>>;
  readonly messageFaults: readonly MessageFault[];
  /** The last events before a failure, oldest first. Empty if the run passed. */
  readonly last: readonly TracedEvent[];
}

export interface RunOptions {
  readonly seed: number;
  readonly profile?: string;
  readonly safetyMs: number;
  /** Overrides the plan that the seed would generate. */
  readonly plan?: Plan;
  readonly profileChange?: Partial<Profile>;
  /** Includes the random message faults in the result. */
  readonly recordsMessageFaults?: boolean;
  /**
   * Checks only this invariant. A violation of another one could otherwise end the run too early.
   */
  readonly onlyInvariant?: string | undefined;
  /** Defaults to all checkers. */
  readonly oracles?: MakeOracles;
  readonly listener?: (event: TracedEvent) => void;
  /** See `ClusterOptions`. */
  readonly currentCode?: typeof Orderer | undefined;
}

/**
 * The number of submissions that a run must commit, or a tenth of its submissions if that is less.
 */
const COMMITTED_MIN = 50;
/**
 * The rate of frames from an attacker without a signing key. Every run includes such frames, and
 * they must have no effect.
 */
const HOSTILE_RATE = 0.02;
/**
 * A run of at least this length must have two leaders. A shorter run can end before an election.
 */
const TWO_LEADERS_MS = 20_000;

export function run(options: RunOptions): RunResult {
  const { seed, safetyMs } = options;
  const drawn = profileOf(options.profile ?? 'swarm', seed);
  const profile: Profile = { ...drawn, ...options.plan?.change, ...options.profileChange };
  const plan = options.plan ?? planOf(profile, seed, safetyMs);
  return new Run(profile, plan, options).result();
}

class Run {
  readonly #profile: Profile;
  readonly #plan: Plan;
  readonly #cluster: Cluster;
  readonly #budget: FaultBudget;
  readonly #nemesis: Nemesis;
  readonly #coverage = new Coverage();
  readonly #trace: Trace;
  readonly #clients: readonly Clients[];
  readonly #atomicClients: readonly AtomicClients[];
  readonly #readers: readonly Readers[];
  readonly #queryClients: readonly QueryClients[];
  readonly #certificates: readonly Certificates[];
  readonly #pruning: readonly PruningChecker[];
  readonly #reporter: FailureReporter;
  readonly #onlyInvariant: string | undefined;
  #failure: Failure | null = null;
  #blocks = 0;

  constructor(profile: Profile, plan: Plan, options: RunOptions) {
    this.#profile = profile;
    this.#plan = plan;
    this.#onlyInvariant = options.onlyInvariant;
    // The cluster needs an observer, but the observers need the cluster, so they are added later.
    const observer = observerOf([]);
    this.#cluster = clusterOf(profile, plan.seed, observer, options.currentCode);
    if (options.recordsMessageFaults === true) this.#cluster.network.messageFaults.written = [];
    this.#reporter = { fail: (invariant, sentence) => this.#fail(invariant, sentence) };
    const doMembersChange = plan.actions.some(([, { kind }]) => kind === 'member');
    this.#budget = new FaultBudget(profile.orderers, doMembersChange);
    const flood = (count: number) => this.#clients[0]!.flood(count);
    this.#nemesis = new Nemesis(this.#cluster, this.#budget, observer, flood);
    this.#trace = new Trace(this.#cluster.world, options.listener ?? null);
    const own = [this.#trace, this.#coverage, this.#exitChecker(), this.#nemesis];
    const oracles = (options.oracles ?? allOracles)(this.#cluster, this.#reporter);
    Object.assign(observer, observerOf([...own, ...oracles]));
    const watch = { observer, reporter: this.#reporter };
    const { seed } = plan;
    this.#clients = this.#cluster.channels.map((channel) => {
      const rng = createRng(seed, `workload ${channel}`);
      const repeats = createRng(seed, `repeats ${channel}`);
      return new Clients(this.#cluster, channel, rng, profile.workload, { ...watch, repeats });
    });
    this.#atomicClients = (profile.hasAtomicBatches ? this.#cluster.channels : []).map(
      (name) =>
        new AtomicClients(this.#cluster, name, createRng(seed, `atomic ${name}`), this.#reporter),
    );
    this.#readers = this.#cluster.channels.map((channel) => {
      const hasLostData = (node: string) => this.#nemesis.nodesWithLostData.has(node);
      const rng = createRng(seed, `readers ${channel}`);
      return new Readers(this.#cluster, channel, rng, { ...watch, hasLostData });
    });
    this.#queryClients = this.#cluster.channels.map((channel, at) => {
      const rng = createRng(seed, `askers ${channel}`);
      const parts = { rng, clients: this.#clients[at]!, reporter: this.#reporter };
      return new QueryClients(this.#cluster, channel, parts);
    });
    this.#certificates = this.#cluster.channels.map(
      (name) => new Certificates(this.#cluster, name, this.#reporter),
    );
    const { archives } = this.#cluster;
    const archived = archives === null ? [] : this.#cluster.channels;
    this.#pruning = archived.map((name) => {
      const rng = createRng(seed, `historian ${name}`);
      const left = () => this.#coverage.mark('blocks pruned');
      return new PruningChecker(this.#cluster, archives!, name, {
        reporter: this.#reporter,
        rng,
        left,
      });
    });
  }

  #exitChecker(): ExitChecker {
    const mayBeRemoved = (name: string) => this.#nemesis.mayBeRemovedFromAll(name);
    return new ExitChecker(this.#budget, this.#reporter, mayBeRemoved);
  }

  #fail(invariant: string, sentence: string): void {
    if (this.#onlyInvariant !== undefined && invariant !== this.#onlyInvariant) return;
    this.#failure ??= { invariant, sentence, atMs: this.#cluster.world.nowMs };
    this.#cluster.world.stop();
  }

  result(): RunResult {
    try {
      this.#safety();
      if (this.#failure === null) this.#liveness();
      if (this.#failure === null) this.#checkChains();
    } catch (error) {
      this.#fail('crash', error instanceof Error ? (error.stack ?? error.message) : String(error));
    }
    return this.#report();
  }

  #safety(): void {
    const { safetyMs, actions } = this.#plan;
    const { drift } = this.#profile;
    const rng = createRng(this.#plan.seed, 'clocks');
    for (const node of this.#cluster.nodes) {
      node.clock.rate = 1 + drift * (2 * rng.real() - 1);
      node.disk.behaviour.readMs = this.#profile.readMs ?? 0;
      this.#cluster.world.in(rng.below(200), () => node.start());
    }
    const { network } = this.#cluster;
    network.hasLateWords = this.#profile.hasLateWords;
    network.behaviour.hostileRate = HOSTILE_RATE;
    if (this.#plan.messageFaults !== undefined)
      network.messageFaults.follow(this.#plan.messageFaults);
    this.#cluster.memberNetwork.payloadBytesMax = this.#profile.frameBytesMax;
    this.#nemesis.follow(actions);
    for (const each of this.#clients) each.runUntil(safetyMs);
    for (const each of this.#atomicClients) each.runUntil(safetyMs);
    for (const each of this.#readers) each.runUntil(safetyMs + 5_000, this.#profile.readEveryMs);
    for (const each of this.#queryClients) each.runUntil(safetyMs, this.#profile.readEveryMs);
    const hasLostData = (node: string) => this.#nemesis.nodesWithLostData.has(node);
    const isConnected = this.#profile.name === 'steady';
    for (const each of this.#certificates) each.runUntil(safetyMs, hasLostData, isConnected);
    for (const each of this.#pruning) each.watch();
    this.#cluster.world.runFor(safetyMs);
  }

  #liveness(): void {
    this.#nemesis.heal();
    const { core } = this.#nemesis;
    checkLiveness(this.#cluster, core, this.#clients, this.#profile, this.#reporter);
    for (const each of this.#certificates) {
      if (this.#failure === null) each.awaitCertification(core);
    }
  }

  #checkChains(): void {
    for (const [at, channel] of this.#cluster.channels.entries()) {
      const chain = finalChain(this.#cluster, this.#nemesis.core, channel, this.#reporter);
      if (chain === null) continue;
      this.#blocks += chain.blocks.length;
      checkRequests(this.#clients[at]!.requests, chain, this.#reporter);
      this.#atomicClients[at]?.check(chain);
      this.#readers[at]!.check(chain);
      this.#certificates[at]!.check(chain, this.#nemesis.core);
      this.#pruning[at]?.check(chain, this.#nemesis.core);
    }
    if (this.#failure === null) this.#checkVacuity();
  }

  /** Fails a run in which too little happened. Minimized plans are exempt. */
  #checkVacuity(): void {
    if (this.#plan.change !== undefined) return;
    const submitted = (this.#plan.safetyMs / 1_000) * this.#profile.workload.rate;
    const least = Math.min(COMMITTED_MIN, submitted / 10);
    if (this.#committed < least) {
      this.#fail('vacuity', `only ${this.#committed} submissions were committed`);
    }
    const isLong = this.#plan.safetyMs >= TWO_LEADERS_MS && this.#plan.actions.length > 0;
    if (isLong && this.#elected <= this.#cluster.channels.length) {
      this.#fail('vacuity', 'the leader never changed');
    }
  }

  get #elected(): number {
    return this.#coverage.hit.get('leader elected') ?? 0;
  }

  get #submitted(): number {
    return this.#clients.reduce((total, { requests }) => total + requests.length, 0);
  }

  get #committed(): number {
    const requests = this.#clients.flatMap((each) => each.requests);
    return requests.filter(({ outcome }) => outcome === 'committed').length;
  }

  #report(): RunResult {
    const { world } = this.#cluster;
    const marks = Object.fromEntries(this.#coverage.hit);
    return {
      seed: this.#plan.seed,
      profile: this.#plan.profile,
      safetyMs: this.#plan.safetyMs,
      failure: this.#failure,
      hash: this.#trace.hash,
      simulatedMs: world.nowMs,
      events: world.events,
      blocks: this.#blocks,
      submitted: this.#submitted,
      committed: this.#committed,
      leaderChanges: this.#elected,
      marks,
      messageFaults: this.#cluster.network.messageFaults.written ?? [],
      last: this.#failure === null ? [] : this.#trace.last,
    };
  }
}

function clusterOf(
  profile: Profile,
  seed: number,
  observer: Observer,
  currentCode: RunOptions['currentCode'],
): Cluster {
  const { orderers, raft, batch, blocksInFlightMax, realSignatures } = profile;
  const { hasNeighbours, hasWriters = false, archives = 0 } = profile;
  const channels = ['mychannel', 'another'].slice(0, profile.channels);
  const pipeline = { ...standardLimits.pipeline, blocksInFlightMax };
  const limits = { ...standardLimits, pipeline };
  const crypto = realSignatures ? nodeCrypto : keyedHashCrypto;
  const releaseOf = (name: string, life: number) => {
    const isNext = hasNeighbours === true && (Number(name.at(-1)) + life) % 2 === 0;
    return isNext ? nextRelease : thisRelease;
  };
  const options = { seed, orderers, channels, raft, batch, limits, crypto, releaseOf };
  return new Cluster({ ...options, hasWriters, archives, currentCode }, observer);
}
