/** Checks for libsodium, and for the nats-server executable, which a local cluster needs. */
import { spawnSync } from 'node:child_process';
import { type ClusterDirectory, findNatsServer } from '@cairn/cluster';
import { loadSodium } from '@cairn/platform/sodium';
import { type Finding, finding } from './finding.ts';

export const isVersionAtLeast = (version: string, wanted: string): boolean =>
  version.localeCompare(wanted, 'en', { numeric: true }) >= 0;

/** An unsupported version of Node.js would already have stopped the command. */
export function examineNode(sodium = loadSodium()): Finding {
  const { node } = process.versions;
  if (sodium !== null) return finding('node', 'Node.js', 'ok', `${node}.`);
  const message = `${node}, but libsodium cannot be loaded, so blocks are signed and verified more slowly.`;
  const remedy =
    'Install the optional dependency sodium-native. With glibc, it needs version 2.33 or later, which RHEL 8 and Debian 11 lack.';
  return finding('node', 'Node.js', 'warning', message, remedy);
}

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
