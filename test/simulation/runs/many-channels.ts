/**
 * One long run with many channels on three orderers, under mild faults.
 *
 * Checking every event would be too slow with a thousand channels, so the guarantees are checked
 * only at the end, using the chains, the replies and the orderers' logs. This run exposes effects
 * that need many channels: simultaneous elections, and the cost of idle channels.
 */
import { configOf, orThrow, type RaftConfig } from '@cairn/ledger';
import { Clients, standardWorkload } from '../clients/clients.ts';
import { checkRequests, type FinalChain, finalChain } from '../clients/guarantees.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import { mildFaults, orderers } from '../faults/mild-faults.ts';
import { Nemesis } from '../faults/nemesis.ts';
import type { PlannedAction } from '../faults/plan.ts';
import { type Observer, observerOf } from '../oracle/observer.ts';
import { Cluster } from '../world/cluster.ts';
import { createRng } from '../world/random.ts';

export interface ManyChannelsResult {
  /** The failure messages. Empty if the run passed. */
  readonly failures: readonly string[];
  readonly simulatedMs: number;
  readonly events: number;
  readonly committed: number;
  readonly blocks: number;
  /** The total number of leaders elected in all channels. */
  readonly elected: number;
  readonly faults: number;
  /** A digest of each channel's latest hash and the event count. It depends only on the seed. */
  readonly digest: string;
}

export interface ManyChannelsOptions {
  readonly channels: number;
  /** The duration of the fault phase. Recovery takes a few more seconds. */
  readonly simulatedMs: number;
  readonly seed?: number;
}

/** Submissions per second, across all channels. */
const SUBMISSIONS_RATE = 20;
const START_WITHIN_MS = 200;
/** Testing a condition on a thousand channels after every event would be too slow. */
const POLL_MS = 100;
const ELECTION_TIMEOUTS = 10;
const SETTLE_MS = 30_000;
/** A new commit index becomes durable and visible within a tick or two. */
const VISIBLE_MS = 500;
/** Allows for occasional split votes. */
const TERMS_FOR_EACH_FAULT = 5;
/**
 * The minimum number of elections per fault and channel, on average. It is low because many faults
 * do not affect a given channel's leader.
 */
const ELECTIONS_FOR_EACH_FAULT = 0.1;
const FAILURES_MAX = 20;

export function runManyChannels(options: ManyChannelsOptions): ManyChannelsResult {
  return new ManyChannelsRun(options).result();
}

class ManyChannelsRun {
  readonly #simulatedMs: number;
  readonly #cluster: Cluster;
  readonly #nemesis: Nemesis;
  readonly #clients: readonly Clients[];
  readonly #plan: readonly PlannedAction[];
  readonly #seed: number;
  readonly #failures: string[] = [];
  /** The leader of each channel and term. */
  readonly #leaders = new Map<string, string>();
  #blocks = 0;

  constructor({ channels, simulatedMs, seed = 1 }: ManyChannelsOptions) {
    this.#simulatedMs = simulatedMs;
    this.#seed = seed;
    const names = Array.from({ length: channels }, (_, at) => `channel${at + 1}`);
    const observer = observerOf([]);
    const isWatched = false;
    this.#cluster = new Cluster(
      { seed, orderers: orderers.length, channels: names, isWatched },
      observer,
    );
    this.#nemesis = new Nemesis(this.#cluster, new FaultBudget(orderers.length, false), observer);
    Object.assign(observer, observerOf([this.#nemesis, this.#logObserver()]));
    this.#plan = mildFaults(createRng(seed, 'plan'), simulatedMs);
    const workload = { ...standardWorkload, rate: SUBMISSIONS_RATE / channels, clients: 1 };
    const bus = this.#cluster.connectClient('clients');
    const watch = { observer, reporter: { fail: (...words: string[]) => this.#fail(words) }, bus };
    this.#clients = names.map((channel) => {
      const rng = createRng(seed, `workload ${channel}`);
      return new Clients(this.#cluster, channel, rng, workload, watch);
    });
  }

  /** Observes only the inexpensive events: log lines and process exits. */
  #logObserver(): Partial<Observer> {
    return {
      logged: (node, channel, term, text) => {
        if (text.includes(' became leader at term ')) this.#elected(node, channel, term);
      },
      life: (node, event) => {
        if (event.kind === 'fatal') this.#fail(['I-21', `${node} ended itself: ${event.message}`]);
      },
    };
  }

  #elected(node: string, channel: string, term: number): void {
    const other = this.#leaders.get(`${channel} ${term}`);
    if (other !== undefined) {
      this.#fail(['I-1', `${other} and ${node} have both led ${channel} in term ${term}`]);
    }
    this.#leaders.set(`${channel} ${term}`, node);
  }

  #fail(words: readonly string[]): void {
    if (this.#failures.length < FAILURES_MAX) this.#failures.push(words.join(': '));
  }

  result(): ManyChannelsResult {
    this.#safety();
    this.#liveness();
    let digest = this.#cluster.world.events;
    for (const at of this.#clients.keys()) {
      const chain = this.#checkChains(at);
      digest = (Math.imul(digest, 31) + (chain?.blocks.at(-1)?.hash[0] ?? 0)) | 0;
    }
    this.#checkVacuity();
    const { world } = this.#cluster;
    return {
      failures: this.#failures,
      simulatedMs: world.nowMs,
      events: world.events,
      committed: this.#committed,
      blocks: this.#blocks,
      elected: this.#leaders.size,
      faults: this.#plan.length,
      digest: (digest >>> 0).toString(16),
    };
  }

  #safety(): void {
    const { nodes, world } = this.#cluster;
    const rng = createRng(this.#seed, 'clocks');
    for (const node of nodes) world.in(rng.below(START_WITHIN_MS), () => node.start());
    this.#nemesis.follow(this.#plan);
    for (const each of this.#clients) each.runUntil(this.#simulatedMs);
    world.runFor(this.#simulatedMs);
  }

  /** Checks that every channel commits within ten election timeouts, and then stabilizes. */
  #liveness(): void {
    this.#nemesis.heal();
    const probes = this.#clients.map((each) => each.probe());
    const { electionTicks, tickMs } = this.#raft;
    const isServed = () => probes.every(({ outcome }) => outcome === 'committed');
    if (!this.#runUntil(isServed, ELECTION_TIMEOUTS * electionTicks * tickMs)) {
      const late = probes.filter(({ outcome }) => outcome !== 'committed');
      const where = `in ${late.length} channels, ${late[0]!.channel} among them`;
      this.#fail(['liveness', `no fresh submission was committed in time ${where}`]);
    }
    const isQuiet = () => this.#clients.every(({ hasOpen }) => !hasOpen);
    const isStable = () => this.#cluster.channels.every((name) => this.#isAgreed(name));
    if (!this.#runUntil(() => isQuiet() && isStable(), SETTLE_MS)) {
      this.#fail(['liveness', 'some channels have not stabilized']);
    }
    this.#cluster.world.runFor(VISIBLE_MS);
  }

  #runUntil(condition: () => boolean, limitMs: number): boolean {
    const { world } = this.#cluster;
    const endMs = world.nowMs + limitMs;
    while (!condition()) {
      if (world.nowMs >= endMs) return false;
      world.runFor(POLL_MS);
    }
    return true;
  }

  /** Returns whether there is one leader, and all nodes agree on it and on the commit index. */
  #isAgreed(name: string): boolean {
    const summaries = this.#cluster.nodes.map((node) => node.channel(name)?.statusSummary);
    const first = summaries[0];
    return (
      first !== undefined &&
      summaries.filter((each) => each?.role === 'leader').length === 1 &&
      summaries.every(
        (each) =>
          each?.term === first.term &&
          each.leader === first.leader &&
          each.commit === first.commit &&
          each.applied === first.commit &&
          each.last === first.commit,
      )
    );
  }

  #checkChains(at: number): FinalChain | null {
    const { nodes, channels } = this.#cluster;
    const name = channels[at]!;
    const reporter = { fail: (...words: string[]) => this.#fail(words) };
    const chain = finalChain(this.#cluster, nodes, name, reporter);
    this.#checkStates(name, chain?.blocks.length ?? 0);
    if (chain === null) return null;
    this.#blocks += chain.blocks.length;
    checkRequests(this.#clients[at]!.requests, chain, reporter);
    return chain;
  }

  #checkStates(name: string, height: number): void {
    if (!this.#isAgreed(name)) this.#fail(['liveness', `${name} has not stabilized`]);
    const termMax = 2 + TERMS_FOR_EACH_FAULT * (this.#plan.length + 2);
    for (const node of this.#cluster.nodes) {
      const channel = node.channel(name);
      if (channel === undefined || channel.problem !== null) {
        const why = channel?.problem?.message ?? 'it is not open';
        this.#fail(['I-21', `${name} has stopped at ${node.name}: ${why}`]);
      } else if (channel.visible.height !== height) {
        const shown = `${channel.visible.height} of ${height} blocks`;
        this.#fail(['promise 6', `${node.name} shows ${shown} of ${name}`]);
      } else if (channel.term > termMax) {
        this.#fail([
          'liveness',
          `${name} is in term ${channel.term} after ${this.#plan.length} faults`,
        ]);
      } else if (channel.submissions.openRequests > 0) {
        this.#fail(['liveness', `${node.name} still has open requests in ${name}`]);
      }
    }
  }

  /** Fails a run in which too little happened to prove anything. */
  #checkVacuity(): void {
    const submitted = (this.#simulatedMs / 1_000) * SUBMISSIONS_RATE;
    if (this.#committed < submitted / 2) {
      this.#fail(['vacuity', `only ${this.#committed} submissions were committed`]);
    }
    const electedMin = this.#clients.length * (1 + this.#plan.length * ELECTIONS_FOR_EACH_FAULT);
    if (this.#leaders.size < electedMin) {
      this.#fail(['vacuity', `only ${this.#leaders.size} leaders were elected`]);
    }
  }

  get #raft(): RaftConfig {
    return orThrow(configOf(this.#cluster.genesis[0]!)).raft;
  }

  get #committed(): number {
    let committed = 0;
    for (const { requests } of this.#clients) {
      for (const { outcome } of requests) if (outcome === 'committed') committed += 1;
    }
    return committed;
  }
}
