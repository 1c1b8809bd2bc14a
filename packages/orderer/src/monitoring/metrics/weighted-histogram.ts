/**
 * A histogram that records many identical observations in one call.
 *
 * At 50,000 transactions a second, a histogram must be nearly free. `observe(value, weight)` scans
 * a dozen bounds once for a whole request or block. The samples match those of prom-client's
 * histogram: cumulative buckets up to `+Inf`, a sum and a count.
 */

export interface Sample {
  /** For a histogram, the metric name with the suffix `_bucket`, `_sum` or `_count`. */
  readonly metricName?: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
}

export class WeightedHistogram {
  readonly #bounds: readonly number[];
  /**
   * The non-cumulative weight of each bucket. The last bucket holds the values above all bounds.
   */
  readonly #weights: number[];
  #sum = 0;
  #count = 0;

  /** `bounds` are inclusive upper bounds, in ascending order. */
  constructor(bounds: readonly number[]) {
    this.#bounds = bounds;
    this.#weights = new Array<number>(bounds.length + 1).fill(0);
  }

  observe(value: number, weight = 1): void {
    const bounds = this.#bounds;
    let at = 0;
    while (at < bounds.length && value > bounds[at]!) at++;
    this.#weights[at]! += weight;
    this.#sum += value * weight;
    this.#count += weight;
  }

  get count(): number {
    return this.#count;
  }

  samples(name: string): Sample[] {
    let below = 0;
    const buckets = this.#weights.map((weight, at) => {
      below += weight;
      const le = this.#bounds[at] ?? '+Inf';
      return { metricName: `${name}_bucket`, labels: { le }, value: below };
    });
    return [
      ...buckets,
      { metricName: `${name}_sum`, labels: {}, value: this.#sum },
      { metricName: `${name}_count`, labels: {}, value: this.#count },
    ];
  }
}
