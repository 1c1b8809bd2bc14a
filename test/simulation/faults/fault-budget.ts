/**
 * Limits data loss to what a consensus protocol can survive, so that every failed run indicates a
 * bug.
 *
 * Fewer than half of the voters in any configuration may have a damaged, rolled-back or wiped data
 * directory. Membership changes keep at least three voters, so they allow only one such directory.
 * A disk that fakes its syncs counts as damaged until its cached writes become durable.
 * `quarantine.ts` controls how a rolled-back node may run again.
 */
import type { NodeName } from '../oracle/observer.ts';

export class FaultBudget {
  readonly #damagedMax: number;
  readonly #damaged = new Set<NodeName>();

  constructor(orderers: number, doMembersChange: boolean) {
    const votersMin = doMembersChange ? Math.min(3, orderers) : orderers;
    this.#damagedMax = Math.floor((votersMin - 1) / 2);
  }

  isDamaged(node: NodeName): boolean {
    return this.#damaged.has(node);
  }

  /** Gives the node's share of the budget back, because the node lost no data after all. */
  release(node: NodeName): void {
    this.#damaged.delete(node);
  }

  /** Marks the node as damaged if the budget allows it, and returns whether it did. */
  reserve(node: NodeName): boolean {
    if (!this.#damaged.has(node) && this.#damaged.size >= this.#damagedMax) return false;
    this.#damaged.add(node);
    return true;
  }
}
