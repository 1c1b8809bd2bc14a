/** `cairn orderer start`, `stop`, `restart` and `kill`. */

import { type ChannelAnswers, channelStatus } from '@cairn/client/administration';
import {
  type ClusterDirectory,
  clientName,
  findQuorumRisk,
  hasMachines,
  isNatsRunning,
  requireOrderer,
  runningProcess,
  type StopResult,
  startOrderer,
  stopOrderer,
  surveyAllChannels,
  waitForCatchUp,
  waitForElections,
  withClusterUser,
  withProcessLock,
} from '@cairn/cluster';
import { nullOnCairnError, unavailable, usageError } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../../framework/command.ts';
import { describeRemote, isLocal } from '../../framework/deployment.ts';
import { defaultMachinesInput, withMachines } from '../../framework/machines.ts';
import {
  commonOptions,
  fullCheckOption,
  ordererArgument,
  setting,
  toggle,
  wholeNumber,
} from '../../framework/options.ts';
import { warningLine } from '../../terminal/terminal.ts';

const options = { orderer: ordererArgument, ...commonOptions };

const resultOf = (orderer: string, state: string): Result => ({
  json: { orderer, state },
  text: `${orderer}: ${state}`,
});

const stopResultTexts: Readonly<Record<StopResult, string>> = {
  stopped: 'stopped',
  killed: 'killed',
  notRunning: 'was not running',
};

const remoteNotes = ({ clusterDir, terminal }: CommandSession): string[] =>
  isLocal({ dir: clusterDir.directory }, terminal) ? [] : [describeRemote(clusterDir)];

/** "Was not running" must not suggest that an orderer on another machine is down. */
const stopResultOf = (orderer: string, result: StopResult, session: CommandSession): Result => ({
  ...resultOf(orderer, stopResultTexts[result]),
  notes: result === 'notRunning' ? remoteNotes(session).map(warningLine) : [],
});

/** Returns no channels if the orderer is not taking part in any, so that it is safe to stop. */
async function surveyBeforeStop(
  clusterDir: ClusterDirectory,
  orderer: string,
): Promise<ChannelAnswers[]> {
  requireOrderer(clusterDir, orderer);
  const isUp = runningProcess(clusterDir, orderer) !== null && (await isNatsRunning(clusterDir));
  if (!isUp) return [];
  // The login fails if another cluster's NATS server has taken the port.
  const surveying = withClusterUser(clusterDir, clientName, surveyAllChannels);
  return (await surveying.catch(nullOnCairnError('NOT_AUTHENTICATED'))) ?? [];
}

/** An orderer exits once it has handed over its channels, which can be before their elections end. */
async function waitForSuccessors(
  orderer: string,
  before: readonly ChannelAnswers[],
  { clusterDir, signal }: CommandSession,
): Promise<void> {
  const led = before.filter((survey) => channelStatus(survey).leader === orderer);
  if (led.length === 0) return;
  await withClusterUser(clusterDir, clientName, (open) => waitForElections(led, open, signal));
}

/** Longer than an orderer takes to stop, so that concurrent commands can run in turn. */
const LOCK_TIMEOUT_MS = 10_000;

const forceOption = toggle(
  'Stop even if that halts ordering in a channel, or another command is changing orderers',
);
const startTimeoutOption = setting(
  wholeNumber(1).default(60_000),
  'Maximum time to wait for the next block or vote, in milliseconds',
);

const restartSchema = z.object({ ...options, force: forceOption, timeoutMs: startTimeoutOption });

const startSchema = z.object({
  ...options,
  fullCheck: fullCheckOption,
  timeoutMs: startTimeoutOption,
});

type Input = z.output<typeof restartSchema>;

async function stop(
  { orderer, force }: Omit<Input, 'timeoutMs'>,
  session: CommandSession,
): Promise<Result> {
  const { clusterDir } = session;
  requireOrderer(clusterDir, orderer);
  if (hasMachines(clusterDir)) {
    const wasRunning = await withMachines(
      defaultMachinesInput(session),
      session,
      (machines, context) => machines.stopOnMachine(orderer, force, context),
    );
    return resultOf(orderer, stopResultTexts[wasRunning ? 'stopped' : 'notRunning']);
  }
  const stopIfSafe = async (): Promise<Result> => {
    const surveys = force ? [] : await surveyBeforeStop(clusterDir, orderer);
    const risk = findQuorumRisk(surveys, orderer);
    if (risk !== null) {
      const message = `${risk.reason} ${risk.remedy}, or add --force.`;
      throw cairnError('QUORUM_AT_RISK', { message });
    }
    session.effects?.begin();
    const result = await stopOrderer(clusterDir, orderer);
    await waitForSuccessors(orderer, surveys, session);
    return stopResultOf(orderer, result, session);
  };
  if (force) return await stopIfSafe();
  // Hold the lock so that no other command stops a voter between the quorum check and the stop.
  return await withProcessLock(clusterDir, stopIfSafe, { patienceMs: LOCK_TIMEOUT_MS });
}

async function start(
  { orderer, fullCheck, timeoutMs, json }: z.output<typeof startSchema>,
  session: CommandSession,
): Promise<Result> {
  const { clusterDir, terminal } = session;
  requireOrderer(clusterDir, orderer);
  if (hasMachines(clusterDir)) {
    if (fullCheck)
      throw usageError(
        `--full-check applies only to a local orderer. Add CAIRN_FULL_CHECK=true to ${clusterDir.ordererEnvironment(orderer)}, and run "cairn deploy". Remove the line afterward.`,
      );
    const wasRunning = await withMachines(
      defaultMachinesInput(session),
      session,
      (machines, context) => machines.startOnMachine(orderer, context),
    );
    return resultOf(orderer, wasRunning ? 'was already running' : 'started');
  }
  const wasRunning = runningProcess(clusterDir, orderer) !== null;
  if (wasRunning && fullCheck)
    throw usageError(
      `${orderer} is already running, so its data file cannot be checked. Run "cairn orderer stop ${orderer}" first.`,
    );
  if (!(await isNatsRunning(clusterDir))) {
    const message = `The cluster in ${clusterDir.directory} is not running on this machine.`;
    throw unavailable('NOT_RUNNING', [message, ...remoteNotes(session)].join(' '));
  }
  const progress = (step: string): void => {
    if (!json) terminal.note(`  ${step}`);
  };
  session.effects?.begin();
  const started = await startOrderer(clusterDir, orderer, progress, { fullCheck });
  const wait = { started, timeoutMs, progress };
  const { statusSuffix, stale } = await waitForCatchUp(clusterDir, orderer, wait);
  for (const sentence of stale) terminal.note(sentence);
  return resultOf(orderer, `${wasRunning ? 'was already running' : 'started'}${statusSuffix}`);
}

export const stopCommand = defineCommand({
  name: 'orderer stop',
  formerly: 'stop',
  summary: 'Stop an orderer after it hands over leadership',
  examples: {
    'cairn orderer stop orderer3': 'stop it and wait for its process to exit',
    'cairn status': 'show the new leader',
    'cairn orderer start orderer3': 'let it rejoin',
  },
  isDestructive: true,
  schema: z.object({ ...options, force: forceOption }),
  run: stop,
});

export const killCommand = defineCommand({
  name: 'orderer kill',
  formerly: 'kill',
  summary: 'Kill an orderer with SIGKILL to simulate a crash',
  examples: {
    'cairn orderer kill orderer3': 'kill it; the others elect a new leader immediately',
    'cairn status --watch': 'watch the election',
    'cairn orderer start orderer3': 'let it rejoin',
  },
  isDestructive: true,
  schema: z.object(options),
  run: async ({ json, orderer }, session) => {
    const { clusterDir, terminal } = session;
    if (hasMachines(clusterDir))
      throw usageError(
        `Only a local orderer can be killed. Run "cairn orderer stop ${orderer}" instead.`,
      );
    const risk = findQuorumRisk(await surveyBeforeStop(clusterDir, orderer), orderer);
    if (risk !== null && !json) terminal.note(warningLine(risk.reason));
    session.effects?.begin();
    return stopResultOf(orderer, await stopOrderer(clusterDir, orderer, true), session);
  },
});

export const startCommand = defineCommand({
  name: 'orderer start',
  formerly: 'start',
  summary: 'Start an orderer and wait until it has caught up and votes',
  examples: {
    'cairn orderer start orderer3':
      'start it after "cairn orderer stop orderer3" or "cairn orderer kill orderer3"',
    'cairn orderer start orderer3 --json': 'print the result as JSON',
    'cairn up': 'start the whole cluster instead',
  },
  schema: startSchema,
  run: start,
});

export const restartCommand = defineCommand({
  name: 'orderer restart',
  formerly: 'restart',
  summary: 'Restart an orderer, for example to apply new settings',
  examples: {
    'cairn orderer restart orderer3': 'restart it and wait until it has caught up and votes',
    'cairn orderer restart orderer3 --json': 'print the result as JSON',
    'cairn config print orderer1': 'show the settings of an orderer',
  },
  isDestructive: true,
  schema: restartSchema,
  run: async (input, session) => {
    await stop(input, session);
    // Repeating the restart would stop an orderer that is still catching up.
    session.effects?.advise(`To finish, run "cairn orderer start ${input.orderer}".`);
    return await start({ ...input, fullCheck: false }, session);
  },
});
