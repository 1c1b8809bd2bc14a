/**
 * Lets a node whose data directory was silently rolled back talk only to the current leader.
 *
 * Such a voter is unaware that it has lost its acknowledgements and votes, which no consensus
 * protocol can tolerate. Only a leader that remembers its acknowledgements can detect the rollback
 * and stop it. The node therefore runs only while one node leads every channel in the highest term
 * so far, and is partitioned from all the others.
 */

import type { ChannelView, NodeName } from '../oracle/observer.ts';
import type { Cluster } from '../world/cluster.ts';

export class Quarantine {
  readonly #cluster: Cluster;
  /** Maps each rolled-back node to the leader that it may talk to, if any. */
  readonly #leaders = new Map<NodeName, NodeName | null>();
  readonly #newestTerms = new Map<string, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  add(name: NodeName): void {
    this.#leaders.set(name, null);
  }

  has(name: NodeName): boolean {
    return this.#leaders.has(name);
  }

  sawTerm(channel: string, { term }: ChannelView): void {
    if (term > (this.#newestTerms.get(channel) ?? 0)) this.#newestTerms.set(channel, term);
  }

  /** Connects the node to the current leader only. Returns false if there is no suitable leader. */
  admits(name: NodeName): boolean {
    const leader = this.#cluster.nodes.find((node) => node.name !== name && this.#leads(node.name));
    if (leader === undefined) return false;
    this.#leaders.set(name, leader.name);
    for (const other of this.#cluster.nodes) {
      if (other.name === name) continue;
      const isCut = other !== leader;
      this.#cluster.network.setCut(name, other.name, isCut);
      this.#cluster.network.setCut(other.name, name, isCut);
    }
    return true;
  }

  /** Returns whether the quarantine blocks messages between the two nodes. */
  keepsApart(one: NodeName, other: NodeName): boolean {
    return this.#isKeptFrom(one, other) || this.#isKeptFrom(other, one);
  }

  #isKeptFrom(name: NodeName, other: NodeName): boolean {
    return this.#leaders.has(name) && this.#leaders.get(name) !== other;
  }

  /** The running quarantined nodes whose leader has been deposed. They must be stopped. */
  get abandoned(): NodeName[] {
    if (this.#leaders.size === 0) return [];
    return [...this.#leaders]
      .filter(
        ([name, leader]) =>
          leader !== null && this.#cluster.node(name).isAlive && !this.#leads(leader),
      )
      .map(([name]) => name);
  }

  #leads(name: NodeName): boolean {
    const node = this.#cluster.node(name);
    return this.#cluster.channels.every((channel) => {
      const view = node.view(channel);
      return view?.role === 'leader' && view.term === this.#newestTerms.get(channel);
    });
  }
}
