/**
 * Removes a channel: commits a final config block, then has every orderer delete its data. Deletion
 * waits until all members know about the removal, because a member that was down can learn of it
 * only from members that still have the channel. The orderers' replies show which steps remain, so a
 * removal is safe to repeat. An organization deletes only its own copies.
 */

import { askOrderer, leaveChannel } from '@cairn/client/administration';
import { removeFile, writeFile } from '@cairn/platform/files';
import { formatCount, nullOnCairnError, rejected, until } from '@cairn/toolkit';
import { cairnError, type JoinReply } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { setChannelsListed } from '../directory/cluster-file.ts';
import { forgetConsent } from '../directory/consent.ts';
import {
  isRemovedHere,
  markChannelRemoved,
  removedId,
  savedChannelIds,
} from '../directory/genesis.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { type Administration, ordererNames, queryOrderers } from './administration.ts';
import { type ChangeInput, failureAfterCommit, sendChange } from './change.ts';
import { isForeignOrderer } from './member-keys.ts';
import { participantsOf } from './plan.ts';
import {
  assessCopies,
  type Copy,
  type Deletion,
  deleteCopies,
  type Holder,
  readOwnCopy,
  unverifiedError,
} from './stale-copies.ts';
import {
  adviseOnLostChannel,
  type ConfirmedState,
  namesakeError,
  unconfirmedError,
} from './state.ts';

type RemovedCopy = Extract<Copy, { readonly status: 'channelRemoved' }>;

/** The next step of a removal. The owner must confirm `loss` first, unless it is null. */
export type RemovalPlan = { readonly channel: string; readonly loss: string | null } & (
  | { readonly step: 'none' }
  /** The channel has not started, so its orderers only forget the genesis block. */
  | { readonly step: 'cancel'; readonly prepared: readonly Holder[] }
  | { readonly step: 'commit'; readonly state: ConfirmedState }
  | {
      readonly step: 'delete';
      readonly ledger: RemovedCopy;
      readonly deletions: readonly Deletion[];
    }
);

type Step<Name> = Extract<RemovalPlan, { readonly step: Name }>;

const listOf = (holders: readonly Holder[]): string =>
  holders.map(({ orderer }) => orderer).join(', ');

export async function planRemoval(channel: string, connection: Connection): Promise<RemovalPlan> {
  const { clusterDir } = connection;
  const names = await ordererNames(connection);
  const replies = await queryOrderers(names, channel, connection);
  const isOwn = ({ orderer }: Holder) => !isForeignOrderer(clusterDir, orderer);
  const channelId = chooseLedger(channel, replies, connection);
  // Leftovers of an earlier ledger with this name go too. Any other namesake is left alone.
  const ids = [channelId, removedId(clusterDir, channel)];
  const copies = await assessCopies(
    replies.filter((each) => ids.includes(each.channelId)),
    connection,
  );
  const ledger = copies.find((copy) => copy.channelId === channelId);
  if (ledger === undefined) {
    const silent = names.filter((name) => !replies.some(({ orderer }) => orderer === name));
    return planWithoutCopies(channel, replies.filter(isOwn), silent, connection);
  }
  const own = copies.filter(isOwn);
  switch (ledger.status) {
    case 'member':
    case 'memberRemoved':
    case 'forked':
      return {
        channel,
        step: 'commit',
        state: ledger.state,
        loss: describeLoss(ledger.state, clusterDir),
      };
    case 'channelRemoved': {
      const deletions = own.filter((copy) => copy.status === 'channelRemoved');
      // Other organizations may have decided the removal without this one.
      const isAgreed = organizationOf(clusterDir) === null || deletions.length === 0;
      const loss = `${channel} was already removed. Its remaining blocks on ${listOf(deletions)} will be deleted.`;
      return { channel, step: 'delete', ledger, deletions, loss: isAgreed ? null : loss };
    }
    case 'unverified': {
      const held = own.filter((copy) => copy.channelId === channelId);
      if (held.length === 0) throw unconfirmedError(ledger.state);
      throw unverifiedError(held, ledger.state, clusterDir);
    }
  }
}

/** Returns the id of the ledger that the user means by this name, or null if there is none. */
function chooseLedger(
  channel: string,
  replies: readonly JoinReply[],
  { clusterDir, channelIdOf }: Connection,
): string | null {
  const saved = channelIdOf(channel);
  if (saved !== null) return saved;
  const removed = removedId(clusterDir, channel);
  const holders = replies.filter(
    ({ state, channelId }) => state === 'active' && channelId !== removed,
  );
  const own = holders.filter(({ orderer }) => !isForeignOrderer(clusterDir, orderer));
  const candidates = own.length > 0 || removed !== null ? own : holders;
  if (new Set(candidates.map(({ channelId }) => channelId)).size <= 1)
    return candidates[0]?.channelId ?? removed;
  throw rejected(
    `Nothing was changed, because ${listOf(candidates)} have different ledgers named ${channel}. Run the command in the cluster directory that has the genesis block of the ledger to remove.`,
  );
}

function planWithoutCopies(
  channel: string,
  replies: readonly JoinReply[],
  silent: readonly string[],
  connection: Connection,
): RemovalPlan {
  const { clusterDir, channelIdOf } = connection;
  const prepared = replies.filter(({ state }) => state === 'prepared');
  if (prepared.length > 0) {
    const loss = `${channel} has not started on any responding orderer. ${listOf(prepared)} will forget it. If it has started on a member that is not responding, it loses these votes.`;
    return { channel, step: 'cancel', prepared, loss };
  }
  if (isRemovedHere(clusterDir, channel)) return { channel, step: 'none', loss: null };
  const namesakes = replies.filter(({ state }) => state === 'active').map(({ orderer }) => orderer);
  if (namesakes.length > 0) throw namesakeError(channel, namesakes, silent, connection);
  const found = `No responding orderer has a channel named ${channel}.`;
  if (silent.length > 0 && channelIdOf(channel) !== null) {
    throw cairnError('NO_ANSWER', {
      channel,
      message: `${found} Start ${silent.join(', ')} and repeat the command.`,
    });
  }
  const remedy =
    channelIdOf(channel) === null
      ? 'Run "cairn channel list" to list the channels.'
      : adviseOnLostChannel(channel, connection);
  throw cairnError('CHANNEL_NOT_FOUND', { message: `${found} ${remedy}` });
}

function describeLoss(
  { channel, info, config }: ConfirmedState,
  clusterDir: ClusterDirectory,
): string {
  const own = participantsOf(config).filter((name) => !isForeignOrderer(clusterDir, name));
  const loss = `${formatCount(info.height, 'block')} of ${channel} will be deleted on ${own.join(', ')}. This cannot be undone.`;
  if (info.archivedHeight === undefined) return loss;
  return `${loss} To archive the latest blocks first, run "cairn archive -c ${channel} --to DIRECTORY --once".`;
}

/** Takes back the consent to a channel that no responding orderer has started. */
export async function cancelCreation(
  { channel, prepared }: Step<'cancel'>,
  { patient, clusterDir }: Connection,
): Promise<void> {
  for (const { orderer, channelId } of prepared) {
    const ended = { channelId: channelId!, approvals: [] };
    if ((await leaveChannel(orderer, channel, patient, ended))?.state === 'none') continue;
    const message = `${orderer} did not confirm that it forgot ${channel}. Check that it runs release 0.8 or later, and repeat the command.`;
    throw cairnError('NO_ANSWER', { channel, message });
  }
  // The channel is not marked as removed, because its owner may still join it later.
  forgetConsent(clusterDir, channel);
  removeFile(clusterDir.genesis(channel));
  await setChannelsListed(clusterDir, [channel], false);
}

/** Commits the final block. `next` is null if the change was only checked or written to a file. */
export async function commitRemoval(
  { channel, state }: Step<'commit'>,
  input: ChangeInput,
  connection: Connection,
) {
  const sent = await sendChange(
    state,
    (settings) => ({ ...settings, removed: true }),
    input,
    connection,
  );
  if (input.dryRun || input.out !== undefined) return { sent, next: null };
  const { block } = sent.receipt ?? sent.before;
  // A receipt is unsigned, so the deletion is planned from the verified block.
  const next = await planRemoval(channel, connection).catch((error: unknown) => {
    throw failureAfterCommit(channel, block, error);
  });
  if (next.step === 'delete') return { sent, next };
  const message = `An orderer reported that block ${block} removes ${channel}, but that could not be verified, so no blocks were deleted. Repeat the command.`;
  throw cairnError('NO_ANSWER', { channel, message });
}

/** Returns the orderers that have deleted their blocks. With `detach`, every orderer keeps them. */
export async function completeRemoval(
  { ledger, deletions }: Step<'delete'>,
  input: ChangeInput,
  context: Administration,
): Promise<string[]> {
  const { channel, channelId, state } = ledger;
  const { clusterDir } = context;
  await forgetLedger(ledger, context);
  if (input.detach) return [];
  const members = state.kind === 'confirmed' ? await waitUntilRemovalKnown(state, context) : [];
  // A member may have started during the wait.
  const returned = members
    .filter(
      (name) =>
        !isForeignOrderer(clusterDir, name) && !deletions.some(({ orderer }) => orderer === name),
    )
    .map((orderer): Deletion => ({ orderer, channel, channelId, status: 'channelRemoved', state }));
  const all = [...deletions, ...returned];
  await deleteCopies(all, input, context);
  return all.map(({ orderer }) => orderer);
}

/** Records a verified removal, which later helps to recognize a copy that was restored from a backup. */
async function forgetLedger(
  { channel, channelId }: RemovedCopy,
  { clusterDir, successors }: Connection,
): Promise<void> {
  const savedId = savedChannelIds(clusterDir)(channel);
  if (savedId !== null && savedId !== channelId) {
    const successor = successors.get(savedId);
    if (successor?.channelId !== channelId) return;
    writeFile(clusterDir.genesis(channel), successor.genesis);
  }
  markChannelRemoved(clusterDir, channel);
  await setChannelsListed(clusterDir, [channel], false);
}

/** Waits until no member can still learn of the removal. Returns the members that have a copy. */
async function waitUntilRemovalKnown(
  state: ConfirmedState,
  context: Administration,
): Promise<string[]> {
  const holders = new Set<string>();
  const silent = new Set<string>();
  const { channel, channelId, config } = state;
  const { patient, observer } = context;
  const isLate = async (name: string): Promise<boolean> => {
    const reply = await askOrderer(name, channel, context);
    if (reply === null) {
      silent.add(name);
      return true;
    }
    silent.delete(name);
    if (reply.state !== 'active' || reply.channelId !== channelId) return false;
    holders.add(name);
    if (reply.removed) return false;
    // A member that was still waiting for its invitation never learns of the removal.
    const copy = await readOwnCopy(reply, context)
      .catch(nullOnCairnError('NOT_FOUNDED'))
      .catch(nullOnCairnError('CHANNEL_REMOVED'));
    return copy !== null && copy.info.leader !== null;
  };
  let late: readonly string[] = config.members.map(({ name }) => name);
  const poll = async () => {
    const results = await Promise.all(late.map(isLate));
    late = late.filter((_, at) => results[at]);
    return late.length === 0 ? true : null;
  };
  if (await until(patient.timeoutMs, poll, { everyMs: 250, signal: observer.signal }))
    return [...holders];
  const [names, does] = [late.join(', '), late.length === 1 ? 'does' : 'do'];
  const down = late.filter((name) => silent.has(name));
  const advice =
    down.length > 0
      ? `Start ${down.join(', ')} and repeat the command. If a machine is lost, first run "cairn member remove ${down.join(',')} -c ${channel}".`
      : `Repeat the command. If a running member does not catch up, for example after a restore, first run "cairn member remove ${late.join(',')} -c ${channel}".`;
  const message = `${channel} no longer accepts transactions, but ${names} ${does} not know about the removal yet, so no blocks have been deleted. ${advice}`;
  throw cairnError('NO_ANSWER', { channel, message });
}
