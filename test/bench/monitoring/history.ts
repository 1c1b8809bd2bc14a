/** Builds a history for Prometheus from the metrics of real orderers. */
import { execFileSync } from 'node:child_process';
import { closeSync, openSync, rmSync, writeSync } from 'node:fs';
import { startCluster } from '../../support/cluster.ts';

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
    for (;;) {
      const pages = cluster.names.map(async (instance) => {
        const text = await (await fetch(`${cluster.place(instance).operations}/metrics`)).text();
        return [...`${text}up 1\n`.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)].map(
          ([, name = '', labels = '', value = '']) => ({ name, instance, labels, value }),
        );
      });
      const lines = (await Promise.all(pages)).flat();
      if (!lines.some(({ name }) => name === 'cairn_channel_health_cause')) return lines;
    }
  } finally {
    await cluster.close();
  }
}

/** Copies the lines of `mychannel`, which remains the first of the channels. */
export const withChannels = (lines: readonly Line[], count: number): Line[] =>
  lines.flatMap((line) =>
    Array.from({ length: line.labels.includes('mychannel') ? count : 1 }, (_, at) =>
      at === 0 ? line : { ...line, labels: line.labels.replace('mychannel', `c${at}`) },
    ),
  );

export interface Past {
  readonly line: Line;
  readonly seconds: number;
  readonly intervalSeconds: number;
  /** The value at a Unix time. By default, it is the line's value. */
  readonly valueAt?: (time: number) => string | number;
}

/** Writes samples that end at the Unix time `end` into a new data directory. */
export function backfill(directory: string, end: number, pasts: readonly Past[]): void {
  const path = `${directory}.txt`;
  const file = openSync(path, 'w');
  for (const { line, seconds, intervalSeconds, valueAt } of pasts) {
    const labels = [
      'job="cairn"',
      line.instance && `instance="${line.instance}"`,
      line.labels,
    ].filter(Boolean);
    const series = `${line.name}{${labels}}`;
    let text = '';
    for (let time = end - seconds; time <= end; time += intervalSeconds)
      text += `${series} ${valueAt?.(time) ?? line.value} ${time}\n`;
    writeSync(file, text);
  }
  writeSync(file, '# EOF\n');
  closeSync(file);
  const words = ['tsdb', 'create-blocks-from', 'openmetrics', '--max-block-duration=5000h'];
  execFileSync('promtool', [...words, path, directory]);
  rmSync(path);
}
