/**
 * Finds Prometheus, and installs it with apt if it is missing and the process runs as root.
 *
 * The search order is PROMETHEUS_BIN, PATH, and the usual package manager directories. Nothing is
 * downloaded from any other source.
 */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync } from 'node:fs';
import { delimiter, join } from 'node:path';

type Environment = Readonly<Record<string, string | undefined>>;

const usualDirectories = ['/usr/bin', '/usr/local/bin', '/opt/homebrew/bin'];

/** Returns the error message for a missing Prometheus. */
export function prometheusMissing({ PROMETHEUS_BIN: named }: Environment): string {
  const how =
    'Install it ("apt install prometheus", "brew install prometheus" or https://prometheus.io/download) or set PROMETHEUS_BIN to its path.';
  if (!named) return `Prometheus is not installed. ${how}`;
  return `PROMETHEUS_BIN names ${named}, which is not an executable. ${how}`;
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}

/** Returns the path of Prometheus, or null if it is not installed. */
export function findPrometheus(environment: Environment): string | null {
  const named = environment.PROMETHEUS_BIN;
  if (named !== undefined && named !== '') return isProgram(named) ? named : null;
  const directories = [...(environment.PATH ?? '').split(delimiter), ...usualDirectories];
  return directories.map((directory) => join(directory, 'prometheus')).find(isProgram) ?? null;
}

function runApt(parameters: readonly string[]): boolean {
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync('apt-get', parameters, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

/**
 * Under systemd, the Debian package starts its own server on the port that `npm run watch` needs.
 */
function stopPackagedService(): void {
  if (!existsSync('/run/systemd/system')) return;
  spawnSync('systemctl', ['disable', '--now', 'prometheus'], { stdio: 'ignore' });
}

/**
 * Returns the path of Prometheus, installing it first if possible. Returns null if it is
 * unavailable.
 */
export function ensurePrometheus(
  environment: Environment,
  note: (line: string) => void,
): string | null {
  const found = findPrometheus(environment);
  const mayInstall = process.getuid?.() === 0 && isProgram('/usr/bin/apt-get');
  if (found !== null || !mayInstall || environment.PROMETHEUS_BIN) return found;
  const install = ['install', '-y', '-q', '--no-install-recommends', 'prometheus'];
  note(`Installing Prometheus: apt-get ${install.join(' ')}`);
  if (!runApt(install) && !(runApt(['update', '-q']) && runApt(install))) return null;
  stopPackagedService();
  return findPrometheus(environment);
}
