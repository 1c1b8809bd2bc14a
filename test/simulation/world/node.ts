/**
 * One orderer's machine: a disk that outlives processes, and at most one process that runs the real orderer.
 *
 * Everything that happens to the process comes in through `enter`: one event, after which it is looked at. A process ends
 * between any two of its effects: once it is dead its ports do nothing, whatever the code above them still tries. A paused
 * process keeps what arrives; when it resumes its timers fire before it reads, as they do in a real event loop.
 */

import { type Block, type Crypto, decodeGenesis, type KeyPair, orThrow } from '@cairn/ledger';
import type { Orderer, OrdererOptions, Random, Release } from '@cairn/orderer';
import type { MemberId } from '@cairn/raft';
import { drawDirectory } from '@cairn/store';
import type { MemoryBroker, MemoryBus } from '@cairn/testing/memory';
import type { ChannelView, LifeEvent, NodeName, Observer } from '../oracle/observer.ts';
import type { Archives } from './archives.ts';
import type { DiskMoment, SimulatedDisk } from './disk.ts';
import type { MemberEndpoint, MemberNetwork } from './member-bus.ts';
import type { Network, Passage } from './network.ts';
import { type ClockBehaviour, clockOf } from './node-clock.ts';
import type { Rng } from './random.ts';
import type { World } from './world.ts';

/** The number of a machine's first data directory. */
export const firstDirectoryOf = (name: NodeName): number =>
  1_000 + Number(name.slice('orderer'.length));

export type Channel = NonNullable<ReturnType<Orderer['channel']>>;

/** Where a process is to die: at a moment of its storage turn, or after so many more messages were sent. */
export type CrashPoint =
  | { readonly at: 'disk'; readonly moment: DiskMoment }
  | { readonly at: 'send'; sends: number };

export interface NodeOptions {
  readonly world: World;
  readonly network: Network;
  readonly mail: MemberNetwork;
  readonly broker: MemoryBroker;
  readonly observer: Observer;
  readonly crypto: Crypto;
  readonly limits: OrdererOptions['limits'];
  /** Block 0 of each channel. */
  readonly genesis: readonly Block[];
  /** By the hash of block 0; null for a channel that is none of ours. */
  readonly channelNamed: (channelId: Uint8Array) => string | null;
  /** Null: all blocks stay on the disks. */
  readonly archives: Archives | null;
  /** Its channels are looked at after each event of a process. */
  readonly isWatched: boolean;
  /** `life` counts the starts. */
  readonly releaseOf: (name: NodeName, life: number) => Release;
  readonly codeOf: (release: Release) => typeof Orderer;
}

const NOBODY = 0 as MemberId;
/** Blocks may leave a disk so soon, and files count as stored so soon after they were written. */
const KEEP_MS = 3_000;
const SETTLES_MS = 1_000;

interface Process {
  readonly life: number;
  orderer: Orderer | null;
  readonly doors: MemoryBus;
  /** What waits for a paused process: timers before everything else. */
  readonly timers: (() => void)[];
  readonly inbox: (() => void)[];
  readonly views: Map<string, ChannelView>;
  /** Channels that have stopped here. */
  readonly failed: Set<string>;
}

export class SimulatedNode {
  readonly name: NodeName;
  readonly disk: SimulatedDisk;
  readonly clock: ClockBehaviour = { rate: 1, wallAheadMs: 0 };
  signer: KeyPair;
  crashPoint: CrashPoint | null = null;
  /** Ticks that it waits beyond the least election time-out; null: drawn by chance. For stories. */
  electionDelayTicks: number | null = null;
  /** Ended itself and must not be started as it is: a refusal to vote, or a damaged disk. */
  refusal: { readonly code: string; readonly message: string } | null = null;
  readonly #surroundings: NodeOptions;
  readonly #chance: Rng;
  #process: Process | null = null;
  readonly #founded = new Set<string>();
  #directory = 0;
  readonly #directories = new Map<string, number>();
  #life = 0;
  #paused = false;

  constructor(
    name: NodeName,
    signer: KeyPair,
    disk: SimulatedDisk,
    chance: Rng,
    surroundings: NodeOptions,
  ) {
    this.name = name;
    this.signer = signer;
    this.disk = disk;
    this.#chance = chance;
    this.#surroundings = surroundings;
    surroundings.network.add(name, () => this.reconnect(1_000));
  }

  get isAlive(): boolean {
    return this.#process !== null;
  }

  /** How often it was started. */
  get starts(): number {
    return this.#life;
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

  /** Whether the bytes of a block have left the disk, or were never there. */
  isElsewhere(channel: string, number: number): boolean {
    return this.#storeOf(channel)?.isElsewhere(number) ?? true;
  }

  /** The first block from which on the disk has all bytes. */
  keptOf(channel: string): number {
    return this.#storeOf(channel)?.kept ?? 0;
  }

  #storeOf(name: string) {
    const channel = this.channel(name);
    return channel && this.orderer?.store.channel(channel.channelId);
  }

  /** What the channel said of itself after the last event. */
  view(channel: string): ChannelView | undefined {
    return this.#process?.views.get(channel);
  }

  start(): void {
    if (this.#process !== null) return;
    const { broker, network } = this.#surroundings;
    network.connect(this.name);
    this.#life += 1;
    this.#paused = false;
    this.crashPoint = null;
    const process: Process = {
      life: this.#life,
      orderer: null,
      doors: broker.connect({ name: this.name }),
      timers: [],
      inbox: [],
      views: new Map(),
      failed: new Set(),
    };
    this.#process = process;
    this.#tell({ kind: 'started', life: process.life });
    this.#run(process, () => this.#boot(process));
  }

  #boot(process: Process): void {
    const { world, mail, crypto, limits, observer, archives } = this.#surroundings;
    const fatal = (error: Error) => this.#end(process, error);
    try {
      const disk = this.disk.open({
        enter: (run) => this.#arrive(process, run, null),
        moment: (moment) => this.#isAliveAfter(process, moment),
        fatal,
      });
      const clock = clockOf(world, this.clock, (run) => this.#time(process, run));
      const ports = {
        clock,
        random: this.#random,
        bus: process.doors,
        memberBus: mail.open(this.#endpointOf(process)),
        disk,
        ...(archives !== null && { archive: archives.portOf(this.name) }),
      };
      const { name, signer } = this;
      const newDirectory = () => this.#drawDirectory();
      // A fixed key draws no random numbers, so saved plans replay as they were recorded.
      const newIndexKey = (length: number) => new Uint8Array(length).fill(this.#life);
      const identity = {
        name,
        prefix: 'cairn',
        version: '0.0.0',
        crypto,
        signer,
        newDirectory,
        newIndexKey,
      };
      const release = this.#surroundings.releaseOf(name, process.life);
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
      process.orderer = new (this.#surroundings.codeOf(release))(options, ports, {
        logOf: (channel) => {
          const line = write(channel);
          return { debug: () => {}, info: line, warn: line, error: line };
        },
      });
      this.#directory = process.orderer.store.directory;
      this.#open(process, process.orderer);
    } catch (error) {
      this.#end(process, error as Error);
    }
  }

  /**
   * An administrator founds each channel here once. After that a start opens what the disk holds, and no more, though the
   * configuration names block 0 of every channel.
   */
  #open(process: Process, orderer: Orderer): void {
    orderer.open(this.#pins);
    for (const { name } of orderer.channels) this.#founded.add(name);
    for (const channel of orderer.unopened) {
      const problem = orderer.whyUnopened(channel)!;
      process.failed.add(channel);
      this.#tell({ kind: 'channelFailed', channel, ...problem });
    }
    const { genesis, crypto } = this.#surroundings;
    const missing = genesis
      .map((block) => orThrow(decodeGenesis(crypto, block.bytes)))
      .filter(({ config }) => !this.#founded.has(config.channel));
    for (const each of missing) {
      if (this.#process !== process) return;
      // An orderer that is no member yet is invited by the leader once it is one.
      if (!each.config.members.some((member) => member.name === this.name)) continue;
      orderer.begin(each, () => this.#founded.add(each.config.channel));
    }
  }

  /** Block 0 names the first one, so it is known before there is a disk. */
  #drawDirectory(): number {
    if (this.#directory === 0) return firstDirectoryOf(this.name);
    return drawDirectory(this.#chance.bytes(8));
  }

  /** The number of its data directory in a channel, or of the one that it had last. */
  directoryIn(channel: string): number {
    const known = this.channel(channel)?.membership.directory;
    if (known !== undefined) this.#directories.set(channel, known);
    return this.#directories.get(channel) ?? firstDirectoryOf(this.name);
  }

  get #pins(): { readonly name: string; readonly genesis: Uint8Array }[] {
    const { genesis, crypto } = this.#surroundings;
    return genesis
      .map((block) => orThrow(decodeGenesis(crypto, block.bytes)))
      .filter(({ config }) => this.#founded.has(config.channel))
      .map(({ block, config }) => ({ name: config.channel, genesis: block.bytes }));
  }

  get #random(): Random {
    const chance = this.#chance;
    return {
      below: (limit) => this.electionDelayTicks ?? chance.below(limit),
      bytes: (count) => chance.bytes(count),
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
      // A removed orderer is in no configuration any more, and speaks as the node it was.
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
      mayPublish: () => this.#mayPublish(process),
      nodeId: nodeNamed,
      channelNamed: this.#surroundings.channelNamed,
    };
  }

  /** Runs what has arrived as one event of whatever process runs now; lost if there is none. */
  receive(work: () => void, passage: Passage): void {
    if (this.#process !== null) this.#arrive(this.#process, work, passage);
  }

  /** What came over the network is read when it is worked on. */
  #arrive(process: Process, run: () => void, passage: Passage | null): void {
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
    else this.#run(process, run);
  }

  drain(isDrained: boolean): void {
    this.operate(() => this.#process?.orderer?.drain(isDrained));
  }

  /** What an operator asks of the process: an event of its own, and what comes of it is not laid to the next one. */
  operate(work: () => void): void {
    if (this.#process !== null) this.#run(this.#process, work);
  }

  #run(process: Process, work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#end(process, error as Error);
    }
    if (this.#process === process && this.#surroundings.isWatched) this.#look(process);
  }

  /** Tells what has changed in the channels since the last event. */
  #look(process: Process): void {
    const { orderer, views } = process;
    if (orderer === null) return;
    for (const channel of orderer.channels) {
      if (channel.problem !== null) this.#noticeFailure(process, channel);
      else if (process.failed.delete(channel.name)) {
        // It has given up what it had, and continues as a new node.
        views.delete(channel.name);
        this.#tell({ kind: 'channelRenewed', channel: channel.name });
      }
      const before = views.get(channel.name) ?? null;
      const now = viewOf(channel, before);
      if (now === before) continue;
      views.set(channel.name, now);
      this.#surroundings.observer.channelChanged(this.name, channel.name, now, before);
    }
  }

  #noticeFailure({ failed }: Process, { problem, name }: Channel): void {
    if (problem === null || failed.has(name)) return;
    failed.add(name);
    this.#tell({ kind: 'channelFailed', channel: name, ...problem });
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

  /** The process exits immediately: nothing pending on its disk or socket happens. */
  crash(): void {
    if (this.#process === null) return;
    this.#tell({ kind: 'crashed' });
    this.#gone();
    this.disk.crash();
  }

  #gone(): void {
    const process = this.#process;
    this.#process = null;
    this.#paused = false;
    this.crashPoint = null;
    const { mail, network } = this.#surroundings;
    mail.close(this.name);
    network.end(this.name);
    void process?.doors.close();
  }

  #end(process: Process, error: Error): void {
    if (this.#process !== process) return;
    const code = 'code' in error ? String(error.code) : 'INTERNAL';
    this.refusal = { code, message: error.stack ?? error.message };
    this.#tell({ kind: 'fatal', code, message: error.message });
    this.#gone();
    this.disk.crash();
  }

  /** A planned stop; the process ends when it is done. */
  stop(): void {
    const process = this.#process;
    if (process?.orderer == null || this.#paused) return;
    this.#tell({ kind: 'stopping' });
    process.orderer.stop(() => {
      if (this.#process !== process) return;
      this.#tell({ kind: 'stopped' });
      this.#gone();
      this.disk.crash();
    });
  }

  pause(): void {
    if (this.#process === null || this.#paused) return;
    this.#paused = true;
    this.#tell({ kind: 'paused' });
  }

  resume(): void {
    const process = this.#process;
    if (process === null || !this.#paused) return;
    this.#paused = false;
    this.#tell({ kind: 'resumed' });
    const { world } = this.#surroundings;
    for (const run of process.timers.splice(0)) world.in(0, () => this.#arrive(process, run, null));
    for (const again of process.inbox.splice(0)) world.in(0, again);
  }

  /** The connection is lost for so long, and with it all that is in flight. */
  reconnect(awayMs: number): void {
    const process = this.#process;
    if (process === null) return;
    const { network, world } = this.#surroundings;
    network.disconnect(this.name);
    process.doors.disconnect();
    world.in(awayMs, () => {
      if (this.#process !== process) return;
      network.connect(this.name);
      process.doors.reconnect();
    });
  }

  #tell(event: LifeEvent): void {
    this.#surroundings.observer.life(this.name, event);
  }
}

/** The view before, if nothing has changed. */
function viewOf(channel: Channel, before: ChannelView | null): ChannelView {
  const { role, term, leader, commit, applied, last } = channel.standing;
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
