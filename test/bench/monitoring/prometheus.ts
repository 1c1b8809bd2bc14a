/** Runs a Prometheus, refreshes dashboards as Grafana does, and measures the CPU time. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { queryRange, type Series } from '@cairn/grafana';
import { type Dashboard, fillVariables, type Panel } from '../../monitoring/dashboard-files.ts';
import { remoteWrite } from '../../monitoring/remote-write.ts';
import { startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { cpuSecondsOf } from '../support/cpu-time.ts';
import type { Workspace } from '../support/workspace.ts';
import { historyOf, type Past } from './history.ts';

/** Prometheus's own limit. */
const QUERY_TIMEOUT_MS = 120_000;

export const dashboardIn = (checkout: string, name: string): Dashboard =>
  JSON.parse(readFileSync(join(checkout, 'grafana', 'dashboards', `${name}.json`), 'utf8'));

export interface View {
  readonly channel: string;
  /** A Unix time. */
  readonly end: number;
  readonly seconds: number;
  readonly stepSeconds: number;
}

export async function startMeasured(end: number, pasts: readonly Past[], workspace: Workspace) {
  const { defer, folder } = workspace;
  const data = join(folder, 'data');
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const configuration = `${data}.yml`;
  writeFileSync(configuration, '{}');
  const child = await startGuarded({
    command: 'prometheus',
    parameters: [
      ...[`--config.file=${configuration}`, `--storage.tsdb.path=${data}`],
      ...[`--web.listen-address=127.0.0.1:${port}`, '--storage.tsdb.retention.time=1y'],
      ...['--web.enable-remote-write-receiver', '--web.enable-lifecycle'],
      // The whole history fits in one block, so old samples are accepted and no compaction runs.
      ...['min', 'max'].map((limit) => `--storage.tsdb.${limit}-block-duration=90d`),
    ],
    outputFile: `${data}.log`,
  });
  defer(() => child.kill());
  const isReady = async () => (await fetch(`${url}/-/ready`).catch(() => null))?.ok;
  await until('Prometheus is ready', isReady, 60_000);
  await remoteWrite(url, historyOf(end, pasts));
  // Until a series is written again, Prometheus checks every sample of its last write for isolation,
  // which makes reading a long history take quadratic time. Rules continue the series that end early.
  const next = pasts.flatMap((past) => (past.endsEarlySeconds ? [] : { ...past, seconds: 0 }));
  await remoteWrite(url, historyOf(end + 1, next));
  const cpuSeconds = () => cpuSecondsOf([{ name: '', pid: child.pid }]).get('')!;

  return {
    url,
    /** Replaces the configuration, which is empty at the start. */
    async configure(settings: object): Promise<void> {
      writeFileSync(configuration, JSON.stringify(settings));
      const response = await fetch(`${url}/-/reload`, { method: 'POST' });
      if (!response.ok) throw new Error(`The reload failed: ${await response.text()}`);
    },
    async cpuSecondsOf(work: () => Promise<unknown>): Promise<number> {
      const before = cpuSeconds();
      await work();
      return cpuSeconds() - before;
    },
    /** Returns the series of all queries of the panels. */
    async refresh(panels: readonly Panel[], view: View): Promise<Series[]> {
      const results: Series[][] = [];
      for (const { expr, instant, interval = '0' } of panels.flatMap(
        (each) => each.targets ?? [],
      )) {
        const step = Math.max(view.stepSeconds, Number.parseInt(interval, 10));
        const query = fillVariables(expr, { channel: view.channel, __interval: `${step}s` });
        const start = instant ? view.end : view.end - view.seconds;
        results.push(
          await queryRange(url, query, { start, end: view.end, step }, QUERY_TIMEOUT_MS),
        );
      }
      return results.flat();
    },
  };
}
