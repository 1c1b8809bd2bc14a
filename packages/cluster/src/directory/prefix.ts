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
function configuredPrefix(clusterDir: ClusterDirectory, { orderers }: Orderers) {
  const prefixes = orderers
    .filter(({ name }) => existsSync(clusterDir.ordererFile(name)))
    .map(({ name }) => String(settingOf(clusterDir, name, 'prefix') ?? defaultSubjectPrefix));
  return new Set(prefixes).size === 1 ? prefixes[0] : undefined;
}

/** Returns the prefix in the NATS permissions, or undefined if they are missing or damaged. */
const permittedPrefix = ({ natsConfiguration, natsUsers }: ClusterDirectory) =>
  [natsConfiguration, natsUsers]
    .filter(existsSync)
    .map((path) => permittedPrefixIn(`${readFileOrFail(path)}`))
    .find((prefix) => prefix !== undefined);

/** Returns the prefix that the cluster's users are permitted to use. */
export const prefixInEffect = (clusterDir: ClusterDirectory, cluster: Orderers): string =>
  permittedPrefix(clusterDir) ?? configuredPrefix(clusterDir, cluster) ?? defaultSubjectPrefix;

const mismatch = ({ directory }: ClusterDirectory, prefix: string, requested: string): string =>
  `The cluster in ${directory} uses the subject prefix "${prefix}", not "${requested}". Omit --prefix and unset CAIRN_PREFIX. To change the prefix for all users, set "prefix" in every orderer's file and run "cairn init".`;

/** Returns the prefix for a new user or orderer. Throws if `requested` is another cluster's. */
export function resolveSubjectPrefix(
  clusterDir: ClusterDirectory,
  cluster: Orderers | null,
  requested: string | undefined,
): string {
  if (cluster === null) return requested ?? defaultSubjectPrefix;
  const prefix = prefixInEffect(clusterDir, cluster);
  if (requested === undefined || requested === prefix) return prefix;
  if (requested === configuredPrefix(clusterDir, cluster)) return requested;
  throw usageError(mismatch(clusterDir, prefix, requested));
}

/**
 * Returns the prefix for `cairn init`, which applies edits to the orderer files. A mismatch only
 * adds a warning, because deployments run that command at every start.
 */
export function choosePrefix(
  clusterDir: ClusterDirectory,
  cluster: Orderers,
  requested: string | undefined,
  warnings: string[],
): string {
  const permitted = permittedPrefix(clusterDir);
  if (requested !== undefined && requested === permitted) return requested;
  const prefix =
    configuredPrefix(clusterDir, cluster) ?? permitted ?? requested ?? defaultSubjectPrefix;
  if ((requested ?? prefix) !== prefix) warnings.push(mismatch(clusterDir, prefix, requested!));
  if ((permitted ?? prefix) !== prefix) {
    warnings.push(
      `The subject prefix of all users changed from "${permitted}" to "${prefix}", which the orderer files specify.`,
    );
  }
  return prefix;
}
