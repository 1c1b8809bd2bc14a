/** A cluster of real orderers in one thread, with an in-memory bus and disks. */

import {
  type Block,
  decodeBlock,
  decodeGenesis,
  encodeKey,
  genesisBlock,
  initialConfig,
  type KeyPair,
  orThrow,
  type Policies,
  parseChannelName,
  parseOrdererName,
  utf8,
  utf8Decode,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { Forger } from '@cairn/test/support/forged-frames';
import type { MemoryBus, MemoryDelivery } from '@cairn/test/support/memory';
import { MemoryBroker, MemoryDisk } from '@cairn/test/support/memory';
import { MemoryArchive } from '@cairn/test/support/memory-archive';
import { World } from '@cairn/test/support/world';
import { type Bus, type BusMessage, type Payload, subjectsOf } from '@cairn/transport';
import type { Channel } from '../../src/channel/channel.ts';
import type { FrameNumbers } from '../../src/frames/index.ts';
import type { Pin } from '../../src/membership/pins.ts';
import { Orderer, type OrdererOptions } from '../../src/orderer.ts';
import type { ArchiveSettings, Signatures } from '../../src/ports.ts';
import { type Release, thisRelease } from '../../src/release.ts';
import type { OrdererTelemetry } from '../../src/telemetry.ts';

export const subjects = subjectsOf('cairn');

export interface ClusterOptions {
  readonly seed: number;
  readonly orderers: number;
  readonly channels?: readonly string[];
  readonly payloadBytesMax?: number;
  readonly batch?: Parameters<typeof initialConfig>[0]['batch'];
  readonly policies?: Policies;
  readonly pipeline?: OrdererOptions['limits']['pipeline'];
  /** Defaults to 10. */
  readonly deliverStreamsMax?: number;
  /** The addresses of the archives that all orderers read. */
  readonly archives?: readonly string[];
  /** The pruning settings. By default, blocks are not pruned. */
  readonly pruning?: Pick<ArchiveSettings, 'keepMs' | 'durableAfterMs'>;
}

export interface Node {
  readonly name: string;
  signer: KeyPair;
  content: Map<string, Uint8Array>;
  orderer: Orderer | null;
  bus: MemoryBus | null;
  life: number;
  /**
   * The channels that were ever created on this orderer, whether or not the disk still has them.
   */
  readonly founded: Set<string>;
  readonly evidence: { channel: string; reason: string; blocks: number }[];
  /** The number that identifies the orderer's data directory. */
  directory: number;
}

const limits: OrdererOptions['limits'] = {
  queue: { transactionsMax: 20_000, bytesMax: 64 * 1024 * 1024 },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * 1024 * 1024 },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 64 * 1024 * 1024,
};

export class MemoryCluster {
  readonly world: World;
  readonly broker: MemoryBroker;
  readonly nodes: Node[];
  readonly genesis: ReadonlyMap<string, Block>;
  readonly clientBus: MemoryBus;
  readonly archive: MemoryArchive;
  /** Overrides the cluster's archives for individual orderers. */
  readonly archivesOf = new Map<string, readonly string[]>();
  /** Gives orderers that start from now on a second connection for Raft, which `kill` ignores. */
  hasMemberBus = false;
  /** Returns true for a pair that is partitioned. */
  isCut: (from: string, to: string) => boolean = () => false;
  /** Returns a message's one-way delay, in addition to that of a local network. */
  delayMsOf: (delivery: MemoryDelivery) => number = () => 0;
  /** The percentages of messages that are lost and duplicated. */
  lossPercent = 0;
  repeatPercent = 0;
  /** Each orderer's wall clock offset. */
  readonly clockAheadMs = new Map<string, number>();
  /** Each orderer's free disk space. The default is unlimited. */
  readonly freeBytes = new Map<string, number>();
  /** How much longer than usual each orderer's syncs take. */
  readonly syncDelayMs = new Map<string, number>();
  /** The `operators` setting for each orderer's next start. */
  readonly operators = new Map<string, readonly string[]>();
  /** The channels that each orderer's configuration lists at its next start. */
  readonly pins = new Map<string, readonly Pin[]>();
  /** The orderers that were asked for a backup, once for each request. */
  readonly backups: string[] = [];
  /** The orderers that were told to record a copy as their last backup. */
  readonly recordedBackups = new Set<string>();
  /** The description of each copy that has not been discarded, by path. */
  readonly backupCopies = new Map<string, object>();
  /** The release for each orderer's next start. The default is the current release. */
  readonly releases = new Map<string, Release>();
  /**
   * Verifies authors' signatures in orderers that start from now on. The default is synchronous.
   */
  signatures: ((name: string) => Signatures) | null = null;
  /** Returns the telemetry for orderers that start from now on. */
  observe: (name: string) => OrdererTelemetry = () => ({});

  /** Lets a test modify, duplicate or drop each message between orderers. */
  between: (to: string, payload: Uint8Array) => readonly Uint8Array[] = (_, payload) => [payload];

  /** Creates frames with an orderer's valid MACs. */
  readonly #forger = new Forger(nodeCrypto);

  /** Counts the channels that were recreated in a directory that had held them before. */
  #drawn = 0;

  readonly #limits: OrdererOptions['limits'];
  readonly #archives: readonly string[];
  readonly #pruning: ClusterOptions['pruning'];

  constructor(options: ClusterOptions) {
    const { deliverStreamsMax = limits.deliverStreamsMax, pipeline = limits.pipeline } = options;
    this.#limits = { ...limits, deliverStreamsMax, pipeline };
    this.#archives = options.archives ?? [];
    this.#pruning = options.pruning;
    this.world = new World(options.seed);
    this.archive = new MemoryArchive({
      schedule: (action, isSilent) => void this.world.after(isSilent ? 1_000 : 5, action),
    });
    this.broker = this.#makeBroker(options);
    this.nodes = Array.from({ length: options.orderers }, (_, at) => this.#makeNode(at + 1));
    this.genesis = new Map(
      (options.channels ?? ['mychannel']).map((name) => [name, this.#makeGenesis(name, options)]),
    );
    this.clientBus = this.broker.connect({ name: 'client' });
  }

  #makeBroker({ payloadBytesMax = 1024 * 1024 }: ClusterOptions): MemoryBroker {
    const lastAtMs = new Map<string, number>();
    return new MemoryBroker({
      payloadBytesMax,
      nowMs: () => this.world.nowMs,
      setTimer: (delayMs, fire) => this.world.after(delayMs, fire),
      schedule: (deliver, delivery) => {
        const { from, to } = delivery;
        if (from !== null && this.isCut(from, to)) return;
        const { random } = this.world;
        if (random.below(100) < this.lossPercent) return;
        if (random.below(100) < this.repeatPercent) this.world.after(random.below(50), deliver);
        const pair = `${from}>${to}`;
        const soonest = lastAtMs.get(pair) ?? 0;
        const localAtMs = this.world.nowMs + 0.2 + random.below(10) / 10;
        const atMs = Math.max(soonest, localAtMs + this.delayMsOf(delivery));
        lastAtMs.set(pair, atMs);
        this.world.after(atMs - this.world.nowMs, deliver);
      },
    });
  }

  #makeNode(number: number): Node {
    const signer = nodeCrypto.createSigner(this.world.random.bytes(32));
    return {
      name: `orderer${number}`,
      signer,
      content: new Map(),
      orderer: null,
      bus: null,
      life: 0,
      founded: new Set(),
      evidence: [],
      directory: number,
    };
  }

  #makeGenesis(name: string, { batch, policies }: ClusterOptions): Block {
    const definition = {
      channel: parseChannelName(name),
      createdMs: 1_790_000_000_000,
      members: this.nodes.map((node) => ({
        name: parseOrdererName(node.name),
        key: encodeKey(node.signer.publicKey),
        role: 'voter' as const,
      })),
      ...(batch !== undefined && { batch }),
      ...(policies !== undefined && { policies }),
    };
    const directoryOf = (orderer: string) => this.node(orderer).directory;
    return genesisBlock(initialConfig(definition, directoryOf), nodeCrypto);
  }

  /** The time on a correct clock. */
  get wallMs(): number {
    return this.world.clockOf(() => true).wallMs();
  }

  start(...names: string[]): void {
    for (const node of this.nodes) {
      if (names.length === 0 || names.includes(node.name)) this.#start(node);
    }
  }

  #start(node: Node): void {
    const life = ++node.life;
    const isAlive = () => node.life === life && node.orderer !== null;
    const worldClock = this.world.clockOf(() => node.life === life);
    const aheadMs = () => this.clockAheadMs.get(node.name) ?? 0;
    const clock = { ...worldClock, wallMs: () => worldClock.wallMs() + aheadMs() };
    const disk = new MemoryDisk(
      {
        freeBytes: () => this.freeBytes.get(node.name) ?? Number.POSITIVE_INFINITY,
        schedule: (action) => {
          const delayMs = 0.2 + this.world.random.below(20) / 10;
          this.world.after(delayMs + (this.syncDelayMs.get(node.name) ?? 0), () => {
            if (node.life === life) action();
          });
        },
      },
      node.content,
    );
    const bus = this.broker.connect({ name: node.name });
    const publish = bus.publish.bind(bus);
    bus.publish = (subject, payload, options) => {
      this.#forger.noticed(node.name, subject, payload);
      return publish(subject, payload, options);
    };
    const subscribe = bus.subscribe.bind(bus);
    bus.subscribe = (subject, handle, options) =>
      subscribe(
        subject,
        isOfMembers(subject) ? (message) => this.#pass(node.name, message, handle) : handle,
        options,
      );
    node.bus = bus;
    node.orderer = new Orderer(
      {
        name: node.name,
        operators: this.operators.get(node.name),
        prefix: 'cairn',
        version: '0.0.0',
        release: this.releases.get(node.name) ?? thisRelease,
        crypto: nodeCrypto,
        signer: node.signer,
        // The first call returns the number that identifies the data directory. Later calls return
        // a new number for each channel that is recreated in that directory.
        newDirectory: () => node.directory + (node.content.size === 0 ? 0 : 1_000 * ++this.#drawn),
        backups: {
          create: (_, done) => {
            const path = `backup-${this.backups.push(node.name)}`;
            done({
              path,
              describe: (contents) => void this.backupCopies.set(path, contents),
              record: () => void this.recordedBackups.add(node.name),
              discard: (discarded) => {
                this.backupCopies.delete(path);
                discarded(null);
              },
            });
          },
          progress: null,
          downloads: {
            open: () => ({
              handshake: { id: '', signingKey: '', ephemeralKey: '' },
              copy: (done) => done(),
              offer: () => void this.backups.push(node.name),
              fail: () => {},
            }),
            handleStep: () => {},
          },
        },
        limits: this.#limits,
        archive: {
          addresses: this.archivesOf.get(node.name) ?? this.#archives,
          ...(this.#pruning ?? { keepMs: null }),
        },
      },
      {
        clock,
        random: this.world.random,
        bus,
        memberBus: this.hasMemberBus ? this.broker.connect({ name: node.name }) : bus,
        disk,
        archive: this.archive,
        ...(this.signatures !== null && { signatures: this.signatures(node.name) }),
      },
      {
        ...this.observe(node.name),
        keepEvidence: (channel, reason, ...blocks) =>
          node.evidence.push({ channel, reason, blocks: blocks.length }),
      },
    );
    this.#open(node, isAlive);
  }

  #pass(to: string, message: BusMessage, handle: (message: BusMessage) => void): void {
    const { subject, payload } = message;
    const header = (): undefined => undefined;
    for (const passed of this.between(to, payload)) {
      handle(passed === payload ? message : { subject, payload: passed, reply: null, header });
    }
  }

  /** Returns the sequence numbers of the latest frame from one orderer to another. */
  newestFrom(from: string, to: string): FrameNumbers {
    return this.#forger.newest(from, to);
  }

  /** Adds one orderer's MACs for the receivers, as the owner of its signing key would. */
  coded(frame: Payload, from: string, ...to: string[]): Uint8Array {
    const receivers = to.map((name) => this.node(name));
    return this.#forger.forge(this.node(from), receivers, frame);
  }

  /**
   * Bootstraps each channel once, as an administrator would. Later starts only open what is on
   * disk.
   */
  #open(node: Node, isAlive: () => boolean): void {
    const orderer = node.orderer!;
    orderer.open(this.pins.get(node.name));
    for (const { name } of orderer.channels) node.founded.add(name);
    for (const [name, genesis] of this.genesis) {
      if (!isAlive()) return;
      if (!node.founded.has(name)) this.found(node.name, genesis);
    }
  }

  /** Starts a channel on one orderer regardless of the others, even if it has lost its data. */
  found(name: string, genesis: Block): void {
    const node = this.node(name);
    const decoded = orThrow(decodeGenesis(nodeCrypto, genesis.bytes));
    node.orderer!.begin(decoded, () => node.founded.add(decoded.config.channel));
  }

  /** Kills the process immediately, discarding its pending writes and messages. */
  kill(name: string): void {
    const node = this.node(name);
    node.life += 1;
    node.orderer = null;
    node.bus?.disconnect();
    void node.bus?.close();
    node.bus = null;
  }

  /** Starts a graceful shutdown. The process exits when it completes. */
  stop(name: string): void {
    const { life, orderer } = this.node(name);
    orderer?.stop(() => {
      if (this.node(name).life === life) this.kill(name);
    });
  }

  wipe(name: string): void {
    const node = this.node(name);
    node.content = new Map();
    node.directory += 100;
  }

  node(name: string): Node {
    const node = this.nodes.find((each) => each.name === name);
    if (node === undefined) throw new Error(`no node ${name}`);
    return node;
  }

  channelOf(name: string, channel = 'mychannel'): Channel {
    return this.node(name).orderer!.channel(channel)!;
  }

  nodeId(name: string, channel = 'mychannel'): number {
    return this.channelOf(this.alive[0]!.name, channel).membership.nodeNamed(name)!;
  }

  /** Returns the reasons why channels have stopped on this orderer. */
  problemsOf(name: string): string[] {
    const channels = this.node(name).orderer?.channels ?? [];
    return channels.flatMap(({ problem }) => (problem === null ? [] : [problem.message]));
  }

  get alive(): Node[] {
    return this.nodes.filter((node) => node.orderer !== null);
  }

  leader(channel = 'mychannel'): Node | null {
    const leaders = this.alive
      .map((node) => ({ node, state: node.orderer!.channel(channel) }))
      .filter(({ state }) => state?.isLeader);
    leaders.sort((left, right) => right.state!.term - left.state!.term);
    return leaders[0]?.node ?? null;
  }

  /** Runs until a leader is accepting submissions, and returns its name. */
  awaitLeader(channel = 'mychannel', limitMs = 10_000): string {
    if (!this.world.runUntil(() => this.leader(channel) !== null, limitMs)) {
      throw new Error('no leader was elected');
    }
    this.world.runFor(50);
    return this.leader(channel)!.name;
  }

  /** Runs until all running orderers have `height` committed blocks. */
  awaitHeight(height: number, channel = 'mychannel', limitMs = 20_000): void {
    const isThere = () =>
      this.alive.every((node) => (node.orderer!.channel(channel)?.visible.height ?? 0) >= height);
    if (this.world.runUntil(isThere, limitMs)) return;
    const heights = this.alive.map((node) => node.orderer!.channel(channel)?.visible.height);
    throw new Error(`heights are ${heights.join(', ')}, not ${height}`);
  }

  request(
    subject: string,
    payload: string | Uint8Array,
    headers: Record<string, string> = {},
    timeoutMs = 20_000,
    bus: Bus = this.clientBus,
  ): Reply {
    const reply: Reply = { done: false, status: 0, json: null, message: null };
    const bytes = typeof payload === 'string' ? utf8(payload) : payload;
    bus.request(subject, bytes, { timeoutMs, headers }, (outcome) => {
      reply.done = true;
      if (outcome.kind !== 'reply') {
        reply.status = outcome.kind === 'noResponders' ? 503 : 504;
        return;
      }
      reply.message = outcome.message;
      reply.json = jsonOf(outcome.message);
      reply.status = reply.json?.status ?? 200;
    });
    return reply;
  }

  /** Sends a request, and runs until the reply arrives. */
  call(subject: string, payload: string | Uint8Array, headers: Record<string, string> = {}): Reply {
    const reply = this.request(subject, payload, headers);
    this.world.runUntil(() => reply.done, 30_000);
    return reply;
  }

  blocksOf(name: string, channel = 'mychannel'): Block[] {
    const state = this.channelOf(name, channel);
    return Array.from({ length: state.visible.height }, (_, number) =>
      orThrow(decodeBlock(nodeCrypto, state.visible.bytesOf(number))),
    );
  }
}

const isOfMembers = (subject: string): boolean => /\.(raft|heartbeat)\./.test(subject);

// biome-ignore lint/suspicious/noExplicitAny: the shape of a reply is what the tests check
type Json = any;

export interface Reply {
  done: boolean;
  status: number;
  json: Json;
  message: BusMessage | null;
}

function jsonOf(message: BusMessage): Json {
  try {
    return JSON.parse(utf8Decode(message.payload) ?? '');
  } catch {
    return null;
  }
}
