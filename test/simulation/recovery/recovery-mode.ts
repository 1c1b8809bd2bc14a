/**
 * The `recovery` profile: a majority is cut off, and either dies or keeps ordering and changing its
 * members. The channel is recovered from the minority. The old members then return, leave and
 * restart in any order while a fault plan runs, and some seeds recover the channel again.
 *
 * The oracle of Raft's invariants knows only one history, so `histories.ts` and `fence-checker.ts`
 * replace it at the first recovery. After the faults heal, the recovery of the highest rank must
 * order, every member without abandoned entries must have rejoined it, and the others must have
 * stopped.
 */
import { CairnError } from '@cairn/client';
import { nodeOf, toHex } from '@cairn/ledger';
import { ApplicationRun } from '../application/application-run.ts';
import { Clients, standardWorkload } from '../clients/clients.ts';
import { checkRequests, finalChain } from '../clients/guarantees.ts';
import { repeat } from '../clients/repeat.ts';

import { FaultBudget } from '../faults/fault-budget.ts';
import { Nemesis } from '../faults/nemesis.ts';
import type { Action } from '../faults/plan.ts';
import { planOf } from '../faults/planner.ts';
import { type Family, profileOf } from '../faults/profile.ts';
import type { LifeEvent, NodeName } from '../oracle/observer.ts';
import type { RunOptions, RunResult } from '../runs/run.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import { createRng, type Rng } from '../world/random.ts';
import { FenceChecker } from './fence-checker.ts';
import { Histories, isInHistory, type Timeline } from './histories.ts';
import { LocalClient } from './local-client.ts';
import { REACH_MS, Reach } from './reach.ts';
import { Recoverer } from './recoverer.ts';

const CHANNEL = 'mychannel';
const ASK_EVERY_MS = 25;
/** The time for the members to rejoin and regain their votes. */
const SETTLE_MS = 30_000;

/** None of these faults destroys data, because a recovered channel often has no spare voter. */
const families: readonly Family[] = [
  ...(['crashes', 'crashPoints', 'blackouts', 'stops', 'pauses', 'slowDisks'] as const),
  ...(['stalledDisks', 'partitions', 'isolation', 'oneWay', 'bridges', 'clogs', 'loss'] as const),
  ...(['repeats', 'reorder', 'latency', 'reconnects', 'transfers', 'wallClocks'] as const),
];

const workload = {
  ...standardWorkload,
  rate: 3,
  patienceMax: 20,
  rivalRate: 0,
  echoRate: 0,
  illegalRate: 0,
};

/** Orderers at different sites are cut off from each other. An orderer without one reaches all. */
type Site = 'recovered' | 'old' | 'third' | null;

export const runRecoveryMode = (options: RunOptions): Promise<RunResult> =>
  new RecoveryMode(options).play();

class RecoveryMode {
  readonly #options: RunOptions;
  readonly #rng: Rng;
  readonly #run: ApplicationRun;
  readonly #cluster: Cluster;
  readonly #nemesis: Nemesis;
  readonly #histories: Histories;
  readonly #reach: Reach;
  readonly #checker: FenceChecker;
  readonly #clients: Clients;
  readonly #recoverer: Recoverer;
  readonly #sites = new Map<NodeName, Site>();
  readonly #locals = new Map<NodeName, LocalClient>();
  readonly #marks: Record<string, number> = {};

  constructor(options: RunOptions) {
    this.#options = options;
    const rng = createRng(options.seed, 'recovery');
    this.#rng = rng;
    // The membership changes have no approvals, so a channel with an administrator rejects them.
    const topology = { orderers: rng.pick([3, 5]), spares: 1, hasAdministrator: rng.happens(0.2) };
    const run = new ApplicationRun(options, topology);
    const { cluster, observer } = run;
    this.#run = run;
    this.#cluster = cluster;
    this.#nemesis = new Nemesis(cluster, new FaultBudget(topology.orderers, true), observer);
    this.#histories = new Histories(cluster, run);
    this.#reach = new Reach(cluster, this.#histories);
    this.#checker = new FenceChecker(this.#histories, this.#reach, run);
    const draws = createRng(options.seed, 'workload');
    this.#clients = new Clients(cluster, CHANNEL, draws, workload, { observer, reporter: run });
    this.#recoverer = new Recoverer(cluster);
  }

  async play(): Promise<RunResult> {
    const run = this.#run;
    const { world } = this.#cluster;
    const life = (node: NodeName, event: LifeEvent) =>
      event.kind === 'started' ? this.#askAtStart(node) : this.#checkExit(node, event);
    const observers = [this.#histories, this.#reach, this.#checker, { life }, this.#nemesis];
    const result = await run.play(async () => {
      await run.start(observers);
      this.#startClients();
      await world.sleep(this.#rng.between(500, 2_000));
      const survivor = await this.#loseMajority();
      run.observe(observers);
      this.#reach.watch();
      while (!(await this.#recover(survivor))) await world.sleep(500);
      await this.#returnMembers();
      await this.#checkEnd(await this.#heal());
    });
    const { requests, acknowledged } = this.#clients;
    const marks = { ...result.marks, ...this.#marks };
    return { ...result, marks, submitted: requests.length, committed: acknowledged.length };
  }

  #startClients(): void {
    const { world, nodes } = this.#cluster;
    const rng = createRng(this.#options.seed, 'questions');
    const { acknowledged } = this.#clients;
    for (const { name } of nodes)
      this.#locals.set(name, new LocalClient(this.#cluster, name, this.#histories, this.#checker));
    this.#clients.runUntil(Number.POSITIVE_INFINITY);
    repeat(world, rng, { untilMs: Number.POSITIVE_INFINITY, everyMs: ASK_EVERY_MS }, () => {
      const request = rng.pick(rng.happens(0.3) ? acknowledged.slice(-5) : acknowledged);
      if (request !== undefined) this.#locals.get(rng.pick(nodes).name)!.askAbout(request, rng);
    });
  }

  /** Random questions would rarely hit the few milliseconds before the other members reply. */
  #askAtStart(node: NodeName): void {
    const { world } = this.#cluster;
    const { acknowledged } = this.#clients;
    const rng = createRng(this.#options.seed, `start of ${node} at ${world.nowMs}`);
    for (let count = 0; count < 12 && acknowledged.length > 0; count++)
      world.in(1, () => this.#locals.get(node)!.askAbout(rng.pick(acknowledged), rng));
  }

  #note(subject: string, event: string): void {
    this.#marks[event] = (this.#marks[event] ?? 0) + 1;
    this.#run.observer.acted(`${subject} ${event}`);
  }

  #inject(action: Action): void {
    this.#nemesis.follow([[this.#cluster.world.nowMs, action]]);
  }

  #move(nodes: readonly SimulatedNode[], siteOf: () => Site): void {
    const { network } = this.#cluster;
    for (const { name } of nodes) this.#sites.set(name, siteOf());
    const sites = [...this.#sites];
    this.#run.observer.acted(`sites: ${sites.map(([name, at]) => `${name} ${at ?? 'all'}`)}`);
    for (const [from, here] of sites) {
      for (const [to, there] of sites)
        network.setSevered(from, to, here !== null && there !== null && here !== there);
    }
  }

  /** Returns the orderer to recover from. */
  async #loseMajority(): Promise<SimulatedNode> {
    const { world, nodes } = this.#cluster;
    const rng = this.#rng;
    const members = nodes.slice(0, -1);
    const survivor = rng.pick(members);
    const minority = new Set([survivor, members.length > 3 ? rng.pick(members) : survivor]);
    const old = nodes.filter((node) => !minority.has(node));
    this.#move(old, () => 'old');
    this.#move([...minority], () => 'recovered');
    await world.sleep(rng.pick([0, 50, 2_500, 2_500]));
    if (rng.happens(0.6)) await this.#changeNodes(old, survivor);
    if (rng.happens(0.5)) {
      this.#note('the majority', 'is killed');
      for (const { name: node } of old)
        this.#inject({ kind: 'crash', node, downMs: 2_000 + rng.around(6_000) });
    }
    await world.sleep(rng.between(1_000, 3_000));
    return survivor;
  }

  /** The old history gives away the node id that the recovery will use, and may not commit that. */
  async #changeNodes(old: readonly SimulatedNode[], survivor: SimulatedNode): Promise<void> {
    const { world } = this.#cluster;
    const rng = this.#rng;
    const [spare, member] = [old.at(-1)!, rng.pick(old.slice(0, -1))];
    const isDiskReplaced = rng.happens(0.4);
    if (isDiskReplaced) {
      this.#note(member.name, 'gets a new disk');
      member.crash();
      member.disk.wipe();
    } else this.#inject({ kind: 'member', node: spare.name, change: 'add' });
    const { nextNodeId } = survivor.channel(CHANNEL)!.config;
    const hasNewNode = (node: SimulatedNode) =>
      (node.channel(CHANNEL)?.log.newest.state.config.config.nextNodeId ?? 0) > nextNodeId;
    for (let waitedMs = 0; !old.some(hasNewNode); waitedMs++) {
      if (waitedMs > 4_000) return;
      await world.sleep(1);
    }
    if (rng.happens(0.3)) {
      this.#note('the old history', 'is interrupted while it adds a node');
      return this.#move(old.filter(hasNewNode), () => 'third');
    }
    this.#note('the old history', 'adds a node');
    await world.sleep(1_500);
    if (isDiskReplaced || rng.happens(0.5)) return;
    this.#inject({ kind: 'member', node: rng.pick([survivor, member]).name, change: 'remove' });
    await world.sleep(rng.pick([5, 1_000]));
  }

  async #recover({ name }: SimulatedNode): Promise<boolean> {
    const before = this.#histories.timelines.length;
    const own = this.#histories.copyOf(name).committed.timeline;
    const known = this.#reach.reachedBy(name, this.#cluster.world.nowMs - REACH_MS);
    const isUndo = !this.#histories.highest.includes(own);
    this.#run.observer.acted(`the administrator tries to recover the channel from ${name}`);
    await this.#recoverer.recoverFrom(name).catch((error: unknown) => {
      // The orderer may have no copy, a quorum, or a block that the administrator did not see.
      if (!(error instanceof CairnError)) throw error;
      this.#run.observer.acted(`${name} rejects the recovery: ${error.message}`);
    });
    if (this.#histories.timelines.length === before) return false;
    const { highest, timelines } = this.#histories;
    const added = timelines.at(-1)!;
    for (const { name: other } of known.filter(({ rank }) => rank >= added.rank))
      this.#run.fail('I-31', `${name} has reached ${other}, but its own does not outrank it`);
    if (!highest.includes(added)) this.#note(name, 'recovers with a lower rank');
    else if (highest.length > 1) this.#note(name, 'ties with another recovery');
    else this.#note(name, isUndo ? 'undoes a recovery' : 'recovers the channel');
    return true;
  }

  async #returnMembers(): Promise<void> {
    const { world, nodes } = this.#cluster;
    const { seed, safetyMs } = this.#options;
    const rng = this.#rng;
    const chosen = families.filter(() => rng.happens(0.25)).map((family) => [family, 1] as const);
    const faults = { families: new Map(chosen), everyMs: rng.pick([1_500, 4_000, 10_000]) };
    const profile = { ...profileOf('calm', seed), ...faults, orderers: nodes.length };
    const { actions } = planOf(profile, seed, safetyMs);
    const startMs = world.nowMs;
    this.#nemesis.follow(actions.map(([timeMs, action]) => [startMs + timeMs, action]));
    const recoveryRate = rng.pick([0, 0.1, 0.3]);
    while (world.nowMs < startMs + safetyMs) {
      const waitMs = rng.pick([rng.around(100), rng.around(1_500), REACH_MS + 100]);
      await world.sleep(Math.min(waitMs, startMs + safetyMs - world.nowMs));
      if (rng.happens(recoveryRate)) await this.#recover(rng.pick(nodes));
      this.#rearrange();
    }
  }

  /** Moves or restarts any subset of the orderers, or does both at once. */
  #rearrange(): void {
    const rng = this.#rng;
    const share = rng.pick([0.3, 0.6, 1]);
    const some = this.#cluster.nodes.filter(() => rng.happens(share));
    const sites = rng.pick<Site[]>([[], [null], [null], ['old'], ['recovered', 'old', 'third']]);
    if (sites.length > 0) this.#move(some, () => rng.pick(sites));
    if (sites.length > 0 && rng.happens(0.5)) return;
    for (const { name: node } of some.filter(() => rng.happens(0.7)))
      this.#inject({ kind: 'crash', node, downMs: 1 + rng.around(rng.pick([20, 2_000])) });
  }

  /** Returns the timeline that must continue. The administrator settles a tie. */
  async #heal(): Promise<Timeline> {
    const { world, nodes } = this.#cluster;
    const histories = this.#histories;
    this.#move(nodes, () => null);
    this.#nemesis.heal();
    await world.sleep(REACH_MS + 2_000);
    // An empty data directory accepts a sole voter's invitation only after `cairn member add`.
    const channelId = toHex(this.#cluster.genesis[0]!.hash);
    for (const node of nodes.filter((each) => each.channel(CHANNEL) === undefined))
      node.operate(() => node.orderer!.bootstrap.expect(CHANNEL, channelId, () => {}));
    // A member without a vote may be unable to continue alone, so the administrator tries the next.
    const first = this.#rng.below(nodes.length);
    for (const node of [...nodes.slice(first), ...nodes.slice(0, first)]) {
      const { highest } = histories;
      const { timeline } = histories.copyOf(node.name).committed;
      if (highest.length > 1 && highest.includes(timeline)) await this.#recover(node);
    }
    if (histories.highest.length > 1) this.#run.fail('liveness', 'no recovery settles the tie');
    return histories.highest[0]!;
  }

  async #checkEnd(timeline: Timeline): Promise<void> {
    const { world } = this.#cluster;
    this.#stopStrangers(timeline);
    const probe = this.#clients.probe();
    this.#clients.runUntil(0);
    const findProblem = () =>
      this.#findLaggard(timeline) ?? (probe.place === null ? 'nothing is committed' : null);
    for (const endMs = world.nowMs + SETTLE_MS; findProblem() !== null; await world.sleep(100)) {
      if (world.nowMs > endMs)
        return this.#run.fail('liveness', `${findProblem()} after ${timeline.name}`);
    }
    const kept = this.#clients.acknowledged.filter(({ place }) =>
      isInHistory(this.#histories.blockWithHash(place!.blockHash), timeline),
    );
    await world.sleep(1_000);
    const chain = finalChain(this.#cluster, this.#nodesOn(timeline), CHANNEL, this.#run)!;
    checkRequests([...kept, probe], chain, this.#run);
    const lost = this.#clients.acknowledged.length - kept.length;
    if (lost > 0) this.#note(CHANNEL, 'has abandoned receipts');
  }

  /**
   * Orderers check only their channel's members. If two histories do not list each other's orderers,
   * neither can learn of the other, so the administrator must stop the one that is to end.
   */
  #stopStrangers(timeline: Timeline): void {
    const lists = (node: SimulatedNode, other: SimulatedNode) =>
      node.channel(CHANNEL)?.config.members.some(({ name }) => name === other.name);
    const recovered = this.#nodesOn(timeline);
    for (const node of this.#cluster.nodes) {
      const isKnown = recovered.some((each) => lists(node, each) || lists(each, node));
      if (isKnown || !node.channel(CHANNEL)?.isLeader) continue;
      this.#note(node.name, 'is stopped, because it cannot learn of the recovery');
      // After the faults have healed, a process that exits is restarted at once.
      node.pause();
    }
  }

  #nodesOn(timeline: Timeline): SimulatedNode[] {
    return this.#cluster.nodes.filter(
      ({ name }) => this.#histories.copyOf(name).committed.timeline === timeline,
    );
  }

  /** Describes a member that has not reached its final state, or returns null. */
  #findLaggard(timeline: Timeline): string | null {
    const recovered = this.#nodesOn(timeline);
    const leader = recovered.find((node) => node.channel(CHANNEL)?.isLeader);
    if (leader === undefined) return 'there is no leader';
    const { config } = leader.channel(CHANNEL)!;
    const log = this.#histories.copyOf(leader.name).entries;
    for (const { name, role } of config.members) {
      const node = this.#cluster.node(name);
      const channel = node.channel(CHANNEL);
      const { entries, commitMax } = this.#histories.copyOf(name);
      const [own, shared] = [entries[commitMax], log[commitMax]];
      if (recovered.includes(node)) {
        const { id, votes } = nodeOf(config, name) ?? {};
        const hasVote = id === channel?.nodeId && votes === (role === 'voter');
        if (!hasVote || channel?.problem !== null) return `${name} has not regained its role`;
        if (channel.leaderName !== leader.name) return `${name} does not follow ${leader.name}`;
      } else if (channel?.problem?.code !== 'CHANNEL_FORKED') {
        return `${name} has neither rejoined nor stopped`;
      } else if (own?.term === shared?.term && own?.block === shared?.block) {
        // Even an uncommitted config block can hide the leader, by giving its node id away.
        if (!entries.some(({ block }) => block.isConfig && !isInHistory(block, timeline)))
          return `${name} has no abandoned entries, but has stopped`;
      }
    }
    return null;
  }

  #checkExit(node: NodeName, event: LifeEvent): void {
    if (event.kind !== 'fatal' && event.kind !== 'channelFailed') return;
    const { code, message } = event;
    if (code === 'CHANNEL_FORKED') return this.#note(node, 'has forked');
    if (code === 'BAD_CONFIGURATION' && this.#nemesis.mayBeRemovedFromAll(node)) return;
    this.#run.fail('I-21', `${node} stopped without an injected fault: ${code}: ${message}`);
  }
}
