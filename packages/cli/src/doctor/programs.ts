/** Checks for the nats-server executable, which a local cluster needs. */
import { spawnSync } from 'node:child_process';
import { type ClusterDirectory, findNatsServer } from '@cairn/cluster';
import { type Finding, finding, firstMatch } from './finding.ts';

export const isAtLeast = (version: string, wanted: string): boolean =>
  version.localeCompare(wanted, 'en', { numeric: true }) >= 0;

export function examineNatsProgram(
  environment: NodeJS.ProcessEnv,
  clusterDir: ClusterDirectory,
): Finding {
  try {
    const program = findNatsServer(environment, clusterDir);
    const output = program && spawnSync(program, ['--version'], { encoding: 'utf8' }).stdout;
    const version = /v?(\d+\.\d+\.\d+)/.exec(`${output}`)?.[1] ?? 'unknown version';
    return firstMatch(
      'nats-program',
      'nats-server',
      [program !== null, 'ok', `${program}, ${version}.`],
      [
        true,
        'problem',
        'nats-server was not found on this machine, and a local cluster needs it.',
        'Install it ("apt install nats-server", "brew install nats-server") or set NATS_SERVER_BIN.',
      ],
    );
  } catch (error) {
    const remedy = 'Fix or unset NATS_SERVER_BIN.';
    return finding('nats-program', 'nats-server', 'problem', (error as Error).message, remedy);
  }
}
