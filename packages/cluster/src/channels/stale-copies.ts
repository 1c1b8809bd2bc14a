/**
 * Finds stale copies of a channel. An orderer that was restored from a backup, or was down for a
 * long time, can hold a ledger that has since been removed. It cannot reach a quorum and never
 * learns of the removal, so an administrator must delete the copy.
 */

import { leaveChannel } from '@cairn/client';
import {
  type Approval,
  type Block,
  type ChannelConfig,
  type ConfigAt,
  decodeBlock,
  orThrow,
  parseBlockNumber,
  parseConfig,
  sameSettings,
  settingsOf,
  startChain,
  toHex,
  walkConfigs,
} from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { nullOnCairnError } from '@cairn/toolkit';
import { CairnError, cairnError, type InfoReply, type JoinReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { removedId } from '../directory/genesis.ts';
import { organizationOf } from '../directory/own-organization.ts';
import { askOrderers, ordererNames } from './administration.ts';
import { type ChangeInput, loadApprovers, signApprovals } from './change.ts';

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
  const prepared = answers.filter(({ state }) => state === 'prepared');
  return { holders, prepared, stale: holders.filter((_, at) => judged[at]) };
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
  const members = answers.filter((each) => names.includes(each.orderer));
  if (haveLeft(members, channelId)) return true;
  const active = names.includes(orderer) ? await activeChannelInfo(channel, connection) : null;
  return active?.channelId === channelId && !active.members.some(({ name }) => name === orderer);
}

/** Returns whether the members that lack this ledger have deleted it or hold a different one. */
function haveLeft(members: readonly JoinReply[], channelId: string): boolean {
  const others = members.filter((each) => each.channelId !== channelId);
  const isGone = ({ state, left }: JoinReply) => state === 'active' || left.includes(channelId);
  return others.length > 0 && others.every(isGone);
}

/** Returns the channel info if the channel has a leader, and null otherwise. */
async function activeChannelInfo(
  channel: string,
  { client, timeoutMs }: Connection,
): Promise<InfoReply | null> {
  const info = await client.info(channel, { timeoutMs }).catch(nullOnCairnError());
  return info?.leader === null ? null : info;
}

export type Holder = Pick<JoinReply, 'orderer' | 'channel' | 'channelId'>;

/**
 * Reads an orderer's own copy without verifying it. Other orderers may not have its blocks. Do not
 * sign anything from the result that the user did not ask for.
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

/** Verifies a config block from the holder's own blocks. Returns null if the block is invalid. */
async function verifyOwnConfig(
  { orderer, channel: name }: Holder,
  { channelId, configNumber }: InfoReply,
  { client, timeoutMs }: Connection,
): Promise<ConfigAt | null> {
  // The reader still checks that block 0 hashes to the channel id.
  const channel = client.channel(name, { verify: false, channelId });
  const begin = (genesis: Block) => orThrow(startChain(nodeCrypto, genesis));
  const options = { crypto: nodeCrypto, begin, known: () => undefined };
  const walk = walkConfigs(options, parseBlockNumber(configNumber));
  let step = walk.next();
  while (step.done !== true) {
    const { bytes } = await channel.blockOf(orderer, step.value, { timeoutMs });
    step = walk.next(orThrow(decodeBlock(nodeCrypto, bytes)));
  }
  return step.value.ok ? step.value.states.at(-1)!.config : null;
}

/** Returns whether the ledger has ended, or has replaced these verified settings. */
async function isObsolete(
  { number, config }: ConfigAt,
  channelId: string,
  connection: Connection,
): Promise<boolean> {
  const { channel, members } = config;
  if ((await activeChannelInfo(channel, connection))?.channelId !== channelId) {
    const names = members.map(({ name }) => name);
    return haveLeft(await askOrderers(names, channel, connection), channelId);
  }
  const current = await connection.client.channel(channel, { channelId }).configuration();
  if (current.config.removed === true) return true;
  return current.block > number && !sameSettings(current.config, config);
}

interface DeletionInput extends Pick<ChangeInput, 'signWith'> {
  /** True if the user asked to remove the channel itself, not just this copy. */
  readonly removesChannel?: boolean;
}

/**
 * An orderer without `operators` deletes a stale copy only with approvals for the channel's removal.
 * The recipient could replay those approvals against the channel, so they are signed only if the
 * user wants that removal, or if no running channel would accept them. Returns null otherwise.
 */
async function approveDeletion(
  holder: Holder,
  { info, config }: Awaited<ReturnType<typeof readOwnCopy>>,
  input: DeletionInput,
  connection: Connection,
): Promise<Approval[] | null> {
  const { clusterDir } = connection;
  const { channelId } = info;
  const settings = { ...settingsOf(config), removed: true } as const;
  const signers = loadApprovers(input, clusterDir, { config }, settings);
  if (signers.length === 0 || organizationOf(clusterDir) !== null) return [];
  if (config.channel !== holder.channel) return null;
  if (!input.removesChannel && removedId(clusterDir, holder.channel) !== channelId) {
    const verified = await verifyOwnConfig(holder, info, connection);
    if (verified === null || toHex(verified.settledBy) !== info.settledBy) return null;
    if (!(await isObsolete(verified, channelId, connection))) return null;
  }
  return signApprovals(signers, info, settings);
}

/** Deletes a stale copy. Returns null if the orderer does not respond. */
export async function deleteCopy(
  holder: Holder,
  input: DeletionInput,
  connection: Connection,
): Promise<JoinReply | null> {
  const { orderer, channel } = holder;
  const copy = await readOwnCopy(holder, connection);
  const approvals = await approveDeletion(holder, copy, input, connection);
  const ended = { channelId: copy.info.channelId, approvals: approvals ?? [] };
  try {
    return await leaveChannel(orderer, channel, connection, ended);
  } catch (error) {
    if (approvals !== null || !(error instanceof CairnError) || error.code !== 'STILL_A_MEMBER')
      throw error;
    const message = `${orderer} requires an approval to delete ${channel}, but that approval could also remove a running channel, so it was not signed. Change any setting of ${channel} and repeat the command, or stop ${orderer} and inspect its data.`;
    throw cairnError('STILL_A_MEMBER', { channel, message }, error);
  }
}

export * from './create.ts';
export * from './differences.ts';
export * from './numeric-settings.ts';
export * from './state.ts';
