/**
 * Gives an orderer another signing key, while its channels order.
 *
 * A member never changes its key. So the orderer leaves its channels while it still runs and signs, and joins them again
 * as a new node with the blocks that it has. `keys/NAME.rotation.json` names the channels until the end.
 *
 *   step                                              is repeated without effect, because
 *   ------------------------------------------------  -------------------------------------------
 *   1 ask all channels, write the list of them        the list exists
 *   2 leave them                                      no member has the old key
 *   3 stop, renumber the data, put the seed in place  the next seed is gone
 *   4 start, join them                                there is a member with the new key
 *   5 destroy the old seed                            it is gone
 *
 * So the same command finishes a rotation that was interrupted anywhere. An orderer of another machine gets its new key
 * there (`replace-key.ts`): this command ends after step 2, and goes on when it is repeated.
 */
import { existsSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { askOrderer, channelStatus, hasVote, surveyChannel } from '@cairn/client';
import type { ChannelSettings } from '@cairn/ledger';
import {
  type CommandError,
  parseJsonFile,
  readTextOrFail,
  refused,
  writeFileAtomically,
  writeSecret,
} from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import { describeAllChannels, forEachConcurrently } from '../channels/administration.ts';
import { sendChange, waitForMembership } from '../channels/change.ts';
import { resolveMember, sortedMembers } from '../channels/members.ts';
import { deleteCopy } from '../channels/stale-copies.ts';
import type { Connection } from '../connection.ts';
import { makeSeed, publicKeyOf } from '../directory/keys.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { runningProcess, stopProcess } from '../directory/processes.ts';
import type { Observer } from '../observer.ts';
import { destroyOldKey, noteKept } from './old-keys.ts';
import { replaceSeed } from './replace-key.ts';
import { unfinishedRotations } from './rotate-all.ts';
import { startOrderer } from './start.ts';

const rotationSchema = z.object({
  key: z.string(),
  channels: z.array(z.object({ channel: z.string(), role: z.enum(['voter', 'learner']) })),
});

type Rotation = z.output<typeof rotationSchema>;
type Place = Rotation['channels'][number];

/** One orderer, and how its channels are asked and changed. */
export interface Rotating {
  readonly name: string;
  readonly connection: Connection;
  readonly input: { readonly signWith?: string | undefined };
  readonly observer: Observer;
}

/** The new key is null if the orderer has left its channels, and has to get one on its machine. */
export async function rotateKey(rotating: Rotating) {
  const { name, connection, input, observer } = rotating;
  const { clusterDir } = connection;
  const { key: oldKey, channels, ended } = (await resumed(rotating)) ?? (await begun(rotating));
  const names = channels.map(({ channel }) => channel);
  const isHere = hasData(clusterDir, name);
  const keyNow = () => (isHere ? publicKeyOf(clusterDir.signingSeed(name)) : keyOf(rotating));
  if ((await keyNow()) === oldKey) await leaveAll(rotating, oldKey, channels);
  if (isHere) await restartWithNextKey(clusterDir, name, oldKey);
  for (const { channel } of ended) {
    const holder = await askOrderer(name, channel, connection);
    if (holder?.state === 'active') await deleteCopy(holder, input, connection);
  }
  const key = await keyNow();
  if (key === oldKey) return { name, key: null, channels: names };
  observer.onProgress(`${name} joins ${names.join(', ') || 'no channel'} with its new key`);
  throwFirst(await forEachConcurrently(channels, (place) => join(rotating, key, place)));
  // Without this record, `cairn init` would make a seed for an orderer that has one on its machine.
  if (!isHere) writeFileAtomically(clusterDir.signingKey(name), `${key}\n`);
  const why = await destroyOldKey(oldKey, connection);
  const kept = isHere ? clusterDir.removedSigningSeed(oldKey) : clusterDir.signingSeed(name);
  if (why !== null) noteKept(observer, kept, why);
  rmSync(clusterDir.rotation(name));
  return { name, key, channels: names };
}

const hasData = (clusterDir: ClusterDirectory, name: string): boolean =>
  existsSync(`${dataDirectoryOf(clusterDir, name)}/data.mdb`);

function throwFirst([failure]: readonly unknown[]): void {
  if (failure !== undefined) throw failure;
}

const TRIES_MAX = 10;
const TRY_AGAIN_MS = 2_000;

/** From all channels at once, so that no vote is missing for longer than in a single one. */
async function leaveAll(
  rotating: Rotating,
  key: string,
  channels: readonly Place[],
): Promise<void> {
  const { name, connection } = rotating;
  const { clusterDir } = connection;
  const leaveEach = () =>
    forEachConcurrently(channels, ({ channel }) => leave(rotating, channel, key));
  const isRefused = (error: unknown) =>
    error instanceof CairnError && error.code === 'QUORUM_AT_RISK';
  let failures = await leaveEach();
  // Where it has left others already, an orderer that was busy for a moment is waited for.
  const isPartly = failures.length < channels.length;
  for (let tries = 0; isPartly && tries < TRIES_MAX && failures.some(isRefused); tries++) {
    await sleep(TRY_AGAIN_MS);
    failures = await leaveEach();
  }
  // An orderer has stopped since the channels were asked: nothing has begun.
  if (!isPartly && failures.some(isRefused)) {
    rmSync(clusterDir.rotation(name), { force: true });
    rmSync(clusterDir.nextSigningSeed(name), { force: true });
  }
  throwFirst(failures);
}

async function restartWithNextKey(
  clusterDir: ClusterDirectory,
  name: string,
  oldKey: string,
): Promise<void> {
  const next = clusterDir.nextSigningSeed(name);
  if (existsSync(next)) {
    await stopProcess(clusterDir, name);
    const files = {
      seed: clusterDir.signingSeed(name),
      next,
      old: clusterDir.removedSigningSeed(oldKey),
    };
    await replaceSeed(dataDirectoryOf(clusterDir, name), files);
  }
  await startOrderer(clusterDir, name);
}

async function keyOf({ name, connection }: Rotating): Promise<string> {
  const answer = await askOrderer(name, 'mychannel', connection);
  if (answer !== null) return answer.key;
  const message = `${name} does not answer, and has to run while its key is replaced: start it first.`;
  throw cairnError('NO_ANSWER', { message });
}

interface Begun extends Rotation {
  /** Channels that were removed since: their members cannot tell an orderer that was down. */
  readonly ended: readonly Place[];
}

/** What an interrupted rotation has left to do; null: none was interrupted. */
async function resumed({ name, connection }: Rotating): Promise<Begun | null> {
  const { clusterDir } = connection;
  const path = clusterDir.rotation(name);
  if (!existsSync(path)) return null;
  const { key, channels } = parseJsonFile(path, readTextOrFail(path), rotationSchema, refused);
  const infos = await describeAllChannels(connection);
  const half = infos.find(
    (info) => info.removed && channels.some((each) => each.channel === info.channel),
  );
  if (half !== undefined) throw unfinishedRemoval(half.channel);
  const isOver = ({ channel }: Place): boolean =>
    !infos.some((info) => info.channel === channel) &&
    existsSync(clusterDir.removedGenesis(channel));
  const ended = channels.filter(isOver);
  return { key, channels: channels.filter((place) => !ended.includes(place)), ended };
}

async function begun(rotating: Rotating): Promise<Begun> {
  const { name, connection } = rotating;
  const { clusterDir } = connection;
  const rotation = await checkRotation(rotating);
  if (hasData(clusterDir, name)) makeSeed(clusterDir.nextSigningSeed(name));
  writeSecret(clusterDir.rotation(name), `${JSON.stringify(rotation)}\n`);
  return { ...rotation, ended: [] };
}

/** Such a channel takes no new key, and without one the orderer would count as lost in it. */
const unfinishedRemoval = (channel: string): CommandError =>
  refused(
    `The removal of ${channel} is not finished: repeat "cairn channel remove -c ${channel}" first.`,
  );

/** The key and the channels of the orderer. Throws if one of them cannot spare it for that time; changes nothing. */
export async function checkRotation(rotating: Rotating): Promise<Rotation> {
  const { name, connection } = rotating;
  const { clusterDir } = connection;
  const key = await keyOf(rotating);
  if (hasData(clusterDir, name) && runningProcess(clusterDir, name) === null) {
    throw refused(`${name} was not started by "cairn up" or "cairn orderer start": do that first.`);
  }
  const asked = (await describeAllChannels(connection)).map(async (info): Promise<Place[]> => {
    const { channel, members, removed } = info;
    const member = members.find((each) => each.name === name);
    if (member === undefined) return [];
    if (removed) throw unfinishedRemoval(channel);
    if (member.role === 'voter') await requireVoters(rotating, channel);
    await leave(rotating, channel, key, true);
    return [{ channel, role: member.role }];
  });
  return { key, channels: (await Promise.all(asked)).flat() };
}

/** On the way no fewer keys than before may suffice to sign for the channel, and ordering has to go on. */
async function requireVoters({ name, connection }: Rotating, channel: string): Promise<void> {
  const asked = await surveyChannel(connection, channel, []);
  const { voters, members } = channelStatus(asked);
  if (voters % 2 === 0) throw refused(evenVoters(name, channel, voters, connection.clusterDir));
  if (voters === 1) {
    throw refused(
      `${name} is the only voter of ${channel}. First add two others with "cairn member add ORDERER,ORDERER -c ${channel}", repeat this command, then remove them.`,
    );
  }
  const others = members.filter((member) => member.role === 'voter' && member.name !== name);
  const down = others.filter((other) => !hasVote(asked, other.name));
  if (others.length - down.length > others.length / 2) return;
  const names = down.map((other) => other.name).join(', ');
  throw refused(
    `${channel} cannot spare ${name}, because ${names} is down or has no vote: start it first. If it is lost, "cairn member replace ${name} ORDERER -c ${channel}" may still work.`,
  );
}

function evenVoters(
  name: string,
  channel: string,
  voters: number,
  clusterDir: ClusterDirectory,
): string {
  const halfDone = unfinishedRotations(clusterDir).find(({ names }) =>
    names.some((name) => existsSync(clusterDir.rotation(name))),
  );
  const remedy =
    halfDone === undefined
      ? `add a voter with "cairn member add ORDERER -c ${channel}", repeat this command, then remove that voter`
      : `finish the rotation of ${halfDone.names.join(', ')} with "${halfDone.command}"`;
  const keys = `${voters / 2} of the keys instead of ${voters / 2 + 1}`;
  return `${channel} has ${voters} voters. Without ${name}, ${keys} would suffice to sign for it. First ${remedy}.`;
}

async function change(
  { connection, input, observer, name }: Rotating,
  channelName: string,
  next: (members: ChannelSettings['members']) => ChannelSettings['members'],
  dryRun = false,
): Promise<void> {
  const { client, clusterDir } = connection;
  const channel = client.channel(channelName);
  const { receipt, before } = await sendChange(
    channel,
    (settings) => ({ ...settings, members: next(settings.members) }),
    { ...input, out: null, dryRun },
    clusterDir,
  );
  if (dryRun) return;
  const block = receipt?.block ?? before.block;
  await waitForMembership(channel, observer, block, [name]);
}

const leave = (rotating: Rotating, channel: string, key: string, dryRun = false): Promise<void> =>
  change(
    rotating,
    channel,
    (members) => members.filter((each) => each.name !== rotating.name || each.key !== key),
    dryRun,
  );

async function join(rotating: Rotating, key: string, { channel, role }: Place): Promise<void> {
  const { name, connection } = rotating;
  // It has just started: a busy machine may let the first request wait for too long.
  const ask = () => resolveMember(name, role, connection.client.channel(channel), connection);
  // A thief of its login could report another key.
  const added = { ...(await ask().catch(ask)), key };
  await change(rotating, channel, (members) =>
    sortedMembers([...members.filter((member) => member.name !== name), added]),
  );
}
