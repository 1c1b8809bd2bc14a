/** Runs a real Alertmanager with the supplied configuration, and records its pages. */
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { parse } from 'yaml';
import { startGuarded } from '../support/guarded-process.ts';
import { freePorts } from '../support/ports.ts';
import { until } from '../support/until.ts';
import { prometheusFolder } from './dashboard-files.ts';

export type Labels = Readonly<Record<string, string>>;

export async function startAlertmanager(directory: string) {
  const [port, pagerPort] = await freePorts(2);
  /** The group labels of each notification to the `page` receiver. */
  const pages: Labels[] = [];
  const pager = createServer(async (request, response) => {
    pages.push(((await json(request)) as { groupLabels: Labels }).groupLabels);
    response.end();
  });
  await once(pager.listen(pagerPort, '127.0.0.1'), 'listening');
  const supplied = parse(readFileSync(join(prometheusFolder, 'alertmanager.yml'), 'utf8'));
  const webhook = { url: `http://127.0.0.1:${pagerPort}`, send_resolved: false };
  const receivers = [{ name: 'page', webhook_configs: [webhook] }, { name: 'ticket' }];
  const file = join(directory, 'alertmanager.yml');
  writeFileSync(file, JSON.stringify({ ...supplied, receivers }));
  const address = `127.0.0.1:${port}`;
  const child = await startGuarded({
    command: 'prometheus-alertmanager',
    parameters: [
      ...[`--config.file=${file}`, `--storage.path=${join(directory, 'alertmanager')}`],
      ...[`--web.listen-address=${address}`, '--cluster.listen-address='],
    ],
    outputFile: join(directory, 'alertmanager.log'),
  });
  const url = `http://${address}/api/v2/alerts`;
  await until('Alertmanager responds', () => fetch(url).catch(() => null), 60_000);
  return {
    address,
    pages,
    async fire(alerts: readonly Labels[]): Promise<void> {
      const body = JSON.stringify(alerts.map((labels) => ({ labels })));
      await fetch(url, { method: 'POST', headers: { 'content-type': 'application/json' }, body });
    },
    /** Returns the names of a job's alerts that are routed to `page` and are not inhibited. */
    async paging(job: string): Promise<string[]> {
      const response = await fetch(`${url}?inhibited=false&receiver=page&filter=job="${job}"`);
      const alerts = (await response.json()) as { labels: Labels }[];
      return [...new Set(alerts.map(({ labels }) => labels.alertname!))].sort();
    },
    async stop(): Promise<void> {
      await child.kill();
      pager.close();
    },
  };
}
