/**
 * Counts the deployments that changed something, in the cluster directory and on every machine. A
 * machine with a higher count was deployed from a newer copy of the directory. Deploying the older
 * copy would bring back revoked users, tokens and settings.
 */
import { existsSync } from 'node:fs';
import { writeFile } from '@cairn/platform/files';
import { readTextOrFail } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';

export const REVISION_PATH = '/etc/cairn/revision';

export const parseRevision = (text: string): number => Number(/^\s*\d{1,15}\s*$/.exec(text) ?? 0);

export const readRevision = ({ revision }: ClusterDirectory): number =>
  existsSync(revision) ? parseRevision(readTextOrFail(revision)) : 0;

/** The directory comes first, so that an interruption never leaves a machine ahead of it. */
export function advanceRevision(clusterDir: ClusterDirectory, seen: readonly number[]): void {
  writeFile(clusterDir.revision, `${Math.max(readRevision(clusterDir), ...seen) + 1}\n`);
}
