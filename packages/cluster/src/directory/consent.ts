/**
 * Records an organization's consent to a channel outside the data directory, as a pin in each
 * orderer's configuration. An orderer that loses its disk then rejoins without another command.
 *
 * An orderer does not start if a pinned file is missing. Each pin therefore has its own copy of the
 * genesis block, which is written before the pin and deleted after it.
 */
import { existsSync } from 'node:fs';
import { removeFile, writeFile } from '@cairn/platform/files';
import { readClusterFile } from './cluster-file.ts';
import { setPin } from './orderer-file.ts';
import { organizationOf } from './own-organization.ts';
import type { ClusterDirectory } from './paths.ts';

/** In a cluster with one owner, orderers need no consent, and pins belong to the operator. */
function managedOrderers(clusterDir: ClusterDirectory, only?: readonly string[]): string[] {
  if (organizationOf(clusterDir) === null) return [];
  const names = only ?? readClusterFile(clusterDir)?.orderers.map(({ name }) => name) ?? [];
  return names.filter((name) => existsSync(clusterDir.ordererFile(name)));
}

export function recordConsent(
  clusterDir: ClusterDirectory,
  channel: string,
  genesis: Uint8Array,
  orderers: readonly string[],
): void {
  for (const name of managedOrderers(clusterDir, orderers)) {
    const path = clusterDir.pinnedGenesis(name, channel);
    writeFile(path, genesis);
    setPin(clusterDir, name, channel, path);
  }
}

/** Applies to all of the directory's orderers, unless `orderers` is given. */
export function forgetConsent(
  clusterDir: ClusterDirectory,
  channel: string,
  orderers?: readonly string[],
): void {
  for (const name of managedOrderers(clusterDir, orderers)) {
    setPin(clusterDir, name, channel, null);
    removeFile(clusterDir.pinnedGenesis(name, channel));
  }
}
