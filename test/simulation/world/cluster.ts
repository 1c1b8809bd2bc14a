/** A cluster of real orderers with a simulated network and disks, in one thread. */

import {
  type BatchConfig,
  type Block,
  type Crypto,
  encodeKey,
  equalBytes,
  genesisBlock,
  initialConfig,
  parseChannelName,
  parseOrdererName,
  type RaftConfig,
  type Signer,
} from '@cairn/ledger';
import { Orderer, type OrdererOptions, thisRelease } from '@cairn/orderer';
import type { MemoryBus, MemoryDelivery } from '@cairn/testing/memory';
import { MemoryBroker } from '@cairn/testing/memory';
import { subjectsOf } from '@cairn/transport';
import type { NodeName, Observer } from '../oracle/observer.ts';
import { Archives } from './archives.ts';
import { keyedHashCrypto, signerOf } from './crypto.ts';
import { SimulatedDisk } from './disk.ts';
import type { Link } from './link.ts';
import { MemberNetwork } from './member-bus.ts';
import { Network } from './network.ts';
import { type Channel, firstDirectoryOf, type NodeOptions, SimulatedNode } from './node.ts';
import { EPOCH_MS } from './node-clock.ts';
import { createRng } from './random.ts';
import { World } from './world.ts';

export const subjects = subjectsOf('cairn');

/** Key seeds for authors and administrators, distinct from those of the orderers. */
const WRITER = 200;
export const STRANGER = 201;
const ADMINISTRATOR = 202;

export interface ClusterOptions {
  readonly seed: number;
  /** The number of voters in block 0. */
  readonly orderers: number;
  /** The number of additional nodes that are not members yet. */
  readonly spares?: number;
  readonly channels?: readonly string[];
  readonly crypto?: Crypto;
  readonly batch?: Partial<BatchConfig>;
  readonly raft?: RaftConfig;
  /** Restricts the channels to one writer, `Cluster.writer`. */
  readonly hasWriters?: boolean;
  /** Requires the approval of `Cluster.administrator` for changes and recoveries. */
  readonly hasAdministrator?: boolean;
  /** The `operators` setting of every orderer. */
  readonly operators?: readonly string[];
  readonly limits?: OrdererOptions['limits'];
  /** The number of archives. The default is 0, which disables pruning. */
  readonly archives?: number;
  /** Selects an orderer's release at each start. The default is the current release. */
  readonly releaseOf?: NodeOptions['releaseOf'];
  /**
   * The orderer class for nodes that run the current release. It is set when a mutant gives the
   * next release a new rule.
   */
  readonly currentCode?: typeof Orderer | undefined;
  /**
   * If false, messages and status changes are not observed. Observing inspects all of a node's
   * channels after each event, which is too slow for a thousand channels.
   */
  readonly isWatched?: boolean;
  /** Picks the receiver in a queue group at random, as NATS does. The default is round robin. */
  readonly hasRandomQueues?: boolean;
}

export const standardLimits: OrdererOptions['limits'] = {
  queue: { transactionsMax: 20_000, bytesMax: 64 * 1024 * 1024 },
  pipeline: { blocksInFlightMax: 3, bytesInFlightMax: 4 * 1024 * 1024 },
  clockSkewMsMax: 10_000,
  deliverStreamsMax: 10,
  diskReserveBytes: 64 * 1024 * 1024,
};

export class Cluster {
  readonly world = new World();
  readonly network: Network;
  readonly broker: MemoryBroker;
  readonly memberNetwork: MemberNetwork;
  readonly nodes: readonly SimulatedNode[];
  readonly genesis: readonly Block[];
  readonly channels: readonly string[];
  readonly crypto: Crypto;
  /** The only authorized writer, or null if anyone may write. */
  readonly writer: Signer | null;
  readonly administrator: Signer | undefined;
  readonly archives: Archives | null;
  /** Whether the next release has a stricter rule than the current one. */
  readonly hasNewRule: boolean;
  readonly #nodesByName = new Map<NodeName, SimulatedNode>();
  readonly #links = new Map<string, Link>();

  constructor(options: ClusterOptions, observer: Observer) {
    const { seed, orderers, spares = 0, currentCode } = options;
    this.hasNewRule = currentCode !== undefined;
    this.crypto = options.crypto ?? keyedHashCrypto;
    this.channels = options.channels ?? ['mychannel'];
    this.writer = options.hasWriters === true ? signerOf(this.crypto, WRITER) : null;
    if (options.hasAdministrator === true)
      this.administrator = signerOf(this.crypto, ADMINISTRATOR);
    const { archives = 0 } = options;
    this.archives =
      archives === 0 ? null : new Archives(this.world, createRng(seed, 'archives'), archives);
    this.network = new Network(this.world, createRng(seed, 'network'), createRng(seed, 'pace'));
    this.broker = this.#makeBroker(options);
    const { limits = standardLimits, isWatched = true } = options;
    const messageObserver = isWatched ? observer : null;
    const { world, network, crypto } = this;
    const ownerNamed = (name: NodeName) => this.node(name);
    const networkOptions = { world, network, crypto, ownerNamed };
    this.memberNetwork = new MemberNetwork(
      networkOptions,
      createRng(seed, 'frames'),
      createRng(seed, 'attacker'),
      messageObserver,
    );
    this.genesis = this.channels.map((name) => this.#makeGenesis(name, options));
    const channelNamed = namesById(this.genesis, this.channels);
    const { memberNetwork, broker, genesis, archives: servers } = this;
    const nodeOptions: NodeOptions = {
      world,
      network,
      memberNetwork,
      broker,
      observer,
      crypto,
      limits,
      operators: options.operators,
      genesis,
      channelNamed,
      isWatched,
      archives: servers,
      releaseOf: options.releaseOf ?? (() => thisRelease),
      codeOf: (release) => (release === thisRelease && currentCode) || Orderer,
    };
    this.nodes = Array.from({ length: orderers + spares }, (_, at) =>
      this.#makeNode(at + 1, seed, nodeOptions),
    );
    for (const node of this.nodes) this.#nodesByName.set(node.name, node);
    this.archives?.copyFrom(this.nodes, this.channels);
  }

  #makeBroker({ seed, hasRandomQueues }: ClusterOptions): MemoryBroker {
    return new MemoryBroker({
      nowMs: () => this.world.nowMs,
      setTimer: (delayMs, fire) => this.world.after(delayMs, fire),
      schedule: (deliver, delivery) => this.#route(delivery, deliver),
      ...(hasRandomQueues && { choose: createRng(seed, 'queues').below }),
    });
  }

  #route(delivery: MemoryDelivery, deliver: () => void): void {
    const { from, to } = delivery;
    const [uplink, downlink] = [this.#links.get(from ?? ''), this.#links.get(to)];
    const arrive = downlink ? () => downlink.carry('down', delivery, deliver) : deliver;
    if (uplink) uplink.carry('up', delivery, () => this.#carry(from ?? to, to, arrive));
    else this.#carry(from ?? to, to, arrive);
  }

  #carry(from: string, to: string, deliver: () => void): void {
    const node = this.#nodesByName.get(to);
    this.network.transmit(from, to, true, (passage) => {
      if (node !== undefined) node.receive(deliver, passage);
      else {
        passage.read();
        deliver();
      }
    });
  }

  #makeNode(number: number, seed: number, nodeOptions: NodeOptions): SimulatedNode {
    const name = `orderer${number}`;
    const { world, observer } = nodeOptions;
    const disk = new SimulatedDisk(world, createRng(seed, `disk ${name}`), name, observer);
    const rng = createRng(seed, `node ${name}`);
    const signer = signerOf(this.crypto, number);
    return new SimulatedNode(name, signer, disk, rng, nodeOptions);
  }

  #makeGenesis(name: string, { orderers, batch, raft }: ClusterOptions): Block {
    const definition = {
      channel: parseChannelName(name),
      createdMs: EPOCH_MS,
      members: Array.from({ length: orderers }, (_, at) => ({
        name: parseOrdererName(`orderer${at + 1}`),
        key: encodeKey(signerOf(this.crypto, at + 1).publicKey),
        role: 'voter' as const,
      })),
      ...(batch !== undefined && { batch }),
      ...(raft !== undefined && { raft }),
      policies: {
        ...(this.writer && { writers: { keys: [encodeKey(this.writer.publicKey)] } }),
        ...(this.administrator && {
          admins: { keys: [encodeKey(this.administrator.publicKey)], required: 1 },
        }),
      },
    };
    return genesisBlock(initialConfig(definition, firstDirectoryOf), this.crypto);
  }

  /** Connects a client process to the broker. */
  connectClient(name: string, link?: Link): MemoryBus {
    if (link !== undefined) this.#links.set(name, link);
    this.network.add(name, () => {});
    return this.broker.connect({ name });
  }

  node(name: NodeName): SimulatedNode {
    const found = this.#nodesByName.get(name);
    if (found === undefined) throw new Error(`no node is called ${name}`);
    return found;
  }

  get alive(): SimulatedNode[] {
    return this.nodes.filter((node) => node.isAlive);
  }

  /** Returns the channel's leader with the highest term, or null if there is none. */
  leader(channel: string): { readonly node: SimulatedNode; readonly channel: Channel } | null {
    let found: { node: SimulatedNode; channel: Channel } | null = null;
    for (const node of this.nodes) {
      const own = node.channel(channel);
      if (own?.isLeader && own.term > (found?.channel.term ?? 0)) found = { node, channel: own };
    }
    return found;
  }
}

/** Looks up channel names by the first four bytes of the id, which is faster than a hex key. */
function namesById(
  genesis: readonly Block[],
  names: readonly string[],
): (channelId: Uint8Array) => string | null {
  const startOf = (id: Uint8Array) => (id[0]! << 24) | (id[1]! << 16) | (id[2]! << 8) | id[3]!;
  const places = new Map<number, number[]>();
  for (const [at, { hash }] of genesis.entries()) {
    const start = startOf(hash);
    places.set(start, [...(places.get(start) ?? []), at]);
  }
  return (id) => {
    for (const at of places.get(startOf(id)) ?? []) {
      if (equalBytes(genesis[at]!.hash, id)) return names[at]!;
    }
    return null;
  };
}
