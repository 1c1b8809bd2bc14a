/**
 * The `health` profile compares every member's verdict with the receipts that a writer gets. Each
 * round changes the members or injects lasting faults, checks the verdicts, and checks them again
 * after healing. The rules apply once nothing has changed for ten election timeouts, and 10 s:
 *
 * 1. No member calls a channel that cannot commit healthy or degraded.
 * 2. A member in two-way contact with a committing leader reports one of the two.
 * 3. Without a fault, every member reports a healthy channel with all its spares.
 * 4. If the followers reach each other, a channel that claims a spare survives a voter's crash.
 * 5. A voter that is impaired or has no vote is named, and is not counted as a spare.
 * 6. `channelStatus` is no more optimistic than the report in the leader's `info` reply.
 */
import { channelStatus, surveyChannel } from '@cairn/client/administration';
import {
  type ChannelConfig,
  changeSettings,
  encodeKey,
  parseOrdererName,
  utf8,
  votersOf,
} from '@cairn/ledger';
import { type Bus, verdicts as bestFirst, type ChannelHealth, rejectionIn } from '@cairn/transport';
import { changedMembers, type MemberChange, propose } from '../faults/admin.ts';
import { ExitChecker } from '../faults/exit-checker.ts';
import { FaultBudget } from '../faults/fault-budget.ts';
import type { RunOptions, RunResult } from '../runs/run.ts';
import { type Cluster, subjects } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import { clockOf } from '../world/node-clock.ts';
import { createRng, type Rng } from '../world/random.ts';
import { ApplicationRun } from './application-run.ts';

const CHANNEL = 'mychannel';
/** Ten election timeouts with the default settings. */
const SETTLE_MS = 10_000;
/** Receipts within this time before and after a check show whether the channel commits. */
const WINDOW_MS = 2_000;
const WRITE_EVERY_MS = 250;
const FOREVER_MS = 3_600_000;

type Impair = (node: SimulatedNode, cluster: Cluster, muted: Set<string>) => void;

const isolate =
  (cutsSending: boolean, cutsReceiving: boolean): Impair =>
  ({ name }, { network, nodes }) => {
    for (const other of nodes.filter((each) => each.name !== name)) {
      if (cutsSending) network.setCut(name, other.name, true);
      if (cutsReceiving) network.setCut(other.name, name, true);
    }
  };

const impairments: Readonly<Record<string, Impair>> = {
  'is down': (node) => node.crash(),
  'has no connection': (node) => node.reconnect(FOREVER_MS),
  'is below its disk reserve': ({ disk }) =>
    Object.assign(disk.behaviour, { freeBytes: 50 * 1024 * 1024 }),
  'has a full disk': ({ disk }) => Object.assign(disk.behaviour, { freeBytes: 0 }),
  'has a stalled disk': ({ disk }) => Object.assign(disk.behaviour, { stalledUntilMs: Infinity }),
  'is isolated': isolate(true, true),
  'cannot send': isolate(true, false),
  'cannot receive': isolate(false, true),
  'can send only heartbeats': ({ name }, _, muted) => muted.add(name),
};

/** Drops the Raft messages of the `muted` orderers, as NATS does if their users lack the permission. */
function dropRaftMessages({ memberNetwork }: Cluster, muted: ReadonlySet<string>): void {
  const open = memberNetwork.open.bind(memberNetwork);
  memberNetwork.open = (endpoint) => {
    const bus = open(endpoint);
    const publish = bus.publish.bind(bus);
    bus.publish = (subject, payload) =>
      muted.has(endpoint.name) && subject.includes('.raft.') ? true : publish(subject, payload);
    return bus;
  };
}

/** Returns how `status` is more optimistic than `report`, or null if it is not. */
function findOptimism(status: ChannelHealth, report: ChannelHealth): string | null {
  if (bestFirst.indexOf(status.verdict) < bestFirst.indexOf(report.verdict))
    return `is ${status.verdict}`;
  if ((status.failuresTolerated ?? 0) > (report.failuresTolerated ?? 0))
    return `tolerates ${status.failuresTolerated} failures`;
  const named = ({ problems }: ChannelHealth) => problems.flatMap(({ members }) => members);
  const omitted = named(report).find((name) => !named(status).includes(name));
  return omitted === undefined ? null : `does not name ${omitted}`;
}

type Verdicts = ReadonlyMap<string, ChannelHealth | undefined>;

const isWorking = (health: ChannelHealth | undefined): health is ChannelHealth =>
  health?.verdict === 'healthy' || health?.verdict === 'degraded';

export const runHealthMode = (options: RunOptions): Promise<RunResult> =>
  new HealthMode(options).play();

class HealthMode {
  readonly #run: ApplicationRun;
  readonly #cluster: Cluster;
  readonly #rng: Rng;
  readonly #durationMs: number;
  readonly #budget = new FaultBudget(3, true);
  readonly #impaired = new Set<string>();
  readonly #muted = new Set<string>();
  readonly #operator: Bus;
  readonly #marks: Record<string, number> = {};
  #hasFault = false;
  #submitted = 0;
  #committed = 0;
  /** When the latest transaction that got a receipt was sent. */
  #committedSentAtMs = 0;

  constructor(options: RunOptions) {
    this.#rng = createRng(options.seed, 'health');
    this.#durationMs = options.safetyMs;
    const orderers = this.#rng.pick([3, 3, 3, 4, 5]);
    this.#run = new ApplicationRun(options, { orderers, spares: orderers < 5 ? 1 : 0 });
    this.#cluster = this.#run.cluster;
    this.#operator = this.#cluster.connectClient('operator');
    dropRaftMessages(this.#cluster, this.#muted);
  }

  async play(): Promise<RunResult> {
    const { world, nodes } = this.#cluster;
    const result = await this.#run.play(async () => {
      await this.#run.start([new ExitChecker(this.#budget, this.#run, () => false)]);
      for (const { disk } of nodes) disk.backUp();
      this.#startWriter();
      await world.sleep(1_000);
      do {
        await this.#changeChannel();
        this.#injectFaults();
        await this.#check();
        await this.#heal();
        await this.#check();
      } while (world.nowMs < this.#durationMs);
    });
    const marks = { ...result.marks, ...this.#marks };
    return { ...result, marks, submitted: this.#submitted, committed: this.#committed };
  }

  /** The writer reaches every orderer, and never waits, so it finds any leader that can commit. */
  #startWriter(): void {
    const { world } = this.#cluster;
    const bus = this.#cluster.connectClient('writer');
    const write = (): void => {
      const sentAtMs = world.nowMs;
      const payload = utf8(`${this.#submitted++}`);
      bus.request(subjects.submit(CHANNEL), payload, { timeoutMs: WINDOW_MS }, (outcome) => {
        if (outcome.kind !== 'reply' || rejectionIn(outcome.message) !== null) return;
        this.#committed += 1;
        this.#committedSentAtMs = Math.max(this.#committedSentAtMs, sentAtMs);
      });
      world.in(WRITE_EVERY_MS, write);
    };
    write();
  }

  #note(subject: string, event: string): void {
    this.#marks[event] = (this.#marks[event] ?? 0) + 1;
    this.#run.observer.acted(`${subject} ${event}`);
  }

  #configure(change: (config: ChannelConfig) => ChannelConfig | null): boolean {
    const leader = this.#cluster.leader(CHANNEL);
    if (leader === null || leader.channel.config.outgoing.length > 0) return false;
    const config = change(leader.channel.config);
    if (config) leader.node.operate(() => propose(leader.channel, config));
    return config !== null;
  }

  /** The faults follow so soon that they often interrupt the change. */
  async #changeChannel(): Promise<void> {
    const { world, nodes } = this.#cluster;
    const node = this.#rng.pick(nodes);
    const kind = this.#rng.pick(['none', 'members', 'members', 'data']);
    const isMember = node.channel(CHANNEL)?.membership.isCurrent === true;
    if (kind === 'members') {
      const member = { name: parseOrdererName(node.name), key: encodeKey(node.signer.publicKey) };
      const change = isMember
        ? this.#rng.pick<MemberChange>(['demote', 'promote', 'remove'])
        : 'add';
      if (this.#configure((config) => changedMembers(config, member, change)))
        this.#note(node.name, `changes: ${change}`);
    } else if (kind === 'data' && isMember && this.#budget.reserve(node.name)) {
      const isRestored = this.#rng.happens(0.5);
      node.crash();
      if (isRestored) node.disk.rollBack();
      else node.disk.wipe();
      node.start();
      this.#note(node.name, isRestored ? 'is restored from a backup' : 'starts with an empty disk');
      // The other members must get the chance to recognize the outdated copy.
      await world.sleep(100);
    }
    await world.sleep(this.#rng.pick([10, 100, 500, 2_000]));
  }

  #injectFaults(): void {
    const { nodes, network } = this.#cluster;
    const rng = this.#rng;
    this.#hasFault = true;
    if (rng.happens(0.1) && this.#configure((config) => changeSettings(config, { frozen: true })))
      this.#note(CHANNEL, 'is being frozen');
    let [fault, impair] = rng.pick(Object.entries(impairments));
    for (let count = rng.pick([0, 1, 1, 2, 2, 3, 4]); count > 0; count--) {
      const node = rng.pick(nodes);
      this.#note(node.name, fault);
      this.#impaired.add(node.name);
      impair(node, this.#cluster, this.#muted);
      if (rng.happens(0.4)) [fault, impair] = rng.pick(Object.entries(impairments));
    }
    for (let count = rng.pick([0, 0, 0, 1, 3]); count > 0; count--) {
      const { name } = rng.pick(nodes);
      const other = rng.pick(nodes.filter((node) => node.name !== name)).name;
      this.#note(`the route between ${name} and ${other}`, 'is cut');
      network.setCut(name, other, true);
      network.setCut(other, name, true);
    }
  }

  async #heal(): Promise<void> {
    const { network, nodes, world } = this.#cluster;
    this.#run.observer.acted('all faults end');
    network.heal();
    for (const node of nodes) {
      Object.assign(node.disk.behaviour, { stalledUntilMs: 0, freeBytes: Infinity });
      if (!node.isAlive) node.start();
      else if (!network.isConnected(node.name)) node.reconnect(0);
    }
    this.#impaired.clear();
    this.#muted.clear();
    this.#hasFault = false;
    const healedAtMs = world.nowMs;
    while (this.#committedSentAtMs <= healedAtMs && world.nowMs < healedAtMs + 3 * SETTLE_MS) {
      this.#configure((config) =>
        config.frozen ? changeSettings(config, { frozen: false }) : null,
      );
      await world.sleep(WRITE_EVERY_MS);
    }
  }

  /** Changes when a process starts or exits, or applies a configuration. */
  get #situation(): string {
    return this.#cluster.alive
      .map((node) => `${node.name} ${node.starts} ${node.channel(CHANNEL)?.configAt.number}`)
      .join();
  }

  async #settle(): Promise<string> {
    let situation = this.#situation;
    for (let quietMs = 0; quietMs < SETTLE_MS;) {
      await this.#cluster.world.sleep(100);
      quietMs = situation === this.#situation ? quietMs + 100 : 0;
      situation = this.#situation;
    }
    return situation;
  }

  async #check(): Promise<void> {
    const cluster = this.#cluster;
    const { world } = cluster;
    const situation = await this.#settle();
    const atMs = world.nowMs;
    const verdicts: Verdicts = new Map(
      cluster.alive
        .filter((node) => node.channel(CHANNEL) !== undefined)
        .map(({ name, orderer }) => [name, orderer!.healthOf(CHANNEL)?.health]),
    );
    const hasCommitted = this.#committedSentAtMs > atMs - WINDOW_MS;
    await Promise.all([world.sleep(WINDOW_MS), this.#checkStatus()]);
    const commits = this.#committedSentAtMs > atMs;
    const leader = cluster.leader(CHANNEL);
    const isNewLeader = (leader?.channel.leader.knownForMs ?? 0) < 2 * WINDOW_MS;
    if (situation !== this.#situation || hasCommitted !== commits || (commits && isNewLeader)) {
      return this.#note(CHANNEL, 'changed during the check');
    }
    this.#note(CHANNEL, commits ? 'commits' : 'cannot commit');
    if (commits)
      return await this.#checkWorking(leader!.node.name, leader!.channel.config, verdicts);
    if (!this.#hasFault) this.#run.fail('progress', 'the channel has no fault, but cannot commit');
    for (const [name, health] of verdicts) {
      if (isWorking(health)) this.#fail(name, health, 'the channel cannot commit');
    }
  }

  /** The comparison is within one survey, so it holds even while the channel changes. */
  async #checkStatus(): Promise<void> {
    const { world, nodes } = this.#cluster;
    const clock = clockOf(world, { rate: 1, wallAheadMs: 0 }, (run) => run());
    const ports = { bus: this.#operator, clock, subjects, timeoutMs: WINDOW_MS / 4 };
    const names = nodes.map(({ name }) => name);
    const survey = await surveyChannel(ports, CHANNEL, names);
    const status = channelStatus(survey);
    const report = survey.answers.find(({ orderer }) => orderer === status.leader)?.health;
    if (report == null) return;
    this.#note(CHANNEL, "has its status compared with the leader's report");
    const optimism = findOptimism(status, report);
    if (optimism !== null) this.#fail(status.leader!, report, `the channel's status ${optimism}`);
  }

  async #checkWorking(leader: string, config: ChannelConfig, verdicts: Verdicts): Promise<void> {
    const voters = votersOf(config);
    const sound = voters
      .filter(
        ({ name, id }) =>
          !this.#impaired.has(name) && this.#cluster.node(name).channel(CHANNEL)?.nodeId === id,
      )
      .map(({ name }) => name);
    const spares = Math.max(0, sound.length - (Math.floor(voters.length / 2) + 1));
    const unsound = config.members.filter(
      ({ name, role }) => role === 'voter' && !sound.includes(name),
    );
    for (const { name } of config.members) {
      if (!verdicts.has(name) || !this.#areInContact(name, leader)) continue;
      const health = verdicts.get(name);
      if (!isWorking(health)) return this.#fail(name, health, `its leader ${leader} commits`);
      if (!this.#hasFault && (health.verdict !== 'healthy' || health.failuresTolerated !== spares))
        this.#fail(name, health, 'there is no fault');
    }
    const claim = verdicts.get(leader)!;
    const reached = sound.filter((name) => this.#areInContact(name, leader));
    const isMeshed = reached.every((one) =>
      reached.every((other) => this.#areInContact(one, other)),
    );
    if (claim.failuresTolerated! > 0 && isMeshed)
      await this.#testSpare(this.#rng.pick(reached), claim);
    if (claim.failuresTolerated! > spares) this.#fail(leader, claim, `there are ${spares} spares`);
    for (const { name } of unsound) {
      const isNamed = claim.problems.some(({ members }) => members.includes(name));
      if (!isNamed || claim.verdict === 'healthy') this.#fail(leader, claim, `${name} is impaired`);
    }
  }

  async #testSpare(victim: string, claim: ChannelHealth): Promise<void> {
    const { world } = this.#cluster;
    this.#note(victim, this.#hasFault ? 'is killed during a fault' : 'is killed to test the spare');
    this.#cluster.node(victim).crash();
    const killedAtMs = world.nowMs;
    while (this.#committedSentAtMs <= killedAtMs) {
      if (world.nowMs > killedAtMs + 2 * SETTLE_MS)
        return this.#fail(claim.leader!, claim, `the loss of ${victim} stopped the channel`);
      await world.sleep(WRITE_EVERY_MS);
    }
    this.#cluster.node(victim).start();
    await world.sleep(500);
  }

  #areInContact(one: string, other: string): boolean {
    const { network } = this.#cluster;
    const isCut = network.isCut(one, other) || network.isCut(other, one);
    return !isCut && network.isConnected(one) && network.isConnected(other);
  }

  #fail(name: string, health: ChannelHealth | undefined, truth: string): void {
    this.#run.fail('health', `${name} reported ${JSON.stringify(health)}, but ${truth}`);
  }
}
