/** Runs a Prometheus, refreshes dashboards as Grafana does, and measures the CPU time. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { queryRange, type Series } from '@cairn/grafana';
import { startGuarded } from '../../support/guarded-process.ts';
import { freePorts } from '../../support/ports.ts';
import { until } from '../../support/until.ts';
import { type Dashboard, fillVariables, type Panel } from '../../watch/dashboard-files.ts';
import { cpuSecondsOf } from '../support/cpu-time.ts';
import type { Workspace } from '../support/workspace.ts';

export const dashboardIn = (checkout: string, name: string): Dashboard =>
  JSON.parse(readFileSync(join(checkout, 'grafana', 'dashboards', `${name}.json`), 'utf8'));

export interface View {
  readonly channel: string;
  /** A Unix time. */
  readonly end: number;
  readonly seconds: number;
  readonly stepSeconds: number;
}

export async function startMeasured(data: string, { defer }: Workspace) {
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const configuration = `${data}.yml`;
  writeFileSync(configuration, '{}');
  const child = await startGuarded({
    command: 'prometheus',
    parameters: [
      ...[`--config.file=${configuration}`, `--storage.tsdb.path=${data}`],
      ...[`--web.listen-address=127.0.0.1:${port}`, '--storage.tsdb.retention.time=1y'],
    ],
    outputFile: `${data}.log`,
  });
  defer(() => child.kill());
  const isReady = async () => (await fetch(`${url}/-/ready`).catch(() => null))?.ok;
  await until('Prometheus is ready', isReady, 60_000);
  const cpuSeconds = () => cpuSecondsOf([{ name: '', pid: child.pid }]).get('')!;

  return {
    /** Counts the result in Prometheus, because a rule does not encode its result as JSON. */
    evaluate: (expression: string, time: number) =>
      queryRange(url, `count(${fillVariables(expression)})`, { start: time, end: time, step: 1 }),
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
        results.push(await queryRange(url, query, { start, end: view.end, step }));
      }
      return results.flat();
    },
  };
}
