/**
 * Reads and writes `cluster.json`, which lists the processes and addresses of a local cluster. The
 * file is complete, including every `pid`, once `cairn up` reports that the cluster is ready.
 */

import { existsSync } from 'node:fs';
import { isDeepStrictEqual } from 'node:util';
import { foreignOwnerOf } from '@cairn/client/internal';
import { writeFile } from '@cairn/platform/files';
import {
  clusterMismatch,
  notFound,
  parseJsonFile,
  readTextOrFail,
  unavailable,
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
  /** The URL of the web console. Null in a directory created by an older release. */
  console: z.string().nullable().default(null),
  creds: z.string(),
  orderers: z.array(ordererEntrySchema),
  channels: z.array(z.string()),
  /**
   * The absolute path of the channel definitions. Absent in a directory created by an older
   * release.
   */
  channelsDirectory: z.string().optional(),
});

export type ClusterFile = z.output<typeof clusterFileSchema>;
export type OrdererEntry = z.output<typeof ordererEntrySchema>;

/** Rejects a directory of another user, who could replace the keys and redirect the connection. */
export function requireOwnDirectory({ directory }: ClusterDirectory): void {
  const foreign = foreignOwnerOf(directory);
  if (foreign !== null) throw clusterMismatch(`${foreign} with --dir.`);
}

/** Returns null if there is no cluster. */
export function readClusterFile(clusterDir: ClusterDirectory): ClusterFile | null {
  requireOwnDirectory(clusterDir);
  const path = clusterDir.clusterFile;
  if (!existsSync(path)) return null;
  return parseJsonFile(path, readTextOrFail(path), clusterFileSchema, (fault) =>
    clusterMismatch(`${fault} Fix the file, or delete it and run "cairn init" to recreate it.`),
  );
}

export function requireClusterFile(clusterDir: ClusterDirectory): ClusterFile {
  const cluster = readClusterFile(clusterDir);
  if (cluster !== null) return cluster;
  const message = `There is no cluster in ${clusterDir.directory}. Use --dir to select another directory.`;
  throw unavailable('NOT_INITIALISED', message);
}

export function requireOrderer(clusterDir: ClusterDirectory, name: string): OrdererEntry {
  const { orderers } = requireClusterFile(clusterDir);
  const entry = orderers.find((orderer) => orderer.name === name);
  if (entry !== undefined) return entry;
  const names = orderers.map((orderer) => orderer.name).join(', ');
  throw notFound(`There is no orderer "${name}" in this cluster. Its orderers are ${names}.`);
}

export function writeClusterFile(clusterDir: ClusterDirectory, cluster: ClusterFile): void {
  writeFile(clusterDir.clusterFile, `${JSON.stringify(cluster, null, 2)}\n`);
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
  // Check for a change before taking the lock, because most commands change nothing and may not
  // have write access.
  if (next() === null) return;
  await withFileLock(clusterDir, () => {
    const changed = next();
    if (changed !== null) writeClusterFile(clusterDir, changed);
  });
}

export const setChannelsListed = (
  clusterDir: ClusterDirectory,
  names: readonly string[],
  isListed: boolean,
): Promise<void> =>
  changeClusterFile(clusterDir, ({ channels, ...rest }) => {
    const changed = new Set(names);
    const others = channels.filter((name) => !changed.has(name));
    return { ...rest, channels: (isListed ? [...others, ...changed] : others).sort() };
  });
