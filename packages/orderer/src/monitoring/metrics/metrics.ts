/**
 * The metrics registry of one orderer process.
 *
 * The core keeps plain counters, which are read at scrape time. Only distributions are recorded as
 * events happen, in histograms that accept a whole request or block in one call. All Cairn-specific
 * metrics are defined in `monitoring/metrics/table.ts`. prom-client renders the metrics of the process, and
 * `channel-series.ts` those of the channels.
 */

import { setImmediate } from 'node:timers/promises';
import { getOrCreate } from '@cairn/platform';
import type { Bus, DropReason } from '@cairn/transport';
import { type Metric, Registry } from 'prom-client';
import { assert } from '../../errors.ts';
import type { ChannelObserver, ReasonCounts, StoreObserver } from '../../telemetry.ts';
import { type ChannelMetric, ChannelSeries } from './channel-series.ts';
import { EventLoopLag } from './event-loop-lag.ts';
import type { HostReadings } from './host-readings.ts';
import type { HttpReadings } from './http-table.ts';
import type { MonitoredOrderer, Source } from './rows.ts';
import {
  type HistogramName,
  type MetricName,
  type MetricRow,
  metricNames,
  metricTable,
  metricType,
} from './table.ts';
import { type Sample, WeightedHistogram } from './weighted-histogram.ts';

/** A commit takes several event loop iterations, and a scrape adds one slice to each of them. */
const SLICE_MS_MIN = 2;
/**
 * A slice grows with the other work in its iteration. With fixed slices, the scrape of a busy orderer
 * would time out, and Prometheus would report the orderer as down.
 */
const SLICE_TO_OTHER_WORK_RATIO = 0.5;
/** Far below an election timeout. */
const SLICE_MS_MAX = 50;

export class Metrics {
  readonly busDropped: ReasonCounts<DropReason> = new Map();
  readonly storeObserver: StoreObserver;
  readonly eventLoopLag = new EventLoopLag();
  readonly #registry = new Registry();
  readonly #histograms = new Map<MetricName, Map<string, WeightedHistogram>>();
  readonly #channelSeries: ChannelSeries;
  #source: Source | null = null;
  #readHttp: (() => HttpReadings) | null = null;

  /** A process that is not an orderer passes the names that it exports. */
  constructor(names = metricNames) {
    this.#channelSeries = new ChannelSeries(names.flatMap((name) => this.#define(name) ?? []));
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
    const fetchSeconds = this.#histogram('cairn_read_fetch_seconds', channel);
    return {
      fetched: (seconds) => fetchSeconds.observe(seconds),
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

  watch(orderer: MonitoredOrderer, bus: Bus, surroundings: HostReadings): void {
    this.#source = { orderer, bus, surroundings, busDropped: this.busDropped };
  }

  watchHttp(read: () => HttpReadings): void {
    this.#readHttp = read;
  }

  /** Renders all metrics in the Prometheus text format, in short slices of the event loop. */
  async render(): Promise<Buffer<ArrayBuffer>> {
    const steps = this.#renderPage(Buffer.from(await this.#registry.metrics()));
    for (;;) {
      const yieldedAtMs = performance.now();
      await setImmediate();
      const nowMs = performance.now();
      const shareMs = (nowMs - yieldedAtMs) * SLICE_TO_OTHER_WORK_RATIO;
      const endsAtMs = nowMs + Math.min(Math.max(shareMs, SLICE_MS_MIN), SLICE_MS_MAX);
      do {
        const step = steps.next();
        if (step.done) return step.value;
      } while (performance.now() < endsAtMs);
    }
  }

  async text(): Promise<string> {
    return (await this.render()).toString();
  }

  *#renderPage(ofProcess: Uint8Array): Generator<void, Buffer<ArrayBuffer>> {
    const ofChannels = this.#source ? yield* this.#channelSeries.render(this.#source.orderer) : [];
    const parts = [ofProcess, ...ofChannels];
    const page = Buffer.allocUnsafe(parts.reduce((bytes, part) => bytes + part.length, 0));
    let offset = 0;
    for (const part of parts) {
      page.set(part, offset);
      offset += part.length;
      yield;
    }
    return page;
  }

  /** Registers a metric of the process with prom-client, or returns a metric of the channels. */
  #define(name: MetricName): ChannelMetric | null {
    const row: MetricRow = metricTable[name];
    const { help, labels } = row;
    const type = metricType(name);
    const register = (read: () => readonly Sample[]): null => {
      // The registry uses only a metric's name and values.
      const get = async () => ({ name, help, type, values: read() });
      this.#registry.registerMetric({ name, get } as unknown as Metric);
      return null;
    };
    if ('readHttp' in row)
      return register(() => (this.#readHttp ? row.readHttp(this.#readHttp()) : []));
    if ('read' in row) return register(() => (this.#source ? row.read(this.#source) : []));
    if (labels.length === 0) return register(() => this.#histogramsOf(name).get('')!.samples(name));
    const head = Buffer.from(`\n# HELP ${name} ${help}\n# TYPE ${name} ${type}\n`);
    return { name, labels, head, values: 'buckets' in row ? this.#histogramsOf(name) : row };
  }

  #histogramsOf(name: MetricName): Map<string, WeightedHistogram> {
    return getOrCreate(this.#histograms, name, () => new Map<string, WeightedHistogram>());
  }

  /** Returns a channel's histogram, or the process-wide one if `channel` is the empty string. */
  #histogram(name: HistogramName, channel: string): WeightedHistogram {
    const { buckets, labels } = metricTable[name];
    assert(
      (labels.length === 0) === (channel === ''),
      `${name} must have the labels listed in the metric table`,
    );
    return getOrCreate(this.#histogramsOf(name), channel, () => new WeightedHistogram(buckets));
  }
}
