/** Stops a local cluster: NATS last, because orderers need it to hand over their leaderships. */
import { spawn } from 'node:child_process';
import { changeClusterFile } from '../directory/cluster-file.ts';
import { type Home, natsServerName } from '../directory/paths.ts';
import {
  type EndKind,
  endProcess,
  type ProcessIdentity,
  runningNames,
  runningProcess,
} from '../directory/processes.ts';
import { cairnProgram } from '../directory/program.ts';

export const refreshPids = (home: Home): Promise<void> =>
  changeClusterFile(home, (cluster) => ({
    ...cluster,
    orderers: cluster.orderers.map((entry) => ({
      ...entry,
      pid: runningProcess(home, entry.name)?.pid ?? null,
    })),
  }));

export async function stopOrderer(home: Home, name: string, isKilled = false): Promise<EndKind> {
  const kind = await endProcess(home, name, { isKilled });
  await refreshPids(home);
  return kind;
}

export async function stopCluster(home: Home) {
  const server = runningProcess(home, natsServerName);
  const others = runningNames(home).filter((name) => name !== natsServerName);
  const reports = await Promise.all(
    others.sort().map(async (name) => ({ name, kind: await endProcess(home, name) })),
  );
  const nats = await endProcess(home, natsServerName, { identity: server });
  await refreshPids(home);
  return [...reports, { name: natsServerName, kind: nats }].filter(
    ({ kind }) => kind !== 'notRunning',
  );
}

/**
 * Whatever ends this process, nothing of the cluster stays behind: the kernel closes the pipe to
 * `cairn guard` in its own session, which then stops it, unless the returned function was called.
 */
export function guardCluster(home: Home): () => Promise<void> {
  const child = spawn(process.execPath, [cairnProgram, 'guard', '--dir', home.directory], {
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
export async function keepGuard(home: Home, input: AsyncIterable<Buffer>): Promise<void> {
  const seen = new Map<string, ProcessIdentity>();
  const looking = setInterval(() => {
    for (const name of runningNames(home)) {
      const identity = runningProcess(home, name);
      if (identity !== null) seen.set(name, identity);
    }
  }, LOOK_EVERY_MS);
  let isReleased = false;
  for await (const _ of input) isReleased = true;
  clearInterval(looking);
  if (isReleased) return;
  await stopCluster(home);
  await Promise.all([...seen].map(([name, identity]) => endProcess(home, name, { identity })));
}
