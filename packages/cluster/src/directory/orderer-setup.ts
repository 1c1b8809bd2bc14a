/**
 * Determines what an orderer's process is started with. Commands that start an orderer and commands
 * that inspect one both use this module, so a check reads the same settings as the process.
 */
import type { Environment } from '@cairn/platform';
import type { ClusterDirectory } from './paths.ts';
import { findSystemdUnit, type SystemdUnit } from './systemd-unit.ts';

export interface OrdererSetup {
  readonly configFile: string;
  /** The variables that override the file. */
  readonly environment: Environment;
  readonly unit: SystemdUnit | null;
}

/** The orderers of a local cluster inherit no settings from the shell. */
export const setupInCluster = (clusterDir: ClusterDirectory, name: string): OrdererSetup => ({
  configFile: clusterDir.ordererFile(name),
  // The configuration file can be copied to another machine, where this path would not exist.
  environment: { CAIRN_HTTP_USERS_FILE: clusterDir.httpUsers },
  unit: null,
});

/** A container's commands share its variables, but a shell does not have those of a systemd unit. */
export function setupOfFile(configFile: string, shell: Environment): OrdererSetup {
  const unit = findSystemdUnit(configFile, shell);
  return { configFile, environment: { ...shell, ...unit?.environment }, unit };
}
