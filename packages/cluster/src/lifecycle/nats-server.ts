/** Finds nats-server, or installs it with a package manager or from the official release. */
import { spawnSync } from 'node:child_process';
import { constants, existsSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { delimiter, join } from 'node:path';
import { type Environment, variableIn } from '@cairn/platform';
import { isAccessible, unavailable } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';
import { archiveFor, downloadNatsServer, type NatsDownload } from './nats-download.ts';

/** Debian installs nats-server outside the PATH of normal users. */
const usualDirectories = ['/usr/sbin', '/usr/local/sbin', '/usr/local/bin', '/opt/homebrew/bin'];

const INSTALL_ADVICE =
  'Install nats-server ("apt install nats-server", "brew install nats-server" or https://github.com/nats-io/nats-server/releases), or set NATS_SERVER_BIN to its path.';

const isProgram = (path: string): boolean =>
  isAccessible(path, constants.X_OK) && statSync(path).isFile();

/**
 * Returns the path of nats-server, or null. Throws instead of searching further if NATS_SERVER_BIN
 * is set but not executable.
 */
export function findNatsServer(
  environment: Environment,
  clusterDir: ClusterDirectory | null = null,
): string | null {
  const named = variableIn(environment, 'NATS_SERVER_BIN');
  if (named !== undefined) {
    if (isProgram(named)) return named;
    const message = `NATS_SERVER_BIN is set to ${named}, which is not an executable file.`;
    throw unavailable('NATS_SERVER_MISSING', message);
  }
  const directories = [...(environment.PATH ?? '').split(delimiter), ...usualDirectories];
  const candidates = directories.map((directory) => join(directory, 'nats-server'));
  if (clusterDir !== null) candidates.push(clusterDir.natsProgram);
  return candidates.find(isProgram) ?? null;
}

/**
 * The default for GOGC. A server that only forwards messages has almost no live heap, so it would
 * otherwise collect garbage constantly (docs/internals/design-decisions.md). The user's value takes
 * precedence.
 */
const GOGC_DEFAULT = '1000';

/**
 * Determines the default for GOMAXPROCS. On a machine shared with orderers and clients, additional
 * threads mostly wake each other (`npm run bench -- peers`). The user's value takes precedence.
 */
const CORES_PER_THREAD = 4;

export function natsServerEnvironment(
  environment: Environment,
  cores = availableParallelism(),
): Record<string, string | undefined> {
  const threads = Math.max(1, Math.floor(cores / CORES_PER_THREAD));
  return { GOGC: GOGC_DEFAULT, GOMAXPROCS: String(threads), ...environment };
}

/** Runs a command with its output on standard error, so that the user sees progress. */
function run(command: string): boolean {
  const [program = '', ...words] = command.split(' ');
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync(program, words, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

const APT_INSTALL = 'apt-get install -y -q --no-install-recommends nats-server';

/**
 * Returns alternative command sequences to try in order. `apt-get update` runs only if a plain
 * install fails.
 */
function waysToInstall({ PATH = '' }: Environment): string[][] {
  const exists = (program: string): boolean =>
    PATH.split(delimiter).some((path) => isProgram(join(path, program)));
  if (process.getuid?.() === 0 && exists('apt-get')) {
    return [[APT_INSTALL], ['apt-get update -q', APT_INSTALL]];
  }
  return exists('brew') ? [['brew install --quiet nats-server']] : [];
}

/** Returns the installed path, or null if no usable package manager provides nats-server. */
function installNatsServer(environment: Environment, note: (line: string) => void): string | null {
  for (const commands of waysToInstall(environment)) {
    note(`Installing nats-server: ${commands.join(' && ')}`);
    const installed = commands.every(run) ? findNatsServer(environment) : null;
    if (installed === null) continue;
    // Under systemd, the Debian package starts its own server on the port that this cluster needs.
    if (existsSync('/run/systemd/system')) {
      spawnSync('systemctl', ['disable', '--now', 'nats-server'], { stdio: 'ignore' });
    }
    return installed;
  }
  return null;
}

/** Returns the path of nats-server, installing or downloading it if necessary. */
export async function ensureNatsServer(
  clusterDir: ClusterDirectory,
  environment: Environment,
  download: NatsDownload,
  note: (line: string) => void,
): Promise<string> {
  const found = findNatsServer(environment, clusterDir) ?? installNatsServer(environment, note);
  if (found !== null) return found;
  const archive = archiveFor(download);
  if (archive === null) {
    const message = `nats-server is not installed on this machine. ${INSTALL_ADVICE}`;
    throw unavailable('NATS_SERVER_MISSING', message);
  }
  await downloadNatsServer(clusterDir.natsProgram, archive, note).catch((error: Error) => {
    throw unavailable('NATS_SERVER_MISSING', `${error.message} ${INSTALL_ADVICE}`);
  });
  return clusterDir.natsProgram;
}
