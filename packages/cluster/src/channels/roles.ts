/** Determines which channels still need an orderer or an organization, or might. */

import { existsSync } from 'node:fs';
import { askOrderer } from '@cairn/client/administration';
import type { ChannelConfig } from '@cairn/ledger';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import {
  readGenesisConfig,
  removedId,
  withdrawnChannels,
  withdrawnId,
} from '../directory/genesis.ts';
import { knownOrganizations, type Organization, ownerOf } from '../directory/organizations.ts';
import { organizationOf } from '../directory/own-organization.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { type KnownWriter, knownWriters } from '../directory/writers.ts';
import { readAllChannelStates } from './inventory.ts';
import { isForeignOrderer } from './member-keys.ts';
import { participantsOf } from './plan.ts';
import { describeUnownedAdministrators } from './policies.ts';
import {
  type ChannelState,
  type ConfirmedState,
  ELECTION_WAIT_MS,
  unconfirmedError,
} from './state.ts';
import { findStrayWriters, writerRemoval } from './writer-policy.ts';

/** Whether this directory has verified the ledger's removal, or the view itself proves it. */
export function isRemovedLedger(state: ChannelState, clusterDir: ClusterDirectory): boolean {
  if (state.kind === 'unknown') return false;
  if (state.config.removed === true) return true;
  if (state.kind !== 'stale' || removedId(clusterDir, state.channel) !== state.channelId)
    return false;
  // The record outlives a recovery from another directory, so it counts only for a ledger that can
  // never elect a leader.
  const { silent, without, info } = state;
  const gone = info.voters.filter(({ name }) => without.includes(name));
  return silent.length === 0 && 2 * gone.length >= info.voters.length;
}

/** Whether a channel without a leader belongs to other organizations, and so blocks nothing here. */
export function isForeignOutage(state: ChannelState, clusterDir: ClusterDirectory): boolean {
  if (state.kind !== 'stale' || organizationOf(clusterDir) === null) return false;
  if (readClusterFile(clusterDir)?.channels.includes(state.channel)) return false;
  return participantsOf(state.config).every(
    (name) => isForeignOrderer(clusterDir, name) || state.without.includes(name),
  );
}

/**
 * A stale view may predate the orderer's membership, so the orderer itself must report no copy. If no
 * orderer has a view, a stopped orderer's data or the saved genesis block stands in for one.
 */
export function isOutsideChannel(
  name: string,
  state: ChannelState,
  clusterDir: ClusterDirectory,
): boolean {
  if (state.kind === 'confirmed' || !state.without.includes(name)) return false;
  if (state.kind === 'stale') return !participantsOf(state.config).includes(name);
  if (state.stored !== undefined) return !participantsOf(state.stored).includes(name);
  const saved = clusterDir.genesis(state.channel);
  return existsSync(saved) && !participantsOf(readGenesisConfig(saved)).includes(name);
}

/** Returns the channels that the orderer serves, and those for which that cannot be ruled out. */
export function channelsOfOrderer(
  name: string,
  states: readonly ChannelState[],
  clusterDir: ClusterDirectory,
) {
  const serving = states
    .filter((state) => state.kind === 'confirmed')
    .filter(({ config }) => participantsOf(config).includes(name));
  const isRuledOut = (state: ChannelState) =>
    isOutsideChannel(name, state, clusterDir) ||
    isRemovedLedger(state, clusterDir) ||
    isForeignOutage(state, clusterDir);
  const unconfirmed = states
    .filter((state) => state.kind !== 'confirmed')
    .filter((state) => !isRuledOut(state));
  return { serving, unconfirmed };
}

/** Like `channelsOfOrderer`, but throws unless the list is complete. */
export function requireChannelsOfOrderer(
  name: string,
  states: readonly ChannelState[],
  clusterDir: ClusterDirectory,
): ConfirmedState[] {
  const { serving, unconfirmed } = channelsOfOrderer(name, states, clusterDir);
  const [first] = unconfirmed;
  if (first === undefined) return serving;
  const { code, message: why } = unconfirmedError(first);
  const message = `Nothing was changed, because ${first.channel} may need ${name}. ${why}`;
  throw cairnError(code, { channel: first.channel, message });
}

/**
 * Returns the withdrawn channels that may still list the orderer. `requireChannelsOfOrderer` judges
 * those that have a leader, but misses the others, because no orderer advertises a withdrawn copy.
 */
export async function findWithdrawnMemberships(
  name: string,
  states: readonly ChannelState[],
  { clusterDir, patient }: Connection,
): Promise<string[]> {
  const judged = withdrawnChannels(clusterDir).map(async (channel) => {
    const id = withdrawnId(clusterDir, channel);
    if (states.some((state) => state.kind === 'confirmed' && state.channelId === id)) return [];
    const reply = await askOrderer(name, channel, patient);
    if (reply === null || reply.withdrawn) return [channel];
    if (reply.left.some((each) => each === id)) return [];
    // An original member that has lost its disk may still be restored from a backup.
    const original = participantsOf(readGenesisConfig(clusterDir.withdrawnGenesis(channel)));
    return original.includes(name) ? [channel] : [];
  });
  return (await Promise.all(judged)).flat();
}

/** Returns a sentence for each channel that still lists a key of the organization, or might. */
export async function findRemainingRoles(organization: Organization, connection: Connection) {
  const { clusterDir } = connection;
  const all = await readAllChannelStates(connection, { waitMs: ELECTION_WAIT_MS });
  const states = all.filter((state) => !isForeignOutage(state, clusterDir));
  const known = states.filter((state) => state.kind !== 'unknown');
  const unconfirmed = states.filter((state) => state.kind !== 'confirmed');
  const [organizations, writers] = [knownOrganizations(clusterDir), knownWriters(clusterDir)];
  const own = writers.filter((writer) => writer.organization === organization.name);
  return {
    remaining: [
      ...known.flatMap(({ config }) => describeRoles(organization, own, config)),
      ...unconfirmed.map((state) => unconfirmedError(state).message),
    ],
    /** These keys may be anyone's, so they call for a warning but not for a prompt. */
    unowned: known.flatMap(({ channel, config }) => [
      ...describeUnownedAdministrators(channel, config.policies.admins?.keys ?? [], organizations),
      ...findStrayWriters(config, organizations, writers)
        .filter((stray) => own.every(({ key }) => key !== stray.key))
        .map(({ problem, remedy }) => `${problem} ${remedy}`),
    ]),
  };
}

function describeRoles(
  organization: Organization,
  own: readonly KnownWriter[],
  config: ChannelConfig,
): string[] {
  const { channel, policies } = config;
  const isOwnKey = (key: string) => ownerOf([organization], key) !== null;
  const roles = participantsOf(config).filter((name) => name.startsWith(`${organization.name}-`));
  if (policies.admins?.keys.some(isOwnKey)) roles.push(`the administrator of ${organization.name}`);
  const writers = (policies.writers?.keys ?? []).flatMap(
    (key) => own.find((writer) => writer.key === key)?.name ?? (isOwnKey(key) ? key : []),
  );
  const removal = writerRemoval(organization.name, channel);
  return [
    ...(roles.length === 0 ? [] : [`${channel} still lists ${roles.join(' and ')}.`]),
    ...(writers.length === 0
      ? []
      : [
          `${channel} still accepts transactions from ${[...new Set(writers)].join(', ')}. To end that, run ${removal}.`,
        ]),
  ];
}
