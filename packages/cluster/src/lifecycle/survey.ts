/** Collects channel status from the local orderers. The client library interprets the responses. */
import { existsSync } from 'node:fs';
import {
  type ChannelAnswers,
  type ChannelStatus,
  channelStatus,
  discoverChannels,
  surveyChannel,
} from '@cairn/client/administration';
import {
  awaitsConsent,
  hasProblem,
  hasReported,
  hasVote,
  isCatchingUp,
  isNeeded,
} from '@cairn/client/internal';
import { forEachConcurrently } from '../channels/administration.ts';
import { followRecreated } from '../channels/recreated.ts';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { withdrawnChannels } from '../directory/genesis.ts';
import { listingOf } from '../directory/listing.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';

/** More requests would time out in the orderers' queues, which would look like an outage. */
const CHANNELS_IN_FLIGHT = 64;

export async function surveyAllChannels(connection: Connection): Promise<ChannelAnswers[]> {
  const known = listingOf(connection).channels;
  const all = new Set([...known, ...(await discoverChannels(connection))]);
  return await surveyChannels(connection, [...all].sort());
}

export async function surveyChannels(
  connection: Connection,
  channels: readonly string[],
): Promise<ChannelAnswers[]> {
  const { orderers } = listingOf(connection);
  const surveys: ChannelAnswers[] = [];
  const survey = async ([at, channel]: [number, string]): Promise<void> => {
    const survey = await surveyChannel(connection, channel, orderers);
    const hasSwitched =
      survey.answers.length === 0 &&
      survey.namesakes !== undefined &&
      (await followRecreated(channel, connection));
    surveys[at] = hasSwitched ? await surveyChannel(connection, channel, orderers) : survey;
  };
  const failures = await forEachConcurrently([...channels.entries()], survey, CHANNELS_IN_FLIGHT);
  if (failures.length > 0) throw failures[0];
  return surveys;
}

/**
 * Returns whether the channel concerns only other organizations: this one has not joined it, and none
 * of its orderers takes part. Such a channel is reported, but never fails a check.
 */
export function isForeignStatus(clusterDir: ClusterDirectory, status: ChannelStatus): boolean {
  const cluster = organizationOf(clusterDir) === null ? null : readClusterFile(clusterDir);
  if (cluster === null || cluster.channels.includes(status.channel)) return false;
  const own = cluster.orderers.map(({ name }) => name);
  return status.members.every((member) => !own.includes(member.name) || awaitsConsent(member));
}

/** Returns a sentence for each withdrawn channel whose blocks are kept. No orderer advertises these. */
export async function describeWithdrawn(connection: Connection): Promise<string[]> {
  const { clusterDir, cluster } = connection;
  const own = cluster?.orderers.map(({ name }) => name) ?? [];
  const channels = withdrawnChannels(clusterDir);
  return (await surveyChannels(connection, channels)).flatMap(({ channel, consent }) => {
    const holders = own.filter((name) => consent?.get(name) === 'withdrawn');
    if (holders.length === 0) return [];
    return `You have withdrawn from ${channel}, and its blocks are kept on ${holders.join(', ')}. To resume, run "cairn channel join -f ${clusterDir.withdrawnGenesis(channel)}".`;
  });
}

/** Returns a sentence for each channel that the orderer receives only after `cairn channel join`. */
export const describeMissingConsent = (
  clusterDir: ClusterDirectory,
  channels: readonly ChannelAnswers[],
  orderer: string,
): string[] =>
  channels
    .map(channelStatus)
    .filter(({ members }) => members.some((it) => it.name === orderer && it.state === 'unjoined'))
    .map(({ channel }) => {
      const saved = clusterDir.genesis(channel);
      const file = existsSync(saved) ? saved : `${channel}.genesis`;
      return `${orderer} is waiting for your consent to ${channel}. Run "cairn channel join -f ${file}".`;
    });

export interface QuorumRisk {
  readonly reason: string;
  /** The alternative to forcing the stop, as the start of a sentence. */
  readonly remedy: string;
}

/** A channel with fewer voters needs all of them, even when it is healthy. */
const VOTERS_WITH_SPARE_MIN = 3;

/**
 * Explains why stopping the orderer would break a quorum, or returns null if it is safe to stop. An
 * orderer whose data directory was replaced does not vote at first, so stopping another orderer too
 * early also breaks the quorum.
 */
export function findQuorumRisk(
  surveys: readonly ChannelAnswers[],
  orderer: string,
): QuorumRisk | null {
  const needing = surveys.filter((survey) => isNeeded(survey, orderer));
  if (needing.length === 0) return null;
  const channels = needing.map(({ channel }) => channel).join(', ');
  const status = channelStatus(needing[0]!);
  const { up, voters, quorum } = status;
  const { overdue } = needing[0]!;
  const late =
    overdue === undefined
      ? ''
      : ` ${overdue.join(', ')} did not respond in time, but may be running.`;
  const isSplit = status.problems.some(({ code }) => code === 'ROUTE_DOWN');
  const caveat = `${late}${isSplit ? ' Some members cannot reach each other.' : ''}`;
  const reason = `Stopping ${orderer} would halt ordering in ${channels}: ${up} of ${voters} voters are up, and ${quorum} are needed.${caveat}`;
  const small = needing
    .map(channelStatus)
    .find(
      ({ members }) =>
        members.filter(({ role }) => role === 'voter').length < VOTERS_WITH_SPARE_MIN,
    );
  const remedy =
    small === undefined
      ? 'Wait until "cairn status" shows no problem'
      : `${small.channel} needs ${VOTERS_WITH_SPARE_MIN} voters to continue without one. Add voters with "cairn member add ORDERER -c ${small.channel}"`;
  return { reason, remedy };
}

/**
 * Returns how far the orderer has caught up and what it is still waiting for, or null if the
 * orderer is not a member of any channel.
 */
export function catchUpProgress(channels: readonly ChannelAnswers[], orderer: string) {
  const shares = channels.flatMap((survey) => {
    const status = channelStatus(survey);
    const { channel, height, members } = status;
    const member = members.find(({ name }) => name === orderer);
    if (member === undefined || member.leaving || awaitsConsent(member)) return [];
    const { role, lag } = member;
    const votes = hasVote(survey, orderer);
    // For an unresponsive member, `height` is only the last value that the leader saw.
    const here = hasReported(member) ? (member.height ?? 0) : 0;
    const isApart = hasProblem(status, orderer, 'MEMBER_APART');
    const noVote = role === 'voter' && !votes ? ', no vote yet' : '';
    const vote = isApart ? ', not acknowledged to the leader' : noVote;
    const isWell =
      vote === '' && hasReported(member) && lag !== null && !isCatchingUp(status, member);
    const lacking = isWell ? [] : [`${channel}: ${here} of ${height} blocks${vote}`];
    return [{ held: here + (votes ? 1 : 0), lacking }];
  });
  if (shares.length === 0) return null;
  const held = shares.reduce((sum, share) => sum + share.held, 0);
  return { held, lacking: shares.flatMap(({ lacking }) => lacking) };
}
