/** Measures what it costs to monitor many idle channels: messages, and a scrape every 5 s. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connectNatsBus } from '@cairn/transport';
import type { CairnCluster, Orderer } from '../support/cairn-cluster.ts';
import { timeMs } from '../support/load.ts';
import type { Figures } from '../support/report.ts';
import { preciseCpuMs } from '../support/resources.ts';
import { sum } from '../support/statistics.ts';

const SCRAPE_INTERVAL_MS = 5_000;

export async function countMessages({ broker }: CairnCluster, seconds: number): Promise<Figures> {
  const bus = await connectNatsBus({
    servers: [broker.url],
    credentials: { kind: 'none' },
    name: 'bench',
  });
  let messages = 0;
  bus.subscribe('>', () => messages++);
  bus.flush();
  await sleep(seconds * 1_000);
  await bus.close();
  return { 'NATS messages per second': messages / seconds };
}

export class Scraper {
  readonly #orderers: readonly Orderer[];
  /** Each orderer's count of elections at its previous scrape. */
  readonly #elections = new Map<Orderer, number>();

  constructor({ orderers }: CairnCluster) {
    this.#orderers = orderers;
  }

  /** Scrapes for two intervals. Probes cost CPU time, so only the second interval has them. */
  async measure(): Promise<Figures> {
    const plain = await this.#scrapeEach(false);
    const probed = await this.#scrapeEach(true);
    const mean = (key: keyof (typeof plain)[number]) =>
      sum(plain.map((each) => each[key])) / plain.length;
    return {
      'CPU per scrape, ms': mean('cpuMs'),
      'Longest hold, ms': Math.max(...probed.map(({ holdMs }) => holdMs)),
      Elections: sum([...plain, ...probed].map(({ elections }) => elections)),
      'Duration, ms': mean('durationMs'),
      'Size, MB': mean('bytes') / 1e6,
    };
  }

  async #scrapeEach(isProbed: boolean) {
    const results = [];
    for (const orderer of this.#orderers) {
      const pause = sleep(SCRAPE_INTERVAL_MS / this.#orderers.length);
      results.push(await this.#scrape(orderer, isProbed));
      await pause;
    }
    return results;
  }

  async #scrape(orderer: Orderer, isProbed: boolean) {
    const { operations } = orderer.place;
    const [cpuBeforeMs, startedAtMs] = [preciseCpuMs(orderer.pid), performance.now()];
    let isRendering = true;
    const responded = fetch(`${operations}/metrics`).finally(() => {
      isRendering = false;
    });
    // The slowest of back-to-back probes is an upper bound on the longest hold of the event loop.
    let holdMs = 0;
    while (isProbed && isRendering) {
      holdMs = Math.max(
        holdMs,
        await timeMs(async () => (await fetch(`${operations}/livez`)).text()),
      );
    }
    const response = await responded;
    if (!response.ok) throw new Error(`The scrape failed with status ${response.status}.`);
    const page = Buffer.from(await response.arrayBuffer());
    const [cpuMs, durationMs] = [
      preciseCpuMs(orderer.pid) - cpuBeforeMs,
      performance.now() - startedAtMs,
    ];
    const counts = `${page}`.matchAll(/\ncairn_raft_elections_total\S* (\d+)/g);
    const total = sum(Array.from(counts, ([, count]) => Number(count)));
    const elections = total - (this.#elections.get(orderer) ?? total);
    this.#elections.set(orderer, total);
    return { cpuMs, durationMs, holdMs, elections, bytes: page.length };
  }
}
