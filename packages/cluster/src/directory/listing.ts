/** The channels and orderers that a command expects, so that it notices those that are silent. */
import { existsSync } from 'node:fs';
import { isLocalCluster } from '@cairn/client/internal';
import { type ClusterFile, readClusterFile } from './cluster-file.ts';
import type { ClusterDirectory } from './paths.ts';

interface Listing {
  readonly channels: readonly string[];
  readonly orderers: readonly string[];
}

/**
 * `cluster` is null unless the command uses the directory's own NATS address. A local cluster's
 * directory says nothing about another address, but a deployment on machines is always at another one.
 */
export function listingOf({
  cluster,
  clusterDir,
}: {
  readonly cluster: ClusterFile | null;
  readonly clusterDir: ClusterDirectory;
}): Listing {
  const isDeployment = cluster === null && !isLocalCluster({ directory: clusterDir.directory }, {});
  const { channels = [], orderers = [] } =
    (isDeployment ? readClusterFile(clusterDir) : cluster) ?? {};
  return {
    channels: isDeployment
      ? channels.filter((name) => existsSync(clusterDir.genesis(name)))
      : channels,
    orderers: orderers.map(({ name }) => name),
  };
}
