/**
 * The ledgers that orderers hold under the name of a channel. An orderer that was restored or down
 * for long can have one that was removed since: it finds no majority there and never learns of the
 * end, so an administrator has it deleted.
 */
import { askOrderer, discoverOrderers, leaveChannel } from '@cairn/client';
import { type ChannelConfig, orThrow, parseConfig, settingsOf } from '@cairn/ledger';
import { CairnError, type InfoReply, type JoinReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { removedId } from '../directory/genesis.ts';
import { type ChangeInput, loadApprovers, signApprovals } from './change.ts';

export async function ordererNames(connection: Connection): Promise<string[]> {
  const known = readClusterFile(connection.clusterDir)?.orderers.map(({ name }) => name) ?? [];
  return [...new Set([...known, ...(await discoverOrderers(connection))])];
}

/** The orderers that have data of the channel, and those for which it has ended. `names`: only these are judged. */
export async function findChannelCopies(
  channel: string,
  connection: Connection,
  names?: readonly string[],
) {
  const asked = (await ordererNames(connection)).map((name) =>
    askOrderer(name, channel, connection),
  );
  const answers = (await Promise.all(asked)).filter((answer) => answer !== null);
  const holders = answers.filter(
    ({ state, orderer }) => state === 'active' && (names?.includes(orderer) ?? true),
  );
  const judged = await Promise.all(holders.map((holder) => isStale(holder, answers, connection)));
  return { holders, stale: holders.filter((_, at) => judged[at]) };
}

/**
 * A ledger without a leader is stale if this home has removed it, if all its other members that
 * answer have left it or hold another one, or if it goes on and no longer names the orderer.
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
  const living = names.includes(orderer) ? await livingInfo(channel, connection) : null;
  return living?.channelId === channelId && !living.members.some(({ name }) => name === orderer);
}

/** What a member says of the channel that has a leader; null if there is none. */
async function livingInfo(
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

/** Not verified: other orderers may not have its blocks, and this one judges what is made of it. */
export async function readOwnCopy(
  { orderer, channel: name, channelId }: Holder,
  { client, timeoutMs }: Connection,
): Promise<{ readonly info: InfoReply; readonly config: ChannelConfig }> {
  const channel = client.channel(name, { verify: false, channelId: channelId ?? undefined });
  const info = await channel.infoOf(orderer, { timeoutMs });
  const block = await channel.blockOf(orderer, info.configNumber, { timeoutMs });
  return { info, config: orThrow(parseConfig(block.transactions[0]!.payload)).config };
}

/** Deletes a stale copy. Null if the orderer does not answer. */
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
