/**
 * Rotates an orderer's signing key while its channels keep ordering.
 *
 * A member's key never changes. The orderer therefore leaves its channels while it is still running
 * and signing, and rejoins them as a new node with its existing blocks. `keys/NAME.rotation.json`
 * lists the channels until the rotation is complete.
 *
 *   Step                                           Skipped on a rerun if
 *   ---------------------------------------------  -------------------------
 *   1. Check all channels and save their list      the list exists
 *   2. Leave the channels                          no member has the old key
 *   3. Stop, renumber the data, install the seed   the next seed is gone
 *   4. Start and rejoin the channels               a member has the new key
 *   5. Destroy the old seed                        the old seed is gone
 *
 * Rerunning the command therefore completes a rotation that was interrupted at any point. An
 * orderer on another machine generates its new key there (`replace-key.ts`). Unless the cluster
 * directory lists that machine, the command exits after step 2 and continues when it is run again.
 */

import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { askOrderer, surveyChannel } from '@cairn/client/administration';
import { hasVote } from '@cairn/client/internal';
import { type Member, parseOrdererName, votersOf } from '@cairn/ledger';
import { movePath, removeFile, writeFile } from '@cairn/platform/files';
import {
  type CommandError,
  parseJsonFile,
  readTextOrFail,
  rejected,
  writeSecret,
} from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { z } from 'zod';
import {
  type Administration,
  forEachConcurrently,
  mapConcurrently,
  queryOrderers,
} from '../channels/administration.ts';
import type { SignerInput } from '../channels/approvals.ts';
import {
  findStoredMemberships,
  readAllChannelStates,
  takeInventory,
} from '../channels/inventory.ts';
import { editMembers } from '../channels/member-changes.ts';
import { participantsOf } from '../channels/plan.ts';
import { requireChannelsOfOrderer } from '../channels/roles.ts';
import { assessCopies, deleteCopies } from '../channels/stale-copies.ts';
import { CHANNELS_IN_FLIGHT, type ConfirmedState, readConfirmedState } from '../channels/state.ts';
import { isRemovedHere } from '../directory/genesis.ts';
import { generateSeed, publicKeyOf } from '../directory/keys.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { runningProcess, stopProcess } from '../directory/processes.ts';
import { hasDataFile } from '../directory/stored-data.ts';
import { sortedByName } from '../directory/user-lists.ts';
import { destroyOldKey, warnKeyKept, whyKeyIsNeeded } from './old-keys.ts';
import { replaceSeed } from './replace-key.ts';
import { unfinishedRotations } from './rotate-all.ts';
import { startOrderer } from './start.ts';

const rotationSchema = z.object({
  key: z.string(),
  channels: z.array(z.object({ channel: z.string(), role: z.enum(['voter', 'learner']) })),
});

type Rotation = z.output<typeof rotationSchema>;
type Membership = Rotation['channels'][number];

/** The signing key of an orderer on a machine that the command can reach. */
export interface RemoteKey {
  read(): Promise<string>;
  /**
   * Replaces the key unless that is done, and leaves the orderer running. Keeps the old seed if
   * `whyNeeded` returns a reason.
   */
  replace(oldKey: string, whyNeeded: () => Promise<string | null>): Promise<void>;
}

/** The orderer whose key is rotated, and the means to query and change its channels. */
export interface RotationContext extends Administration {
  readonly name: string;
  readonly input: SignerInput;
  readonly remote?: RemoteKey | undefined;
}

/**
 * Throws the replacement procedure in an organization. The two changes of a rotation cannot be
 * signed together, and the channel would lack a voter while the second one collects signatures.
 */
export function rejectRotationInOrganization(clusterDir: ClusterDirectory, name = 'OLD'): void {
  const own = organizationOf(clusterDir);
  if (own === null) return;
  const message = 'No key was rotated. In an organization, rotate a key by replacing its orderer:';
  throw rejected(message, replacementSteps(name, own));
}

/** A replacement is a single change, so administrators can sign it in turn. */
function replacementSteps(name: string, own: string): string[] {
  const next = `${own}-NEW`;
  return [
    [`cairn orderer add ${next}`, 'and start it'],
    [`cairn organization export --out ${own}.yaml`, 'and send the file to the others'],
    [`cairn organization add ${own}.yaml`, 'every other organization'],
    [`cairn member replace ${name} ${next} -c CHANNEL --out change.yaml`, 'for each channel'],
    ['cairn channel config sign -f change.yaml', 'the other administrators, in turn'],
    ['cairn channel config apply -f change.yaml', 'you'],
    [`cairn orderer remove ${name}`, 'destroys the old key'],
  ].map(([command, comment]) => `${command}    # ${comment}`);
}

/**
 * Rotates the key. The returned key is null if the orderer has left its channels and must generate
 * the new key on its own machine.
 */
export async function rotateKey(context: RotationContext) {
  const { name, clusterDir, input, observer, remote } = context;
  const rotation = (await resumeRotation(context)) ?? (await beginRotation(context));
  const { key: oldKey, channels, ended } = rotation;
  const names = channels.map(({ channel }) => channel);
  const isHere = hasData(clusterDir, name);
  const keyNow = () =>
    isHere ? publicKeyOf(clusterDir.signingSeed(name)) : (remote?.read() ?? keyOf(context));
  if ((await keyNow()) === oldKey) await leaveAll(context, oldKey, channels);
  if (isHere) await restartWithNextKey(context, oldKey);
  await remote?.replace(oldKey, async () =>
    whyKeyIsNeeded({ name, key: oldKey }, await takeInventory(context), context),
  );
  for (const { channel } of ended) {
    const copies = await assessCopies(await queryOrderers([name], channel, context), context, 0);
    await deleteCopies(
      copies.filter((copy) => copy.status === 'channelRemoved'),
      input,
      context,
    );
  }
  const key = await keyNow();
  if (key === oldKey) return { name, key: null, channels: names };
  observer.onProgress(`${name} is joining ${names.join(', ') || 'no channel'} with its new key`);
  throwFirst(await forEachConcurrently(channels, (channelRef) => join(context, key, channelRef)));
  // New channels take the key from the seed, or from this file if the seed is on another machine.
  const [seed, old] = [clusterDir.signingSeed(name), clusterDir.removedSigningSeed(oldKey)];
  if (!isHere || existsSync(clusterDir.signingKey(name)))
    writeFile(clusterDir.signingKey(name), `${key}\n`);
  if (existsSync(seed) && publicKeyOf(seed) === oldKey) movePath(seed, old);
  const why = await destroyOldKey({ name, key: oldKey }, await takeInventory(context), context);
  if (why !== null && existsSync(old)) warnKeyKept(observer, old, why);
  removeFile(clusterDir.rotation(name));
  return { name, key, channels: names };
}

const hasData = (clusterDir: ClusterDirectory, name: string): boolean =>
  hasDataFile(dataDirectoryOf(clusterDir, name));

function throwFirst([failure]: readonly unknown[]): void {
  if (failure !== undefined) throw failure;
}

const TRIES_MAX = 10;
const RETRY_DELAY_MS = 2_000;

/**
 * Leaves all channels concurrently, so that no channel is without this orderer's vote for longer
 * than necessary.
 */
async function leaveAll(
  context: RotationContext,
  key: string,
  channels: readonly Membership[],
): Promise<void> {
  const { name, clusterDir } = context;
  const leaveEach = () =>
    forEachConcurrently(channels, async ({ channel }) =>
      leave(context, await readConfirmedState(channel, context), key),
    );
  const isRejected = (error: unknown) =>
    error instanceof CairnError && error.code === 'QUORUM_AT_RISK';
  let failures = await leaveEach();
  // Once the orderer has left some channels, retry the remaining channels, because a peer may have
  // been busy only briefly.
  const isPartly = failures.length < channels.length;
  for (let tries = 0; isPartly && tries < TRIES_MAX && failures.some(isRejected); tries++) {
    await sleep(RETRY_DELAY_MS);
    failures = await leaveEach();
  }
  // Another orderer has stopped since the check. Nothing has changed yet, so cancel the rotation.
  if (!isPartly && failures.some(isRejected)) {
    removeFile(clusterDir.rotation(name));
    removeFile(clusterDir.nextSigningSeed(name));
  }
  throwFirst(failures);
}

async function restartWithNextKey(context: RotationContext, oldKey: string): Promise<void> {
  const { name, clusterDir } = context;
  const [seed, next] = [clusterDir.signingSeed(name), clusterDir.nextSigningSeed(name)];
  if (existsSync(next)) {
    await stopProcess(clusterDir, name);
    await requireNoMembership(context).catch(async (error: unknown) => {
      await startOrderer(clusterDir, name);
      throw error;
    });
    const old = clusterDir.removedSigningSeed(oldKey);
    await replaceSeed(dataDirectoryOf(clusterDir, name), { seed, next, old });
  }
  await startOrderer(clusterDir, name);
}

/** The new identity would void the orderer's vote in a channel that it joined after the check. */
async function requireNoMembership(context: RotationContext): Promise<void> {
  const { name } = context;
  const [channel] = await findStoredMemberships(name, context);
  if (channel === undefined) return;
  throw rejected(
    `${name} has left its other channels, but keeps its key, because its data lists it as a member of ${channel}. Move that channel with "cairn member replace ${name} ORDERER -c ${channel}", and repeat this command.`,
  );
}

async function keyOf(context: RotationContext): Promise<string> {
  const { name } = context;
  const reply = await askOrderer(name, 'mychannel', context);
  if (reply !== null) return reply.key;
  const message = `${name} is not responding. It must be running while its key is rotated, so start it first.`;
  throw cairnError('NO_ANSWER', { message });
}

interface ActiveRotation extends Rotation {
  /**
   * Channels that were removed after the rotation started. If the orderer was down at that time, no
   * member is left to tell it about the removal.
   */
  readonly ended: readonly Membership[];
}

/** Returns null unless a rotation of this orderer's key is unfinished. */
export function readRotation(clusterDir: ClusterDirectory, name: string): Rotation | null {
  const path = clusterDir.rotation(name);
  if (!existsSync(path)) return null;
  return parseJsonFile(path, readTextOrFail(path), rotationSchema, (fault) =>
    rejected(
      `${fault} Delete the file, and add ${name} to any channel that it has left with "cairn member add".`,
    ),
  );
}

/** Returns the remaining work of an interrupted rotation, or null if there is none. */
async function resumeRotation(context: RotationContext): Promise<ActiveRotation | null> {
  const { name, clusterDir } = context;
  const rotation = readRotation(clusterDir, name);
  if (rotation === null) return null;
  const { key, channels } = rotation;
  const states = await readAllChannelStates(context, { waitMs: 0 });
  const running = states.filter((state) => state.kind === 'confirmed');
  const half = running.find(
    ({ channel, config }) => config.removed && channels.some((each) => each.channel === channel),
  );
  if (half !== undefined) throw unfinishedRemoval(half.channel);
  const isOver = ({ channel }: Membership): boolean =>
    isRemovedHere(clusterDir, channel) && !running.some((state) => state.channel === channel);
  const ended = channels.filter(isOver);
  return { key, channels: channels.filter((channelRef) => !ended.includes(channelRef)), ended };
}

async function beginRotation(context: RotationContext): Promise<ActiveRotation> {
  const { name, clusterDir } = context;
  const rotation = await checkRotation(context);
  if (hasData(clusterDir, name)) {
    generateSeed(clusterDir.nextSigningSeed(name), clusterDir.signingSeed(name));
  }
  writeSecret(clusterDir.rotation(name), `${JSON.stringify(rotation)}\n`);
  return { ...rotation, ended: [] };
}

/** A partially removed channel cannot accept the new key, and would treat the orderer as lost. */
const unfinishedRemoval = (channel: string): CommandError =>
  rejected(
    `The removal of ${channel} is incomplete. Run "cairn channel remove -c ${channel}" again first.`,
  );

/**
 * Returns the orderer's key and channels without changing anything. Throws if a channel cannot do
 * without the orderer during the rotation.
 */
export async function checkRotation(context: RotationContext): Promise<Rotation> {
  const { name, clusterDir } = context;
  const key = await keyOf(context);
  // This also shows that the machine is reachable, before the orderer leaves any channel.
  const stored = (await context.remote?.read()) ?? key;
  if (stored !== key) {
    throw rejected(
      `${name} signs with ${key}, but the seed on its machine has the key ${stored}. Restore that seed first.`,
    );
  }
  if (hasData(clusterDir, name) && runningProcess(clusterDir, name) === null) {
    throw rejected(
      `${name} was not started by "cairn up" or "cairn orderer start". Start it with one of those commands first.`,
    );
  }
  const seed = clusterDir.signingSeed(name);
  if (hasData(clusterDir, name) && publicKeyOf(seed) !== key) {
    throw rejected(
      `${name} signs with ${key}, but ${seed} has another key. Restore that seed first.`,
    );
  }
  const serving = requireChannelsOfOrderer(name, await readAllChannelStates(context), clusterDir);
  const channels = await mapConcurrently(serving, CHANNELS_IN_FLIGHT, async (state) => {
    const { channel, config } = state;
    if (config.removed) throw unfinishedRemoval(channel);
    const member = config.members.find((each) => each.name === name);
    if (member === undefined) {
      throw rejected(
        `${name} is still leaving ${channel}, and needs its key until then. See "cairn status -c ${channel}".`,
      );
    }
    if (member.key !== key) {
      throw rejected(
        `${name} signs with ${key}, but ${channel} lists the key ${member.key}. Restore the seed of that key, or run "cairn member replace ${name} NEW -c ${channel}".`,
      );
    }
    if (member.role === 'voter') await requireVoters(context, state);
    await leave(context, state, key, true).catch((error) =>
      adviseReplacement(error, name, channel),
    );
    return { channel, role: member.role };
  });
  return { key, channels };
}

function adviseReplacement(error: unknown, name: string, channel: string): never {
  if (!(error instanceof CairnError) || error.code !== 'NOT_APPROVED') throw error;
  const message = `${error.message} To sign in turn without sharing seeds, replace the orderer instead: run "cairn orderer add NEW" and "cairn member replace ${name} NEW -c ${channel} --out change.yaml".`;
  throw cairnError('NOT_APPROVED', { channel, message }, error);
}

/**
 * Checks that ordering can continue without the orderer, and that its absence does not reduce the
 * number of keys needed to sign for the channel.
 */
async function requireVoters(
  context: RotationContext,
  { channel, config }: ConfirmedState,
): Promise<void> {
  const { name } = context;
  const voters = votersOf(config).length;
  if (voters % 2 === 0) throw rejected(describeEvenVoters(context, channel, voters));
  if (voters === 1) {
    throw rejected(
      `${name} is the only voter of ${channel}. Add two more voters with "cairn member add ORDERER,ORDERER -c ${channel}", run this command again, and then remove them.`,
    );
  }
  const survey = await surveyChannel(context, channel, participantsOf(config));
  const others = config.members.filter((member) => member.role === 'voter' && member.name !== name);
  const down = others.filter((other) => !hasVote(survey, other.name));
  if (others.length - down.length > others.length / 2) return;
  const names = down.map((other) => other.name).join(', ');
  throw rejected(
    `${channel} would lose its quorum without ${name}, because ${names} is down or not voting. Start it first. If it is lost, try "cairn member replace ${name} ORDERER -c ${channel}".`,
  );
}

function describeEvenVoters(context: RotationContext, channel: string, voters: number): string {
  const { clusterDir } = context;
  const halfDone = unfinishedRotations(clusterDir).find(({ names }) =>
    names.some((name) => existsSync(clusterDir.rotation(name))),
  );
  const remedy =
    halfDone === undefined
      ? `add a voter with "cairn member add ORDERER -c ${channel}", run this command again, and then remove that voter`
      : `finish the rotation of ${halfDone.names.join(', ')} with "${halfDone.command}"`;
  const keys = `${voters / 2} of the keys instead of ${voters / 2 + 1}`;
  return `${channel} has ${voters} voters. Without ${context.name}, ${keys} would be enough to sign for the channel. First ${remedy}.`;
}

async function leave(
  context: RotationContext,
  state: ConfirmedState,
  key: string,
  dryRun = false,
): Promise<void> {
  const stays = (member: Member) => member.name !== context.name || member.key !== key;
  const input = { ...context.input, dryRun };
  await editMembers(state, [context.name], (members) => members.filter(stays), input, context);
}

async function join(
  context: RotationContext,
  key: string,
  { channel, role }: Membership,
): Promise<void> {
  const { name } = context;
  const state = await readConfirmedState(channel, context);
  // Use the known key: an attacker with the orderer's login could report a different one.
  const added = { name: parseOrdererName(name), key, role };
  const next = (members: readonly Member[]) =>
    sortedByName([...members.filter((member) => member.name !== name), added]);
  await editMembers(state, [name], next, context.input, context);
}
