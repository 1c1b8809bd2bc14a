import * as fc from 'fast-check';
import { Gauge, Histogram, Registry } from 'prom-client';
import { expect, test } from 'vitest';
import { SeriesCache } from '../../../src/monitoring/metrics/series-cache.ts';
import { WeightedHistogram } from '../../../src/monitoring/metrics/weighted-histogram.ts';

function render(cache: SeriesCache, ...series: Parameters<SeriesCache['add']>[]): Uint8Array {
  cache.begin();
  for (const each of series) cache.add(...each);
  return cache.end();
}

const linesOf = async (registry: Registry) => (await registry.metrics()).replace(/^#.*\n/gm, '');

test('the text equals that of prom-client after any sequence of scrapes', async () => {
  const series = fc.tuple(
    fc.constantFrom('a', 'b'),
    fc.tuple(fc.constantFrom('', 'é"\\\n')),
    fc.constantFrom(0, -1.5, 1e21, Number.NaN, Infinity, -Infinity),
  );
  const scrape = fc.uniqueArray(series, { selector: (each) => each[0] + each[1], maxLength: 3 });
  const labelNames = ['channel', 'file'];
  await fc.assert(
    fc.property(fc.array(scrape), async (scrapes) => {
      const cache = new SeriesCache('g', labelNames);
      for (const each of scrapes) {
        const registry = new Registry();
        const gauge = new Gauge({ name: 'g', help: 'g', labelNames, registers: [registry] });
        for (const [channel, [file], value] of each) gauge.set({ channel, file }, value);
        expect(new TextDecoder().decode(render(cache, ...each))).toBe(await linesOf(registry));
      }
    }),
  );
});

test('a histogram is formatted like that of prom-client, and again only after an observation', async () => {
  const [registry, buckets, labelNames] = [new Registry(), [0.5, 2], ['channel']];
  const plain = new Histogram({ name: 'h', help: 'h', labelNames, buckets, registers: [registry] });
  const [cache, histogram] = [new SeriesCache('h', labelNames), new WeightedHistogram(buckets)];
  for (const value of [0, 1, 7]) {
    plain.observe({ channel: 'a' }, value);
    histogram.observe(value);
    const text = render(cache, ['a', [], histogram]);
    expect(new TextDecoder().decode(text)).toBe(await linesOf(registry));
    expect(render(cache, ['a', [], histogram])).toBe(text);
  }
});
