import { parsePrometheus, readingOf } from '@cairn/test/support/prometheus-text';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { GROUP_CHANNELS_MAX } from '../../../src/monitoring/metrics/channel-series.ts';
import { Metrics } from '../../../src/monitoring/metrics/metrics.ts';
import { MemoryCluster, subjects } from '../../support/memory-cluster.ts';
import { changeTo } from '../../support/settings.ts';

const host = { diskFreeBytes: () => 0, credentialsExpireSeconds: 0, certificatesExpireSeconds: {} };
const channels = Array.from({ length: 2 * GROUP_CHANNELS_MAX + 1 }, (_, at) => `tenant${at}`);
let cluster: MemoryCluster;
let metrics: Metrics;

beforeEach(() => {
  cluster = new MemoryCluster({ seed: 3, orderers: 1, channels });
  metrics = new Metrics();
  cluster.observe = () => ({
    channelObserver: (channel) => metrics.channelObserver(channel),
    channelLeft: (channel) => metrics.forget(channel),
  });
  cluster.start();
  cluster.world.runFor(3_000);
  const { orderer, bus } = cluster.node('orderer1');
  metrics.watch(orderer!, bus!, host);
});

/** Scrapes on a clock that ends every slice after one step, and calls `act` after the first group. */
async function scrapeInterrupted(act: () => void) {
  let nowMs = performance.now();
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => {
    nowMs += 10;
    return nowMs;
  });
  onTestFinished(() => clock.mockRestore());
  vi.spyOn(cluster.node('orderer1').orderer!, 'prunerOf').mockImplementationOnce(
    () => void setImmediate(act),
  );
  return parsePrometheus(await metrics.text());
}

test("ordering continues during a scrape, and each channel's values stay consistent", async () => {
  await metrics.text();
  const during = await scrapeInterrupted(() => {
    for (const name of channels) cluster.call(subjects.submit(name), 'x');
  });
  const after = parsePrometheus(await metrics.text());
  const expected = channels.map((_, at) => Number(at >= GROUP_CHANNELS_MAX));
  for (const metric of ['cairn_ledger_transactions_total', 'cairn_submit_seconds_count']) {
    expect(channels.map((name) => readingOf(during, metric, name))).toEqual(expected);
    expect(channels.map((name) => readingOf(after, metric, name))).toEqual(channels.map(() => 1));
  }
});

test('a deleted channel has no series, even if it is deleted during the scrape', async () => {
  await metrics.text();
  const during = await scrapeInterrupted(() => {
    for (const channel of [channels[0]!, channels.at(-1)!]) {
      changeTo(cluster.channelOf('orderer1', channel), { removed: true });
      cluster.world.runFor(1_000);
      cluster.call(subjects.admin('orderer1', 'leave'), JSON.stringify({ channel }));
    }
  });
  const namesIn = (samples: typeof during) => [
    ...new Set(samples.flatMap(({ labels }) => labels.channel ?? [])),
  ];
  expect(namesIn(during)).toEqual(channels.slice(0, -1));
  expect(namesIn(parsePrometheus(await metrics.text()))).toEqual(channels.slice(1, -1));
});

test.each([
  { otherWorkMs: 0, sliceMs: 2 },
  { otherWorkMs: 40, sliceMs: 20 },
  { otherWorkMs: 5_000, sliceMs: 50 },
])(
  'a scrape runs for $sliceMs ms after $otherWorkMs ms of other work',
  async ({ otherWorkMs, sliceMs }) => {
    const stepMs = 0.5;
    let nowMs = 0;
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => {
      nowMs += stepMs;
      return nowMs;
    });
    let resumedAtMs = 0;
    let longestMs = 0;
    let pending = setImmediate(function work() {
      longestMs = Math.max(longestMs, nowMs - resumedAtMs);
      nowMs += otherWorkMs;
      resumedAtMs = nowMs;
      pending = setImmediate(work);
    });
    onTestFinished(() => {
      clearImmediate(pending);
      clock.mockRestore();
    });
    await metrics.text();
    expect(longestMs).toBeGreaterThanOrEqual(sliceMs);
    expect(longestMs).toBeLessThanOrEqual(sliceMs + 4 * stepMs);
  },
);
