/**
 * Follows a channel that was removed or re-created from another directory, which leaves the saved
 * genesis block outdated. Only the connection switches ledgers: applications and auditors may use
 * the file as their trust anchor.
 */
import { existsSync } from 'node:fs';
import {
  type ChannelStatus,
  type ClusterStatus,
  type Known,
  surveyCluster,
} from '@cairn/client/administration';
import { rejectIfRemoved } from '@cairn/client/internal';
import { fromBase64 } from '@cairn/ledger';
import { nullOnCairnError } from '@cairn/toolkit';
import { headerNames, type RequestOutcome, rejectionIn } from '@cairn/transport';
import { type Connection, withClusterUser } from '../connection.ts';
import { readGenesisConfig, savedChannelIds } from '../directory/genesis.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import { ordererNames, queryOrderers } from './administration.ts';

export const adviseOnSavedGenesis = (clusterDir: ClusterDirectory, channel: string): string =>
  `This directory expects the ledger in ${clusterDir.genesis(channel)}. If ${channel} was removed and re-created from another directory, delete that file.`;

export const describeRecreated = (clusterDir: ClusterDirectory, channel: string): string =>
  `${channel} was re-created from another directory, so the new ledger is used. Delete the outdated ${clusterDir.genesis(channel)}.`;

const mayFollow = (channel: string, { cluster, clusterDir, channelIdOf }: Connection): boolean =>
  cluster !== null &&
  channelIdOf(channel) !== null &&
  organizationOf(clusterDir) === null &&
  existsSync(clusterDir.loginSeed(administratorName));

/**
 * Switches to the new ledger if every orderer responds, the original members report that they deleted
 * the saved ledger, and only one other ledger has the name. Returns whether it switched.
 */
export async function followRecreated(channel: string, connection: Connection): Promise<boolean> {
  const { clusterDir, successors } = connection;
  if (!mayFollow(channel, connection)) return false;
  const savedId = connection.channelIdOf(channel)!;
  const replies = await withClusterUser(clusterDir, administratorName, async (admin) => {
    const names = await ordererNames(admin);
    const replies = await queryOrderers(names, channel, admin);
    return replies.length === names.length ? replies : null;
  }).catch(nullOnCairnError());
  if (!replies?.some(({ left }) => left.includes(savedId))) return false;
  const { members } = readGenesisConfig(clusterDir.genesis(channel));
  const original = replies.filter(({ orderer }) => members.some(({ name }) => name === orderer));
  if (!original.every(({ left }) => left.includes(savedId))) return false;
  const holders = replies.filter(({ state }) => state === 'active');
  const { channelId, genesis } = holders[0] ?? {};
  if (channelId == null || genesis == null || channelId === savedId) return false;
  if (holders.some((holder) => holder.channelId !== channelId)) return false;
  successors.set(savedId, { channel, channelId, genesis: fromBase64(genesis) });
  return true;
}

/** The orderers are local. If one hangs, the command continues with the saved id. */
const PROBE_TIMEOUT_MS = 500;

/** Like `followRecreated`, but costs only one request if the saved genesis block is current. */
export async function probeRecreated(channel: string, connection: Connection): Promise<boolean> {
  if (!mayFollow(channel, connection)) return false;
  const { bus, subjects, channelIdOf } = connection;
  const headers = { [headerNames.channelId]: channelIdOf(channel)!, [headerNames.waitMs]: '0' };
  const options = { headers, timeoutMs: Math.min(connection.timeoutMs, PROBE_TIMEOUT_MS) };
  const outcome = await new Promise<RequestOutcome>((resolve) => {
    bus.request(subjects.info(channel), new Uint8Array(0), options, resolve);
    bus.flush();
  });
  const code = outcome.kind === 'reply' && rejectionIn(outcome.message)?.error.code;
  return code === 'CHANNEL_MISMATCH' && (await followRecreated(channel, connection));
}

/** Like `surveyCluster`, but follows re-created channels. */
export async function surveyCurrentLedgers(
  connection: Connection,
  servers: readonly string[],
  known: Known,
): Promise<ClusterStatus> {
  const status = await surveyCluster(connection, servers, known);
  let hasSwitched = false;
  for (const { channel, channelId, problems } of status.channels) {
    if (channelId !== null || problems.every(({ code }) => code !== 'CHANNEL_ID_DIFFERS')) continue;
    if (await followRecreated(channel, connection)) hasSwitched = true;
  }
  return hasSwitched ? await surveyCluster(connection, servers, known) : status;
}

/** Omits each listed channel that no orderer serves, if an orderer confirms its removal. */
export async function omitRemovedChannels(
  status: ClusterStatus,
  connection: Connection,
): Promise<ClusterStatus> {
  const unlessRemoved = async (each: ChannelStatus): Promise<ChannelStatus | null> => {
    const { channel, channelId, problems } = each;
    if (channelId !== null || problems.some(({ code }) => code === 'CHANNEL_ID_DIFFERS'))
      return each;
    const savedId = savedChannelIds(connection.clusterDir)(channel);
    if (savedId === null) return each;
    const query = rejectIfRemoved(connection, { channel, answers: [] }, [savedId]);
    return await query.then(() => each, nullOnCairnError('CHANNEL_REMOVED'));
  };
  const channels = await Promise.all(status.channels.map(unlessRemoved));
  return { ...status, channels: channels.filter((each) => each !== null) };
}
