/** Starting the processes of a local cluster, and the one wait for them. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type ChannelAnswers, channelStatus } from '@cairn/client';
import { CommandError, unavailable } from '@cairn/toolkit';
import { lookAtNats } from '@cairn/transport';
import { findChannelCopies } from '../channels/stale-copies.ts';
import { withClusterUser } from '../connection.ts';
import { requireClusterFile, requireOrderer } from '../directory/cluster-file.ts';
import { existingLoginSeed } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import {
  administratorName,
  type ClusterDirectory,
  clientName,
  consoleName,
  natsServerName,
} from '../directory/paths.ts';
import { isRunning, launch, runningProcess, type StartedProcess } from '../directory/processes.ts';
import { cairnExecutable, environmentWithoutSettings } from '../directory/program.ts';
import { natsServerEnvironment } from './nats-server.ts';
import { fetchReadiness, firstProblem, isOpen } from './readiness.ts';
import { refreshPids } from './stop.ts';
import { askOrderers, shareOf } from './survey.ts';

const NATS_READY_TIMEOUT_MS = 15_000;
const CONSOLE_READY_TIMEOUT_MS = 30_000;
const ORDERER_READY_TIMEOUT_MS = 60_000;
const CHECK_REPORT_MS = 5_000;
const POLL_MS = 50;

/** The last line that it wrote says why it ended, unless it is a JSON log line. */
function lastSentence(clusterDir: ClusterDirectory, name: string): string {
  const path = clusterDir.log(name);
  const text = existsSync(path) ? readFileSync(path, 'utf8').trimEnd() : '';
  const line = text.split('\n').at(-1) ?? '';
  return line === '' || line.startsWith('{') ? `see ${path}.` : line.replace(/^cairn: /, '');
}

async function startFailure(clusterDir: ClusterDirectory, name: string, { ended }: StartedProcess) {
  await refreshPids(clusterDir);
  const exitCode = (await Promise.race([ended ?? null, sleep(500, null)])) || 1;
  return new CommandError(
    'START_FAILED',
    exitCode,
    `${name} did not start: ${lastSentence(clusterDir, name)}`,
  );
}

interface Look<Result> {
  readonly result?: Result;
  /** What it waits for, as a part of a sentence. */
  readonly problem?: string | null;
  readonly held?: number;
}

interface Wait<Result> {
  readonly name: string;
  readonly started: StartedProcess;
  /** The wait ends after this time, which begins anew when the process has received more than ever. */
  readonly timeoutMs: number;
  readonly look: () => Promise<Look<Result>>;
}

/** If the process ends, throws its own sentence and exit code. */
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
      const why = problem ? ` It waits for this: ${problem}` : '';
      throw unavailable(
        'START_FAILED',
        `${name} runs but is not ready after ${Math.round(timeoutMs / 1000)} s; see ${clusterDir.log(name)}.${why}`,
      );
    }
    await sleep(POLL_MS);
  }
}

const answers = async (isReady: Promise<boolean>): Promise<Look<true>> =>
  (await isReady.catch(() => false)) ? { result: true } : {};

const natsAnswers = (clusterDir: ClusterDirectory): Promise<boolean> =>
  lookAtNats(requireClusterFile(clusterDir).nats).then(
    ({ greeting }) => greeting.startsWith('INFO '),
    () => false,
  );

/** Whether the cluster has its NATS server, also one that was started by hand. */
export const isNatsRunning = async (clusterDir: ClusterDirectory): Promise<boolean> =>
  runningProcess(clusterDir, natsServerName) !== null || (await natsAnswers(clusterDir));

export async function startNatsServer(
  clusterDir: ClusterDirectory,
  program: string,
): Promise<void> {
  const started = launch(clusterDir, {
    name: natsServerName,
    command: program,
    parameters: ['--config', clusterDir.natsConfiguration],
    environment: natsServerEnvironment(environmentWithoutSettings(process.env)),
  });
  const look = () => answers(natsAnswers(clusterDir));
  await waitFor(clusterDir, {
    name: natsServerName,
    started,
    timeoutMs: NATS_READY_TIMEOUT_MS,
    look,
  });
}

/** Starts the gateway with the web console, whose buttons control this cluster. */
export async function startConsole(clusterDir: ClusterDirectory, url: string): Promise<void> {
  const started = launch(clusterDir, {
    name: consoleName,
    command: process.execPath,
    parameters: [
      cairnExecutable,
      'gateway',
      '--controls',
      '--dir',
      clusterDir.directory,
      '--port',
      new URL(url).port,
    ],
    environment: environmentWithoutSettings(process.env),
  });
  const look = () => answers(fetch(url).then(({ ok }) => ok));
  await waitFor(clusterDir, {
    name: consoleName,
    started,
    timeoutMs: CONSOLE_READY_TIMEOUT_MS,
    look,
  });
}

export function ordererVariables(clusterDir: ClusterDirectory): Readonly<Record<string, string>> {
  // Not in the orderer's file, because on another machine there would be no such list.
  return { CAIRN_HTTP_USERS_FILE: clusterDir.httpUsers };
}

/** Starts the orderer unless it runs: of two commands at once, one starts it. */
export async function launchOrderer(
  clusterDir: ClusterDirectory,
  name: string,
): Promise<StartedProcess> {
  const orderer = {
    name,
    command: process.execPath,
    parameters: [cairnExecutable, 'orderer', '--config', clusterDir.ordererFile(name)],
    environment: { ...environmentWithoutSettings(process.env), ...ordererVariables(clusterDir) },
  };
  const started = await withFileLock(
    clusterDir,
    (): StartedProcess => runningProcess(clusterDir, name) ?? launch(clusterDir, orderer),
  );
  await refreshPids(clusterDir);
  return started;
}

/** Returns when the channels of the orderer are open, so that it answers administrators. */
export async function startOrderer(
  clusterDir: ClusterDirectory,
  name: string,
  progress: (step: string) => void = () => {},
): Promise<StartedProcess> {
  const { operations } = requireOrderer(clusterDir, name);
  const started = await launchOrderer(clusterDir, name);
  let reportAtMs = performance.now() + CHECK_REPORT_MS;
  const look = async (): Promise<Look<StartedProcess>> => {
    const readiness = await fetchReadiness(operations);
    if (readiness !== null && isOpen(readiness)) return { result: started };
    if (readiness?.check !== undefined && performance.now() > reportAtMs) {
      progress(`${name}: ${readiness.problem}`);
      reportAtMs = performance.now() + CHECK_REPORT_MS;
    }
    // The timeout restarts whenever the data file check has advanced.
    return {
      problem: readiness && firstProblem(readiness),
      held: readiness?.check?.doneBytes ?? 0,
    };
  };
  return await waitFor(clusterDir, { name, started, timeoutMs: ORDERER_READY_TIMEOUT_MS, look });
}

export interface Arrival {
  /** The orderers and channels that are not ready, as the end of a sentence. */
  readonly standing: string;
  /** Sentences about blocks that no channel needs. */
  readonly stale: readonly string[];
}

interface ArrivalWait {
  readonly started: StartedProcess;
  /** Longest wait for the next block or vote. */
  readonly timeoutMs: number;
  readonly progress: (step: string) => void;
}

/** An election takes less. */
export const ELECTION_MS = 4_000;
/** The blocks of a busy channel change with every look. */
const SAY_EVERY_MS = 2_000;

/** Returns when the orderer has all blocks and votes, or never will without help. */
export const waitForCatchUp = (
  clusterDir: ClusterDirectory,
  name: string,
  { started, timeoutMs, progress }: ArrivalWait,
): Promise<Arrival> =>
  withClusterUser(clusterDir, clientName, async (connection) => {
    const { orderers } = requireClusterFile(clusterDir);
    const running = orderers.filter((each) => runningProcess(clusterDir, each.name) !== null);
    const isMinority = 2 * running.length <= orderers.length;
    const hopelessAtMs = performance.now() + (isMinority ? 0 : ELECTION_MS);
    let sayAtMs = 0;
    let said = '';
    const look = async (): Promise<Look<Arrival>> => {
      const channels = await askOrderers(connection);
      const waiting = channels.filter((asked) => waitsIn(asked, name));
      if (waiting.length > 0) {
        const hasAnswered = waiting.every(({ answers }) =>
          answers.some((answer) => answer.orderer === name),
        );
        const isHopeless = hasAnswered && performance.now() > hopelessAtMs;
        const why = isHopeless ? await whyLeaderless(clusterDir, name, waiting) : null;
        const names = waiting.map(({ channel }) => channel).join(', ');
        return why === null ? { problem: `a leader of ${names}` } : { result: why };
      }
      const isStopped = channels.some(({ answers }) =>
        answers.some(({ orderer, info }) => orderer === name && info.state === 'stopped'),
      );
      const text = ', but a channel has stopped on it: "cairn status" says why';
      if (isStopped) return { result: { standing: text, stale: [] } };
      const share = shareOf(channels, name);
      if (share === null) return { result: { standing: '; it has no channel', stale: [] } };
      const lacking = share.lacking.join('; ');
      if (lacking === '') return { result: { standing: '', stale: [] } };
      if (lacking !== said && performance.now() > sayAtMs) {
        progress(`${name} catches up in ${lacking}`);
        said = lacking;
        sayAtMs = performance.now() + SAY_EVERY_MS;
      }
      return { problem: lacking, held: share.held };
    };
    return await waitFor(clusterDir, { name, started, timeoutMs, look });
  });

/** Whether the orderer does not answer, or knows no leader, in a channel that has it as a member by its own blocks. */
export function waitsIn(asked: ChannelAnswers, name: string): boolean {
  const own = asked.answers.find(({ orderer }) => orderer === name)?.info;
  if (own === undefined) {
    return channelStatus(asked).members.some((each) => each.name === name && each.state === 'down');
  }
  const isMember = own.members.some((member) => member.name === name);
  return isMember && own.leader === null && own.state !== 'stopped';
}

/** Null: these channels can get a leader by themselves. */
export async function whyLeaderless(
  clusterDir: ClusterDirectory,
  orderer: string,
  channels: readonly ChannelAnswers[],
): Promise<Arrival | null> {
  const stale = await staleOf(clusterDir, orderer, channels);
  if (stale.length > 0) {
    const sentences = stale.map((channel) => {
      const remedy = `"cairn member leave ${orderer} -c ${channel}" deletes them`;
      return `${orderer} has old blocks of ${channel}, which does not need them: ${remedy}.`;
    });
    return { standing: '; it holds blocks that no channel needs', stale: sentences };
  }
  const short = channels.map(channelStatus).find(({ up, quorum }) => up < quorum);
  if (short === undefined) return null;
  const { channel, up, voters, quorum } = short;
  const standing = `; ${channel} has ${up} of ${voters} voters up and needs ${quorum}: start another orderer, or all with "cairn up"`;
  return { standing, stale: [] };
}

/** Only the administrator can ask which copies are stale. */
async function staleOf(
  clusterDir: ClusterDirectory,
  orderer: string,
  channels: readonly ChannelAnswers[],
): Promise<string[]> {
  if (existingLoginSeed(clusterDir, administratorName) === null) return [];
  return await withClusterUser(clusterDir, administratorName, async (connection) => {
    const judged = channels.map(async ({ channel }) => {
      const { stale } = await findChannelCopies(channel, connection, [orderer]);
      return stale.length === 0 ? [] : [channel];
    });
    return (await Promise.all(judged)).flat();
  });
}
