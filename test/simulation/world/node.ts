/**
 * A simulated machine: a persistent disk, and at most one process that runs the real orderer.
 *
 * Each input to the process is one event, after which its channels are inspected. A process can
 * crash between any two side effects. Its ports then do nothing, even if the orderer's code keeps
 * running. A paused process queues its input, and on resuming fires its timers first, as a real
 * event loop does.
 */

import { type Block, type Crypto, decodeGenesis, type KeyPair, orThrow } from '@cairn/ledger';
import type { Orderer, OrdererOptions, Random, Release } from '@cairn/orderer';
import type { MemberId } from '@cairn/raft';
import { deriveDirectoryId } from '@cairn/store';
import type { MemoryBroker, MemoryBus } from '@cairn/testing/memory';
import type { ChannelView, LifeEvent, NodeName, Observer } from '../oracle/observer.ts';
import type { Archives } from './archives.ts';
import type { DiskMoment, SimulatedDisk } from './disk.ts';
import type { MemberEndpoint, MemberNetwork } from './member-bus.ts';
import type { Network, Passage } from './network.ts';
import { type ClockBehaviour, clockOf } from './node-clock.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

/** Returns the number that identifies a node's initial data directory. */
export const firstDirectoryOf = (name: NodeName): number =>
  1_000 + Number(name.slice('orderer'.length));

export type Channel = NonNullable<ReturnType<Orderer['channel']>>;

/** Where a process will crash: at a point during a write, or after sending this many messages. */
export type CrashPoint =
  { readonly at: 'disk'; readonly moment: DiskMoment } | { readonly at: 'send'; sends: number };

export interface NodeOptions {
  readonly world: World;
  readonly network: Network;
  readonly memberNetwork: MemberNetwork;
  readonly broker: MemoryBroker;
  readonly observer: Observer;
  readonly crypto: Crypto;
  readonly limits: OrdererOptions['limits'];
  readonly operators: OrdererOptions['operators'];
  /** Block 0 of each channel. */
  readonly genesis: readonly Block[];
  /** Looks up a channel by the hash of its block 0. Returns null for an unknown channel. */
  readonly channelNamed: (channelId: Uint8Array) => string | null;
  /** Null if pruning is disabled. */
  readonly archives: Archives | null;
  /** Whether the channels are inspected after each event. */
  readonly isWatched: boolean;
  /** `life` is the number of times that the node has started. */
  readonly releaseOf: (name: NodeName, life: number) => Release;
  readonly codeOf: (release: Release) => typeof Orderer;
}

const NOBODY = 0 as MemberId;
/** The retention period for blocks, and the time after which an archived file counts as durable. */
const KEEP_MS = 3_000;
const SETTLES_MS = 1_000;

interface Process {
  readonly life: number;
  orderer: Orderer | null;
  readonly clientBus: MemoryBus;
  /** The work queued for a paused process. Timers run before the inbox. */
  readonly timers: (() => void)[];
  readonly inbox: (() => void)[];
  /** When the disk reads of the latest event end, and the events that wait for that. */
  blockedUntilMs: number;
  readonly delayed: (() => void)[];
  readonly views: Map<string, ChannelView>;
  /** The channels that have failed in this process. */
  readonly failed: Set<string>;
}

export class SimulatedNode {
  readonly name: NodeName;
  readonly disk: SimulatedDisk;
  readonly clock: ClockBehaviour = { rate: 1, wallAheadMs: 0 };
  signer: KeyPair;
  crashPoint: CrashPoint | null = null;
  /** Ticks added to the minimum election timeout, or null for a random delay. Stories set this. */
  electionDelayTicks: number | null = null;
  /** The error with which the process last stopped itself. */
  refusal: { readonly code: string; readonly message: string } | null = null;
  readonly #options: NodeOptions;
  readonly #rng: Rng;
  #process: Process | null = null;
  readonly #bootstrapped = new Set<string>();
  #directory = 0;
  readonly #directories = new Map<string, number>();
  #life = 0;
  #paused = false;
  #isInEvent = false;
  #isDestroyed = false;

  constructor(
    name: NodeName,
    signer: KeyPair,
    disk: SimulatedDisk,
    rng: Rng,
    options: NodeOptions,
  ) {
    this.name = name;
    this.signer = signer;
    this.disk = disk;
    this.#rng = rng;
    this.#options = options;
    options.network.add(name, () => this.reconnect(1_000));
  }

  get isAlive(): boolean {
    return this.#process !== null;
  }

  /** How many times the node has started. */
  get starts(): number {
    return this.#life;
  }

  get isConnected(): boolean {
    return this.#process?.clientBus.connected ?? false;
  }

  get isPaused(): boolean {
    return this.#paused;
  }

  get orderer(): Orderer | null {
    return this.#process?.orderer ?? null;
  }

  channel(name: string): Channel | undefined {
    return this.orderer?.channel(name);
  }

  /** Returns whether the block was pruned, or was never on this disk. */
  isPruned(channel: string, number: number): boolean {
    return this.#storeOf(channel)?.isPruned(number) ?? true;
  }

  /** Returns the number of the first block that has not been pruned. */
  firstKeptBlock(channel: string): number {
    return this.#storeOf(channel)?.kept ?? 0;
  }

  #storeOf(name: string) {
    const channel = this.channel(name);
    return channel && this.orderer?.store.channel(channel.channelId);
  }

  /** Returns the channel's status after the latest event. */
  view(channel: string): ChannelView | undefined {
    return this.#process?.views.get(channel);
  }

  start(): void {
    if (this.#process !== null || this.#isDestroyed) return;
    const { broker, network } = this.#options;
    network.connect(this.name);
    this.#life += 1;
    this.#paused = false;
    this.crashPoint = null;
    const process: Process = {
      life: this.#life,
      orderer: null,
      clientBus: broker.connect({ name: this.name }),
      timers: [],
      inbox: [],
      blockedUntilMs: 0,
      delayed: [],
      views: new Map(),
      failed: new Set(),
    };
    this.#process = process;
    this.#report({ kind: 'started', life: process.life });
    this.#run(process, () => this.#boot(process));
  }

  #boot(process: Process): void {
    const { world, memberNetwork, crypto, limits, observer, archives } = this.#options;
    const fatal = (error: Error) => this.#exitWithError(process, error);
    const nowMs = () => Math.max(world.nowMs, process.blockedUntilMs);
    try {
      const disk = this.disk.open({
        enter: (run) => this.#arrive(process, run, null),
        moment: (moment) => this.#isAliveAfter(process, moment),
        fatal,
        block: (durationMs) => {
          // The checkers read the disk too, between events.
          if (this.#isInEvent) process.blockedUntilMs = nowMs() + durationMs;
        },
      });
      const clock = clockOf(world, this.clock, (run) => this.#time(process, run), nowMs);
      const ports = {
        clock,
        random: this.#random,
        bus: process.clientBus,
        memberBus: memberNetwork.open(this.#endpointOf(process)),
        disk,
        ...(archives !== null && { archive: archives.portOf(this.name) }),
      };
      const { name, signer } = this;
      const newDirectory = () => this.#drawDirectory();
      // The index key is not random, because an extra random draw would change how saved plans
      // replay.
      const newIndexKey = (length: number) => new Uint8Array(length).fill(this.#life);
      const identity = {
        name,
        prefix: 'cairn',
        version: '0.0.0',
        crypto,
        signer,
        operators: this.#options.operators,
        newDirectory,
        newIndexKey,
      };
      const release = this.#options.releaseOf(name, process.life);
      const archive = archives && {
        addresses: archives.addresses,
        keepMs: KEEP_MS,
        durableAfterMs: SETTLES_MS,
      };
      const options = { ...identity, limits, release, ...(archive !== null && { archive }) };
      const write =
        (channel: string | null) =>
        (fields: Readonly<Record<string, unknown>>, text: string): void => {
          if (this.#process === process) {
            observer.logged(name, channel ?? '', Number(fields.term ?? 0), text);
          }
        };
      process.orderer = new (this.#options.codeOf(release))(options, ports, {
        keepEvidence: (_channel, _reason, ...blocks) => this.disk.files.push(...blocks),
        logOf: (channel) => {
          const line = write(channel);
          return { debug: () => {}, info: line, warn: line, error: line };
        },
      });
      this.#directory = process.orderer.store.directory;
      this.#open(process, process.orderer);
    } catch (error) {
      this.#exitWithError(process, error as Error);
    }
  }

  /**
   * Bootstraps each channel once, as an administrator would. Later starts only open what is on
   * disk, even though the configuration lists block 0 of every channel.
   */
  #open(process: Process, orderer: Orderer): void {
    orderer.open(this.#pins);
    for (const { name } of orderer.channels) this.#bootstrapped.add(name);
    for (const channel of orderer.unopened) {
      const problem = orderer.whyUnopened(channel)!;
      process.failed.add(channel);
      this.#report({ kind: 'channelFailed', channel, ...problem });
    }
    const { genesis, crypto } = this.#options;
    const missing = genesis
      .map((block) => orThrow(decodeGenesis(crypto, block.bytes)))
      .filter(({ config }) => !this.#bootstrapped.has(config.channel));
    for (const each of missing) {
      if (this.#process !== process) return;
      // An orderer that is not a member yet waits for the leader to invite it.
      if (!each.config.members.some((member) => member.name === this.name)) continue;
      orderer.begin(each, () => this.#bootstrapped.add(each.config.channel));
    }
  }

  /**
   * Picks the number that identifies a new data directory. The number of a node's first directory
   * is fixed, because block 0 refers to it.
   */
  #drawDirectory(): number {
    if (this.#directory === 0) return firstDirectoryOf(this.name);
    return deriveDirectoryId(this.#rng.bytes(8));
  }

  /**
   * Returns the number that identifies the node's current or latest data directory in the channel.
   */
  directoryIn(channel: string): number {
    const known = this.channel(channel)?.membership.directory;
    if (known !== undefined) this.#directories.set(channel, known);
    return this.#directories.get(channel) ?? firstDirectoryOf(this.name);
  }

  get #pins(): { readonly name: string; readonly genesis: Uint8Array }[] {
    const { genesis, crypto } = this.#options;
    return genesis
      .map((block) => orThrow(decodeGenesis(crypto, block.bytes)))
      .filter(({ config }) => this.#bootstrapped.has(config.channel))
      .map(({ block, config }) => ({ name: config.channel, genesis: block.bytes }));
  }

  get #random(): Random {
    const rng = this.#rng;
    return {
      below: (limit) => this.electionDelayTicks ?? rng.below(limit),
      bytes: (count) => rng.bytes(count),
    };
  }

  #endpointOf(process: Process): MemberEndpoint {
    const known = new Map<string, Map<string, MemberId>>();
    const nodeNamed = (channel: string, name: string): MemberId => {
      let ids = known.get(channel);
      if (ids === undefined) {
        ids = new Map();
        known.set(channel, ids);
      }
      const open = process.orderer?.channel(channel);
      const id = name === this.name ? open?.nodeId : open?.membership.nodeNamed(name);
      // A removed orderer is no longer in the configuration, but still uses its last node id.
      if (id == null) return ids.get(name) ?? NOBODY;
      ids.set(name, id);
      return id;
    };
    return {
      name: this.name,
      receive: (work, passage) => this.#arrive(process, work, passage),
      dropped: () => {
        const { orderer } = process;
        if (orderer === null || this.#process !== process) return null;
        return [...orderer.traffic.dropped.values()].reduce((sum, count) => sum + count, 0);
      },
      isMemberOf: (channel) => process.orderer?.channel(channel)?.membership.isCurrent === true,
      mayPublish: () => this.#mayPublish(process),
      nodeId: nodeNamed,
      channelNamed: this.#options.channelNamed,
    };
  }

  /** Runs the work as one event of the current process, or drops it if there is no process. */
  receive(work: () => void, passage: Passage): void {
    if (this.#process !== null) this.#arrive(this.#process, work, passage);
  }

  #arrive(process: Process, run: () => void, passage: Passage | null): void {
    if (this.#isBlocked(process)) this.#delay(process, () => this.#handle(process, run, passage));
    else this.#handle(process, run, passage);
  }

  /** A message counts as read only when the process handles it. */
  #handle(process: Process, run: () => void, passage: Passage | null): void {
    if (this.#process !== process) return;
    if (this.#paused) {
      process.inbox.push(() => this.#arrive(process, run, passage));
      return;
    }
    passage?.read();
    this.#run(process, run);
  }

  #time(process: Process, run: () => void): void {
    if (this.#process !== process) return;
    if (this.#paused) process.timers.push(run);
    else this.#arrive(process, run, null);
  }

  #isBlocked({ blockedUntilMs, delayed }: Process): boolean {
    return delayed.length > 0 || this.#options.world.nowMs < blockedUntilMs;
  }

  /** Each input remains its own event, because the checkers attribute effects to events. */
  #delay(process: Process, input: () => void): void {
    const { world } = this.#options;
    const { delayed } = process;
    const next = (): void => {
      delayed[0]!();
      delayed.shift();
      if (delayed.length > 0) world.at(process.blockedUntilMs, next);
    };
    if (delayed.push(input) === 1) world.at(process.blockedUntilMs, next);
  }

  drain(isDrained: boolean): void {
    this.operate(() => this.#process?.orderer?.drain(isDrained));
  }

  /**
   * Runs an administrative action as its own event, so that its effects are not attributed to the
   * next event.
   */
  operate(work: () => void): void {
    if (this.#process !== null) this.#run(this.#process, work);
  }

  #run(process: Process, work: () => void): void {
    this.#isInEvent = true;
    try {
      work();
    } catch (error) {
      this.#exitWithError(process, error as Error);
    }
    this.#isInEvent = false;
    if (this.#process === process && this.#options.isWatched) this.#inspect(process);
  }

  /** Reports the changes in the channels since the previous event. */
  #inspect(process: Process): void {
    const { orderer, views } = process;
    if (orderer === null) return;
    for (const channel of orderer.channels) {
      if (channel.problem !== null) this.#noticeFailure(process, channel);
      else if (process.failed.delete(channel.name)) {
        // The channel has discarded its data, and continues as a new node.
        views.delete(channel.name);
        this.#report({ kind: 'channelRenewed', channel: channel.name });
      }
      const before = views.get(channel.name) ?? null;
      const now = viewOf(channel, before);
      if (now === before) continue;
      views.set(channel.name, now);
      this.#options.observer.channelChanged(this.name, channel.name, now, before);
    }
  }

  #noticeFailure({ failed }: Process, { problem, name }: Channel): void {
    if (problem === null || failed.has(name)) return;
    failed.add(name);
    this.#report({ kind: 'channelFailed', channel: name, ...problem });
  }

  #isAliveAfter(process: Process, moment: DiskMoment): boolean {
    const point = this.crashPoint;
    if (point?.at === 'disk' && point.moment === moment) this.crash();
    return this.#process === process;
  }

  #mayPublish(process: Process): boolean {
    const point = this.crashPoint;
    if (point?.at === 'send') {
      point.sends -= 1;
      if (point.sends < 0) this.crash();
    }
    return this.#process === process;
  }

  /** Kills the process immediately. */
  crash(): void {
    if (this.#process === null) return;
    this.#report({ kind: 'crashed' });
    this.#detach();
    this.disk.crash();
  }

  /** Kills the process, and ignores all later attempts to start it. */
  destroy(): void {
    this.#isDestroyed = true;
    this.crash();
  }

  #detach(): void {
    const process = this.#process;
    this.#process = null;
    this.#paused = false;
    this.crashPoint = null;
    const { memberNetwork, network } = this.#options;
    memberNetwork.close(this.name);
    network.end(this.name);
    void process?.clientBus.close();
  }

  #exitWithError(process: Process, error: Error): void {
    if (this.#process !== process) return;
    const code = 'code' in error ? String(error.code) : 'INTERNAL';
    this.refusal = { code, message: error.stack ?? error.message };
    this.#report({ kind: 'fatal', code, message: error.message });
    this.#detach();
    this.disk.crash();
  }

  /** Starts a graceful shutdown. The process exits when it completes. */
  stop(): void {
    const process = this.#process;
    if (process?.orderer == null || this.#paused) return;
    this.#report({ kind: 'stopping' });
    process.orderer.stop(() => {
      if (this.#process !== process) return;
      this.#report({ kind: 'stopped' });
      this.#detach();
      this.disk.crash();
    });
  }

  pause(): void {
    if (this.#process === null || this.#paused) return;
    this.#paused = true;
    this.#report({ kind: 'paused' });
  }

  resume(): void {
    const process = this.#process;
    if (process === null || !this.#paused) return;
    this.#paused = false;
    this.#report({ kind: 'resumed' });
    const { world } = this.#options;
    for (const run of process.timers.splice(0)) world.in(0, () => this.#arrive(process, run, null));
    for (const again of process.inbox.splice(0)) world.in(0, again);
  }

  /** Disconnects the process for this long, which drops all messages in flight. */
  reconnect(awayMs: number): void {
    const process = this.#process;
    if (process === null) return;
    const { network, world } = this.#options;
    network.disconnect(this.name);
    process.clientBus.disconnect();
    world.in(awayMs, () => {
      if (this.#process !== process) return;
      network.connect(this.name);
      process.clientBus.reconnect();
    });
  }

  #report(event: LifeEvent): void {
    this.#options.observer.life(this.name, event);
  }
}

/** Returns `before` itself if nothing has changed. */
function viewOf(channel: Channel, before: ChannelView | null): ChannelView {
  const { role, term, leader, commit, applied, last } = channel.statusSummary;
  if (
    before !== null &&
    before.role === role &&
    before.term === term &&
    before.leader === leader &&
    before.commit === commit &&
    before.applied === applied &&
    before.last === last
  ) {
    return before;
  }
  return { nodeId: channel.nodeId, role, term, leader, commit, applied, last };
}
