/**
 * `cairn channel remove`: commits a final config block, then has every orderer delete its data.
 * Deletion waits until all members know about the removal, because a member that was down can learn
 * of the removal only from members that still have the channel. The orderers' replies show which
 * steps remain, so the command is safe to repeat. An organization deletes only its own copies.
 */

import { askOrderer, type Configuration, leaveChannel } from '@cairn/client';
import {
  deleteCopy,
  findChannelCopies,
  isForeignOrderer,
  isRemovedHere,
  markChannelRemoved,
  organizationOf,
  removedId,
  sendChange,
  setChannelListed,
} from '@cairn/cluster';
import type { Result, Session } from '@cairn/command';
import { dryRunNotes, savedChangeResult } from '@cairn/command/change-command';
import { confirm } from '@cairn/command/confirm';
import type { ConnectedSession } from '@cairn/command/connection';
import { withAdministration } from '@cairn/command/connection';
import { tick } from '@cairn/command/present';
import type { ChannelSettings } from '@cairn/ledger';
import { removeFile } from '@cairn/platform/files';
import { formatCount, until, usageError } from '@cairn/toolkit';
import { CairnError, cairnError, type JoinReply } from '@cairn/transport';
import { type ChannelInput, channelIn } from './config.ts';

interface Removal extends ConnectedSession<ChannelInput> {
  readonly channel: string;
}

export async function removeChannel(input: ChannelInput, session: Session): Promise<Result> {
  const channel = channelIn(input);
  return await withAdministration(input, session, (open) => remove({ ...open, channel }));
}

async function remove(removal: Removal): Promise<Result> {
  const { channel, input, clusterDir, client } = removal;
  const { dryRun, yes } = input;
  const { holders, prepared, stale } = await findChannelCopies(channel, removal);
  if (holders.length === 0) {
    const own = prepared.filter(({ orderer }) => !isForeignOrderer(clusterDir, orderer));
    if (own.length > 0) return await withdraw(removal, own);
    // An earlier run already removed the channel.
    if (isRemovedHere(clusterDir, channel)) return resultOf(removal, 'is removed');
    throw cairnError('CHANNEL_NOT_FOUND', {
      message: `No responding orderer has a channel named ${channel}. Run "cairn channel list" to list the channels.`,
    });
  }
  const isShared = organizationOf(clusterDir) !== null;
  const ownOf = (all: readonly string[]) =>
    all.filter((name) => !isForeignOrderer(clusterDir, name));
  const names = ownOf(holders.map(({ orderer }) => orderer));
  const confirmRemaining = async (): Promise<void> => {
    const loss = `${channel} was already removed. Its remaining blocks on ${names.join(', ')} will be deleted.`;
    if (names.length > 0) await confirm(removal, { loss, word: channel, yes });
  };
  // The members have deleted the channel. Only orderers that missed the removal still have it.
  if (stale.length === holders.length) {
    const withheld = resultWithoutDeleting(removal);
    if (withheld !== null) return withheld;
    if (!stale.every(({ channelId }) => channelId === removedId(clusterDir, channel))) {
      await confirmRemaining();
    }
    const result = await deleteAll(removal, names, stale);
    if (isShared) await forgetChannel(removal);
    return result;
  }
  const before = await readSettings(removal, holders);
  const members = before.config.members.map(({ name }) => `${name}`);
  if (before.config.removed !== true) {
    if (!dryRun && input.out === undefined) {
      const height = await client.channel(channel).height();
      const { archivedHeight } = await client.channel(channel).info();
      const rest = `To archive the latest blocks first, run "cairn archive -c ${channel} --to DIRECTORY --once".`;
      const loss =
        `${formatCount(height, 'block')} of ${channel} will be deleted on ${ownOf(members).join(', ')}. This cannot be undone.` +
        (archivedHeight === undefined ? '' : ` ${rest}`);
      await confirm(removal, { loss, word: channel, yes });
    }
    const change = (settings: ChannelSettings) => ({ ...settings, removed: true as const });
    const sent = await sendChange(client.channel(channel), change, input, clusterDir);
    const saved = savedChangeResult(removal, sent);
    if (saved !== null) return saved;
    if (dryRun) return { ...resultOf(removal, 'would be removed'), notes: dryRunNotes(sent) };
  } else if (isShared && resultWithoutDeleting(removal) === null) {
    // The other organizations may have decided the removal without this one.
    await confirmRemaining();
  }
  if (!dryRun && input.out === undefined) await forgetChannel(removal);
  const withheld = resultWithoutDeleting(removal);
  if (withheld !== null) return withheld;
  // A member that was still waiting for its invitation never learns of the removal.
  const { stale: unaware } = await findChannelCopies(channel, removal);
  const reachable = members.filter((name) => !unaware.some(({ orderer }) => orderer === name));
  await waitUntilKnown(removal, reachable);
  return await deleteAll(removal, [...new Set([...ownOf(members), ...names])], unaware);
}

/**
 * A member that missed the removal can answer with the earlier settings. If another member reports
 * the removal, this reads again, because only the verified config block proves it.
 */
async function readSettings(
  { channel, client, input, signal }: Removal,
  holders: readonly JoinReply[],
): Promise<Configuration> {
  const read = () => client.channel(channel).configuration();
  if (!holders.some(({ removed }) => removed)) return await read();
  const poll = async () => {
    const found = await read();
    return found.confirmed || found.config.removed === true ? found : null;
  };
  return (await until(input.timeoutMs, poll, { everyMs: 50, signal })) ?? (await read());
}

/** Takes back the consent to a channel that no responding orderer has started. */
async function withdraw(removal: Removal, prepared: readonly JoinReply[]): Promise<Result> {
  const { channel, input, clusterDir } = removal;
  if (input.dryRun) return resultOf(removal, 'has not started, and would be withdrawn');
  if (input.out !== undefined) {
    throw usageError(`${channel} has not started, so it needs no signatures. Omit --out.`);
  }
  const names = prepared.map(({ orderer }) => orderer).join(', ');
  const loss = `${channel} has not started on any responding orderer. ${names} will forget it. If it has started on a member that is not responding, it loses these votes.`;
  await confirm(removal, { loss, word: channel, yes: input.yes });
  for (const { orderer, channelId } of prepared) {
    const ended = { channelId: channelId!, approvals: [] };
    if ((await leaveChannel(orderer, channel, removal, ended))?.state === 'none') continue;
    const message = `${orderer} did not confirm that it forgot ${channel}. Check that it runs release 0.8 or later, and repeat the command.`;
    throw cairnError('NO_ANSWER', { channel, message });
  }
  // The channel is not marked as removed, because its owner may still join it later.
  removeFile(clusterDir.genesis(channel));
  await setChannelListed(clusterDir, channel, false);
  return resultOf(removal, `is withdrawn from ${names}`);
}

async function forgetChannel({ channel, clusterDir }: Removal): Promise<void> {
  markChannelRemoved(clusterDir, channel);
  await setChannelListed(clusterDir, channel, false);
}

/** Returns the result if an option forbids deleting blocks, however far an earlier run got. */
function resultWithoutDeleting(removal: Removal): Result | null {
  const { dryRun, out, detach } = removal.input;
  if (dryRun) return resultOf(removal, 'would be removed');
  if (out !== undefined) {
    throw usageError(
      `The removal of ${removal.channel} is already approved, so there is no change to write. To delete its blocks, repeat the command without --out.`,
    );
  }
  return detach ? resultOf(removal, 'no longer accepts transactions; its blocks are kept') : null;
}

/** Waits until every member has either stored the removal or deleted the channel. */
async function waitUntilKnown(removal: Removal, members: readonly string[]): Promise<void> {
  const { channel, input, signal } = removal;
  let late: readonly string[] = members;
  const poll = async () => {
    const asked = members.map(async (name) => {
      const answer = await askOrderer(name, channel, removal);
      const isLate = answer === null || (answer.state === 'active' && !answer.removed);
      return isLate ? [name] : [];
    });
    late = (await Promise.all(asked)).flat();
    return late.length === 0 ? true : null;
  };
  if (await until(input.timeoutMs, poll, { everyMs: 250, signal })) return;
  const [names, does] = [late.join(', '), late.length === 1 ? 'does' : 'do'];
  const message = `${channel} no longer accepts transactions, but ${names} ${does} not know about the removal yet, so no blocks have been deleted. Start ${names} and repeat the command. If a machine is lost, first run "cairn member remove ${late.join(',')} -c ${channel}".`;
  throw cairnError('NO_ANSWER', { channel, message });
}

/**
 * Asks the orderers to delete the channel. An orderer that missed the removal (`stale`) can no
 * longer learn of it from the other members, so its request carries administrator signatures.
 */
async function deleteAll(
  removal: Removal,
  names: readonly string[],
  stale: readonly JoinReply[],
): Promise<Result> {
  const { channel, input, terminal } = removal;
  const asked = names.map(async (name) => {
    const copy = stale.find(({ orderer }) => orderer === name);
    try {
      const answer =
        copy === undefined
          ? await leaveChannel(name, channel, removal)
          : await deleteCopy(copy, { ...input, removesChannel: true }, removal);
      if (answer !== null) return [name];
      terminal.note(`${name} did not respond.`);
    } catch (error) {
      if (!(error instanceof CairnError) || error.code !== 'STILL_A_MEMBER') throw error;
      terminal.note(`${name} keeps its blocks: ${error.message}`);
    }
    return [];
  });
  const deleted = (await Promise.all(asked)).flat();
  const others = names.filter((name) => !deleted.includes(name));
  if (others.length === 0) return resultOf(removal, 'is removed', deleted);
  const message = `Blocks of ${channel} remain on ${others.join(', ')}. Repeat the command.`;
  throw cairnError('NO_ANSWER', { channel, message });
}

function resultOf(
  { channel, input: { dryRun } }: Removal,
  what: string,
  deletedOn: readonly string[] = [],
): Result {
  const where = deletedOn.length === 0 ? '' : `; ${deletedOn.join(', ')} deleted its blocks`;
  return { json: { channel, dryRun, deletedOn }, text: `${tick} ${channel} ${what}${where}.` };
}
