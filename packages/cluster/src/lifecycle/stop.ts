/** Stops a local cluster: NATS last, because orderers need it to hand over their leaderships. */
import { spawn } from 'node:child_process';
import { changeClusterFile } from '../directory/cluster-file.ts';
import { type ClusterDirectory, natsServerName } from '../directory/paths.ts';
import {
  type ProcessIdentity,
  runningNames,
  runningProcess,
  type StopResult,
  stopProcess,
} from '../directory/processes.ts';
import { cairnExecutable } from '../directory/program.ts';

export const refreshPids = (clusterDir: ClusterDirectory): Promise<void> =>
  changeClusterFile(clusterDir, (cluster) => ({
    ...cluster,
    orderers: cluster.orderers.map((entry) => ({
      ...entry,
      pid: runningProcess(clusterDir, entry.name)?.pid ?? null,
    })),
  }));

export async function stopOrderer(
  clusterDir: ClusterDirectory,
  name: string,
  isKilled = false,
): Promise<StopResult> {
  const kind = await stopProcess(clusterDir, name, { isKilled });
  await refreshPids(clusterDir);
  return kind;
}

export async function stopCluster(clusterDir: ClusterDirectory) {
  const server = runningProcess(clusterDir, natsServerName);
  const others = runningNames(clusterDir).filter((name) => name !== natsServerName);
  const reports = await Promise.all(
    others.sort().map(async (name) => ({ name, kind: await stopProcess(clusterDir, name) })),
  );
  const nats = await stopProcess(clusterDir, natsServerName, { identity: server });
  await refreshPids(clusterDir);
  return [...reports, { name: natsServerName, kind: nats }].filter(
    ({ kind }) => kind !== 'notRunning',
  );
}

/**
 * Whatever ends this process, nothing of the cluster stays behind: the kernel closes the pipe to
 * `cairn guard` in its own session, which then stops it, unless the returned function was called.
 */
export function guardCluster(clusterDir: ClusterDirectory): () => Promise<void> {
  const child = spawn(process.execPath, [cairnExecutable, 'guard', '--dir', clusterDir.directory], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  const ended = new Promise<void>((resolve) => {
    child.once('exit', () => resolve());
    child.once('error', () => resolve());
  });
  child.stdin.on('error', () => {});
  return () => {
    child.stdin.end('end\n');
    return ended;
  };
}

const LOOK_EVERY_MS = 250;

/** Remembers the processes, because the state directory may be removed together with their command. */
export async function runGuard(
  clusterDir: ClusterDirectory,
  input: AsyncIterable<Buffer>,
): Promise<void> {
  const seen = new Map<string, ProcessIdentity>();
  const looking = setInterval(() => {
    for (const name of runningNames(clusterDir)) {
      const identity = runningProcess(clusterDir, name);
      if (identity !== null) seen.set(name, identity);
    }
  }, LOOK_EVERY_MS);
  let isReleased = false;
  for await (const _ of input) isReleased = true;
  clearInterval(looking);
  if (isReleased) return;
  await stopCluster(clusterDir);
  await Promise.all(
    [...seen].map(([name, identity]) => stopProcess(clusterDir, name, { identity })),
  );
}
