/** Stops a local cluster. NATS stops last, because the orderers need it to transfer leadership. */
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

/** Stops the recorded processes, and those in `unrecorded`. */
export async function stopCluster(
  clusterDir: ClusterDirectory,
  unrecorded: readonly { readonly name: string; readonly identity: ProcessIdentity }[] = [],
) {
  const identityOf = (name: string) =>
    runningProcess(clusterDir, name) ?? unrecorded.find((each) => each.name === name)?.identity;
  const stop = async (name: string, identity = identityOf(name) ?? null) => {
    return { name, kind: await stopProcess(clusterDir, name, { identity }) };
  };
  const server = identityOf(natsServerName) ?? null;
  const names = new Set([...runningNames(clusterDir), ...unrecorded.map(({ name }) => name)]);
  names.delete(natsServerName);
  const reports = await Promise.all([...names].sort().map((name) => stop(name)));
  reports.push(await stop(natsServerName, server));
  await refreshPids(clusterDir);
  return reports.filter(({ kind }) => kind !== 'notRunning');
}

/**
 * Ensures that the cluster stops when this process exits for any reason. The kernel then closes the
 * pipe to `cairn guard`, which runs in its own session and stops the cluster. Call the returned
 * function to dismiss the guard.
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

const POLL_INTERVAL_MS = 250;

/**
 * Runs the guard. It keeps the process identities in memory, because the cluster directory may be
 * deleted when the guarded command exits.
 */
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
  }, POLL_INTERVAL_MS);
  let isReleased = false;
  for await (const _ of input) isReleased = true;
  clearInterval(looking);
  if (isReleased) return;
  await stopCluster(clusterDir);
  await Promise.all(
    [...seen].map(([name, identity]) => stopProcess(clusterDir, name, { identity })),
  );
}
