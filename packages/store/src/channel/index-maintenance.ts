/** Shares the background work on id indexes fairly between the channels of a store. */

import { isRollbackTooCostly } from '../compat/rollback-cost.ts';
import { FORMAT_VERSION_RUNS } from '../format/records.ts';
import type { FilterBudget } from '../id-index/filters.ts';
import type { ChannelStore, StoredChannel } from './channel-store.ts';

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
        if (isRollbackTooCostly(index.manifest, index.legacy))
          this.#raiseFormat(FORMAT_VERSION_RUNS);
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
