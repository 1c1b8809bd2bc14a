/** Shares the background work on id indexes fairly between the channels of a store. */

import { FORMAT_VERSION_RUNS } from '../format/records.ts';
import type { FilterBudget } from '../id-index/filters.ts';
import type { ChannelStore, StoredChannel } from './channel-store.ts';

/**
 * After a rollback, release 0.5 loads into memory every block that its own index does not cover,
 * and indexes them in one transaction. Once that would need more memory than this limit, the store
 * format is raised, so that 0.5 rejects the data instead of running out of memory.
 */
const ROLLBACK_BYTES_MAX = 1024 ** 3;

export class IndexMaintenance {
  readonly #filterBudget: FilterBudget;
  readonly #raiseFormat: (version: number) => void;
  /** Channels whose id index may have background work, in the order in which they are served. */
  readonly #queue = new Set<StoredChannel>();

  constructor(filterBudget: FilterBudget, raiseFormat: (version: number) => void) {
    this.#filterBudget = filterBudget;
    this.#raiseFormat = raiseFormat;
  }

  schedule(channel: StoredChannel): void {
    this.#queue.add(channel);
  }

  /**
   * Stops an index's background work, so that the old index cannot write after its replacement has
   * written.
   */
  closeIndexOf(channel: StoredChannel | undefined): void {
    if (channel === undefined) return;
    this.#queue.delete(channel);
    channel.index.close();
  }

  /** Does one step for the first channel that has work, and moves that channel to the back. */
  step(report: (channel: ChannelStore, error: unknown) => void): void {
    this.#filterBudget.rebalance();
    for (const channel of this.#queue) {
      this.#queue.delete(channel);
      const { index } = channel;
      try {
        if (index.rollbackBytes > ROLLBACK_BYTES_MAX) this.#raiseFormat(FORMAT_VERSION_RUNS);
        const hadWork = index.maintain();
        const damage = index.takeDamage();
        if (damage !== null) report(channel, damage);
        if (hadWork) return this.schedule(channel);
      } catch (error) {
        report(channel, error);
      }
    }
  }
}
