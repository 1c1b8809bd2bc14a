/**
 * `cluster.json`: the processes and addresses of a local cluster. It is complete, every `pid`
 * included, once `up` reports the cluster as ready.
 */
import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { foreignOwnerOf } from '@cairn/client';
import {
  clusterMismatch,
  notFound,
  parseJsonFile,
  readTextOrFail,
  unavailable,
  writeFileAtomically,
} from '@cairn/toolkit';
import { z } from 'zod';
import { withFileLock } from './lock.ts';
import type { ClusterDirectory } from './paths.ts';

const ordererEntrySchema = z.object({
  name: z.string(),
  pid: z.number().int().nullable(),
  http: z.string(),
  operations: z.string(),
  data: z.string(),
  log: z.string(),
});

const clusterFileSchema = z.object({
  nats: z.string(),
  /** URL of the web console; null in a directory that an older version made. */
  console: z.string().nullable().default(null),
  creds: z.string(),
  orderers: z.array(ordererEntrySchema),
  channels: z.array(z.string()),
  /** Absolute path of their definitions; missing in a directory that an older version made. */
  channelsDirectory: z.string().optional(),
});

export type ClusterFile = z.output<typeof clusterFileSchema>;
export type OrdererEntry = z.output<typeof ordererEntrySchema>;

/** Refuses a directory of another user, who could replace its keys and choose the server. */
export function readClusterFile(clusterDir: ClusterDirectory): ClusterFile | null {
  const foreign = foreignOwnerOf(clusterDir.directory);
  if (foreign !== null) {
    throw clusterMismatch(`${foreign} with --dir.`);
  }
  if (!existsSync(clusterDir.clusterFile)) return null;
  return parseJsonFile(
    clusterDir.clusterFile,
    readTextOrFail(clusterDir.clusterFile),
    clusterFileSchema,
    (fault) =>
      clusterMismatch(`${fault} Correct it, or remove it and run "cairn init" to create it again.`),
  );
}

export function requireClusterFile(clusterDir: ClusterDirectory): ClusterFile {
  const cluster = readClusterFile(clusterDir);
  if (cluster !== null) return cluster;
  throw unavailable(
    'NOT_INITIALISED',
    `There is no cluster in ${clusterDir.directory}; "cairn up" creates and starts one, --dir chooses another directory.`,
  );
}

export function requireOrderer(clusterDir: ClusterDirectory, name: string): OrdererEntry {
  const { orderers } = requireClusterFile(clusterDir);
  const entry = orderers.find((orderer) => orderer.name === name);
  if (entry !== undefined) return entry;
  const names = orderers.map((orderer) => orderer.name).join(', ');
  throw notFound(`There is no orderer "${name}" in this cluster; it has ${names}.`);
}

export function writeClusterFile(clusterDir: ClusterDirectory, cluster: ClusterFile): void {
  writeFileAtomically(clusterDir.clusterFile, `${JSON.stringify(cluster, null, 2)}\n`);
}

export async function changeClusterFile(
  clusterDir: ClusterDirectory,
  change: (cluster: ClusterFile) => ClusterFile,
): Promise<void> {
  const next = (): ClusterFile | null => {
    const cluster = readClusterFile(clusterDir);
    const changed = cluster === null ? null : change(cluster);
    return isDeepStrictEqual(cluster, changed) ? null : changed;
  };
  // Most commands find nothing to change, also where they may not write.
  if (next() === null) return;
  await withFileLock(clusterDir, () => {
    const changed = next();
    if (changed !== null) writeClusterFile(clusterDir, changed);
  });
}

export const setChannelListed = (
  clusterDir: ClusterDirectory,
  channel: string,
  isThere: boolean,
): Promise<void> =>
  changeClusterFile(clusterDir, ({ channels, ...others }) => ({
    ...others,
    channels: [
      ...channels.filter((name) => name !== channel),
      ...(isThere ? [channel] : []),
    ].sort(),
  }));
