/**
 * Decides from the outside which recoveries each orderer has reached. It never reads the fence.
 *
 * An orderer is in contact with a recovery while it can exchange messages with a member of its
 * configuration that has committed the recovery, and neither has a fault. It has reached the
 * recovery if it has committed the recovery itself, or has been in contact for `REACH_MS`. That
 * lasts for the life of its disk. It has also reached the recovery while it has been in contact
 * ever since its process started.
 */
import type { DiskDamage, LifeEvent, NodeName, Observer } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';
import type { SimulatedNode } from '../world/node.ts';
import type { Histories, Timeline } from './histories.ts';

/** Five election timeouts. */
export const REACH_MS = 5_000;
const SAMPLE_EVERY_MS = 50;

interface Holder {
  readonly node: SimulatedNode;
  readonly timeline: Timeline;
}

interface Contact extends Holder {
  readonly sinceMs: number;
  readonly isSinceStart: boolean;
}

interface NodeState {
  /** The time at which the orderer permanently reached each recovery. */
  readonly reached: Map<Timeline, number>;
  /** The latest timeline that the orderer has committed. */
  own: Timeline | null;
  contacts: Contact[];
  isStopping: boolean;
}

export class Reach implements Partial<Observer> {
  readonly #cluster: Cluster;
  readonly #histories: Histories;
  readonly #states = new Map<NodeName, NodeState>();

  constructor(cluster: Cluster, histories: Histories) {
    this.#cluster = cluster;
    this.#histories = histories;
    for (const { name } of cluster.nodes)
      this.#states.set(name, { reached: new Map(), own: null, contacts: [], isStopping: false });
  }

  /** Notices a new contact a little late, which only makes the checks more lenient. */
  watch(): void {
    this.#sampleAll();
    this.#cluster.world.in(SAMPLE_EVERY_MS, () => this.watch());
  }

  /** A fault is announced just before it begins. Even the shortest one must end a contact. */
  acted(): void {
    this.#cluster.world.in(0, this.#sampleAll);
  }

  readonly #sampleAll = (): void => {
    const holders = this.#holders;
    for (const node of this.#cluster.nodes) this.#sample(node, holders, false);
  };

  /** Returns the recoveries that the orderer had reached at `sinceMs`, and still has. */
  reachedBy(node: NodeName, sinceMs = this.#cluster.world.nowMs): Timeline[] {
    const { reached, contacts } = this.#states.get(node)!;
    const timelines = [...reached].filter(([, atMs]) => atMs <= sinceMs).map(([each]) => each);
    for (const contact of contacts)
      if (contact.isSinceStart && contact.sinceMs <= sinceMs) timelines.push(contact.timeline);
    return timelines;
  }

  /**
   * Returns the timelines on which the orderer may act. A higher rank supersedes the recoveries that
   * it has reached. An orderer may join either side of a tie, but then stops with that side.
   */
  permittedFor(node: NodeName, sinceMs?: number): Timeline[] {
    const reached = this.reachedBy(node, sinceMs);
    const own = reached.find((each) => each === this.#states.get(node)!.own);
    return this.#histories.timelines.filter((timeline) =>
      reached.every((each) =>
        each.rank === own?.rank && each.rank === timeline.rank
          ? each === timeline
          : each.rank <= timeline.rank,
      ),
    );
  }

  life(node: NodeName, { kind }: LifeEvent): void {
    const state = this.#states.get(node)!;
    if (kind === 'stopping') state.isStopping = true;
    if (kind !== 'started') return this.acted();
    state.isStopping = false;
    state.contacts = [];
    // The process opens its channel in the current event, and no message takes less than 1 ms.
    this.#cluster.world.in(0, () => {
      state.contacts = [];
      this.#sample(this.#cluster.node(node), this.#holders, true);
    });
  }

  diskDamaged(node: NodeName, damage: DiskDamage): void {
    if (damage === 'wiped') this.#states.get(node)!.reached.clear();
  }

  /** The sound orderers that have committed a recovery. */
  get #holders(): Holder[] {
    return this.#cluster.nodes
      .map((node) => ({ node, timeline: this.#timelineOf(node) }))
      .filter(({ node, timeline }) => timeline.base !== null && this.#isSound(node));
  }

  #sample(node: SimulatedNode, holders: readonly Holder[], isSinceStart: boolean): void {
    const { nowMs } = this.#cluster.world;
    const state = this.#states.get(node.name)!;
    const { reached } = state;
    let { contacts } = state;
    const own = this.#timelineOf(node);
    if (own !== state.own) {
      // A rival recovery binds an orderer only once it has committed one of the two.
      for (const each of reached.keys()) if (each.rank === own.rank) reached.delete(each);
      contacts = contacts.filter(({ timeline }) => timeline.rank > own.rank);
      if (own.base !== null) reached.set(own, nowMs);
      state.own = own;
    }
    state.contacts = [];
    for (const { node: holder, timeline } of holders) {
      if (timeline === own || !this.#canQuery(node, holder.name)) continue;
      const contact = contacts.find(
        (each) => each.node === holder && each.timeline === timeline,
      ) ?? {
        node: holder,
        timeline,
        sinceMs: nowMs,
        isSinceStart,
      };
      state.contacts.push(contact);
      if (nowMs - contact.sinceMs >= REACH_MS && !reached.has(timeline))
        reached.set(timeline, contact.isSinceStart ? contact.sinceMs : nowMs);
    }
  }

  #canQuery(node: SimulatedNode, other: NodeName): boolean {
    const { network, channels } = this.#cluster;
    return (
      network.isClear(node.name, other) &&
      network.isClear(other, node.name) &&
      this.#isSound(node) &&
      node.channel(channels[0]!)!.config.members.some(({ name }) => name === other)
    );
  }

  #timelineOf({ name }: SimulatedNode): Timeline {
    return this.#histories.copyOf(name).committed.timeline;
  }

  #isSound(node: SimulatedNode): boolean {
    const { world, channels } = this.#cluster;
    const { meanMs, stalledUntilMs } = node.disk.behaviour;
    const isRunning =
      node.isConnected && !node.isPaused && !this.#states.get(node.name)!.isStopping;
    const hasSoundDisk = meanMs <= 5 && stalledUntilMs <= world.nowMs;
    return isRunning && hasSoundDisk && node.channel(channels[0]!) !== undefined;
  }
}
