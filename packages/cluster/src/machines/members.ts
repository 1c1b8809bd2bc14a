/**
 * Adds an orderer on a new machine, and replaces lost machines.
 *
 *   Step of a replacement                          Skipped on a rerun if
 *   ---------------------------------------------  ---------------------------------
 *   1. Record the orderer's channels and roles     the machine has a key
 *   2. Remove the old key from those channels      the machine has a key
 *   3. Revoke the old login                        the machine has a key
 *   4. Set up the machine, which generates a key   nothing differs
 *   5. Add the new key to the channels             they list that key
 *
 * The new orderer starts only after step 2, so it never sends a frame that its peers would reject.
 */
import { existsSync } from 'node:fs';
import { basename, join } from 'node:path';
import { type Member, type MemberRole, parseOrdererName } from '@cairn/ledger';
import { makeDirectory, movePath, removeFile } from '@cairn/platform/files';
import { describeFailure, rejected, retryOnCode, unavailable, usageError } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import { type Administration, mapConcurrently } from '../channels/administration.ts';
import type { SignerInput } from '../channels/approvals.ts';
import { readAllChannelStates } from '../channels/inventory.ts';
import { editMembers } from '../channels/member-changes.ts';
import { roleOf } from '../channels/plan.ts';
import { channelsOfOrderer, isRemovedLedger } from '../channels/roles.ts';
import { readConfirmedState, requireConfirmed } from '../channels/state.ts';
import { requireClusterFile, requireOrderer } from '../directory/cluster-file.ts';
import { isRemovedHere, knownChannels } from '../directory/genesis.ts';
import { generateSeed, signingKeyOf } from '../directory/keys.ts';
import { withFileLock } from '../directory/lock.ts';
import {
  findMachine,
  isUndeployed,
  type Machine,
  type MachineAddress,
  requireMachine,
  saveMachine,
} from '../directory/machines-file.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { prefixInEffect } from '../directory/prefix.ts';
import { sortedByName, writeNatsConfiguration } from '../directory/user-lists.ts';
import { addOrderer, requireOrdererName } from '../lifecycle/orderers.ts';
import { readRotation, rejectRotationInOrganization } from '../lifecycle/rotate-key.ts';
import { withoutAdviceOn } from './advice.ts';
import { requireFormerHostsDown } from './former-hosts.ts';
import { moveNatsServer } from './move-nats.ts';
import { moveNatsAddress } from './nats-addresses.ts';
import { requireOldOrdererDown } from './old-orderer.ts';
import { type DeployContext, waitForPossibleVotes } from './quorum.ts';
import { requireBackup, restoreOnMachine } from './restore.ts';
import { Rollout, targetsOf } from './rollout.ts';
import { withAddress } from './setup.ts';
import { labelOf } from './ssh.ts';

interface Membership {
  readonly channel: string;
  readonly role: MemberRole;
}

interface MachineRequest extends SignerInput {
  /** A backup with which to seed the new machine. */
  readonly backup?: string | undefined;
  readonly overwrite?: boolean | undefined;
}

export interface OrdererReport {
  readonly name: string;
  readonly host: string;
  /** Null if the orderer is retired, and its machine runs only NATS. */
  readonly key: string | null;
  readonly channels: readonly Membership[];
}

export interface MachinesReport {
  readonly orderers: readonly OrdererReport[];
  /** Set if the task is complete, but other machines do not match the cluster directory. */
  readonly failure: Error | null;
}

const CHANNELS_AT_ONCE = 8;
/** NATS can keep routing requests to a server for this long after its machine is lost. */
const LOST_SERVER_MS = 60_000;

const administer = <T>(context: DeployContext, work: (session: Administration) => Promise<T>) =>
  context.asAdministrator((connection) => work({ ...connection, observer: context.observer }));

function requireFreeHost(
  clusterDir: ClusterDirectory,
  name: string,
  { host }: MachineAddress,
): void {
  const other = targetsOf(clusterDir).find((it) => it.host === host && it.name !== name);
  if (other === undefined) return;
  const advice = other.hasOrderer
    ? 'Choose another machine. To move only a NATS server there, first retire the orderer that runs next to that server.'
    : `That orderer is retired, so you can reuse its name with "cairn orderer add ${other.name} --machine ${host}".`;
  throw usageError(`${host} is already the machine of ${other.name}. ${advice}`);
}

export interface AddRequest extends MachineRequest {
  readonly address: MachineAddress;
  readonly channels: readonly string[] | 'all';
  readonly role: MemberRole;
}

export async function addMachine(name: string, request: AddRequest, context: DeployContext) {
  const { clusterDir } = context;
  const { address, role, backup, overwrite } = request;
  requireOrdererName(clusterDir, name);
  requireFreeHost(clusterDir, name, address);
  if (backup !== undefined) requireBackup(backup);
  const present = targetsOf(clusterDir).find((target) => target.name === name);
  if (present?.hasOrderer && present.host !== address.host && !isUndeployed(clusterDir, name)) {
    throw rejected(
      `${name} is already on ${present.host}. Choose another name, or move it with "cairn orderer replace ${name} --machine ${address.host}".`,
    );
  }
  const channels = await administer(context, (session) => findChannels(request.channels, session));
  const machine = { runsNats: false, ...findMachine(clusterDir, name), name, ...address };
  // A mistyped or unsuitable host must leave no trace in the cluster directory.
  const plan = (await Rollout.plan({ candidate: machine, overwrite }, context)).require(name);
  if (present !== undefined) await requireFormerHostsDown([plan], context);
  await withFileLock(clusterDir, () => record(clusterDir, machine));
  await addOrderer(clusterDir, { name, hasRemoteSeed: organizationOf(clusterDir) === null });
  const returnsTo = channels.map((channel) => ({ channel, role }));
  return await setUpAndJoin([{ ...machine, returnsTo }], request, context);
}

async function findChannels(names: readonly string[] | 'all', session: Administration) {
  if (names.length === 0) return [];
  if (organizationOf(session.clusterDir) !== null) {
    throw usageError(
      'An organization adds a member with the signatures of the others. Omit the channels, and then follow docs/guides/organizations.md.',
    );
  }
  const states =
    names === 'all'
      ? await readAllChannelStates(session)
      : await Promise.all(names.map((name) => readConfirmedState(name, session)));
  return states
    .filter((state) => !isRemovedLedger(state, session.clusterDir))
    .map((state) => requireConfirmed(state).channel);
}

export interface ReplaceRequest extends MachineRequest {
  /** The new machine, unless it has taken over the host name of the lost one. */
  readonly address?: MachineAddress | undefined;
}

export interface ReplaceReport extends MachinesReport {
  /** The orderers that have kept their keys. */
  readonly intact: readonly string[];
  /** The orderers that had no key to replace, because the first deployment did not reach them. */
  readonly installed: readonly string[];
}

/** Returns the existing machine that is to take over the NATS server of a retired orderer, if any. */
function findSuccessor(clusterDir: ClusterDirectory, name: string, address: MachineAddress) {
  const targets = targetsOf(clusterDir);
  const former = findMachine(clusterDir, name);
  const other = targets.find((it) => it.host === address.host && it.name !== name);
  const isRetired = !targets.some((it) => it.name === name && it.hasOrderer);
  if (former === undefined || other === undefined || !isRetired) return null;
  // An interrupted move has already passed the role on.
  if (!former.runsNats && !other.runsNats) return null;
  const { hasOrderer: _, ...successor } = other;
  return { former, successor: { ...successor, user: address.user ?? successor.user } };
}

/** Several orderers leave in one change, because a channel may have no quorum after only one has. */
export async function replaceMachines(
  names: readonly string[],
  request: ReplaceRequest,
  context: DeployContext,
): Promise<ReplaceReport> {
  const { clusterDir } = context;
  const { address, backup, overwrite } = request;
  rejectRotationInOrganization(clusterDir, names[0]);
  if (address !== undefined && names.length > 1)
    throw usageError(
      '--machine applies to one orderer. Replace the others with separate commands.',
    );
  const move = address && findSuccessor(clusterDir, names[0]!, address);
  if (move) {
    const { former, successor } = move;
    if (backup !== undefined)
      throw usageError(`${former.name} is retired, so it needs no backup. Omit --backup.`);
    const failure = await moveNatsServer(former, successor, { overwrite }, context);
    const orderers = [{ name: former.name, host: successor.host, key: null, channels: [] }];
    return { orderers, failure, intact: names, installed: [] };
  }
  const natsOnly = targetsOf(clusterDir).flatMap((it) => (it.hasOrderer ? [] : it.name));
  for (const name of names) if (!natsOnly.includes(name)) requireOrderer(clusterDir, name);
  if (address !== undefined) requireFreeHost(clusterDir, names[0]!, address);
  if (backup !== undefined) requireBackup(backup);
  const machines = names
    .map((name) => requireMachine(clusterDir, name))
    .map((machine) => withAddress(clusterDir, machine, address ?? machine));
  const rollout = await Rollout.plan({ candidate: address && machines[0], overwrite }, context);
  const plans = names.map((name) => rollout.require(name));
  // Such an orderer has no channel to leave, and NATS may not run yet.
  const isFirstDeployment = knownChannels(clusterDir).length === 0;
  const installed = names.filter(
    (name) => isFirstDeployment && !natsOnly.includes(name) && isUndeployed(clusterDir, name),
  );
  const deployed = plans.filter(({ target }) => !installed.includes(target.name));
  await requireFormerHostsDown(deployed, context);
  for (const plan of deployed) await requireOldOrdererDown(plan, context);
  const empty = machines.filter(({ name }) =>
    deployed.some(
      ({ target, facts }) => target.name === name && target.hasOrderer && !facts.hasSeed,
    ),
  );
  if (empty.length > 0)
    await administer(context, (session) => retire(empty, request, rollout, session));
  const intact = machines.filter((it) => !empty.includes(it) && it.returnsTo === undefined);
  // The operator has moved the orderer's files to the new host, or the orderer has none yet.
  for (const machine of intact) await withFileLock(clusterDir, () => record(clusterDir, machine));
  const recorded = names.map((name) => requireMachine(clusterDir, name));
  const report = await setUpAndJoin(recorded, request, context);
  const kept = intact.map(({ name }) => name).filter((name) => !installed.includes(name));
  return { ...report, intact: kept, installed };
}

function record(clusterDir: ClusterDirectory, machine: Machine): void {
  const { host } = findMachine(clusterDir, machine.name) ?? machine;
  moveNatsAddress(clusterDir, host, machine.host);
  saveMachine(clusterDir, machine);
}

/** Performs steps 1 to 3. */
async function retire(
  machines: readonly Machine[],
  input: SignerInput,
  rollout: Rollout,
  session: Administration,
) {
  const { clusterDir, observer } = session;
  const names = machines.map(({ name }) => name);
  const states = await readAllChannelStates(session);
  const [stopped] = names.flatMap((it) => channelsOfOrderer(it, states, clusterDir).unconfirmed);
  if (stopped !== undefined) {
    const message = `Nothing was changed, because ${stopped.channel} has no leader. Start its members that are down. If it has permanently lost its majority, run "cairn recover --all" first.`;
    throw cairnError('NO_LEADER', { channel: stopped.channel, message });
  }
  const serving = [
    ...new Set(names.flatMap((it) => channelsOfOrderer(it, states, clusterDir).serving)),
  ];
  const leave = (dryRun: boolean) =>
    mapConcurrently(serving, CHANNELS_AT_ONCE, (state) => {
      const stays = (members: readonly Member[]) =>
        members.filter(({ name }) => !names.includes(name));
      const edit = () => editMembers(state, names, stays, { ...input, dryRun }, session);
      return retryOnCode('NO_ANSWER', LOST_SERVER_MS, edit, observer);
    });
  await leave(true).catch(adviseOnOtherLosses);
  await rollout.claim();
  await withFileLock(clusterDir, () => {
    for (const machine of machines) {
      const current = serving.flatMap(({ channel, config }): Membership[] => {
        const role = config.removed ? undefined : roleOf(config, machine.name);
        return role === undefined ? [] : [{ channel, role }];
      });
      // The machine may have been lost during a rotation or an earlier replacement.
      const earlier = [
        ...(machine.returnsTo ?? []),
        ...(readRotation(clusterDir, machine.name)?.channels ?? []),
      ];
      const roles = new Map([...current, ...earlier].map((each) => [each.channel, each]));
      record(clusterDir, { ...machine, returnsTo: [...roles.values()] });
    }
  });
  observer.onProgress(`removing the old ${names.join(', ')} from the channels`);
  await leave(false);
  await withFileLock(clusterDir, () => {
    for (const name of names) forgetKeys(clusterDir, name);
    const cluster = requireClusterFile(clusterDir);
    writeNatsConfiguration(clusterDir, cluster, prefixInEffect(clusterDir, cluster));
  });
}

function adviseOnOtherLosses(error: unknown): never {
  if (!(error instanceof CairnError) || error.code !== 'QUORUM_AT_RISK') throw error;
  const message = `${error.message} If other machines are lost too, name them all, as in "cairn orderer replace orderer2,orderer3".`;
  throw cairnError('QUORUM_AT_RISK', { message }, error);
}

/** A copy of the signing seed is kept, because a backup may list its key. */
function forgetKeys(clusterDir: ClusterDirectory, name: string): void {
  const [seed, login] = [clusterDir.signingSeed(name), clusterDir.loginSeed(name)];
  if (existsSync(seed)) {
    const directory = clusterDir.removedOrderer(name);
    makeDirectory(directory, 0o700);
    movePath(seed, join(directory, `${signingKeyOf(clusterDir, name)}.${basename(seed)}`));
  }
  removeFile(clusterDir.signingKey(name));
  removeFile(clusterDir.rotation(name));
  generateSeed(`${login}.next`);
  movePath(`${login}.next`, login);
}

/** Performs steps 4 and 5. Other machines restart afterward, when the channels have all their voters. */
async function setUpAndJoin(
  machines: readonly Machine[],
  request: MachineRequest,
  context: DeployContext,
): Promise<MachinesReport> {
  const { clusterDir, observer } = context;
  const { backup, overwrite } = request;
  const rollout = await Rollout.plan({ overwrite }, context);
  const lost = machines.find(({ name }) => rollout.require(name).isLost);
  if (lost !== undefined)
    throw rejected(`${labelOf(lost)} has lost its key. Run "cairn orderer replace ${lost.name}".`);
  await rollout.prepare();
  for (const machine of machines) {
    const { target, facts } = rollout.require(machine.name);
    if (backup !== undefined && target.hasOrderer && !facts.hasData)
      await restoreOnMachine(machine, { backup, force: false }, context).catch(adviseOnBackup);
  }
  await rollout.start();
  const orderers = machines.map(({ name, host, returnsTo = [] }): OrdererReport => {
    if (!rollout.require(name).target.hasOrderer) return { name, host, key: null, channels: [] };
    const channels = returnsTo.filter(({ channel }) => !isRemovedHere(clusterDir, channel));
    return { name, host, key: signingKeyOf(clusterDir, name)!, channels };
  });
  const channels = [
    ...new Set(orderers.flatMap((it) => it.channels.map(({ channel }) => channel))),
  ];
  if (channels.length > 0) {
    observer.onProgress(`adding ${orderers.map(({ name }) => name).join(', ')} to the channels`);
    await administer(context, (session) =>
      mapConcurrently(channels, CHANNELS_AT_ONCE, (it) =>
        joinChannel(it, orderers, request, session),
      ),
    );
  }
  await withFileLock(clusterDir, () => {
    for (const { returnsTo: _, ...machine } of machines) saveMachine(clusterDir, machine);
  });
  // Joining has waited for the others. An orderer that has moved with its files joins nothing.
  for (const { name } of orderers.filter((it) => it.key !== null && it.channels.length === 0)) {
    const { target, facts, starts } = rollout.require(name);
    if (facts.hasSeed && starts.includes('orderer')) await waitForPossibleVotes(target, context);
  }
  await rollout.restart();
  await rollout.confirm();
  return { orderers, failure: rollout.failure };
}

/** The machine reports the advice of `cairn orderer restore`, which has other flags. */
function adviseOnBackup(error: unknown): never {
  const { code, message } = describeFailure(error);
  const cause = withoutAdviceOn('--force', message);
  if (code !== 'DEPLOY_FAILED' || cause === message) throw error;
  throw unavailable(code, `${cause} Repeat this command with another backup, or without --backup.`);
}

async function joinChannel(
  channel: string,
  orderers: readonly OrdererReport[],
  input: SignerInput,
  session: Administration,
): Promise<void> {
  const added = orderers.flatMap(({ name, key, channels }) =>
    channels
      .filter((each) => each.channel === channel)
      .map(({ role }): Member => ({ name: parseOrdererName(name), key: key!, role })),
  );
  const names: string[] = added.map(({ name }) => name);
  const next = (members: readonly Member[]) =>
    sortedByName([...members.filter(({ name }) => !names.includes(name)), ...added]);
  const state = await readConfirmedState(channel, session);
  for (const warning of await editMembers(state, names, next, input, session))
    session.observer.onWarning(warning);
}
