/**
 * The metrics registry of one orderer process.
 *
 * The core keeps plain counters, which are read at scrape time. Only distributions are recorded as
 * events happen, in histograms that accept a whole request or block in one call. All Cairn-specific
 * metrics are defined in `metrics/table.ts`.
 */

import { getOrCreate } from '@cairn/platform';
import type { Bus, DropReason } from '@cairn/transport';
import { type Metric, Registry } from 'prom-client';
import { assert } from '../errors.ts';
import type { Orderer } from '../orderer.ts';
import type { ChannelObserver, ReasonCounts, StoreObserver } from '../telemetry.ts';
import { EventLoopLag } from './event-loop-lag.ts';
import type { HostReadings } from './host-readings.ts';
import type { HttpReadings } from './http-table.ts';
import {
  type HistogramName,
  type MetricName,
  type MetricRow,
  metricNames,
  metricTable,
  metricType,
  type Source,
} from './table.ts';
import { type Sample, WeightedHistogram } from './weighted-histogram.ts';

const NO_SHARED_LABELS = {};

/** Without `sharedLabels`, the registry creates a `WeakMap` entry for every sample of a scrape. */
const withSharedLabels = ({ metricName, labels, value }: Sample) => ({
  metricName,
  labels,
  value,
  sharedLabels: NO_SHARED_LABELS,
});

export class Metrics {
  readonly busDropped: ReasonCounts<DropReason> = new Map();
  readonly storeObserver: StoreObserver;
  readonly eventLoopLag = new EventLoopLag();
  readonly #registry = new Registry();
  readonly #histograms = new Map<MetricName, Map<string, WeightedHistogram>>();
  #read: () => Source | null = () => null;
  #source: Source | null = null;
  #readHttp: (() => HttpReadings) | null = null;

  /** A process that is not an orderer passes the names that it exports. */
  constructor(names = metricNames) {
    for (const name of names) this.#register(name);
    this.eventLoopLag.register(this.#registry);
    const persisted = this.#histogram('cairn_store_persist_seconds', '');
    this.storeObserver = { persisted: (seconds) => persisted.observe(seconds) };
  }

  get contentType(): string {
    return this.#registry.contentType;
  }

  channelObserver(channel: string): ChannelObserver {
    const submitSeconds = this.#histogram('cairn_submit_seconds', channel);
    const transactions = this.#histogram('cairn_ledger_block_transactions', channel);
    const bytes = this.#histogram('cairn_ledger_block_bytes', channel);
    const fillSeconds = this.#histogram('cairn_ledger_block_fill_seconds', channel);
    return {
      submitted: (seconds, count) => submitSeconds.observe(seconds, count),
      blockCut: (count, byteCount, seconds) => {
        transactions.observe(count);
        bytes.observe(byteCount);
        fillSeconds.observe(seconds);
      },
    };
  }

  forget(channel: string): void {
    for (const series of this.#histograms.values()) series.delete(channel);
  }

  watch(orderer: Orderer, bus: Bus, surroundings: HostReadings): void {
    const channelsNow = () =>
      orderer.channels.map((channel) => ({
        channel,
        status: channel.status,
        pruner: orderer.prunerOf(channel),
        blocksBehind: orderer.blocksBehind(channel),
      }));
    const { busDropped } = this;
    this.#read = () => ({ orderer, bus, surroundings, busDropped, channels: channelsNow() });
  }

  watchHttp(read: () => HttpReadings): void {
    this.#readHttp = read;
  }

  /** Returns all metrics in the Prometheus text format. */
  async text(): Promise<string> {
    this.#source = this.#read();
    return this.#registry.metrics();
  }

  /** Registers a minimal metric object. The registry uses only a metric's name and values. */
  #register(name: MetricName): void {
    const row: MetricRow = metricTable[name];
    const valuesOf = (): readonly Sample[] => {
      if ('readHttp' in row) return this.#readHttp === null ? [] : row.readHttp(this.#readHttp());
      if (!('read' in row)) return this.#histogramValues(name);
      return this.#source === null ? [] : row.read(this.#source);
    };
    const head = { name, help: row.help, type: metricType(name) };
    const get = async () => ({ ...head, values: valuesOf().map(withSharedLabels) });
    this.#registry.registerMetric({ name, get } as unknown as Metric);
  }

  #histogramValues(name: MetricName): readonly Sample[] {
    return Array.from(this.#histograms.get(name) ?? [], ([channel, histogram]) =>
      histogram.samples(name, channel === '' ? {} : { channel }),
    ).flat();
  }

  /** Returns a channel's histogram, or the process-wide one if `channel` is the empty string. */
  #histogram(name: HistogramName, channel: string): WeightedHistogram {
    const { buckets, labels } = metricTable[name];
    assert(
      (labels.length === 0) === (channel === ''),
      `${name} must have the labels listed in the metric table`,
    );
    const series = getOrCreate(this.#histograms, name, () => new Map<string, WeightedHistogram>());
    return getOrCreate(series, channel, () => new WeightedHistogram(buckets));
  }
}
