/**
 * Waits for the elections that a command has caused, so that the next command in a script works.
 *
 * Orderers confirm that they have started or left a channel before it has a leader. A new leader
 * also counts a voter as down until it has heard from it, and rejects changes that need that voter.
 */
import { type ChannelAnswers, channelStatus, surveyChannel } from '@cairn/client/administration';
import { canFormQuorum } from '@cairn/client/internal';
import { formatList, until } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { mapConcurrently } from './administration.ts';
import { CHANNELS_IN_FLIGHT, ELECTION_WAIT_MS } from './state.ts';

export interface Election {
  readonly channel: string;
  /** Defaults to the ledger that the cluster directory has saved. */
  readonly channelId?: string;
  /**
   * True if a majority has just accepted the genesis block. Some of those voters may not have
   * started yet, so a survey cannot tell whether the channel has a quorum.
   */
  readonly isFirst?: boolean;
}

/** The longest wait for the next channel to elect a leader. */
export const LEADER_TIMEOUT_MS = 30_000;
const POLL_MS = 100;
const POLL_MS_PER_CHANNEL = 2;
const CHANNELS_LISTED_MAX = 5;

/** Many channels are polled less often, so that waiting does not slow down their elections. */
export const pollIntervalMs = (channels: number): number =>
  POLL_MS + POLL_MS_PER_CHANNEL * channels;

/** Whether the channel has a leader that has heard from every voter that runs the channel. */
export function hasEstablishedLeader(survey: ChannelAnswers, isFirst = false): boolean {
  const { leader } = channelStatus(survey);
  const infoOf = (name: string | null) => survey.answers.find((it) => it.orderer === name)?.info;
  const isExpected = (name: string): boolean =>
    (infoOf(name)?.state ?? 'stopped') !== 'stopped' ||
    (isFirst && survey.without?.includes(name) === true);
  const members = infoOf(leader)?.members;
  return members?.every((it) => it.role !== 'voter' || it.active || !isExpected(it.name)) ?? false;
}

/**
 * Waits until each channel has an established leader, or too few voters to elect one. Returns the
 * channels that have no leader at the timeout. Pass all channels at once, because their elections
 * overlap.
 */
export async function waitForElections(
  elections: readonly Election[],
  connection: Connection,
  signal?: AbortSignal,
): Promise<string[]> {
  const electedAtMs = new Map<string, number>();
  let { timeoutMs } = connection;
  let pending = elections;
  const isOver = async ({ channel, channelId, isFirst }: Election): Promise<boolean> => {
    const channelIdOf = () => channelId ?? connection.channelIdOf(channel);
    const survey = await surveyChannel({ ...connection, timeoutMs, channelIdOf }, channel, []);
    if (channelStatus(survey).leader === null) return !isFirst && !canFormQuorum(survey);
    if (!electedAtMs.has(channel)) electedAtMs.set(channel, performance.now());
    // A voter that is cut off from the leader is never heard, and the channel works without it.
    const isOverdue = performance.now() - electedAtMs.get(channel)! > ELECTION_WAIT_MS;
    return isOverdue || hasEstablishedLeader(survey, isFirst);
  };
  const look = async (): Promise<true | null> => {
    const results = await mapConcurrently(pending, CHANNELS_IN_FLIGHT, isOver);
    pending = pending.filter((_, at) => !results[at]);
    // Slow orderers get more time in each round.
    timeoutMs = Math.min(2 * timeoutMs, connection.patient.timeoutMs);
    return pending.length === 0 ? true : null;
  };
  await until(Math.max(LEADER_TIMEOUT_MS, connection.patient.timeoutMs), look, {
    everyMs: pollIntervalMs(elections.length),
    ...(signal && { signal }),
    progress: () => electedAtMs.size,
  });
  return pending.map(({ channel }) => channel);
}

/** Like `waitForElections`, but throws at the timeout. For commands that start a channel. */
export async function requireLeaders(...wait: Parameters<typeof waitForElections>): Promise<void> {
  const leaderless = await waitForElections(...wait);
  if (leaderless.length === 0) return;
  const names = formatList(leaderless, CHANNELS_LISTED_MAX);
  const message = `The members have started ${names}, but have not elected a leader yet. Run "cairn status" to see the cause.`;
  throw cairnError('NO_LEADER', { channel: leaderless[0]!, message });
}
