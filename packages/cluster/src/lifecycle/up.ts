/**
 * Starts a local cluster. In the foreground, the first process to start is `cairn guard`, which
 * stops the cluster when the command exits.
 */

import { type ChannelAnswers, channelStatus, surveyChannel } from '@cairn/client/administration';
import { canFormQuorum } from '@cairn/client/internal';
import { version } from '@cairn/platform/version';
import { unlessInterrupted, until } from '@cairn/toolkit';
import { forEachConcurrently } from '../channels/administration.ts';
import { hasEstablishedLeader, LEADER_TIMEOUT_MS, pollIntervalMs } from '../channels/elections.ts';
import { isFromFirstRelease, UPGRADE_NOTICE } from '../compat/old-directories.ts';
import { type Connection, withClusterUser } from '../connection.ts';
import {
  type ClusterFile,
  readClusterFile,
  requireClusterFile,
} from '../directory/cluster-file.ts';
import { knownChannels } from '../directory/genesis.ts';
import { withProcessLock } from '../directory/lock.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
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
import { hasDataFile } from '../directory/stored-data.ts';
import { createChannels } from './create-channels.ts';
import { type ClusterSpec, prepareCluster } from './init.ts';
import { ensureNatsServer } from './nats-server.ts';
import {
  ELECTION_MS,
  explainMissingLeader,
  isNatsRunning,
  isWaitingIn,
  startConsole,
  startNatsServer,
  startOrderer,
} from './start.ts';
import { guardCluster, refreshPids, stopCluster } from './stop.ts';
import { describeMissingConsent, surveyAllChannels, surveyChannels } from './survey.ts';

export interface UpSpec extends ClusterSpec {
  /**
   * The URL and hash of an archive to use instead of the pinned release if nats-server is missing.
   */
  readonly natsDownloadUrl?: string | undefined;
  readonly natsDownloadSha256?: string | undefined;
}

export type Progress = (step: string) => void;

export type RunningCluster = Awaited<ReturnType<typeof bringUp>>;

const QUERY_TIMEOUT_MS = 2_000;

/** Returns the cluster and the names of its stopped processes, or null if no process is running. */
export async function runningCluster(clusterDir: ClusterDirectory) {
  const running = runningNames(clusterDir);
  if (running.length === 0) return null;
  await refreshPids(clusterDir);
  const cluster = requireClusterFile(clusterDir);
  const console = cluster.console === null ? [] : [consoleName];
  const names = [natsServerName, ...cluster.orderers.map(({ name }) => name), ...console];
  return { cluster, missing: names.filter((name) => !running.includes(name)) };
}

/** Starts the stopped orderers and returns the errors of those that failed to start. */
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
    progress(`${name} is running (${++count} of ${names.length})`);
  });
  return failures as readonly Error[];
}

/**
 * Waits until every running orderer knows the leaders and can therefore serve any request. An
 * orderer that does not find the leaders causes only a warning, because the channels work without
 * it.
 */
async function waitForLeaders(clusterDir: ClusterDirectory, channels: readonly string[]) {
  const { orderers, channels: listed } = requireClusterFile(clusterDir);
  const running = orderers.filter(({ name }) => runningProcess(clusterDir, name) !== null);
  const electionDeadlineMs = performance.now() + ELECTION_MS;
  const leaders = new Map<string, string>();
  // Only these channels are polled again, so that waiting does not slow down their elections.
  let unsettled: readonly string[] | null = null;
  let problems: string[] = [];
  const look = async (connection: Connection): Promise<true | null> => {
    const surveys = await (unsettled === null
      ? surveyAllChannels(connection)
      : surveyChannels(connection, unsettled));
    for (const { channel, leader } of surveys.map(channelStatus)) {
      if (leader === null) leaders.delete(channel);
      else leaders.set(channel, leader);
    }
    const isSettled = (each: ChannelAnswers): boolean =>
      hasEstablishedLeader(each) && !running.some(({ name }) => isWaitingIn(each, name));
    unsettled = surveys.filter((each) => !isSettled(each)).map(({ channel }) => channel);
    if (!channels.every((channel) => leaders.has(channel))) return null;
    const late = running.flatMap(({ name }) => {
      const waiting = surveys.filter((each) => isWaitingIn(each, name));
      return waiting.length === 0 ? [] : [{ name, waiting }];
    });
    problems = [];
    const isNew = (each: ChannelAnswers) => leaders.has(each.channel) && !isSettled(each);
    if (late.length === 0 && !surveys.some(isNew)) return true;
    if (performance.now() < electionDeadlineMs) return null;
    const judged = late.map(({ name, waiting }) => explainMissingLeader(clusterDir, name, waiting));
    const reasons = await Promise.all(judged);
    problems = late.flatMap(
      ({ name }, at) => reasons[at]?.stale ?? `${name} has not found a leader yet.`,
    );
    return reasons.every((reason) => reason !== null) ? true : null;
  };
  const everyMs = pollIntervalMs(channels.length);
  await withClusterUser(clusterDir, clientName, (connection) =>
    until(LEADER_TIMEOUT_MS, () => look(connection), { everyMs, progress: () => leaders.size }),
  );
  const led = listed.filter((channel) => leaders.has(channel));
  return { leaders: new Map(led.map((channel) => [channel, leaders.get(channel)!])), problems };
}

/** The first line of the console's plain-text page contains its version. */
async function isCurrentVersion(url: string): Promise<boolean> {
  const headers = { Accept: 'text/plain' };
  const page = await fetch(url, { headers, signal: AbortSignal.timeout(QUERY_TIMEOUT_MS) })
    .then((response) => response.text())
    .catch(() => '');
  return page.startsWith(`Cairn ${version},`);
}

/**
 * Returns the error message if the console fails to start. The cluster works without the console.
 */
async function startConsoleIfNeeded(
  clusterDir: ClusterDirectory,
  { console }: ClusterFile,
): Promise<string[]> {
  if (console === null) return [];
  if (runningProcess(clusterDir, consoleName) !== null) {
    if (await isCurrentVersion(console)) return [];
    await stopProcess(clusterDir, consoleName);
  }
  return startConsole(clusterDir, console).then(
    () => [],
    (error: Error) => [error.message],
  );
}

/**
 * An organization's channels need its consent, so `cairn up` creates none. Returns the joined
 * channels that can elect a leader, once the routes to the other members have had time to connect.
 */
async function assessJoinedChannels(
  clusterDir: ClusterDirectory,
  { channels, orderers }: ClusterFile,
) {
  let joined: ChannelAnswers[] = [];
  await withClusterUser(clusterDir, clientName, (connection) =>
    until(ELECTION_MS, async () => {
      joined = await Promise.all(channels.map((name) => surveyChannel(connection, name, [])));
      return joined.every(canFormQuorum) ? true : null;
    }),
  );
  const problems = orderers.flatMap(({ name }) => describeMissingConsent(clusterDir, joined, name));
  return { able: joined.filter(canFormQuorum).map(({ channel }) => channel), problems };
}

async function startAll(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  spec: UpSpec,
  progress: Progress,
) {
  if (!(await isNatsRunning(clusterDir))) {
    const download = { url: spec.natsDownloadUrl, sha256: spec.natsDownloadSha256 };
    const program = await ensureNatsServer(clusterDir, process.env, download, progress);
    progress(`starting ${program} on ${cluster.nats}`);
    await startNatsServer(clusterDir, program);
  }
  const console = startConsoleIfNeeded(clusterDir, cluster);
  const names = cluster.orderers.map(({ name }) => name);
  const empty = names.filter((name) => !hasDataFile(dataDirectoryOf(clusterDir, name)));
  const failures = await startOrderers(clusterDir, cluster, progress);
  const isNew = knownChannels(clusterDir).length === 0;
  if (failures.length > 0 && (isNew || failures.length === names.length)) throw failures[0];
  const created =
    organizationOf(clusterDir) === null
      ? await createChannels(clusterDir, cluster, spec, empty, progress)
      : await assessJoinedChannels(clusterDir, cluster);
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
      `The NATS server at ${cluster.nats} was started manually. "cairn down" will not stop it, and you must reload it after adding users.`,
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
 * Starts the cluster. An orderer that fails to start is reported but does not stop the others. If
 * startup fails and nothing was running before, all started processes are stopped.
 */
export const bringUp = (
  clusterDir: ClusterDirectory,
  spec: UpSpec,
  { foreground, signal, progress }: UpOptions,
) =>
  withProcessLock(clusterDir, async () => {
    const running = await runningCluster(clusterDir);
    if (running === null && isFromFirstRelease(readClusterFile(clusterDir)))
      progress(UPGRADE_NOTICE);
    const { cluster, channelsEdited, warnings } =
      running === null
        ? await prepareCluster(clusterDir, spec, { startsOrderers: true })
        : { cluster: running.cluster, channelsEdited: [], warnings: [] };
    // Report the warnings now. If startup fails, the next `cairn up` would not produce them again.
    for (const warning of warnings) progress(`! ${warning}`);
    // A cluster started by another command must outlive this process.
    const releaseGuard = foreground && running === null ? guardCluster(clusterDir) : null;
    try {
      const starting = startAll(clusterDir, cluster, spec, progress);
      return { ...(await unlessInterrupted(signal, starting)), channelsEdited, releaseGuard };
    } catch (error) {
      if (running === null) {
        progress('stopping the started processes');
        await stopCluster(clusterDir);
      }
      await releaseGuard?.();
      throw error;
    }
  });
