/**
 * Finds what would stop a start although each setting is valid: a log that cannot be opened, a file
 * that the orderer's systemd unit cannot use, or an invalid channel definition. Nothing is created.
 */
import { spawnSync } from 'node:child_process';
import { constants, existsSync, statSync } from 'node:fs';
import { dirname } from 'node:path';
import {
  type ClusterDirectory,
  type ClusterFile,
  checkDefinitions,
  type SystemdUnit,
} from '@cairn/cluster';
import { type OrdererConfig, pathSettingsOf } from '@cairn/daemon/config';
import { accessErrorOf } from '@cairn/platform/files';
import { CommandError, systemReason } from '@cairn/toolkit';
import { type Finding, finding } from './finding.ts';

const LOG_SETTINGS = ['log.file', 'http.accessLog.file'];
const WRITABLE_PATH_SETTINGS = ['directory', ...LOG_SETTINGS];

type Obstacle = readonly [reason: string, remedy: string];

export function examineStartup(config: OrdererConfig, unit: SystemdUnit | null): Finding[] {
  const { name, http, operations } = config;
  // A device such as /dev/stderr is not the same file for the orderer as for this process.
  const exempt = ['/dev', '/proc', ...(unit?.providedPaths ?? [])];
  const obstacleOf = (key: string, path: string): Obstacle | null => {
    if (isInside(path, exempt)) return key === 'directory' ? parentObstacle(unit, path) : null;
    return (
      (unit && unitObstacle(unit, path, WRITABLE_PATH_SETTINGS.includes(key))) ??
      (LOG_SETTINGS.includes(key) ? logObstacle(path) : null)
    );
  };
  const findings = pathSettingsOf(config).flatMap(({ key, path }) => {
    const obstacle = obstacleOf(key, path);
    if (obstacle === null) return [];
    const [reason, remedy] = obstacle;
    const message = `The orderer cannot use ${path} ("${key}"): ${reason}.`;
    return [finding('configuration', name, 'problem', message, remedy)];
  });
  const hosts = [http.host, operations.host];
  const isSameHost = http.host === operations.host || hosts.includes('0.0.0.0');
  if (http.port !== 0 && http.port === operations.port && isSameHost) {
    const message = `"http.port" and "operations.port" are both ${http.port}.`;
    findings.push(finding('ports', name, 'problem', message, 'Give each listener its own port.'));
  }
  return findings;
}

export function examineDefinitions(clusterDir: ClusterDirectory, cluster: ClusterFile): Finding[] {
  try {
    checkDefinitions(clusterDir, cluster);
    return [];
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    const remedy = 'Fix the file before the next "cairn up". Running channels are not affected.';
    return [finding('configuration', 'channels', 'problem', error.message, remedy)];
  }
}

const isInside = (path: string, directories: readonly string[]): boolean =>
  directories.some((directory) => `${path}/`.startsWith(directory.replace(/\/*$/, '/')));

export const nearestExistingPath = (path: string): string =>
  existsSync(path) ? path : nearestExistingPath(dirname(path));

function logObstacle(path: string): Obstacle | null {
  const remedy = 'Choose a file that the orderer can write, or "-" for standard output.';
  const present = nearestExistingPath(path);
  const isDirectory = statSync(present).isDirectory();
  if (present === path && isDirectory) return ['it is a directory', remedy];
  if (present !== path && !isDirectory) return [`${present} is not a directory`, remedy];
  const denial = accessErrorOf(present, constants.W_OK);
  return denial === null ? null : [systemReason(denial), remedy];
}

function unitObstacle(unit: SystemdUnit, path: string, isWritten: boolean): Obstacle | null {
  const { name, user, hiddenPaths, writablePaths } = unit;
  if (isInside(path, hiddenPaths)) {
    return [`${name} hides its directory`, 'Move it out of the home and key directories.'];
  }
  if (isWritten && writablePaths !== null && !isInside(path, writablePaths)) {
    const remedy = `Add its directory to ReadWritePaths with "systemctl edit ${name}".`;
    return [`${name} makes its directory read-only`, remedy];
  }
  const test = isWritten ? '-w' : '-r';
  if (user === null || !isDeniedTo(user, nearestExistingPath(path), test)) return null;
  return [
    `the user ${user} may not ${isWritten ? 'write' : 'read'} it`,
    `Give ${user} access with chown or chmod.`,
  ];
}

/** systemd gives the data directory to the unit's user, but does not change an existing parent. */
function parentObstacle(unit: SystemdUnit | null, path: string): Obstacle | null {
  const parent = nearestExistingPath(dirname(path));
  if (unit?.user == null || !isDeniedTo(unit.user, parent, '-x')) return null;
  return [`the user ${unit.user} may not search ${parent}`, `Run "chmod 755 ${parent}".`];
}

/** Returns false if the result is unknown, because only root can act as another user. */
function isDeniedTo(user: string, path: string, test: '-r' | '-w' | '-x'): boolean {
  const identity = [`--reuid=${user}`, `--regid=${user}`, '--init-groups'];
  const script = `test ${test} "$0" || printf denied`;
  const words = [...identity, 'sh', '-c', script, path];
  return spawnSync('setpriv', words, { encoding: 'utf8' }).stdout === 'denied';
}
