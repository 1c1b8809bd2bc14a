/**
 * Injects faults into a cluster at regular intervals, following one of these plans.
 *
 *   leader    Kills the leader.
 *   mixed     Injects a different kind of fault each time.
 *   wipes     Deletes each orderer's data directory in turn, and waits until it votes again.
 *   hangs     Like wipes, but pauses every other orderer for 13 s while it catches up.
 *   copies    Restores an older copy of a data directory, after the leader has changed.
 *   restarts  Restarts the leader, draining it first every other time, and waits until it is ready.
 *   upgrade   Upgrades each orderer from another release, wipes one, and continues with restarts.
 *   members   Replaces three members at once, and kills the leader during every other change.
 *   network   Cuts links, isolates sites, and freezes or restarts NATS servers, in turn.
 *
 * Each fault is undone shortly afterward, so that the cluster can recover before the next one.
 */
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { ChannelClient } from '@cairn/client';
import type { TestCluster } from '../support/cluster.ts';
import { cairn } from '../support/command.ts';
import { copyData } from '../support/copy-data.ts';
import { until } from '../support/until.ts';
import { type NetworkFault, type NetworkFaults, networkFaults } from './network-faults.ts';

const disturbances = [
  'kill the leader',
  'kill a follower',
  'kill a majority',
  'kill all',
  'pause the leader',
  'pause a follower',
  'stop the leader',
  'kill the broker',
] as const;

export type InjectedFault =
  | (typeof disturbances)[number]
  | NetworkFault
  | 'wipe a member'
  | 'wipe a member and pause it'
  | 'put an old copy back'
  | 'restart an orderer'
  | 'drain and restart an orderer'
  | 'upgrade an orderer'
  | 'replace three members'
  | 'replace three members and kill the leader';

export const plans = [
  'leader',
  'mixed',
  'wipes',
  'hangs',
  'copies',
  'members',
  'restarts',
  'upgrade',
  'network',
] as const;
export type Plan = (typeof plans)[number];

export const REPLACED = 3;
/** The leader is killed within this time after a membership change starts. */
const KILL_WITHIN_MS = 1_500;
const HEAL_TIMEOUT_MS = 120_000;
/** Longer than the NATS server's default write deadline of ten seconds. */
const HANG_MS = 13_000;
/** A wiped orderer is paused once it has received this many blocks. */
const HANG_AT_HEIGHT = 500;
/**
 * An outdated copy of a data directory is detected by its lower start count. An orderer increments
 * that count only a minute after it starts, so the test must wait this long.
 */
const RAISED_AFTER_MS = 65_000;

export class FaultInjector {
  readonly done: InjectedFault[] = [];
  /**
   * The time for each wiped or restarted member to recover, or each membership change to finish.
   */
  readonly healedMs: number[] = [];
  readonly #cluster: TestCluster;
  readonly #channel: ChannelClient;
  readonly #everyMs: number;
  readonly #plan: Plan;
  readonly #network: NetworkFaults | null;
  readonly #pendingUndos: Promise<void>[] = [];
  /** Orderers whose data directory was copied but not yet restored. */
  #copied: string[] = [];
  #stopped = false;

  constructor(
    cluster: TestCluster,
    channel: ChannelClient,
    options: { everyMs: number; plan: Plan; network?: NetworkFaults | null },
  ) {
    this.#cluster = cluster;
    this.#channel = channel;
    this.#everyMs = options.everyMs;
    this.#plan = options.plan;
    this.#network = options.network ?? null;
  }

  /** Injects faults until stopped. Resolves when all of them are undone. */
  async run(): Promise<void> {
    let nextMs = performance.now() + this.#everyMs;
    while (!this.#stopped) {
      await sleep(50);
      if (performance.now() < nextMs || this.#stopped) continue;
      nextMs = performance.now() + this.#everyMs;
      await this.#disturb();
    }
    await Promise.all(this.#pendingUndos);
  }

  stop(): void {
    this.#stopped = true;
  }

  async #disturb(): Promise<void> {
    const which = this.#next();
    this.done.push(which);
    const leader = await this.#cluster.waitForLeader(this.#channel.name);
    await this.#do(which, leader);
    if (this.#plan !== 'leader') await Promise.all(this.#pendingUndos);
  }

  #next(): InjectedFault {
    switch (this.#plan) {
      case 'leader':
        return 'kill the leader';
      case 'mixed':
        return anyOf(disturbances);
      case 'wipes':
        return 'wipe a member';
      case 'hangs':
        return this.done.length % 2 === 0 ? 'wipe a member' : 'wipe a member and pause it';
      case 'copies':
        return 'put an old copy back';
      case 'restarts':
        return this.done.length % 2 === 0 ? 'restart an orderer' : 'drain and restart an orderer';
      case 'upgrade': {
        const left = this.#cluster.names.length - this.done.length;
        if (left > 0) return 'upgrade an orderer';
        return left === 0 ? 'wipe a member' : 'restart an orderer';
      }
      case 'network':
        return networkFaults[this.done.length % networkFaults.length]!;
      case 'members':
        return this.done.length % 2 === 0
          ? 'replace three members'
          : 'replace three members and kill the leader';
    }
  }

  async #do(which: InjectedFault, leader: string): Promise<void> {
    const cluster = this.#cluster;
    const followers = cluster.names.filter((name) => name !== leader);
    const quorum = Math.floor(cluster.names.length / 2) + 1;
    switch (which) {
      case 'kill the leader':
        return this.#kill([leader]);
      case 'kill a follower':
        return this.#kill([anyOf(followers)]);
      case 'kill a majority':
        return this.#kill([leader, ...followers.slice(0, quorum - 1)]);
      case 'kill all':
        return this.#kill(cluster.names);
      case 'pause the leader':
        return this.#pause(leader);
      case 'pause a follower':
        return this.#pause(anyOf(followers));
      case 'stop the leader':
        await cluster.stop(leader);
        return this.#later(() => cluster.start(leader));
      case 'wipe a member':
        return await this.#wipe(this.#inTurn);
      case 'wipe a member and pause it':
        return await this.#wipe(this.#inTurn, HANG_MS);
      case 'put an old copy back':
        return await this.#putCopyBack();
      case 'upgrade an orderer':
        this.#cluster.upgrade(this.#inTurn);
        return await this.#restart(this.#inTurn);
      case 'restart an orderer':
        return await this.#restart(leader);
      case 'drain and restart an orderer':
        await this.#drain(leader);
        return await this.#restart(leader);
      case 'replace three members':
        return await this.#replace();
      case 'replace three members and kill the leader':
        void sleep(Math.random() * KILL_WITHIN_MS).then(() => this.#kill([leader]));
        return await this.#replace();
      case 'kill the broker':
        await cluster.stopNats();
        return this.#later(async () => {
          await cluster.startNats();
        });
      default:
        return await this.#network!.inject(which, leader);
    }
  }

  get #inTurn(): string {
    const { names } = this.#cluster;
    return names[this.done.length % names.length]!;
  }

  async #wipe(name: string, hangMs = 0): Promise<void> {
    await this.#cluster.kill(name);
    rmSync(this.#cluster.place(name).data, { recursive: true });
    const startMs = performance.now();
    await this.#cluster.start(name);
    if (hangMs > 0) {
      await this.#cluster.waitForHeight(HANG_AT_HEIGHT, [name]);
      this.#cluster.pause(name);
      await sleep(hangMs);
      this.#cluster.continue(name);
    }
    await this.#untilVoting(name);
    this.healedMs.push(performance.now() - startMs);
  }

  async #putCopyBack(): Promise<void> {
    if (this.#copied.length === 0) await this.#copyAll();
    const name = this.#copied.shift()!;
    const { data } = this.#cluster.place(name);
    await this.#cluster.kill(name);
    rmSync(data, { recursive: true });
    copyData(copyOf(data), data);
    const startMs = performance.now();
    await this.#cluster.start(name);
    await this.#untilVoting(name);
    this.healedMs.push(performance.now() - startMs);
  }

  /**
   * Copies every orderer's data directory. Half of the copies are taken while the orderer is
   * running. Resolves when the copies are outdated.
   */
  async #copyAll(): Promise<void> {
    const cluster = this.#cluster;
    for (const [at, name] of cluster.names.entries()) {
      const { data } = cluster.place(name);
      const copy = (): void => {
        rmSync(copyOf(data), { recursive: true, force: true });
        copyData(data, copyOf(data));
      };
      await cluster.stop(name);
      if (at % 2 === 0) copy();
      await cluster.start(name);
      await this.#untilVoting(name);
      if (at % 2 === 1) copy();
    }
    await sleep(RAISED_AFTER_MS);
    const leader = await cluster.waitForLeader(this.#channel.name);
    await this.#restart(leader);
    this.#copied = shuffled(cluster.names);
  }

  async #untilVoting(name: string): Promise<void> {
    const votes = async () => (await this.#cluster.readiness(name))?.ready === true;
    await until(`${name} votes again`, votes, HEAL_TIMEOUT_MS);
  }

  async #drain(name: string): Promise<void> {
    const done = await cairn(['drain', name, '--dir', this.#cluster.directory]);
    if (done.exitCode !== 0) throw new Error(`cairn orderer drain ${name}: ${done.stderr}`);
  }

  /** Restarts an orderer gracefully and waits until it votes, as a rolling upgrade does. */
  async #restart(name: string): Promise<void> {
    const startMs = performance.now();
    await this.#cluster.stop(name);
    await this.#cluster.start(name);
    await this.#untilVoting(name);
    this.healedMs.push(performance.now() - startMs);
  }

  /** Replaces three random members, possibly including the leader, with three non-members. */
  async #replace(): Promise<void> {
    const { directory, names } = this.#cluster;
    const { config } = await this.#channel.configuration();
    const members = config.members.map((member) => `${member.name}`);
    const leaving = shuffled(members).slice(0, REPLACED).join(',');
    const coming = names
      .filter((name) => !members.includes(name))
      .slice(0, REPLACED)
      .join(',');
    const startMs = performance.now();
    const words = ['member', 'replace', leaving, coming, '-c', this.#channel.name];
    const options = ['--dir', directory, '--timeout-ms', '60000'];
    const done = await cairn([...words, ...options], { timeoutMs: HEAL_TIMEOUT_MS });
    if (done.exitCode !== 0) throw new Error(`cairn ${words.join(' ')}: ${done.stderr}`);
    this.healedMs.push(performance.now() - startMs);
  }

  async #kill(names: readonly string[]): Promise<void> {
    await Promise.all(names.map((name) => this.#cluster.kill(name)));
    this.#later(async () => {
      await Promise.all(names.map((name) => this.#cluster.start(name)));
    });
  }

  #pause(name: string): void {
    this.#cluster.pause(name);
    this.#later(async () => this.#cluster.continue(name));
  }

  #later(undo: () => Promise<void>): void {
    this.#pendingUndos.push(sleep(this.#everyMs / 5).then(undo));
  }
}

const copyOf = (data: string): string => `${data}.copy`;

function shuffled<Item>(items: readonly Item[]): Item[] {
  const keyed = items.map((item) => ({ item, key: Math.random() }));
  return keyed.sort((left, right) => left.key - right.key).map(({ item }) => item);
}

function anyOf<Item>(items: readonly Item[]): Item {
  return items[Math.floor(Math.random() * items.length)]!;
}
