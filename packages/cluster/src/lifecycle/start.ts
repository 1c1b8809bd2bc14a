/** Starts the processes of a local cluster and waits until they are ready. */

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelAnswers, channelStatus } from '@cairn/client/administration';
import { canFormQuorum } from '@cairn/client/internal';
import { type Environment, readInput } from '@cairn/platform';
import { CommandError, unavailable } from '@cairn/toolkit';
import { probeNatsServer, problemTable } from '@cairn/transport';
import { CatchUpNotes } from '../channels/catch-up-notes.ts';
import { hasEstablishedLeader, waitForElections } from '../channels/elections.ts';
import { withClusterUser } from '../connection.ts';
import { requireClusterFile, requireOrderer } from '../directory/cluster-file.ts';
import { readKeyFile } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import { setupInCluster } from '../directory/orderer-setup.ts';
import {
  type ClusterDirectory,
  clientName,
  consoleName,
  natsServerName,
} from '../directory/paths.ts';
import { prefixInEffect } from '../directory/prefix.ts';
import {
  isRunning,
  type Launch,
  launch,
  runningProcess,
  type StartedProcess,
} from '../directory/processes.ts';
import { cairnExecutable, environmentWithoutSettings } from '../directory/program.ts';
import { describeStaleCopy, findStaleCopies } from './leftover-copies.ts';
import { natsServerEnvironment } from './nats-server.ts';
import { fetchReadiness, firstProblem, isOpen } from './readiness.ts';
import { refreshPids } from './stop.ts';
import { catchUpProgress, describeMissingConsent, surveyAllChannels } from './survey.ts';

const NATS_READY_TIMEOUT_MS = 15_000;
const CONSOLE_READY_TIMEOUT_MS = 30_000;
export const ORDERER_READY_TIMEOUT_MS = 60_000;
const CHECK_REPORT_INTERVAL_MS = 5_000;
const POLL_MS = 50;

/**
 * Returns the last line of the process's log, which explains its exit unless it is a JSON record.
 */
function lastLogMessage(clusterDir: ClusterDirectory, name: string): string {
  const path = clusterDir.log(name);
  const text = existsSync(path) ? `${readInput(path)}`.trimEnd() : '';
  const line = text.split('\n').at(-1) ?? '';
  return line === '' || line.startsWith('{') ? `see ${path}.` : line.replace(/^cairn: /, '');
}

interface PollResult<Result> {
  readonly result?: Result;
  /** A phrase that describes what the process is waiting for. */
  readonly problem?: string | null;
  readonly held?: number;
}

interface Wait<Result> {
  readonly name: string;
  readonly started: StartedProcess;
  /** The timeout restarts whenever the process makes progress. */
  readonly timeoutMs: number;
  readonly look: () => Promise<PollResult<Result>>;
}

/**
 * Polls until `look` has a result. If the process exits, throws its error message and exit code.
 */
export async function waitFor<Result>(
  clusterDir: ClusterDirectory,
  { name, started, timeoutMs, look }: Wait<Result>,
): Promise<Result> {
  let deadlineMs = performance.now() + timeoutMs;
  let most = 0;
  for (;;) {
    if (!isRunning(started)) throw await startFailure(clusterDir, name, started);
    const { result, problem, held = 0 } = await look();
    if (result !== undefined) return result;
    if (held > most) deadlineMs = performance.now() + timeoutMs;
    most = Math.max(most, held);
    if (performance.now() > deadlineMs) {
      const why = problem ? ` It is waiting for: ${problem}` : '';
      const message = `${name} is running but not ready after ${Math.round(timeoutMs / 1000)} s. See ${clusterDir.log(name)}.${why}`;
      throw unavailable('START_FAILED', message);
    }
    await sleep(POLL_MS);
  }
}

async function startFailure(
  clusterDir: ClusterDirectory,
  name: string,
  { ended }: StartedProcess,
): Promise<CommandError> {
  await refreshPids(clusterDir);
  const exitCode = (await Promise.race([ended ?? null, sleep(500, null)])) || 1;
  const message = `${name} failed to start: ${lastLogMessage(clusterDir, name)}`;
  return new CommandError('START_FAILED', exitCode, message);
}

/** Starts a process and waits until `isReady` resolves to true. */
async function launchAndWait(
  clusterDir: ClusterDirectory,
  program: Launch,
  timeoutMs: number,
  isReady: () => Promise<boolean>,
): Promise<void> {
  const started = launch(clusterDir, program);
  const look = async () => ((await isReady().catch(() => false)) ? { result: true } : {});
  await waitFor(clusterDir, { name: program.name, started, timeoutMs, look });
}

const isNatsResponding = (clusterDir: ClusterDirectory): Promise<boolean> =>
  probeNatsServer(requireClusterFile(clusterDir).nats).then(
    ({ greeting }) => greeting.startsWith('INFO '),
    () => false,
  );

/** Returns whether the cluster's NATS server is running, even if it was started manually. */
export const isNatsRunning = async (clusterDir: ClusterDirectory): Promise<boolean> =>
  runningProcess(clusterDir, natsServerName) !== null || (await isNatsResponding(clusterDir));

export async function startNatsServer(
  clusterDir: ClusterDirectory,
  program: string,
): Promise<void> {
  // Throw if the configuration is empty, because nats-server would then accept every client on
  // every interface.
  const { natsConfiguration } = clusterDir;
  readKeyFile(natsConfiguration, 'Run "cairn down" and "cairn up" to generate it again.');
  const server = {
    name: natsServerName,
    command: program,
    parameters: ['--config', natsConfiguration],
    environment: natsServerEnvironment(environmentWithoutSettings(process.env)),
  };
  await launchAndWait(clusterDir, server, NATS_READY_TIMEOUT_MS, () =>
    isNatsResponding(clusterDir),
  );
}

const cairnProcess = (name: string, words: readonly string[], variables: Environment): Launch => ({
  name,
  command: process.execPath,
  parameters: [cairnExecutable, ...words],
  environment: { ...environmentWithoutSettings(process.env), ...variables },
});

/** Starts the gateway with the web console, whose buttons control this cluster. */
export async function startConsole(clusterDir: ClusterDirectory, url: string): Promise<void> {
  const options = ['--controls', '--dir', clusterDir.directory, '--port', new URL(url).port];
  const prefix = prefixInEffect(clusterDir, requireClusterFile(clusterDir));
  const gateway = cairnProcess(consoleName, ['gateway', ...options], { CAIRN_PREFIX: prefix });
  const isReady = () => fetch(url).then(({ ok }) => ok);
  await launchAndWait(clusterDir, gateway, CONSOLE_READY_TIMEOUT_MS, isReady);
}

interface StartOptions {
  /** Whether this start checks every page of the data file. */
  readonly fullCheck?: boolean;
}

/**
 * Starts the orderer unless it is running. The lock ensures that concurrent commands start it only
 * once.
 */
export async function launchOrderer(
  clusterDir: ClusterDirectory,
  name: string,
  { fullCheck = false }: StartOptions = {},
): Promise<StartedProcess> {
  const { configFile, environment } = setupInCluster(clusterDir, name);
  // Use the variable, because processes.ts recognizes an orderer by its exact command line.
  const variables = { ...environment, ...(fullCheck && { CAIRN_FULL_CHECK: 'true' }) };
  const orderer = cairnProcess(name, ['orderer', '--config', configFile], variables);
  const start = (): StartedProcess =>
    runningProcess(clusterDir, name) ?? launch(clusterDir, orderer);
  const started = await withFileLock(clusterDir, start);
  await refreshPids(clusterDir);
  return started;
}

/**
 * Starts the orderer and waits until it has opened its channels and serves administrative
 * requests.
 */
export async function startOrderer(
  clusterDir: ClusterDirectory,
  name: string,
  progress: (step: string) => void = () => {},
  options: StartOptions = {},
): Promise<StartedProcess> {
  const { operations } = requireOrderer(clusterDir, name);
  const started = await launchOrderer(clusterDir, name, options);
  let reportAtMs = performance.now() + CHECK_REPORT_INTERVAL_MS;
  const look = async (): Promise<PollResult<StartedProcess>> => {
    const readiness = await fetchReadiness(operations);
    if (readiness !== null && isOpen(readiness)) return { result: started };
    if (readiness?.check !== undefined && performance.now() > reportAtMs) {
      progress(`${name}: ${readiness.problem}`);
      reportAtMs = performance.now() + CHECK_REPORT_INTERVAL_MS;
    }
    // The timeout restarts whenever the data file check has advanced.
    const held = readiness?.check?.doneBytes ?? 0;
    return { problem: readiness && firstProblem(readiness), held };
  };
  return await waitFor(clusterDir, { name, started, timeoutMs: ORDERER_READY_TIMEOUT_MS, look });
}

export interface CatchUpResult {
  /**
   * A suffix for the status sentence that describes any orderers and channels that are not ready.
   */
  readonly statusSuffix: string;
  /** Messages about stale channel copies and missing consent. */
  readonly stale: readonly string[];
}

interface CatchUpOptions {
  readonly started: StartedProcess;
  /** The longest wait for the next block or vote. */
  readonly timeoutMs: number;
  readonly progress: (step: string) => void;
}

/** An election takes less time than this. */
export const ELECTION_MS = 4_000;
/** Limits progress messages, because the height of a busy channel changes on every poll. */
const PROGRESS_INTERVAL_MS = 2_000;

/**
 * Waits until the orderer has caught up and is voting, or clearly cannot without intervention.
 * Rejects if a channel has stopped on the orderer and will not rejoin by itself.
 */
export const waitForCatchUp = (
  clusterDir: ClusterDirectory,
  name: string,
  { started, timeoutMs, progress }: CatchUpOptions,
): Promise<CatchUpResult> =>
  withClusterUser(clusterDir, clientName, async (connection) => {
    const { orderers } = requireClusterFile(clusterDir);
    const running = orderers.filter((each) => runningProcess(clusterDir, each.name) !== null);
    const isMinority = 2 * running.length <= orderers.length;
    const electionDeadlineMs = performance.now() + (isMinority ? 0 : ELECTION_MS);
    let stuckDeadlineMs = performance.now() + ELECTION_MS;
    let reportAtMs = 0;
    let reported = '';
    const notes = new CatchUpNotes([name], performance.now());
    const look = async (): Promise<PollResult<CatchUpResult>> => {
      const channels = await surveyAllChannels(connection);
      const waiting = channels.filter((survey) => isWaitingIn(survey, name));
      if (waiting.length > 0) {
        const hasReplied = waiting.every(
          ({ answers, namesakes }) =>
            namesakes?.includes(name) || answers.some((reply) => reply.orderer === name),
        );
        const isOverdue = hasReplied && performance.now() > electionDeadlineMs;
        const why = isOverdue ? await explainMissingLeader(clusterDir, name, waiting) : null;
        const names = waiting.map(({ channel }) => channel).join(', ');
        return why === null ? { problem: `a leader of ${names}` } : { result: why };
      }
      const stopped = channels.flatMap((survey) => findStoppedProblem(survey, name));
      const stuck = stopped.find(({ willRejoin }) => !willRejoin);
      if (stuck === undefined) stuckDeadlineMs = performance.now() + ELECTION_MS;
      else if (performance.now() > stuckDeadlineMs) {
        throw unavailable('START_FAILED', `${name} is running, but ${stuck.problem}`);
      }
      if (stopped[0] !== undefined) return { problem: stopped[0].problem };
      const share = catchUpProgress(channels, name);
      const stale = describeMissingConsent(clusterDir, channels, name);
      if (share === null) return { result: { statusSuffix: '; it has no channel', stale } };
      const lacking = share.lacking.join('; ');
      if (lacking === '') {
        const isNewlyLed = (survey: ChannelAnswers): boolean =>
          channelStatus(survey).leader !== null && !hasEstablishedLeader(survey);
        await waitForElections(channels.filter(isNewlyLed), connection);
        return { result: { statusSuffix: '', stale } };
      }
      if (lacking !== reported && performance.now() > reportAtMs) {
        progress(`${name} is catching up on ${lacking}`);
        reported = lacking;
        reportAtMs = performance.now() + PROGRESS_INTERVAL_MS;
      }
      if (notes.isDue(performance.now()))
        for (const note of notes.next(channels.map(channelStatus), performance.now()))
          progress(note);
      return { problem: lacking, held: share.held };
    };
    return await waitFor(clusterDir, { name, started, timeoutMs, look });
  });

/**
 * Returns the problem if the channel has stopped on the orderer. An orderer that has lost data
 * rejoins by itself only if the channel has a leader that lists it as a member.
 */
function findStoppedProblem({ channel, answers }: ChannelAnswers, name: string) {
  const own = answers.find(({ orderer }) => orderer === name)?.info;
  if (own?.state !== 'stopped') return [];
  const { code = '', message = 'run "cairn status" for details.' } = own.problem ?? {};
  const isDataLost = code === 'DATA_DAMAGED' || code === 'DATA_OLDER_THAN_ACKNOWLEDGED';
  const isInvited = answers.some(
    ({ orderer, info }) => info.leader === orderer && info.members.some((it) => it.name === name),
  );
  return [{ problem: `${channel} has stopped: ${message}`, willRejoin: isDataLost && isInvited }];
}

/**
 * Returns whether the orderer is unresponsive in the channel, holds another ledger with its name, or
 * considers itself a member but knows of no leader.
 */
export function isWaitingIn(survey: ChannelAnswers, name: string): boolean {
  const own = survey.answers.find(({ orderer }) => orderer === name)?.info;
  if (survey.namesakes?.includes(name)) return true;
  if (own === undefined) {
    return channelStatus(survey).members.some(
      (each) => each.name === name && each.state === 'down',
    );
  }
  const isMember = own.members.some((member) => member.name === name);
  return isMember && own.leader === null && own.state !== 'stopped';
}

/**
 * Explains why the channels have no leader. Returns null if they can elect one without
 * intervention.
 */
export async function explainMissingLeader(
  clusterDir: ClusterDirectory,
  orderer: string,
  channels: readonly ChannelAnswers[],
): Promise<CatchUpResult | null> {
  const names = channels.map(({ channel }) => channel);
  const stale = await findStaleCopies(clusterDir, names, [orderer]);
  if (stale.length > 0) {
    const sentences = stale.map(({ channel }) => describeStaleCopy(orderer, channel));
    return { statusSuffix: '; it holds a stale copy of a channel', stale: sentences };
  }
  const clash = channels.find(({ namesakes }) => namesakes?.includes(orderer));
  if (clash !== undefined) {
    const sentence = `${orderer} holds another ledger named ${clash.channel}. ${problemTable.CHANNEL_ID_DIFFERS.nextStep}`;
    return { statusSuffix: '', stale: [sentence] };
  }
  const short = channels.find((survey) => !canFormQuorum(survey));
  if (short === undefined) return null;
  const { channel, up, voters, quorum, members } = channelStatus(short);
  const isAlone =
    voters === 1 && members.every(({ role, state }) => role !== 'voter' || state !== 'down');
  const statusSuffix = isAlone
    ? `; the only voter of ${channel} cannot vote: see "Recover a channel with one voter" in docs/operations/recover.md`
    : `; ${channel} has ${up} of ${voters} voters up and needs ${quorum}: start another orderer, or start them all with "cairn up"`;
  return { statusSuffix, stale: [] };
}
