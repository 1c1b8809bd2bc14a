/**
 * Injects the faults in a plan, and heals them at the end.
 *
 * It also acts as a process supervisor: it restarts any process that exits, unless that process has
 * refused to run with its data directory.
 */

import { changeSettings, encodeKey, parseOrdererName } from '@cairn/ledger';
import type { ChannelView, DiskDamage, LifeEvent, NodeName, Observer } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import { calmNetwork } from '../world/network.ts';
import type { SimulatedNode } from '../world/node.ts';
import { changedBatch, changedMembers, type MemberChange, propose, transfer } from './admin.ts';
import type { FaultBudget } from './fault-budget.ts';
import { HostileMember } from './hostile-member.ts';
import { type Action, describeAction, type PlannedAction, type Target } from './plan.ts';
import { Quarantine } from './quarantine.ts';

/** After these errors, a restart with the same data would fail again. */
const REJECTIONS = new Set([
  'DATA_OLDER_THAN_ACKNOWLEDGED',
  'RECORD_DAMAGED',
  'DATA_DAMAGED',
  'BAD_CONFIGURATION',
  'BAD_GENESIS',
]);
const RESTART_MS = 700;
const CAPACITY = 50_000;
const THAW_MS = 200;
const THAWS = 50;

export class Nemesis implements Partial<Observer> {
  readonly #cluster: Cluster;
  readonly #budget: FaultBudget;
  readonly #observer: Observer;
  /** How long each node stays down after its next exit. */
  readonly #downMs = new Map<NodeName, number>();
  readonly #rejected = new Set<NodeName>();
  readonly #flood: (count: number) => void;
  readonly #ambushes: Ambush[] = [];
  readonly #quarantine: Quarantine;
  #healed = false;
  #hasFrozen = false;
  /** Nodes whose data was wiped, rolled back or discarded. */
  readonly nodesWithLostData = new Set<NodeName>();
  /**
   * For each node, the channels in which its removal was proposed and might have been committed.
   */
  readonly #removals = new Map<NodeName, Set<string>>();

  /** `flood` makes the clients send a burst of that many submissions. */
  constructor(
    cluster: Cluster,
    faultBudget: FaultBudget,
    observer: Observer,
    flood: (count: number) => void = () => {},
  ) {
    this.#cluster = cluster;
    this.#budget = faultBudget;
    this.#observer = observer;
    this.#flood = flood;
    this.#quarantine = new Quarantine(cluster);
  }

  follow(actions: readonly PlannedAction[]): void {
    for (const [timeMs, action] of actions) {
      this.#cluster.world.at(timeMs, () => this.#act(action));
    }
  }

  /** The nodes that are expected to serve clients after all faults are healed. */
  get core(): SimulatedNode[] {
    return this.#cluster.nodes.filter(
      ({ name }) => !this.#budget.isDamaged(name) && !this.#rejected.has(name),
    );
  }

  life(name: NodeName, event: LifeEvent): void {
    const isEnd = event.kind === 'fatal' || event.kind === 'channelFailed';
    if (isEnd && REJECTIONS.has(event.code)) this.#rejected.add(name);
    if (event.kind === 'channelRenewed') {
      this.#rejected.delete(name);
      this.nodesWithLostData.add(name);
    }
    if (event.kind !== 'crashed' && event.kind !== 'stopped' && event.kind !== 'fatal') return;
    this.#endAbandoned();
    // A graceful stop can finish after the faults are healed. The node then restarts promptly.
    const downMs = this.#healed ? RESTART_MS : (this.#downMs.get(name) ?? RESTART_MS);
    this.#downMs.delete(name);
    this.#cluster.world.in(downMs, () => this.#startAgain(name));
  }

  diskDamaged(name: NodeName, damage: DiskDamage): void {
    if (damage === 'rolledBack' || damage === 'wiped') this.nodesWithLostData.add(name);
    if (damage === 'rolledBack') this.#quarantine.add(name);
  }

  channelChanged(
    name: NodeName,
    channel: string,
    view: ChannelView,
    before: ChannelView | null,
  ): void {
    const { role, term } = view;
    if (term !== before?.term || role !== before.role) {
      this.#quarantine.sawTerm(channel, view);
      this.#endAbandoned();
    }
    if (role !== 'candidate' || before?.role === 'candidate') return;
    const ambush = this.#ambushes.shift();
    if (ambush !== undefined) this.#triggerAmbush(this.#cluster.node(name), ambush);
  }

  #triggerAmbush(node: SimulatedNode, { point, downMs }: Ambush): void {
    if (point.at !== 'later') {
      this.#downMs.set(node.name, downMs);
      node.crashPoint = { ...point };
    } else {
      this.#later(point.afterMs, () => this.#crash(node, downMs));
    }
  }

  #startAgain(name: NodeName): void {
    if (this.#healed && this.#budget.isDamaged(name)) return;
    if (this.#rejected.has(name)) return;
    if (!this.#quarantine.has(name) || this.#quarantine.admits(name)) {
      this.#cluster.node(name).start();
    } else {
      this.#later(RESTART_MS, () => this.#startAgain(name));
    }
  }

  #endAbandoned(): void {
    for (const name of this.#quarantine.abandoned) {
      this.#later(0, () => this.#crash(this.#cluster.node(name), RESTART_MS));
    }
  }

  #act(action: Action): void {
    if (this.#healed) return;
    this.#observer.acted(describeAction(action));
    switch (action.kind) {
      case 'crashAll':
        for (const node of this.#cluster.alive) this.#crash(node, action.downMs);
        return;
      case 'cut':
        this.#cut(this.#resolved(action.pairs), action.forMs);
        return;
      case 'network':
        this.#degradeNetwork(action);
        return;
      case 'broker':
        for (const node of this.#cluster.alive) node.reconnect(action.awayMs);
        return;
      case 'transfer':
      case 'batch':
        this.#operate(action);
        return;
      case 'freeze':
        this.#hasFrozen = true;
        this.#freeze(true);
        this.#later(action.forMs, () => this.#thaw());
        return;
      case 'archive':
        this.#cutOff(action);
        return;
      case 'archiveFile':
        this.#cluster.archives?.damage(action.at, action.fault);
        return;
      case 'clog':
        this.#clog(action);
        return;
      case 'flood':
        this.#flood(action.count);
        return;
      case 'ambush':
        this.#ambushes.push(action);
        return;
      default: {
        const node = this.#target(action.node);
        if (node !== null) this.#actOn(node, action);
      }
    }
  }

  #actOn(node: SimulatedNode, action: Extract<Action, { node: Target }>): void {
    switch (action.kind) {
      case 'crash':
        return this.#crash(node, action.downMs);
      case 'crashAt':
        this.#downMs.set(node.name, action.downMs);
        node.crashPoint = { ...action.point };
        return;
      case 'stop':
        this.#downMs.set(node.name, action.downMs);
        return node.stop();
      case 'pause':
        node.pause();
        return this.#later(action.forMs, () => node.resume());
      case 'isolate':
        return this.#cut(this.#around(node.name, action.direction), action.forMs);
      case 'reconnect':
        return node.reconnect(action.awayMs);
      case 'capacity':
        this.#cluster.network.setCapacity(node.name, action.messages);
        return this.#later(action.forMs, () =>
          this.#cluster.network.setCapacity(node.name, CAPACITY),
        );
      case 'wallClock':
        node.clock.wallAheadMs = action.aheadMs;
        return;
      case 'hostile':
        return this.#attack(node, action);
      case 'member':
        return this.#operateOn(node.name, action.change);
      case 'drain':
        node.drain(true);
        return this.#later(action.forMs, () => node.drain(false));
      default:
        return this.#actOnDisk(node, action);
    }
  }

  #attack(node: SimulatedNode, { words, forMs }: Extract<Action, { kind: 'hostile' }>): void {
    const untilMs = this.#cluster.world.nowMs + forMs;
    const isOver = () => this.#healed || this.#cluster.world.nowMs > untilMs;
    new HostileMember(this.#cluster, node, words).start(isOver);
  }

  #actOnDisk(node: SimulatedNode, action: DiskAction): void {
    const { disk } = node;
    switch (action.kind) {
      case 'slowDisk':
        disk.behaviour.meanMs = action.meanMs;
        return this.#later(action.forMs, () => {
          disk.behaviour.meanMs = 1;
        });
      case 'stallDisk':
        disk.behaviour.stalledUntilMs = this.#cluster.world.nowMs + action.forMs;
        return;
      case 'fillDisk':
        disk.behaviour.freeBytes = action.freeBytes;
        return this.#later(action.forMs, () => {
          disk.behaviour.freeBytes = Number.POSITIVE_INFINITY;
        });
      case 'failDisk':
        disk.behaviour.failure = action.failure;
        return;
      case 'lie':
        if (this.#budget.isDamaged(node.name) || !this.#budget.reserve(node.name)) return;
        disk.lie();
        return this.#later(action.forMs, () => this.#stopLying(node));
      case 'damage':
        if (!this.#budget.reserve(node.name)) return;
        disk.stopLying();
        return disk.damage(action.damage);
      case 'backUp':
        return disk.backUp();
      case 'rollBack':
        if (!disk.hasBackup || !this.#budget.reserve(node.name)) return;
        return this.#replace(node, action.downMs, () => disk.rollBack());
      case 'wipe':
        if (!this.#budget.reserve(node.name)) return;
        return this.#replace(node, action.downMs, () => disk.wipe());
    }
  }

  #stopLying({ name, disk }: SimulatedNode): void {
    if (disk.stopLying()) this.#budget.release(name);
  }

  #replace(node: SimulatedNode, downMs: number, replace: () => void): void {
    this.#crash(node, downMs);
    node.disk.stopLying();
    replace();
  }

  #crash(node: SimulatedNode, downMs: number): void {
    if (!node.isAlive) return;
    this.#downMs.set(node.name, downMs);
    node.crash();
  }

  #target(target: Target): SimulatedNode | null {
    if (target !== 'leader') return this.#cluster.node(target);
    return this.#cluster.leader(this.#cluster.channels[0]!)?.node ?? null;
  }

  #resolved(pairs: readonly (readonly [Target, Target])[]): [NodeName, NodeName][] {
    return pairs.flatMap(([from, to]): [NodeName, NodeName][] => {
      const [sender, receiver] = [this.#target(from), this.#target(to)];
      return sender === null || receiver === null ? [] : [[sender.name, receiver.name]];
    });
  }

  #around(name: NodeName, direction: 'both' | 'from' | 'to'): [NodeName, NodeName][] {
    const others = this.#cluster.nodes.filter((node) => node.name !== name);
    return others.flatMap((other): [NodeName, NodeName][] => [
      ...(direction === 'to' ? [] : [[name, other.name] as [NodeName, NodeName]]),
      ...(direction === 'from' ? [] : [[other.name, name] as [NodeName, NodeName]]),
    ]);
  }

  #cut(pairs: readonly [NodeName, NodeName][], forMs: number): void {
    const { network } = this.#cluster;
    for (const [from, to] of pairs) network.setCut(from, to, true);
    this.#later(forMs, () => {
      for (const [from, to] of pairs) {
        network.setCut(from, to, this.#quarantine.keepsApart(from, to));
      }
    });
  }

  #clog({ from, to, forMs }: Extract<Action, { kind: 'clog' }>): void {
    const untilMs = this.#cluster.world.nowMs + forMs;
    for (const [sender, receiver] of this.#resolved([[from, to]])) {
      this.#cluster.network.clog(sender, receiver, untilMs);
    }
  }

  #cutOff({ at, fault, forMs }: Extract<Action, { kind: 'archive' }>): void {
    const { archives } = this.#cluster;
    archives?.set(at, fault);
    this.#later(forMs, () => archives?.set(at, null));
  }

  #degradeNetwork({ behaviour, forMs }: Extract<Action, { kind: 'network' }>): void {
    const { network } = this.#cluster;
    Object.assign(network.behaviour, behaviour);
    this.#later(forMs, () => {
      for (const name of Object.keys(behaviour) as (keyof typeof behaviour)[]) {
        Object.assign(network.behaviour, { [name]: calmNetwork[name] });
      }
    });
  }

  #operate(action: Extract<Action, { kind: 'transfer' | 'batch' }>): void {
    for (const { node, channel } of this.#leading()) {
      node.operate(() => {
        if (action.kind === 'transfer') transfer(channel, action.to);
        else {
          const config = changedBatch(channel.config, action.maxTransactions, action.timeoutMs);
          if (config !== null) propose(channel, config);
        }
      });
    }
  }

  #freeze(frozen: boolean): void {
    for (const { node, channel } of this.#leading()) {
      if (channel.config.frozen === frozen) continue;
      node.operate(() => propose(channel, changeSettings(channel.config, { frozen })));
    }
  }

  /**
   * Retries, because there might be no leader, the leader might be unable to change settings yet,
   * or a pending freeze might commit later.
   */
  #thaw(times = THAWS): void {
    this.#freeze(false);
    if (times > 0) this.#cluster.world.in(THAW_MS, () => this.#thaw(times - 1));
  }

  #operateOn(name: NodeName, change: MemberChange): void {
    for (const { node, channel } of this.#leading()) {
      node.operate(() => {
        const key = encodeKey(this.#cluster.node(name).signer.publicKey);
        const orderer = { name: parseOrdererName(name), key };
        const config = changedMembers(channel.config, orderer, change);
        const isProposed = config !== null && propose(channel, config);
        if (isProposed && change === 'remove') this.#noteRemoval(name, channel.name);
      });
    }
  }

  #noteRemoval(name: NodeName, channel: string): void {
    const channels = this.#removals.get(name) ?? new Set<string>();
    this.#removals.set(name, channels.add(channel));
  }

  /** Returns whether the node's removal was proposed in every channel. */
  mayBeRemovedFromAll(name: NodeName): boolean {
    return this.#removals.get(name)?.size === this.#cluster.channels.length;
  }

  #leading() {
    return this.#cluster.channels.flatMap((name) => this.#cluster.leader(name) ?? []);
  }

  #later(delayMs: number, undo: () => void): void {
    this.#cluster.world.in(delayMs, () => {
      if (!this.#healed) undo();
    });
  }

  /**
   * Ends all faults and restarts all nodes. Nodes with damaged or lost data stay down permanently.
   */
  heal(): void {
    this.#healed = true;
    this.#ambushes.length = 0;
    this.#observer.acted('everything is whole again');
    const { network, nodes, world } = this.#cluster;
    network.heal();
    this.#cluster.archives?.heal();
    this.#cluster.memberNetwork.isForgeryOver = true;
    if (this.#hasFrozen) this.#thaw();
    for (const node of nodes) {
      network.setCapacity(node.name, CAPACITY);
      Object.assign(node.disk.behaviour, {
        meanMs: 1,
        stalledUntilMs: world.nowMs,
        failure: null,
        freeBytes: Number.POSITIVE_INFINITY,
      });
      node.clock.wallAheadMs = 0;
      node.crashPoint = null;
      node.resume();
      node.drain(false);
      this.#stopLying(node);
      if (this.#budget.isDamaged(node.name)) node.crash();
      else this.#startAgain(node.name);
    }
  }
}

type DiskAction = Extract<
  Action,
  {
    kind:
      | 'slowDisk'
      | 'stallDisk'
      | 'fillDisk'
      | 'failDisk'
      | 'lie'
      | 'damage'
      | 'backUp'
      | 'rollBack'
      | 'wipe';
  }
>;
type Ambush = Extract<Action, { kind: 'ambush' }>;
