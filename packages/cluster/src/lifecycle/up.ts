/** Bringing a local cluster up. In the foreground it is guarded before anything else runs. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { channelStatus } from '@cairn/client';
import { version } from '@cairn/orderer/settings';
import { unlessInterrupted, until } from '@cairn/toolkit';
import { inEach } from '../channels/administration.ts';
import { asUser, type Connection } from '../connection.ts';
import {
  type ClusterFile,
  readClusterFile,
  requireClusterFile,
} from '../directory/cluster-file.ts';
import { knownChannels } from '../directory/genesis.ts';
import { changeProcesses } from '../directory/lock.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import { clientName, consoleName, type Home, natsServerName } from '../directory/paths.ts';
import { endProcess, resumeProcess, runningNames, runningProcess } from '../directory/processes.ts';
import { createChannels } from './create-channels.ts';
import { type ClusterWish, channelsDirectory, prepare } from './init.ts';
import { ensureNatsServer } from './nats-server.ts';
import {
  ELECTION_MS,
  natsRuns,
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
export async function runningCluster(home: Home) {
  const running = runningNames(home);
  if (running.length === 0) return null;
  await refreshPids(home);
  const cluster = requireClusterFile(home);
  const console = cluster.console === null ? [] : [consoleName];
  const names = [natsServerName, ...cluster.orderers.map(({ name }) => name), ...console];
  return { cluster, missing: names.filter((name) => !running.includes(name)) };
}

/** Starts the orderers that do not run. Returns why others could not be started. */
async function startOrderers(
  home: Home,
  cluster: ClusterFile,
  progress: Progress,
): Promise<readonly Error[]> {
  const names = cluster.orderers
    .map(({ name }) => name)
    .filter((name) => runningProcess(home, name) === null);
  if (names.length > 0) progress(`starting ${names.length} orderers`);
  for (const { name } of cluster.orderers) resumeProcess(home, name);
  let count = 0;
  const failures = await inEach(names, async (name) => {
    await startOrderer(home, name);
    progress(`${name} runs (${++count} of ${names.length})`);
  });
  return failures as readonly Error[];
}

/**
 * Returns when every running orderer knows the leaders, so that each can answer any request. One
 * for which that never comes gives a sentence, because the channels are led without it.
 */
async function waitForLeaders(home: Home, channels: readonly string[]) {
  const { orderers } = requireClusterFile(home);
  const running = orderers.filter(({ name }) => runningProcess(home, name) !== null);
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
    const judged = late.map(({ name, waiting }) => whyLeaderless(home, name, waiting));
    const reasons = await Promise.all(judged);
    problems = late.flatMap(({ name }, at) => reasons[at]?.stale ?? `${name} knows no leader yet.`);
    return reasons.every((reason) => reason !== null) ? true : null;
  };
  await asUser(home, clientName, (connection) => until(LEADER_TIMEOUT_MS, () => look(connection)));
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
async function startConsoleIfNeeded(home: Home, { console }: ClusterFile): Promise<string[]> {
  if (console === null) return [];
  if (runningProcess(home, consoleName) !== null) {
    if (await isOfThisRelease(console)) return [];
    await endProcess(home, consoleName);
  }
  return startConsole(home, console).then(
    () => [],
    (error: Error) => [error.message],
  );
}

async function startAll(home: Home, cluster: ClusterFile, wish: UpWish, progress: Progress) {
  if (!(await natsRuns(home))) {
    const download = { url: wish.natsDownloadUrl, sha256: wish.natsDownloadSha256 };
    const program = await ensureNatsServer(home, process.env, download, progress);
    progress(`starting ${program} on ${cluster.nats}`);
    await startNatsServer(home, program);
  }
  const console = startConsoleIfNeeded(home, cluster);
  const names = cluster.orderers.map(({ name }) => name);
  const empty = names.filter((name) => !existsSync(join(dataDirectoryOf(home, name), 'data.mdb')));
  const failures = await startOrderers(home, cluster, progress);
  const isNew = knownChannels(home).length === 0;
  if (failures.length > 0 && (isNew || failures.length === names.length)) throw failures[0];
  const created = await createChannels(
    home,
    cluster,
    channelsDirectory(home, wish),
    empty,
    progress,
  );
  if (created.able.length > 0) progress(`waiting for leaders of ${created.able.join(', ')}`);
  const { leaders, ...led } = await waitForLeaders(home, created.able);
  const now = requireClusterFile(home);
  const leaderless = now.channels.filter((channel) => !leaders.has(channel));
  const problems = [
    ...failures.map(({ message }) => message),
    ...created.problems,
    ...led.problems,
    ...(await console),
  ];
  if (runningProcess(home, natsServerName) === null) {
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
export const bringUp = (home: Home, wish: UpWish, { foreground, signal, progress }: UpOptions) =>
  changeProcesses(home, async () => {
    const running = await runningCluster(home);
    // The first release had no console.
    if (running === null && readClusterFile(home)?.console === null) {
      progress(
        'this cluster was made by an earlier release: its data, NATS users and orderer files are brought up to date; blocks, keys and your settings stay',
      );
    }
    const { cluster, channelsEdited } =
      running === null
        ? await prepare(home, wish, { mustBeFree: true })
        : { cluster: running.cluster, channelsEdited: [] };
    // A cluster that another command started does not end with this process.
    const releaseGuard = foreground && running === null ? guardCluster(home) : null;
    try {
      const started = await unlessInterrupted(signal, startAll(home, cluster, wish, progress));
      return { ...started, channelsEdited, releaseGuard };
    } catch (error) {
      if (running === null) {
        progress('stopping the started processes');
        await stopCluster(home);
      }
      await releaseGuard?.();
      throw error;
    }
  });
