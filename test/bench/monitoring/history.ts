/** Builds a history for Prometheus from the metrics of real orderers. */

import type { StoredSeries } from '../../monitoring/remote-write.ts';
import { startCluster } from '../../support/cluster.ts';
import { until } from '../../support/until.ts';

/** One sample of an orderer. */
export interface Line {
  readonly name: string;
  readonly instance: string;
  /** The metric's own labels, without braces. */
  readonly labels: string;
  readonly value: string;
}

/** Returns one scrape of each member of a healthy channel, including `up`. */
export async function scrapeCluster(orderers: number): Promise<Line[]> {
  const cluster = await startCluster({ orderers });
  try {
    const channel = (await cluster.sdk()).channel('mychannel', { genesis: cluster.genesis() });
    await channel.block((await channel.submit('watched')).block);
    return await until(
      'every member is healthy',
      async () => {
        const pages = cluster.names.map(async (instance) => {
          const text = await (await fetch(`${cluster.place(instance).operations}/metrics`)).text();
          return [...`${text}up 1\n`.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(
            ([, name = '', labels = '', value = '']) => ({ name, instance, labels, value }),
          );
        });
        const lines = (await Promise.all(pages)).flat();
        return !lines.some(({ name }) => name === 'cairn_channel_health_cause') && lines;
      },
      60_000,
    );
  } finally {
    await cluster.close();
  }
}

/** Copies a line of `mychannel`, which remains the first of the channels. */
export const withChannels = (line: Line, count: number): Line[] =>
  Array.from({ length: line.labels.includes('mychannel') ? count : 1 }, (_, at) =>
    at === 0 ? line : { ...line, labels: line.labels.replace('mychannel', `c${at}`) },
  );

export interface Past {
  readonly line: Line;
  readonly seconds: number;
  readonly intervalSeconds: number;
  /** How long before the end of the history this series ends. */
  readonly endsEarlySeconds?: number;
  /** The value at a Unix time. By default, it is the line's value. */
  readonly valueAt?: (time: number) => number;
}

/** Generates the samples that end at the Unix time `end`, one series at a time. */
export function* historyOf(end: number, pasts: readonly Past[]): Generator<StoredSeries> {
  for (const { line, seconds, intervalSeconds, endsEarlySeconds = 0, valueAt } of pasts) {
    const value = Number(line.value.replace('Inf', 'Infinity'));
    const start = end - endsEarlySeconds - seconds;
    yield {
      series: `${line.name}{job="cairn",instance="${line.instance}",${line.labels}}`,
      start,
      intervalSeconds,
      values: Array<number>(seconds / intervalSeconds + 1)
        .fill(value)
        .map((same, at) => valueAt?.(start + at * intervalSeconds) ?? same),
    };
  }
}
