/**
 * Finds Prometheus and Grafana. As root, installs a missing Prometheus with apt.
 *
 * The search order is PROMETHEUS_BIN or GRAFANA_BIN, PATH, and the usual package manager
 * directories. Nothing is downloaded from any other source.
 */
import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, realpathSync, statSync } from 'node:fs';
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
    return statSync(path).isFile();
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

/** Under systemd, the Debian package starts a server on all interfaces, which nobody asked for. */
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

export interface GrafanaInstallation {
  readonly program: string;
  /** The directory with Grafana's default settings and web assets. */
  readonly home: string;
  /** The directories that may hold bundled plugins. */
  readonly pluginFolders: readonly string[];
}

const PACKAGED_GRAFANA_HOME = '/usr/share/grafana';

/** Returns null if Grafana is not installed, or if GRAFANA_BIN is not its program. */
export function findGrafana({
  GRAFANA_BIN: named,
  PATH = '',
}: Environment): GrafanaInstallation | null {
  const directories = [
    ...PATH.split(delimiter),
    ...usualDirectories,
    `${PACKAGED_GRAFANA_HOME}/bin`,
  ];
  const candidates = named ? [named] : directories.map((directory) => join(directory, 'grafana'));
  return (
    candidates.filter(isProgram).flatMap((path) => installationOf(realpathSync(path)) ?? [])[0] ??
    null
  );
}

function installationOf(path: string): GrafanaInstallation | null {
  // The layouts of Grafana's own packages and of Homebrew.
  const homes = ['../..', '../../share/grafana'].map((relative) => join(path, relative));
  const home = homes.find((each) => existsSync(join(each, 'conf', 'defaults.ini')));
  if (home === undefined) return null;
  // Grafana's packages put a wrapper on the PATH, which would load /etc/grafana/grafana.ini.
  const program = [join(home, 'bin', 'grafana')].find(isProgram) ?? path;
  const moved = home === PACKAGED_GRAFANA_HOME ? ['/var/lib/grafana/plugins-bundled'] : [];
  return { program, home, pluginFolders: [join(home, 'data', 'plugins-bundled'), ...moved] };
}

/** Explains why `findGrafana` found nothing, and how to get Grafana. */
export function grafanaMissing({ GRAFANA_BIN: named }: Environment): string {
  const why = named
    ? `GRAFANA_BIN is ${named}, which is not the bin/grafana of a Grafana installation`
    : 'Grafana is not installed';
  return `${why}. Get it with "brew install grafana" or from https://grafana.com/grafana/download`;
}
