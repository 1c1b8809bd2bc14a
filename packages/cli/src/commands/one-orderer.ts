/** `cairn orderer start`, which waits for all blocks and votes, `stop`, `restart` and `kill`. */

import {
  type ClusterDirectory,
  describeQuorumRisk,
  isNatsRunning,
  requireOrderer,
  runningProcess,
  type StopResult,
  startOrderer,
  stopOrderer,
  waitForCatchUp,
  withProcessLock,
} from '@cairn/cluster';
import { unavailable } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import { type CommandSession, defineCommand, type Result } from '../command.ts';
import { commonOptions, ordererPositional, setting, toggle, wholeNumber } from '../options.ts';
import { paint } from '../terminal.ts';

const options = { orderer: ordererPositional, ...commonOptions };

const resultOf = (orderer: string, state: string): Result => ({
  json: { orderer, state },
  text: `${orderer}: ${state}`,
});

const stateOf: Readonly<Record<StopResult, string>> = {
  stopped: 'stopped',
  killed: 'killed',
  notRunning: 'was not running',
};

/** Null: it may stop, or nothing is ordered through it now. */
async function whyKept(clusterDir: ClusterDirectory, orderer: string): Promise<string | null> {
  requireOrderer(clusterDir, orderer);
  const isUp = runningProcess(clusterDir, orderer) !== null && (await isNatsRunning(clusterDir));
  if (!isUp) return null;
  try {
    return await describeQuorumRisk(clusterDir, orderer);
  } catch (error) {
    // Another cluster's NATS server has taken the port.
    if (error instanceof CairnError && error.code === 'NOT_AUTHENTICATED') return null;
    throw error;
  }
}

/** Longer than an orderer takes to stop: several commands at once stop one after the other. */
const OTHERS_STOP_WITHIN_MS = 10_000;

const forceOption = toggle(
  'Also if ordering stops in a channel, or another command changes orderers',
);
const startTimeout = setting(
  wholeNumber(1).default(60_000),
  'Longest wait for the next block or vote, in milliseconds',
);

interface Stopping {
  readonly orderer: string;
  readonly force: boolean;
}

async function stop({ orderer, force }: Stopping, clusterDir: ClusterDirectory): Promise<Result> {
  requireOrderer(clusterDir, orderer);
  const stopNow = async (): Promise<Result> =>
    resultOf(orderer, stateOf[await stopOrderer(clusterDir, orderer)]);
  if (force) return await stopNow();
  // No other command may take away a vote between the look at the votes and the end of the process.
  return await withProcessLock(
    clusterDir,
    async () => {
      const why = await whyKept(clusterDir, orderer);
      if (why === null) return await stopNow();
      const advice = 'Wait until "cairn status" shows no problem, or add --force.';
      throw cairnError('QUORUM_AT_RISK', { message: `${why} ${advice}` });
    },
    { patienceMs: OTHERS_STOP_WITHIN_MS, otherwise: ', or add --force' },
  );
}

interface Starting {
  readonly orderer: string;
  readonly timeoutMs: number;
  readonly json: boolean;
}

async function start(
  { orderer, timeoutMs, json }: Starting,
  { clusterDir, terminal }: CommandSession,
): Promise<Result> {
  requireOrderer(clusterDir, orderer);
  const wasRunning = runningProcess(clusterDir, orderer) !== null;
  if (!(await isNatsRunning(clusterDir))) {
    const message = `The cluster in ${clusterDir.directory} is down; "cairn up" starts it.`;
    throw unavailable('NOT_RUNNING', message);
  }
  const progress = (step: string): void => {
    if (!json) terminal.note(`  ${step}`);
  };
  const started = await startOrderer(clusterDir, orderer, progress);
  const wait = { started, timeoutMs, progress };
  const { standing, stale } = await waitForCatchUp(clusterDir, orderer, wait);
  for (const sentence of stale) terminal.note(sentence);
  return resultOf(orderer, `${wasRunning ? 'was running already' : 'started'}${standing}`);
}

export const stopCommand = defineCommand({
  name: 'orderer stop',
  formerly: 'stop',
  summary: 'Stop one orderer; it transfers its leadership first',
  examples: [
    ['cairn orderer stop orderer3', 'returns when its process has exited'],
    ['cairn status', 'see who leads now'],
    ['cairn orderer start orderer3', 'and let it rejoin'],
  ],
  stopsSomething: true,
  schema: z.object({ ...options, force: forceOption }),
  run: (input, { clusterDir }) => stop(input, clusterDir),
});

export const killCommand = defineCommand({
  name: 'orderer kill',
  formerly: 'kill',
  summary: 'Kill one orderer with SIGKILL, as in a crash',
  examples: [
    ['cairn orderer kill orderer3', 'the others elect a leader at once'],
    ['cairn status --watch', 'watch the election'],
    ['cairn orderer start orderer3', 'and let it rejoin'],
  ],
  stopsSomething: true,
  schema: z.object(options),
  run: async ({ json, orderer }, { clusterDir, terminal }) => {
    const why = await whyKept(clusterDir, orderer);
    if (why !== null && !json) terminal.note(paint('yellow', `! ${why}`));
    return resultOf(orderer, stateOf[await stopOrderer(clusterDir, orderer, true)]);
  },
});

export const startCommand = defineCommand({
  name: 'orderer start',
  formerly: 'start',
  summary: 'Start one orderer, and wait until it has all blocks and votes',
  examples: [
    [
      'cairn orderer start orderer3',
      'after "cairn orderer stop orderer3" or "cairn orderer kill orderer3"',
    ],
    ['cairn orderer start orderer3 --json', 'for programs'],
    ['cairn up', 'starts the whole cluster instead'],
  ],
  schema: z.object({ ...options, timeoutMs: startTimeout }),
  run: start,
});

export const restartCommand = defineCommand({
  name: 'orderer restart',
  formerly: 'restart',
  summary: 'Stop one orderer and start it again, after a change of its settings',
  examples: [
    ['cairn orderer restart orderer3', 'returns when it has all blocks and votes again'],
    ['cairn orderer restart orderer3 --json', 'for programs'],
    ['cairn config print orderer1', 'the settings with which it runs now'],
  ],
  stopsSomething: true,
  schema: z.object({ ...options, force: forceOption, timeoutMs: startTimeout }),
  run: async (input, session) => {
    await stop(input, session.clusterDir);
    return await start(input, session);
  },
});
