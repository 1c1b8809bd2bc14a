/** Bringing a local cluster up. In the foreground it is guarded before anything else runs. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { channelStatus } from '@cairn/client';
import { version } from '@cairn/orderer/settings';
import { unlessInterrupted, until } from '@cairn/toolkit';
import { forEachConcurrently } from '../channels/administration.ts';
import { type Connection, withClusterUser } from '../connection.ts';
import {
  type ClusterFile,
  readClusterFile,
  requireClusterFile,
} from '../directory/cluster-file.ts';
import { knownChannels } from '../directory/genesis.ts';
import { withProcessLock } from '../directory/lock.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import {
  type ClusterDirectory,
  clientName,
  consoleName,
  natsServerName,
} from '../directory/paths.ts';
import {
  resumeProcess,
  runningNames,
  runningProcess,
  stopProcess,
} from '../directory/processes.ts';
import { createChannels } from './create-channels.ts';
import { type ClusterWish, channelsDirectory, prepareCluster } from './init.ts';
import { ensureNatsServer } from './nats-server.ts';
import {
  ELECTION_MS,
  isNatsRunning,
  startConsole,
  startNatsServer,
  startOrderer,
  waitsIn,
  whyLeaderless,
} from './start.ts';
import { guardCluster, refreshPids, stopCluster } from './stop.ts';
import { askOrderers } from './survey.ts';

export interface UpWish extends ClusterWish {
  /** For a missing nats-server: another archive than that of the pinned release, and its hash. */
  readonly natsDownloadUrl?: string | undefined;
  readonly natsDownloadSha256?: string | undefined;
}

export type Progress = (step: string) => void;

export type RunningCluster = Awaited<ReturnType<typeof bringUp>>;

const ASK_TIMEOUT_MS = 2_000;
const LEADER_TIMEOUT_MS = 30_000;

/** The cluster of this home and the names of its processes that do not run; null if none runs. */
export async function runningCluster(clusterDir: ClusterDirectory) {
  const running = runningNames(clusterDir);
  if (running.length === 0) return null;
  await refreshPids(clusterDir);
  const cluster = requireClusterFile(clusterDir);
  const console = cluster.console === null ? [] : [consoleName];
  const names = [natsServerName, ...cluster.orderers.map(({ name }) => name), ...console];
  return { cluster, missing: names.filter((name) => !running.includes(name)) };
}

/** Starts the orderers that do not run. Returns why others could not be started. */
async function startOrderers(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  progress: Progress,
): Promise<readonly Error[]> {
  const names = cluster.orderers
    .map(({ name }) => name)
    .filter((name) => runningProcess(clusterDir, name) === null);
  if (names.length > 0) progress(`starting ${names.length} orderers`);
  for (const { name } of cluster.orderers) resumeProcess(clusterDir, name);
  let count = 0;
  const failures = await forEachConcurrently(names, async (name) => {
    await startOrderer(clusterDir, name, progress);
    progress(`${name} runs (${++count} of ${names.length})`);
  });
  return failures as readonly Error[];
}

/**
 * Returns when every running orderer knows the leaders, so that each can answer any request. One
 * for which that never comes gives a sentence, because the channels are led without it.
 */
async function waitForLeaders(clusterDir: ClusterDirectory, channels: readonly string[]) {
  const { orderers } = requireClusterFile(clusterDir);
  const running = orderers.filter(({ name }) => runningProcess(clusterDir, name) !== null);
  const hopelessAtMs = performance.now() + ELECTION_MS;
  let leaders = new Map<string, string>();
  let problems: string[] = [];
  const look = async (connection: Connection): Promise<true | null> => {
    const asked = await askOrderers(connection);
    const led = asked.map(channelStatus).filter(({ channel }) => channels.includes(channel));
    leaders = new Map(led.flatMap(({ channel, leader }) => (leader ? [[channel, leader]] : [])));
    if (leaders.size < channels.length) return null;
    const late = running.flatMap(({ name }) => {
      const waiting = asked.filter((each) => waitsIn(each, name));
      return waiting.length === 0 ? [] : [{ name, waiting }];
    });
    if (late.length === 0) return true;
    if (performance.now() < hopelessAtMs) return null;
    const judged = late.map(({ name, waiting }) => whyLeaderless(clusterDir, name, waiting));
    const reasons = await Promise.all(judged);
    problems = late.flatMap(({ name }, at) => reasons[at]?.stale ?? `${name} knows no leader yet.`);
    return reasons.every((reason) => reason !== null) ? true : null;
  };
  await withClusterUser(clusterDir, clientName, (connection) =>
    until(LEADER_TIMEOUT_MS, () => look(connection)),
  );
  return { leaders, problems };
}

/** The first line of the console's page for programs names its release. */
async function isOfThisRelease(url: string): Promise<boolean> {
  const headers = { Accept: 'text/plain' };
  const page = await fetch(url, { headers, signal: AbortSignal.timeout(ASK_TIMEOUT_MS) })
    .then((response) => response.text())
    .catch(() => '');
  return page.startsWith(`Cairn ${version},`);
}

/** Returns why the console does not run. The cluster works without it. */
async function startConsoleIfNeeded(
  clusterDir: ClusterDirectory,
  { console }: ClusterFile,
): Promise<string[]> {
  if (console === null) return [];
  if (runningProcess(clusterDir, consoleName) !== null) {
    if (await isOfThisRelease(console)) return [];
    await stopProcess(clusterDir, consoleName);
  }
  return startConsole(clusterDir, console).then(
    () => [],
    (error: Error) => [error.message],
  );
}

async function startAll(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  wish: UpWish,
  progress: Progress,
) {
  if (!(await isNatsRunning(clusterDir))) {
    const download = { url: wish.natsDownloadUrl, sha256: wish.natsDownloadSha256 };
    const program = await ensureNatsServer(clusterDir, process.env, download, progress);
    progress(`starting ${program} on ${cluster.nats}`);
    await startNatsServer(clusterDir, program);
  }
  const console = startConsoleIfNeeded(clusterDir, cluster);
  const names = cluster.orderers.map(({ name }) => name);
  const empty = names.filter(
    (name) => !existsSync(join(dataDirectoryOf(clusterDir, name), 'data.mdb')),
  );
  const failures = await startOrderers(clusterDir, cluster, progress);
  const isNew = knownChannels(clusterDir).length === 0;
  if (failures.length > 0 && (isNew || failures.length === names.length)) throw failures[0];
  const created = await createChannels(
    clusterDir,
    cluster,
    channelsDirectory(clusterDir, wish),
    empty,
    progress,
  );
  if (created.able.length > 0) progress(`waiting for leaders of ${created.able.join(', ')}`);
  const { leaders, ...led } = await waitForLeaders(clusterDir, created.able);
  const now = requireClusterFile(clusterDir);
  const leaderless = now.channels.filter((channel) => !leaders.has(channel));
  const problems = [
    ...failures.map(({ message }) => message),
    ...created.problems,
    ...led.problems,
    ...(await console),
  ];
  if (runningProcess(clusterDir, natsServerName) === null) {
    problems.push(
      `The NATS server at ${cluster.nats} was started by hand: "cairn down" leaves it running, and it has to be reloaded for new users.`,
    );
  }
  return { cluster: now, leaders, leaderless, problems };
}

export interface UpOptions {
  readonly foreground: boolean;
  readonly signal: AbortSignal;
  readonly progress: Progress;
}

/**
 * An orderer that cannot start is reported and does not stop the others. If the start fails and
 * nothing ran before, the started processes are stopped again.
 */
export const bringUp = (
  clusterDir: ClusterDirectory,
  wish: UpWish,
  { foreground, signal, progress }: UpOptions,
) =>
  withProcessLock(clusterDir, async () => {
    const running = await runningCluster(clusterDir);
    // The first release had no console.
    if (running === null && readClusterFile(clusterDir)?.console === null) {
      progress(
        'this cluster was made by an earlier release: its data, NATS users and orderer files are brought up to date; blocks, keys and your settings stay',
      );
    }
    const { cluster, channelsEdited } =
      running === null
        ? await prepareCluster(clusterDir, wish, { mustBeFree: true })
        : { cluster: running.cluster, channelsEdited: [] };
    // A cluster that another command started does not end with this process.
    const releaseGuard = foreground && running === null ? guardCluster(clusterDir) : null;
    try {
      const started = await unlessInterrupted(
        signal,
        startAll(clusterDir, cluster, wish, progress),
      );
      return { ...started, channelsEdited, releaseGuard };
    } catch (error) {
      if (running === null) {
        progress('stopping the started processes');
        await stopCluster(clusterDir);
      }
      await releaseGuard?.();
      throw error;
    }
  });
