/**
 * Renders the metrics that have a `channel` label. With 1,000 channels they take over 10 MB, so they
 * are rendered in groups of channels, between which the orderer continues to run.
 *
 * Invariants:
 * - All values of one channel are read in the same event loop iteration.
 * - The series of one metric are contiguous, as the text format requires.
 */
import { type ChannelRow, type Emit, type MonitoredOrderer, takeSnapshot } from './rows.ts';
import { SeriesCache } from './series-cache.ts';
import type { WeightedHistogram } from './weighted-histogram.ts';

/** Larger groups need fewer buffers, but one changed channel is formatted with its whole group. */
export const GROUP_CHANNELS_MAX = 16;

export interface ChannelMetric {
  readonly name: string;
  readonly labels: readonly string[];
  /** The HELP and TYPE lines. */
  readonly head: Uint8Array;
  /** A row to read, or the histograms by channel. */
  readonly values: ChannelRow | Map<string, WeightedHistogram>;
}

export class ChannelSeries {
  readonly #metrics: readonly ChannelMetric[];
  /** Indexed by group, and then by metric. */
  readonly #caches: SeriesCache[][] = [];

  constructor(metrics: readonly ChannelMetric[]) {
    this.#metrics = metrics;
  }

  /** Yields after each group, and returns the parts of the text in order. */
  *render(orderer: MonitoredOrderer): Generator<void, Uint8Array[]> {
    const open = orderer.channels.map(({ name }) => name);
    const names = [...new Set([...open, ...orderer.unopened, ...orderer.consent.pinned])];
    const parts = this.#metrics.map(({ head }) => [head]);
    const groups = Math.ceil(names.length / GROUP_CHANNELS_MAX);
    this.#caches.length = groups;
    for (let group = 0; group < groups; group++) {
      this.#caches[group] ??= this.#metrics.map(
        ({ name, labels }) => new SeriesCache(name, labels),
      );
      const caches = this.#caches[group]!;
      for (const cache of caches) cache.begin();
      for (const name of names.splice(0, GROUP_CHANNELS_MAX)) this.#read(orderer, name, caches);
      for (let at = 0; at < caches.length; at++) parts[at]!.push(caches[at]!.end());
      yield;
    }
    return parts.flat();
  }

  #read(orderer: MonitoredOrderer, name: string, caches: readonly SeriesCache[]): void {
    const channel = orderer.channel(name);
    const isHeld = channel !== undefined || orderer.unopened.includes(name);
    // The channel is prepared or withdrawn, or was deleted during the scrape.
    if (!isHeld && !orderer.consent.isOnlyPinned(name)) return;
    const snapshot = channel && takeSnapshot(orderer, channel);
    let at = 0;
    const emit: Emit = (value, ...labelValues) => caches[at]!.add(name, labelValues, value);
    for (; at < caches.length; at++) {
      const { values } = this.#metrics[at]!;
      if (values instanceof Map) {
        const histogram = values.get(name);
        if (histogram !== undefined) caches[at]!.add(name, [], histogram);
      } else if (snapshot !== undefined) values.readChannel(snapshot, emit);
      else if (isHeld) values.readUnopened?.(emit, orderer.healthOf(name));
      else values.readMissing?.(emit, orderer.healthOf(name));
    }
  }
}
