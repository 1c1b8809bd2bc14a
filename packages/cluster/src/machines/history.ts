/**
 * Records which deployments a cluster directory follows. Each deployment has a random id, which the
 * directory appends to its history before any machine receives it. A machine whose deployment is not
 * in the history was changed from another copy of the directory, whose changes this copy lacks.
 *
 * Release 0.14 knows only the `revision` counter. Every deployment still advances it, so that either
 * release can follow the other.
 */
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { writeFile } from '@cairn/platform/files';
import { clusterMismatch, readTextOrFail } from '@cairn/toolkit';
import type { ClusterDirectory } from '../directory/paths.ts';

export interface Deployment {
  readonly revision: number;
  /** Null if the machine is empty, or if release 0.14 deployed it last. */
  readonly id: string | null;
}

export interface History {
  readonly revision: number;
  readonly deployments: readonly Deployment[];
}

const parseRevision = (text: string): number => Number(/^\s*\d{1,15}\s*$/.exec(text) ?? 0);

export const formatDeployment = ({ revision, id }: Deployment): string => `${revision} ${id}\n`;

function parseLine(line: string): Deployment | null {
  const [, revision, id] = /^(\d{1,15}) ([\da-f]{32})$/.exec(line.trim()) ?? [];
  return id === undefined ? null : { revision: Number(revision), id };
}

/** Returns a machine's latest deployment, given the content of its two files. */
export function parseDeployment(line: string, counter: string): Deployment {
  const revision = parseRevision(counter);
  if (line === '') return { revision, id: null };
  // No history contains the id of a damaged file.
  const recorded = parseLine(line) ?? { revision, id: 'damaged' };
  // Release 0.14 advances the counter, and leaves the id of an earlier deployment in place.
  return recorded.revision < revision ? { revision, id: null } : recorded;
}

export function readHistory(clusterDir: ClusterDirectory): History {
  const read = (path: string) => (existsSync(path) ? readTextOrFail(path) : '');
  const revision = parseRevision(read(clusterDir.revision));
  const lines = read(clusterDir.deployments).split('\n');
  const deployments = lines.flatMap((line, at) => {
    const deployment = line.trim() === '' ? [] : parseLine(line);
    if (deployment !== null) return deployment;
    throw clusterMismatch(
      `Line ${at + 1} of ${clusterDir.deployments} is damaged. Restore the file, or delete it and run "cairn deploy --overwrite".`,
    );
  });
  // A backup from release 0.14 has no history, so restoring it in place leaves the newer one behind.
  return { revision, deployments: deployments.filter((each) => each.revision <= revision) };
}

/** Returns true if the directory made the deployment, or was copied from the one that did. */
export function follows({ revision, deployments }: History, deployment: Deployment): boolean {
  if (deployment.id !== null) return deployments.some(({ id }) => id === deployment.id);
  // If this directory gave the revision an id, a machine without one got the revision elsewhere.
  const isOwn = !deployments.some((each) => each.revision === deployment.revision);
  return deployment.revision <= revision && isOwn;
}

/** Adds a deployment to the history. An interruption therefore never leaves a machine ahead of it. */
export function beginDeployment(
  clusterDir: ClusterDirectory,
  seen: readonly Deployment[],
): Deployment {
  const history = readHistory(clusterDir);
  const revision = Math.max(history.revision, ...seen.map((each) => each.revision)) + 1;
  const deployment = { revision, id: randomBytes(16).toString('hex') };
  const lines = [...history.deployments, deployment].map(formatDeployment);
  writeFile(clusterDir.deployments, lines.join(''));
  writeFile(clusterDir.revision, `${revision}\n`);
  return deployment;
}
