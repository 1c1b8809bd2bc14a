/**
 * Finds stale copies of a channel. An orderer that was restored from a backup, or was down for a
 * long time, can hold a ledger that has since been removed. It cannot reach a quorum and never
 * learns of the removal, so an administrator must delete the copy.
 */
import { askOrderer, discoverOrderers, leaveChannel, requireDiscovery } from '@cairn/client';
import { type ChannelConfig, orThrow, parseConfig, settingsOf } from '@cairn/ledger';
import { CairnError, type InfoReply, type JoinReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { removedId } from '../directory/genesis.ts';
import { type ChangeInput, loadApprovers, signApprovals } from './change.ts';

export async function ordererNames(connection: Connection): Promise<string[]> {
  const known = readClusterFile(connection.clusterDir)?.orderers.map(({ name }) => name) ?? [];
  const names = [...new Set([...known, ...(await discoverOrderers(connection))])];
  if (names.length === 0) await requireDiscovery(connection);
  return names;
}

/** Asks each orderer about the channel, and returns the replies of those that respond. */
export async function askOrderers(
  names: readonly string[],
  channel: string,
  connection: Connection,
): Promise<JoinReply[]> {
  const answers = await Promise.all(names.map((name) => askOrderer(name, channel, connection)));
  return answers.filter((answer) => answer !== null);
}

/**
 * Returns the orderers that have data for the channel, and which of those copies are stale. `names`
 * limits the result to those orderers.
 */
export async function findChannelCopies(
  channel: string,
  connection: Connection,
  names?: readonly string[],
) {
  const answers = await askOrderers(await ordererNames(connection), channel, connection);
  const holders = answers.filter(
    ({ state, orderer }) => state === 'active' && (names?.includes(orderer) ?? true),
  );
  const judged = await Promise.all(holders.map((holder) => isStale(holder, answers, connection)));
  return { holders, stale: holders.filter((_, at) => judged[at]) };
}

/**
 * A copy without a leader is stale in three cases: the cluster directory marks the channel as
 * removed; all other responding members have left the channel or hold a different ledger; or the
 * channel is still running but no longer lists this orderer.
 */
async function isStale(
  holder: JoinReply,
  answers: readonly JoinReply[],
  connection: Connection,
): Promise<boolean> {
  const { orderer, channel, channelId } = holder;
  const { info } = await readOwnCopy(holder, connection);
  if (info.leader !== null || channelId === null) return false;
  if (removedId(connection.clusterDir, channel) === channelId) return true;
  const names = info.members.map(({ name }) => name);
  const others = answers.filter(
    (each) => names.includes(each.orderer) && each.channelId !== channelId,
  );
  const isGone = ({ state, left }: JoinReply) => state === 'active' || left.includes(channelId);
  if (others.length > 0 && others.every(isGone)) return true;
  const active = names.includes(orderer) ? await activeChannelInfo(channel, connection) : null;
  return active?.channelId === channelId && !active.members.some(({ name }) => name === orderer);
}

/** Returns the channel info if the channel has a leader, and null otherwise. */
async function activeChannelInfo(
  channel: string,
  { client, timeoutMs }: Connection,
): Promise<InfoReply | null> {
  try {
    const info = await client.info(channel, { timeoutMs });
    return info.leader === null ? null : info;
  } catch (error) {
    if (error instanceof CairnError) return null;
    throw error;
  }
}

export type Holder = Pick<JoinReply, 'orderer' | 'channel' | 'channelId'>;

/**
 * Reads an orderer's own copy without verifying it. Other orderers may not have its blocks, and
 * this orderer validates any request that is built from the result.
 */
export async function readOwnCopy(
  { orderer, channel: name, channelId }: Holder,
  { client, timeoutMs }: Connection,
): Promise<{ readonly info: InfoReply; readonly config: ChannelConfig }> {
  const channel = client.channel(name, { verify: false, channelId: channelId ?? undefined });
  const info = await channel.infoOf(orderer, { timeoutMs });
  const block = await channel.blockOf(orderer, info.configNumber, { timeoutMs });
  return { info, config: orThrow(parseConfig(block.transactions[0]!.payload)).config };
}

/** Deletes a stale copy. Returns null if the orderer does not respond. */
export async function deleteCopy(
  holder: Holder,
  input: Pick<ChangeInput, 'signWith'>,
  connection: Connection,
): Promise<JoinReply | null> {
  const { info, config } = await readOwnCopy(holder, connection);
  const { channelId, settledBy } = info;
  const settings = { ...settingsOf(config), removed: true } as const;
  const signers = loadApprovers(input, connection.clusterDir, { config }, settings);
  const approvals = signApprovals(signers, { channelId, settledBy }, settings);
  return await leaveChannel(holder.orderer, holder.channel, connection, {
    channelId,
    approvals,
  });
}
