/** The metrics of Fabric's orderer that mean the same here, under its names, as Prometheus reads them. */

type Labels = Readonly<Record<string, string>>;

/** Name, type and description. */
const metrics = {
  broadcast_processed_count: ['counter', 'Transactions that were answered'],
  broadcast_validate_duration: ['histogram', 'Seconds until a transaction was checked'],
  broadcast_enqueue_duration: ['histogram', 'Seconds from the check until it was ordered'],
  deliver_streams_opened: ['counter', 'Deliver streams that were opened'],
  deliver_streams_closed: ['counter', 'Deliver streams that were closed'],
  deliver_requests_received: ['counter', 'Requests for blocks'],
  deliver_requests_completed: ['counter', 'Requests for blocks that were answered'],
  deliver_blocks_sent: ['counter', 'Blocks sent'],
  ledger_blockchain_height: ['gauge', 'Height of the channel'],
  front_channel_is_serving: [
    'gauge',
    '1 if the adapter serves the channel, 0 if peers ask another',
  ],
  front_certificate_expire_timestamp_seconds: [
    'gauge',
    'Unix time when the certificate for TLS, or the one that signs blocks, expires',
  ],
} as const;

type Name = keyof typeof metrics;

export const adapterMetricNames: readonly string[] = Object.keys(metrics);

/** Those of Fabric, in seconds. */
const BUCKETS = [
  0.005,
  0.01,
  0.025,
  0.05,
  0.1,
  0.25,
  0.5,
  1,
  2.5,
  5,
  10,
  Number.POSITIVE_INFINITY,
] as const;

interface Value {
  sum: number;
  /** By bucket, of a histogram. */
  readonly counts: number[];
}

const textOf = (labels: Labels): string =>
  Object.entries(labels)
    .map(([key, value]) => `${key}="${value.replace(/[\\"\n]/g, '_')}"`)
    .join(',');

const rowsOf = (name: string, labels: string, { sum, counts }: Value): string[] => {
  const before = labels === '' ? '' : `${labels},`;
  const buckets = BUCKETS.map((bucket, index) => {
    const end = bucket === Number.POSITIVE_INFINITY ? '+Inf' : bucket;
    return `${name}_bucket{${before}le="${end}"} ${counts[index]}`;
  });
  return [...buckets, `${name}_sum{${labels}} ${sum}`, `${name}_count{${labels}} ${counts.at(-1)}`];
};

export class Metrics {
  readonly #values = new Map<Name, Map<string, Value>>();

  add(name: Name, labels: Labels = {}, value = 1): void {
    const all = this.#values.get(name) ?? new Map<string, Value>();
    this.#values.set(name, all);
    const key = textOf(labels);
    const found = all.get(key) ?? { sum: 0, counts: BUCKETS.map(() => 0) };
    all.set(key, found);
    found.sum += value;
    for (const [index, bucket] of BUCKETS.entries()) if (value <= bucket) found.counts[index]!++;
  }

  /** All values of a gauge. */
  set(name: Name, values: readonly (readonly [Labels, number])[]): void {
    const entries = values.map(([labels, sum]): [string, Value] => [
      textOf(labels),
      { sum, counts: [] },
    ]);
    this.#values.set(name, new Map(entries));
  }

  text(): string {
    const lines = Object.entries(metrics).flatMap(([name, [type, description]]) => {
      const values = [...(this.#values.get(name as Name) ?? [])];
      const rows = values.flatMap(([labels, value]) =>
        type === 'histogram' ? rowsOf(name, labels, value) : [`${name}{${labels}} ${value.sum}`],
      );
      return [`# HELP ${name} ${description}`, `# TYPE ${name} ${type}`, ...rows];
    });
    return `${lines.join('\n')}\n`;
  }
}
