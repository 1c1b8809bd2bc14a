/**
 * Caches the text of one metric for a group of channels.
 *
 * Formatting a series costs far more than reading its value, and most values rarely change. Every
 * scrape therefore adds all series again, and they are formatted only if one of them differs from
 * the previous scrape. Invariant: the text is never stale, so the core has no cache to invalidate.
 */
import type { WeightedHistogram } from './weighted-histogram.ts';

/** `Buffer.from` would use the shared pool, and each cached text would retain a whole slab. */
const encoder = new TextEncoder();

export class SeriesCache {
  readonly #name: string;
  readonly #labels: readonly string[];
  /** For each series, its label values and then its value. Flat, because objects triple the size. */
  readonly #cells: (string | number | WeightedHistogram)[] = [];
  #length = 0;
  /** Histograms change in place, but only by gaining observations. */
  #observations = 0;
  #formattedObservations = 0;
  #text: Uint8Array | null = null;

  /** The first label is `channel`. */
  constructor(name: string, labels: readonly string[]) {
    this.#name = name;
    this.#labels = labels;
  }

  begin(): void {
    this.#length = 0;
    this.#observations = 0;
  }

  add(channel: string, labelValues: readonly string[], value: number | WeightedHistogram): void {
    this.#put(channel);
    for (let at = 1; at < this.#labels.length; at++) this.#put(labelValues[at - 1] ?? '');
    this.#put(value);
    if (typeof value !== 'number') this.#observations += value.count;
  }

  #put(cell: string | number | WeightedHistogram): void {
    const at = this.#length++;
    if (this.#cells[at] === cell) return;
    this.#cells[at] = cell;
    this.#text = null;
  }

  /** Returns the lines of the series added since `begin`. The bytes are never modified. */
  end(): Uint8Array {
    const isSame =
      this.#length === this.#cells.length && this.#observations === this.#formattedObservations;
    if (isSame && this.#text !== null) return this.#text;
    this.#cells.length = this.#length;
    this.#formattedObservations = this.#observations;
    this.#text = encoder.encode(this.#format());
    return this.#text;
  }

  #format(): string {
    const cells = this.#cells;
    let text = '';
    for (let at = 0; at < cells.length; at++) {
      const labels = this.#labels
        .map((name) => `${name}="${escapeLabel(`${cells[at++]}`)}"`)
        .join();
      const value = cells[at];
      text +=
        typeof value === 'object'
          ? formatHistogram(this.#name, labels, value)
          : `${this.#name}{${labels}} ${formatValue(Number(value))}\n`;
    }
    return text;
  }
}

function formatHistogram(name: string, labels: string, histogram: WeightedHistogram): string {
  let text = '';
  for (const sample of histogram.samples(name)) {
    const { le } = sample.labels;
    const bound = le === undefined ? '' : `le="${le}",`;
    text += `${sample.metricName}{${bound}${labels}} ${formatValue(sample.value)}\n`;
  }
  return text;
}

const escapeLabel = (text: string): string =>
  text.replace(/["\\\n]/g, (character) => (character === '\n' ? '\\n' : `\\${character}`));

/** Uses the spellings of prom-client. */
function formatValue(value: number): string {
  if (Number.isFinite(value)) return `${value}`;
  if (Number.isNaN(value)) return 'Nan';
  return value > 0 ? '+Inf' : '-Inf';
}
