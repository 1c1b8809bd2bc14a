/** Checks that every channel keeps ordering while an orderer is stopped, and that its vote returns. */
import { type ChannelAnswers, channelStatus } from '@cairn/client/administration';
import { isNeeded } from '@cairn/client/internal';
import { formatList, unavailable, until } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { AsAdministrator } from '../connection.ts';
import type { Machine } from '../directory/machines-file.ts';
import {
  catchUpProgress,
  findQuorumRisk,
  isForeignStatus,
  surveyAllChannels,
} from '../lifecycle/survey.ts';
import { type MachineContext, waitForService } from './services.ts';

/** The connection is opened for each step, because the NATS servers may start or restart in between. */
export interface DeployContext extends MachineContext {
  readonly asAdministrator: AsAdministrator;
}

/** Long enough for an election, and for a restarted peer to be heard again. */
const SETTLE_MS = 10_000;
/** The extra wait for a member that is connected but responds late, as it may after its restart. */
const SLOW_MEMBER_MS = 60_000;
const CHANNELS_NAMED_MAX = 5;

/** A channel without a leader may only be out of sight, so it does not count as safe. */
function describeRisk(surveys: readonly ChannelAnswers[], name: string): string | null {
  if (surveys.some((survey) => isNeeded(survey, name))) {
    const { reason, remedy } = findQuorumRisk(surveys, name)!;
    return `${reason} ${remedy}`;
  }
  const leaderless = surveys
    .filter((survey) => !survey.without?.includes(name) && channelStatus(survey).leader === null)
    .map(({ channel }) => channel);
  if (leaderless.length === 0) return null;
  return `${name} may be needed by ${formatList(leaderless, CHANNELS_NAMED_MAX)}, where no leader responds. Fix the problems that "cairn status" shows`;
}

/** Surveys the channels until the orderer can stop. Returns the last risk if that time does not come. */
export async function waitForSafeStop(
  name: string,
  survey: () => Promise<readonly ChannelAnswers[]>,
  observer: Pick<DeployContext['observer'], 'onProgress' | 'signal'>,
): Promise<string | null> {
  let risk = null as string | null;
  let slow: string[] = [];
  const isSafe = async () => {
    const surveys = await survey();
    risk = describeRisk(surveys, name);
    slow = [...new Set(surveys.flatMap(({ overdue = [] }) => overdue))];
    return risk === null || null;
  };
  const options = { everyMs: 500, signal: observer.signal };
  if ((await until(SETTLE_MS, isSafe, options)) || slow.length === 0) return risk;
  observer.onProgress(`${name}: waiting for a response from ${slow.join(', ')}`);
  await until(SLOW_MEMBER_MS, isSafe, options);
  return risk;
}

/** Throws `QUORUM_AT_RISK`. `alternative` completes the advice. */
export async function requireQuorumWithout(
  name: string,
  alternative: string,
  { asAdministrator, clusterDir, observer }: DeployContext,
): Promise<void> {
  const risk = await asAdministrator((connection) => {
    const surveyOwnChannels = async () => {
      const all = await surveyAllChannels(connection);
      return all.filter((survey) => !isForeignStatus(clusterDir, channelStatus(survey)));
    };
    return waitForSafeStop(name, surveyOwnChannels, observer);
  });
  if (risk !== null) throw cairnError('QUORUM_AT_RISK', { message: `${risk}${alternative}.` });
}

/** How long an orderer may gain neither a block nor a vote. */
const CATCH_UP_STALL_MS = 60_000;

/**
 * An empty orderer does not know its channels yet, so its readiness does not show that it votes.
 * The channels in `except` are not waited for.
 */
export async function waitForVotes(
  machine: Machine,
  context: DeployContext,
  except: readonly string[] = [],
): Promise<void> {
  const { name } = machine;
  let latest = null as ReturnType<typeof catchUpProgress>;
  const votes = async () => {
    await waitForService(machine, 'orderer', except.length === 0 ? 'ready' : 'started', context);
    const surveys = await context.asAdministrator(surveyAllChannels);
    latest = catchUpProgress(
      surveys.filter(({ channel }) => !except.includes(channel)),
      name,
    );
    return latest === null || latest.lacking.length === 0 || null;
  };
  const { signal } = context.observer;
  const options = { everyMs: 500, signal, progress: () => latest?.held ?? 0 };
  if (await until(CATCH_UP_STALL_MS, votes, options)) return;
  const lacking = formatList(latest!.lacking, CHANNELS_NAMED_MAX);
  throw unavailable(
    'INCOMPLETE',
    `${name} is running, but has not caught up (${lacking}). Run "cairn status" for the cause.`,
  );
}

/** Waits until the orderer votes wherever a leader can admit it. Returns its other channels. */
export async function waitForPossibleVotes(machine: Machine, context: DeployContext) {
  const { asAdministrator, observer } = context;
  let leaderless: string[] = [];
  const haveLeaders = async () => {
    leaderless = (await asAdministrator(surveyAllChannels))
      .map(channelStatus)
      .filter((it) => it.leader === null && it.members.some(({ name }) => name === machine.name))
      .map(({ channel }) => channel);
    return leaderless.length === 0 || null;
  };
  await until(SETTLE_MS, haveLeaders, { everyMs: 500, signal: observer.signal });
  await waitForVotes(machine, context, leaderless);
  return leaderless;
}
