/** The adapter's Prometheus metrics. Those with an equivalent in Fabric's orderer use its names. */
import type { Counter, Histogram, Registry } from 'prom-client';

type Labels = Readonly<Record<string, string>>;

const broadcastLabels = ['channel', 'type', 'status'];
const deliverLabels = ['channel', 'filtered', 'data_type'];

/** The type, help text and label names of each metric. */
const definitions = {
  broadcast_processed_count: ['Counter', 'Transactions processed.', broadcastLabels],
  broadcast_validate_duration: ['Histogram', 'Seconds to validate a transaction.', broadcastLabels],
  broadcast_enqueue_duration: [
    'Histogram',
    'Seconds to order a valid transaction.',
    broadcastLabels,
  ],
  deliver_streams_opened: ['Counter', 'Deliver streams opened.', []],
  deliver_streams_closed: ['Counter', 'Deliver streams closed.', []],
  deliver_requests_received: ['Counter', 'Deliver requests received.', deliverLabels],
  deliver_requests_completed: [
    'Counter',
    'Deliver requests completed.',
    [...deliverLabels, 'success'],
  ],
  deliver_blocks_sent: ['Counter', 'Blocks sent.', deliverLabels],
  ledger_blockchain_height: ['Gauge', 'Height of the channel.', ['channel']],
  front_channel_is_serving: [
    'Gauge',
    '1 if the adapter is serving the channel, or 0 if peers must use another adapter.',
    ['channel', 'ledger'],
  ],
  front_channel_is_working: [
    'Gauge',
    '1 if the adapter can order transactions and deliver new blocks, or 0 if `/healthz` gives a reason why it cannot.',
    ['channel'],
  ],
  front_certificate_expire_timestamp_seconds: [
    'Gauge',
    'Unix time at which the TLS certificate or the block signing certificate expires.',
    ['certificate'],
  ],
} as const;

type Name = keyof typeof definitions;

export const adapterMetricNames: readonly string[] = Object.keys(definitions);

export class Metrics {
  readonly #registry: Registry;

  private constructor(registry: Registry) {
    this.#registry = registry;
  }

  /** Loads `prom-client` on demand. Its default histogram buckets are the same as Fabric's. */
  static async create(): Promise<Metrics> {
    const { default: library } = await import('prom-client');
    const registry = new library.Registry();
    for (const [name, [type, help, labelNames]] of Object.entries(definitions)) {
      new library[type]({ name, help, labelNames, registers: [registry] });
    }
    return new Metrics(registry);
  }

  /** Increments a counter or a gauge, or records an observation in a histogram. */
  add(name: Name, labels: Labels = {}, value = 1): void {
    const metric = this.#registry.getSingleMetric(name) as Counter | Histogram;
    if ('observe' in metric) metric.observe(labels, value);
    else metric.inc(labels, value);
  }

  /** Removes all series of these metrics. */
  reset(...names: readonly Name[]): void {
    for (const name of names) this.#registry.getSingleMetric(name)!.reset();
  }

  text(): Promise<string> {
    return this.#registry.metrics();
  }
}
