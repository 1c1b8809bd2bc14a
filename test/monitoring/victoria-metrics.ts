/** Runs a real VictoriaMetrics, which many teams use as Grafana's Prometheus data source. */
import { join } from 'node:path';
import { makeGuardedDirectory } from '../support/guarded-directory.ts';
import { startGuarded } from '../support/guarded-process.ts';
import { freePorts } from '../support/ports.ts';
import { hasProgram } from '../support/programs.ts';
import { until } from '../support/until.ts';

export const hasVictoriaMetrics = hasProgram('VictoriaMetrics');

export type VictoriaMetrics = Awaited<ReturnType<typeof startVictoriaMetrics>>;

export async function startVictoriaMetrics() {
  const place = makeGuardedDirectory('cairn-victoria-');
  const [port] = await freePorts(1);
  const url = `http://127.0.0.1:${port}`;
  const child = await startGuarded({
    command: 'victoria-metrics',
    parameters: [
      `-storageDataPath=${join(place.path, 'data')}`,
      `-httpListenAddr=127.0.0.1:${port}`,
      '-memory.allowedBytes=300MB',
      // Tests write past samples, which the cache would miss.
      '-search.disableCache',
      // By default, the last 30 s are hidden.
      '-search.latencyOffset=1s',
    ],
    outputFile: join(place.path, 'log'),
  });
  await until('VictoriaMetrics responds', () => fetch(`${url}/health`).catch(() => null), 60_000);
  return {
    url,
    async stop(): Promise<void> {
      await child.kill();
      await place.remove();
    },
  };
}
