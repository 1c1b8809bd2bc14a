/** Checks for the nats-server executable, which a local cluster needs. */
import { spawnSync } from 'node:child_process';
import { type ClusterDirectory, findNatsServer } from '@cairn/cluster';
import { type Finding, finding } from './finding.ts';

export const isAtLeast = (version: string, wanted: string): boolean =>
  version.localeCompare(wanted, 'en', { numeric: true }) >= 0;

export function examineNatsProgram(
  environment: NodeJS.ProcessEnv,
  clusterDir: ClusterDirectory,
): Finding {
  try {
    const program = findNatsServer(environment, clusterDir);
    if (program === null) {
      const message = 'nats-server was not found on this machine, and a local cluster needs it.';
      const remedy =
        'Install it ("apt install nats-server", "brew install nats-server") or set NATS_SERVER_BIN.';
      return finding('nats-program', 'nats-server', 'problem', message, remedy);
    }
    const { stdout } = spawnSync(program, ['--version'], { encoding: 'utf8' });
    const version = /v?(\d+\.\d+\.\d+)/.exec(stdout ?? '')?.[1] ?? 'unknown version';
    return finding('nats-program', 'nats-server', 'ok', `${program}, ${version}.`);
  } catch (error) {
    const remedy = 'Fix or unset NATS_SERVER_BIN.';
    return finding('nats-program', 'nats-server', 'problem', (error as Error).message, remedy);
  }
}
