/** Finding nats-server, or getting it: with the package manager, or the official release. */
import { spawnSync } from 'node:child_process';
import { constants, existsSync, statSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { delimiter, join } from 'node:path';
import { variableIn } from '@cairn/platform';
import { isAccessible, unavailable } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';
import { archiveFor, downloadNatsServer, type NatsDownload } from './nats-download.ts';

type Environment = Readonly<Record<string, string | undefined>>;

/** Debian installs nats-server outside the PATH of normal users. */
const usualDirectories = ['/usr/sbin', '/usr/local/sbin', '/usr/local/bin', '/opt/homebrew/bin'];

const HOW_TO_GET_IT =
  'Install nats-server ("apt install nats-server", "brew install nats-server" or https://github.com/nats-io/nats-server/releases) or set NATS_SERVER_BIN to where it is.';

const isProgram = (path: string): boolean =>
  isAccessible(path, constants.X_OK) && statSync(path).isFile();

/** The path of nats-server, or null. A NATS_SERVER_BIN that is no program is an error, not a reason to look elsewhere. */
export function findNatsServer(
  environment: Environment,
  clusterDir: ClusterDirectory | null = null,
): string | null {
  const named = variableIn(environment, 'NATS_SERVER_BIN');
  if (named !== undefined) {
    if (isProgram(named)) return named;
    throw unavailable(
      'NATS_SERVER_MISSING',
      `NATS_SERVER_BIN is ${named}, which is not an executable program.`,
    );
  }
  const directories = [...(environment.PATH ?? '').split(delimiter), ...usualDirectories];
  const places = directories.map((directory) => join(directory, 'nats-server'));
  if (clusterDir !== null) places.push(clusterDir.natsProgram);
  return places.find(isProgram) ?? null;
}

/**
 * GOGC: a server that only forwards messages has almost no live heap, and would collect all the
 * time (docs/internals/design-decisions.md). A value set by the user wins.
 */
const GARBAGE_PERCENT = '1000';

/**
 * GOMAXPROCS: beside orderers and clients, more threads mostly wake one another (docs/bench.md). A
 * value set by the user wins.
 */
const CORES_PER_THREAD = 4;

export function natsServerEnvironment(
  environment: Environment,
  cores = availableParallelism(),
): Record<string, string | undefined> {
  const threads = Math.max(1, Math.floor(cores / CORES_PER_THREAD));
  return { GOGC: GARBAGE_PERCENT, GOMAXPROCS: String(threads), ...environment };
}

/** Its output goes to standard error, so that the user sees progress. */
function run(command: string): boolean {
  const [program = '', ...words] = command.split(' ');
  const env = { ...process.env, DEBIAN_FRONTEND: 'noninteractive' };
  return spawnSync(program, words, { env, stdio: ['ignore', 2, 2] }).status === 0;
}

const APT_INSTALL = 'apt-get install -y -q --no-install-recommends nats-server';

/** The commands of each way are run in order; `update` only if a plain install fails. */
function waysToInstall({ PATH = '' }: Environment): string[][] {
  const exists = (program: string): boolean =>
    PATH.split(delimiter).some((path) => isProgram(join(path, program)));
  if (process.getuid?.() === 0 && exists('apt-get')) {
    return [[APT_INSTALL], ['apt-get update -q', APT_INSTALL]];
  }
  return exists('brew') ? [['brew install --quiet nats-server']] : [];
}

/** Null if no package manager has nats-server, or none may be used. */
function installNatsServer(environment: Environment, note: (line: string) => void): string | null {
  for (const commands of waysToInstall(environment)) {
    note(`Installing nats-server: ${commands.join(' && ')}`);
    const installed = commands.every(run) ? findNatsServer(environment) : null;
    if (installed === null) continue;
    // Under systemd, Debian's package starts a server of its own on the port that this cluster needs.
    if (existsSync('/run/systemd/system')) {
      spawnSync('systemctl', ['disable', '--now', 'nats-server'], { stdio: 'ignore' });
    }
    return installed;
  }
  return null;
}

/** Installs or downloads it if it is missing. */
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
    const message = `There is no nats-server on this machine. ${HOW_TO_GET_IT}`;
    throw unavailable('NATS_SERVER_MISSING', message);
  }
  await downloadNatsServer(clusterDir.natsProgram, archive, note).catch((error: Error) => {
    throw unavailable('NATS_SERVER_MISSING', `${error.message} ${HOW_TO_GET_IT}`);
  });
  return clusterDir.natsProgram;
}
