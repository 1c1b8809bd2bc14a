/** One Prometheus, Alertmanager and dashboard preview for several staged clusters. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { queryInstant, startPreview, startPrometheus } from '@cairn/grafana';
import { findFreePorts } from '../../support/ports.ts';
import { startAlertmanager } from '../alertmanager.ts';
import { dashboards } from '../dashboard-files.ts';
import type { Stage } from './stage.ts';

type Cells = readonly { readonly text: string }[];

interface Rendered {
  readonly panels: readonly [{ content: { tiles?: Cells; rows?: readonly Cells[] } }];
}

export type Monitor = Awaited<ReturnType<typeof startMonitor>>;

export async function startMonitor(program: string, directory: string, intervalSeconds: number) {
  const { nats: port } = await findFreePorts();
  const options = { program, directory, port, intervalSeconds, orderers: [] };
  const prometheus = await startPrometheus(options);
  const alertmanager = await startAlertmanager(directory);
  const preview = await startPreview(prometheus.url, 0);
  const write = (folder: string, name: string, groups: readonly object[]): void =>
    writeFileSync(join(directory, folder, `${name}.json`), JSON.stringify(groups));
  write('alertmanagers', 'test', [{ targets: [alertmanager.address] }]);
  const { panels } = dashboards.find(({ uid }) => uid === 'cairn-channel')!;
  const searchOf = (job: string): string => `dashboard=channel&channel=mychannel&job=${job}`;

  return {
    alertmanager,
    query: (expression: string) => queryInstant(prometheus.url, expression),
    urlOf: (job: string): string => `${preview.url}/?${searchOf(job)}`,
    /** Scrapes the named orderers as one job, until the stage is closed. */
    scrape(job: string, { cluster, scrapeProxies, defer }: Stage, names = cluster.names): void {
      const groups = names.map((instance) => ({
        targets: [`127.0.0.1:${scrapeProxies[cluster.names.indexOf(instance)]!.port}`],
        labels: { job, instance },
      }));
      write('targets', job, groups);
      defer(() => write('targets', job, []));
    },
    /** Returns the text of a stat, or of a table's first row, on the channel dashboard. */
    async read(job: string, title: string): Promise<string[]> {
      const { id } = panels.find((panel) => panel.title === title)!;
      const response = await fetch(`${preview.url}/rendered?${searchOf(job)}&viewPanel=${id}`);
      const { tiles, rows } = ((await response.json()) as Rendered).panels[0].content;
      return (tiles ?? rows?.[0] ?? []).map(({ text }) => text);
    },
    async stop(): Promise<void> {
      preview.close();
      await Promise.all([prometheus.stop(), alertmanager.stop()]);
    },
  };
}
