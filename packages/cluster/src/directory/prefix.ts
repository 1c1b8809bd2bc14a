/**
 * Determines the subject prefix of a cluster directory. The operator sets it in the orderer files,
 * and the NATS permissions record the prefix that is in effect. A flag or variable never overrides
 * both, because permissions for another prefix would lock out every user.
 */
import { existsSync } from 'node:fs';
import { readFileOrFail, usageError } from '@cairn/toolkit';
import { defaultSubjectPrefix } from '@cairn/transport';
import type { ClusterFile } from './cluster-file.ts';
import { settingOf } from './orderer-file.ts';
import type { ClusterDirectory } from './paths.ts';
import { permittedPrefixIn } from './user-lists.ts';

type Orderers = Pick<ClusterFile, 'orderers'>;

/** Returns the prefix in the orderer files, or undefined if they disagree or there are none. */
export function configuredPrefix(clusterDir: ClusterDirectory, { orderers }: Orderers) {
  const prefixes = orderers
    .filter(({ name }) => existsSync(clusterDir.ordererFile(name)))
    .map(({ name }) => String(settingOf(clusterDir, name, 'prefix') ?? defaultSubjectPrefix));
  return new Set(prefixes).size === 1 ? prefixes[0] : undefined;
}

/** Returns the prefix that the cluster's users are permitted to use. */
export function prefixInEffect(clusterDir: ClusterDirectory, cluster: Orderers): string {
  for (const path of [clusterDir.natsConfiguration, clusterDir.natsUsers].filter(existsSync)) {
    const prefix = permittedPrefixIn(`${readFileOrFail(path)}`);
    if (prefix !== undefined) return prefix;
  }
  return configuredPrefix(clusterDir, cluster) ?? defaultSubjectPrefix;
}

/** Returns the prefix for new permissions. Throws if `requested` is not one of this cluster. */
export function requirePrefix(
  clusterDir: ClusterDirectory,
  cluster: Orderers | null,
  requested: string | undefined,
): string {
  if (cluster === null) return requested ?? defaultSubjectPrefix;
  const prefix = prefixInEffect(clusterDir, cluster);
  if (requested === undefined || requested === prefix) return prefix;
  if (requested === configuredPrefix(clusterDir, cluster)) return requested;
  throw usageError(
    `The cluster in ${clusterDir.directory} uses the subject prefix "${prefix}", not "${requested}". Omit --prefix and unset CAIRN_PREFIX. To change the prefix for all users, set "prefix" in every orderer's file and run "cairn init".`,
  );
}
