/**
 * Tracks the load that each orderer reports in its heartbeats: how many channels it leads, whether it
 * is drained, and whether its disk is slow.
 */

/**
 * An orderer whose disk is not fast reports this instead of its number of channels. Earlier releases
 * reject a frame with a new flag, but their balancing also avoids an orderer with this load.
 */
export const SLOW_DISK_LEADS = 0xffff;

/** State that an orderer reports about itself. */
export interface OrdererLoad {
  readonly leads: number;
  readonly isDrained: boolean;
}

/**
 * All reports are dropped when this limit is reached. Every orderer reports again within seconds.
 */
const TRACKED_ORDERERS_MAX = 1_000;
const NO_LOAD: OrdererLoad = { leads: 0, isDrained: false };

export class LeaderSpread {
  /** Whether an operator has drained this orderer. */
  isDrained = false;
  /** Whether this orderer can reach the other orderers, but clients cannot reach it. */
  isUnreachable = false;
  readonly #others = new Map<string, OrdererLoad>();
  readonly #ledChannels = new Set<string>();

  /** The number of channels that this orderer leads, which every heartbeat frame reports. */
  get leads(): number {
    return this.#ledChannels.size;
  }

  /** How many more channels this orderer leads than the average orderer that can take over. */
  get surplus(): number {
    const others = [...this.#others.values()].filter(
      ({ leads, isDrained }) => !isDrained && leads < SLOW_DISK_LEADS,
    );
    const total = others.reduce((sum, { leads }) => sum + leads, this.leads);
    return this.leads - Math.ceil(total / (others.length + 1));
  }

  setLeading(channel: string, leads: boolean): void {
    if (leads) this.#ledChannels.add(channel);
    else this.#ledChannels.delete(channel);
  }

  get actsDrained(): boolean {
    return this.isDrained || this.isUnreachable;
  }

  /** Records another orderer's report. */
  heard(orderer: string, { leads, isDrained }: OrdererLoad): void {
    const before = this.#others.get(orderer);
    if (before?.leads === leads && before.isDrained === isDrained) return;
    if (this.#others.size >= TRACKED_ORDERERS_MAX) this.#others.clear();
    this.#others.set(orderer, { leads, isDrained });
  }

  at(orderer: string): OrdererLoad {
    return this.#others.get(orderer) ?? NO_LOAD;
  }

  /**
   * Adds one to the number of channels that another orderer leads, after a transfer to that
   * orderer. Its next report replaces this estimate.
   */
  recordTransfer(orderer: string): void {
    const { leads, isDrained } = this.at(orderer);
    this.#others.set(orderer, { leads: leads + 1, isDrained });
  }

  /** Returns whether any orderer that is not drained leads at most `leadsMax` channels. */
  hasPeerLeadingAtMost(leadsMax: number): boolean {
    for (const { leads, isDrained } of this.#others.values()) {
      if (leads <= leadsMax && !isDrained) return true;
    }
    return false;
  }
}
