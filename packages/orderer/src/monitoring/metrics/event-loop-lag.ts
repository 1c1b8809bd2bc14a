/**
 * Measures event loop lag and exports it under the metric names of `prom-client`.
 *
 * The library's own measurement uses a timer that wakes an idle process a hundred times a second.
 * This module uses the lateness of the orderer's existing timer instead.
 */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { collectDefaultMetrics, Gauge, type Registry } from 'prom-client';

/** Keyed by the statistic as it appears in the metric name. */
const STATISTICS: Readonly<Record<string, (lags: RecordableHistogram) => number>> = {
  min: (lags) => lags.min,
  max: (lags) => lags.max,
  mean: (lags) => lags.mean,
  stddev: (lags) => lags.stddev,
  p50: (lags) => lags.percentile(50),
  p90: (lags) => lags.percentile(90),
  p99: (lags) => lags.percentile(99),
};
const NANOSECONDS_PER_SECOND = 1e9;
/** An interval so long that the library's timer never fires. */
const NEVER_MS = 2 ** 31 - 1;
const SAMPLE_EVERY_MS = 100;

export class EventLoopLag {
  #lags = createHistogram();

  recordLag(lateMs: number): void {
    this.#lags.record(Math.max(1, Math.round(lateMs * 1e6)));
  }

  /** Measures the lag in a process that has no timer of its own. */
  startTimer(): void {
    let lastMs = performance.now();
    setInterval(() => {
      this.recordLag(performance.now() - lastMs - SAMPLE_EVERY_MS);
      lastMs = performance.now();
    }, SAMPLE_EVERY_MS).unref();
  }

  /**
   * Registers the library's default metrics with these lag values. Each scrape covers the time
   * since the previous scrape.
   */
  register(registry: Registry): void {
    collectDefaultMetrics({ register: registry, eventLoopMonitoringPrecision: NEVER_MS });
    let shown = createHistogram();
    for (const [kind, read] of Object.entries(STATISTICS)) {
      const name = `nodejs_eventloop_lag_${kind}_seconds`;
      const help = `Delay of tasks on the event loop since the last scrape: ${kind}.`;
      registry.removeSingleMetric(name);
      const isFirst = kind === 'min';
      const gauge: Gauge = new Gauge({
        name,
        help,
        registers: [registry],
        collect: () => {
          if (isFirst && this.#lags.count > 0) {
            shown = this.#lags;
            this.#lags = createHistogram();
          }
          gauge.set(shown.count === 0 ? 0 : read(shown) / NANOSECONDS_PER_SECOND);
        },
      });
    }
  }
}
