/**
 * Decides whether an orderer's copy of a channel may be deleted, and deletes it.
 *
 * Invariant: a copy is deleted only after a verified removal of the channel or of the member, or
 * with its owner's confirmation. Members that are silent, or that have deleted their own copies,
 * prove nothing: they may have been replaced, and this copy may be the last one. Neither does a
 * history that a recovery has abandoned.
 */

import { leaveChannel } from '@cairn/client/administration';
import { type Approval, type ChannelConfig, orThrow, parseConfig, settingsOf } from '@cairn/ledger';
import { notFound, nullOnCairnError, rejected, retryOnCode, until } from '@cairn/toolkit';
import {
  CairnError,
  cairnError,
  type InfoReply,
  isForked,
  type JoinReply,
  rankOf,
} from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { forgetConsent } from '../directory/consent.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import {
  type Administration,
  forEachConcurrently,
  listedOrderers,
  noReplyError,
  queryOrderers,
} from './administration.ts';
import { loadApprovers, type SignerInput, signApprovals } from './approvals.ts';
import type { ChangeInput } from './change.ts';
import { haveDiverged, viewCopy } from './histories.ts';
import { participantsOf } from './plan.ts';
import { isRemovedLedger } from './roles.ts';
import {
  type ChannelState,
  type ConfirmedState,
  type KnownState,
  readChannelState,
  readFromCopy,
  requireKnown,
  type StaleState,
  type UnknownState,
  unconfirmedError,
} from './state.ts';

export type Holder = Pick<JoinReply, 'orderer' | 'channel' | 'channelId' | 'withdrawn'>;

/**
 * Reads an orderer's own copy without verifying it. Other orderers may not have its blocks. Do not
 * sign anything from the result that the user did not request.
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

export type Copy = Holder &
  (
    | { readonly status: 'channelRemoved'; readonly state: ChannelState }
    | { readonly status: 'memberRemoved'; readonly state: ConfirmedState }
    /** The member was removed, but may have the only copy of abandoned blocks. */
    | { readonly status: 'forked'; readonly state: ConfirmedState }
    | { readonly status: 'member'; readonly state: ConfirmedState }
    | { readonly status: 'unverified'; readonly state: StaleState | UnknownState }
  );

/** A plan that includes an `unverified` or `forked` copy must describe the loss for the owner to confirm. */
export type Deletion = Exclude<Copy, { readonly status: 'member' }>;

/**
 * Whether the orderers bear out the directory's record of a removal: all of them respond, and each
 * voter without a copy reports that it deleted this ledger. In an organization's directory, release
 * 0.8 also recorded removals that it had not verified.
 */
async function isRemovalCorroborated(
  state: ChannelState,
  connection: Connection,
): Promise<boolean> {
  const { clusterDir } = connection;
  if (state.kind !== 'stale' || organizationOf(clusterDir) !== null) return false;
  if (!isRemovedLedger(state, clusterDir)) return false;
  const voters = state.info.voters.map(({ name }) => name);
  const names = [...new Set([...listedOrderers(connection), ...voters])];
  const replies = await queryOrderers(names, state.channel, connection);
  const isAccountedFor = ({ orderer, channelId, left }: JoinReply) =>
    !voters.includes(orderer) || [channelId, ...left].includes(state.channelId);
  return replies.length === names.length && replies.every(isAccountedFor);
}

/** `state` describes the holder's ledger. `isRemoved` means that its removal was verified before. */
function assessCopy(holder: Holder, state: ChannelState, isRemoved: boolean): Copy {
  if (state.kind !== 'unknown' && state.config.removed)
    return { ...holder, status: 'channelRemoved', state };
  if (state.kind === 'confirmed') {
    const isListed = participantsOf(state.config).includes(holder.orderer);
    return { ...holder, status: isListed ? 'member' : 'memberRemoved', state };
  }
  return { ...holder, status: isRemoved ? 'channelRemoved' : 'unverified', state };
}

function abandonedState({ channel, orderer, silent }: KnownState, holder: string): UnknownState {
  const message = `The copy on ${holder} is part of a different history than that on ${orderer}, which a recovery may have abandoned. See "cairn status -c ${channel}".`;
  const error = cairnError('NO_LEADER', { channel, message });
  return { kind: 'unknown', channel, silent, without: [], error };
}

/**
 * Withdraws a verdict that would delete the blocks of another history. An abandoned history can still
 * have a leader, if its members are cut off from the recovered side or run release 0.13.
 */
async function checkHistory(reply: JoinReply, copy: Copy, connection: Connection): Promise<Copy> {
  const { state, status, orderer } = copy;
  if (status === 'member' || status === 'unverified' || state.kind === 'unknown') return copy;
  const own = orderer === state.orderer ? state : await viewCopy(orderer, state, connection);
  const hasFork = reply.fork !== undefined || (own !== null && isForked(own.info));
  const rank = rankOf(own?.info.term ?? 0);
  const isContradicted =
    own !== null &&
    (rank > rankOf(state.info.term) ||
      (rank > 0 && !hasFork && (await haveDiverged(own, state, connection)) === true));
  if (isContradicted)
    return { ...reply, status: 'unverified', state: abandonedState(state, orderer) };
  const hasAbandonedBlocks = hasFork && own?.info.fence?.abandonedBlocks !== 0;
  return hasAbandonedBlocks && copy.status === 'memberRemoved'
    ? { ...copy, status: 'forked' }
    : copy;
}

/** Judges the copies in these replies. Waits for a leader only if nothing proves a removal. */
export async function assessCopies(
  replies: readonly JoinReply[],
  connection: Connection,
  waitMs = connection.patient.timeoutMs,
): Promise<Copy[]> {
  const holders = replies.filter(({ state }) => state === 'active');
  const ledgers = new Map(holders.map(({ channelId, channel }) => [channelId!, channel]));
  const judged = [...ledgers].map(async ([channelId, channel]) => {
    const judge = async (waitMs: number) => {
      const state = await readChannelState(channel, connection, { channelId, waitMs });
      const isRemoved = await isRemovalCorroborated(state, connection);
      const own = holders.filter((each) => each.channelId === channelId);
      return await Promise.all(
        own.map((each) => checkHistory(each, assessCopy(each, state, isRemoved), connection)),
      );
    };
    const copies = await judge(0);
    return waitMs > 0 && copies[0]!.status === 'unverified' ? await judge(waitMs) : copies;
  });
  return (await Promise.all(judged)).flat();
}

/** Returns the copies on these orderers that a verified removal has made obsolete. */
export async function findChannelCopies(
  channel: string,
  connection: Connection,
  names: readonly string[],
) {
  const copies = await assessCopies(await queryOrderers(names, channel, connection), connection, 0);
  return {
    stale: copies.filter(({ status }) => status === 'channelRemoved' || status === 'memberRemoved'),
  };
}

export interface DeletionPlan {
  readonly deletions: readonly Deletion[];
  /** The loss that the owner must confirm before the plan is applied, or null. */
  readonly loss: string | null;
}

/** Plans `cairn member leave`. The orderer's own belief that it was removed is not evidence. */
export async function planLeave(
  channel: string,
  names: readonly string[],
  { force }: Pick<ChangeInput, 'force'>,
  context: Administration,
): Promise<DeletionPlan> {
  const { patient, observer } = context;
  const replies = await queryOrderers(names, channel, { ...context, timeoutMs: patient.timeoutMs });
  for (const name of names) {
    const reply = replies.find(({ orderer }) => orderer === name);
    if (reply === undefined) throw noReplyError(name);
    if (reply.state === 'active' || (reply.state === 'none' && reply.left.length > 0)) continue;
    // A mistyped name deserves its own error.
    requireKnown(await readChannelState(channel, context, { waitMs: 0 }));
    throw notFound(`${name} has no blocks of channel ${channel}.`);
  }
  let copies: Copy[] = [];
  const isSettled = async () => {
    copies = await assessCopies(replies, context);
    return copies.some(isLeaving) ? null : true;
  };
  await until(patient.timeoutMs, isSettled, { signal: observer.signal });
  const member = copies.find(({ status }) => status === 'member');
  if (member !== undefined) {
    const message = isLeaving(member)
      ? `${member.orderer} is still needed in ${channel}, because the membership change is not complete. See "cairn status -c ${channel}".`
      : `${member.orderer} is a member of ${channel}: remove it from the channel first, or remove the channel.`;
    throw cairnError('STILL_A_MEMBER', { channel, message });
  }
  return planDeletion(copies, force === true, context.clusterDir);
}

const isLeaving = ({ status, state, orderer }: Copy): boolean =>
  status === 'member' && !state.config.members.some(({ name }) => name === orderer);

/** Throws if a copy has no verified removal, unless the owner has chosen to override that. */
function planDeletion(
  copies: readonly Copy[],
  isForced: boolean,
  clusterDir: ClusterDirectory,
): DeletionPlan {
  const deletions = copies.filter((copy) => copy.status !== 'member');
  const unverified = deletions.filter((copy) => copy.status === 'unverified');
  const [first] = unverified;
  if (first === undefined) return { deletions, loss: describeForkLoss(deletions, isForced) };
  if (!isForced) throw unverifiedError(unverified, first.state, clusterDir);
  const isShared = organizationOf(clusterDir) !== null;
  const approval = isShared ? '' : ', and your key may sign the removal of the whole channel';
  const risk = describeRisk(unverified, first.state);
  return { deletions, loss: `${risk} The blocks will be deleted permanently${approval}.` };
}

function describeForkLoss(deletions: readonly Deletion[], isForced: boolean): string | null {
  const forked = deletions.filter(({ status }) => status === 'forked');
  if (forked[0] === undefined) return null;
  const { channel } = forked[0];
  const names = forked.map(({ orderer }) => orderer);
  const risk = `${names.join(', ')} may have the only copy of abandoned blocks of ${channel}.`;
  if (isForced) return `${risk} The blocks will be deleted permanently.`;
  throw rejected(
    `Nothing was deleted. ${risk} To save them and rejoin, run "cairn member add ${names.join(',')} -c ${channel}". To delete them, add --force.`,
  );
}

const describeRisk = (holders: readonly Holder[], state: StaleState | UnknownState): string =>
  `No removal could be verified, and ${holders.map(({ orderer }) => orderer).join(', ')} may have the last copy of ${state.channel}. ${unconfirmedError(state).message}`;

export function unverifiedError(
  holders: readonly Holder[],
  state: StaleState | UnknownState,
  clusterDir: ClusterDirectory,
): CairnError {
  const { channel } = state;
  const withdraw =
    organizationOf(clusterDir) !== null
      ? ` To stop serving it and keep the blocks, run "cairn channel withdraw -c ${channel}".`
      : '';
  const remedy = holders.every(({ withdrawn }) => withdrawn)
    ? `You have withdrawn from ${channel}, so its blocks are kept but not served.`
    : `Start the other members, or run "cairn recover -c ${channel}" if they are lost.${withdraw}`;
  const message = `Nothing was deleted. ${describeRisk(holders, state)} ${remedy} Only "cairn member leave" with --force deletes an unverified copy.`;
  const isFinal = state.kind === 'unknown' && !state.error.retryable;
  return cairnError(isFinal ? state.error.code : 'NO_LEADER', { channel, message });
}

/**
 * An orderer without `operators` that missed a removal deletes its copy only with approvals for the
 * channel's removal. It could replay them, so for a running channel they are signed only if its
 * settings have changed since. Returns null if they must not be signed.
 */
async function approveDeletion(
  deletion: Deletion,
  input: SignerInput,
  connection: Connection,
): Promise<Approval[] | null> {
  const { clusterDir } = connection;
  if (organizationOf(clusterDir) !== null) return [];
  const { info, config } = await readOwnCopy(deletion, connection);
  const settings = { ...settingsOf(config), removed: true } as const;
  const signers = loadApprovers(input, clusterDir, { config }, settings);
  if (signers.length === 0) return [];
  if (config.channel !== deletion.channel) return null;
  if (deletion.status === 'memberRemoved' || deletion.status === 'forked') {
    const { orderer, state } = deletion;
    const own = await readFromCopy({ orderer, info }, connection);
    // The block numbers of two histories cannot be compared.
    const isOlder = own.block < state.block || isForked(info);
    const isObsolete = isOlder && own.settledBy !== state.settledBy;
    if (!isObsolete || own.settledBy !== info.settledBy) return null;
  }
  return signApprovals(signers, info, settings);
}

async function deleteCopy(
  deletion: Deletion,
  input: SignerInput,
  connection: Connection,
): Promise<void> {
  const { orderer, channel, channelId } = deletion;
  const { patient } = connection;
  const leave = async (approvals: readonly Approval[]): Promise<true> => {
    const reply = await leaveChannel(orderer, channel, patient, {
      channelId: channelId!,
      approvals,
    });
    if (reply === null) throw noReplyError(orderer);
    return true;
  };
  if (await leave([]).catch(nullOnCairnError('STILL_A_MEMBER'))) return;
  const approvals = await approveDeletion(deletion, input, connection);
  // An orderer that has just been removed may take a moment to learn of it.
  const leaving = retryOnCode('STILL_A_MEMBER', patient.timeoutMs, () => leave(approvals ?? []));
  if (await (approvals === null ? leaving.catch(nullOnCairnError('STILL_A_MEMBER')) : leaving))
    return;
  const message = `${orderer} requires an approval to delete ${channel}, but that approval could also remove a running channel, so it was not signed. Change any setting of ${channel} and repeat the command, or stop ${orderer} and inspect its data.`;
  throw cairnError('STILL_A_MEMBER', { channel, message });
}

/** Deletes every copy that it can. A failure reports which copies were deleted. */
export async function deleteCopies(
  deletions: readonly Deletion[],
  input: SignerInput,
  connection: Connection,
): Promise<void> {
  const deleted: string[] = [];
  const [failure] = await forEachConcurrently(deletions, async (deletion) => {
    await deleteCopy(deletion, input, connection);
    forgetConsent(connection.clusterDir, deletion.channel, [deletion.orderer]);
    deleted.push(deletion.orderer);
  });
  if (failure === undefined) return;
  if (deletions.length === 1 || !(failure instanceof CairnError)) throw failure;
  const { channel } = deletions[0]!;
  const others = deletions.map(({ orderer }) => orderer).filter((name) => !deleted.includes(name));
  const done = deleted.length === 0 ? '' : `, but were deleted on ${deleted.sort().join(', ')}`;
  const message = `Blocks of ${channel} remain on ${others.join(', ')}${done}. ${failure.message}`;
  throw cairnError(failure.code, { channel, message }, failure);
}
