/**
 * Finds all channels of a cluster. `cluster.json` omits those that a program or another directory
 * created, and only running orderers advertise theirs, so the data of stopped orderers is read too.
 *
 * Invariant: stored data only shows that a channel exists, and a leader's view of it always prevails.
 */
import { discoverCluster, requireDiscovery } from '@cairn/client/internal';
import { describeFailure } from '@cairn/toolkit';
import { cairnError } from '@cairn/transport';
import type { Connection } from '../connection.ts';
import { readClusterFile } from '../directory/cluster-file.ts';
import { dataDirectoryOf } from '../directory/orderer-file.ts';
import type { ClusterDirectory } from '../directory/paths.ts';
import { readStoredConfigs, type StoredConfig } from '../directory/stored-data.ts';
import { listedOrderers, mapConcurrently } from './administration.ts';
import { participantsOf } from './plan.ts';
import {
  CHANNELS_IN_FLIGHT,
  type ChannelState,
  ELECTION_WAIT_MS,
  readChannelState,
  type StateOptions,
  type UnknownState,
} from './state.ts';

export interface Inventory {
  /** In the order of names. */
  readonly states: readonly ChannelState[];
  /** Why further channels may exist, as clauses. Empty if `states` is complete. */
  readonly gaps: readonly string[];
}

/** Completes a sentence such as "The key is kept because". */
export const describeGaps = (gaps: readonly string[]): string =>
  `a channel that no running orderer has may need it: ${gaps.join('; ')}`;

/** A ledger in the data of a stopped orderer, which is a member according to that data. */
interface StoredMembership extends StoredConfig {
  readonly orderer: string;
}

/** Returns null if the data is not on this machine, and throws if it is unreadable or in use. */
async function readMemberships(
  clusterDir: ClusterDirectory,
  orderer: string,
): Promise<StoredMembership[] | null> {
  const stored = await readStoredConfigs(dataDirectoryOf(clusterDir, orderer));
  // `findWithdrawnMemberships` covers the withdrawn copies.
  const isCurrent = ({ config, isWithdrawn }: StoredConfig) =>
    !isWithdrawn && !config.removed && participantsOf(config).includes(orderer);
  return stored?.filter(isCurrent).map((each) => ({ ...each, orderer })) ?? null;
}

async function readSilentOrderers(clusterDir: ClusterDirectory, names: readonly string[]) {
  const memberships: StoredMembership[] = [];
  const inspected: string[] = [];
  const gaps: string[] = [];
  for (const name of names) {
    try {
      const found = await readMemberships(clusterDir, name);
      if (found === null) gaps.push(`${name} did not respond and has no data on this machine`);
      else inspected.push(name);
      memberships.push(...(found ?? []));
    } catch (error) {
      const why = describeFailure(error).message.replace(/\.$/, '');
      gaps.push(`${name} did not respond and its data is unreadable (${why})`);
    }
  }
  return { memberships, inspected, gaps };
}

/** Describes a channel that only stopped orderers know. `inspected` had their data read. */
function storedState(
  state: UnknownState,
  copies: readonly StoredMembership[],
  inspected: readonly string[],
): UnknownState {
  const { channel } = state;
  const holders = copies.map(({ orderer }) => orderer);
  const names = holders.join(', ');
  const message = `No orderer responded for ${channel}, which is in the data of ${names}. Start ${names}, and repeat the command.`;
  return {
    ...state,
    without: [...state.without, ...inspected.filter((name) => !holders.includes(name))],
    error: cairnError('NO_ANSWER', { channel, message }),
    stored: copies.toSorted((one, other) => other.number - one.number)[0]!.config,
  };
}

export async function takeInventory(
  connection: Connection,
  { waitMs = connection.patient.timeoutMs }: Pick<StateOptions, 'waitMs'> = {},
): Promise<Inventory> {
  const { clusterDir } = connection;
  const cluster = readClusterFile(clusterDir);
  const expected = listedOrderers(connection);
  const { orderers: running, channels: advertised } = await discoverCluster(connection, expected);
  const known = new Set([...(cluster?.channels ?? []), ...advertised]);
  if (known.size === 0) await requireDiscovery(connection);
  const silent = (cluster?.orderers ?? [])
    .map(({ name }) => name)
    .filter((name) => !running.includes(name));
  const { memberships, inspected, gaps } = await readSilentOrderers(clusterDir, silent);
  const names = [...new Set([...known, ...memberships.map(({ config }) => config.channel)])].sort();
  // The channels share one wait, so that an outage does not cost a timeout for each of them.
  let deadlineMs = Number.POSITIVE_INFINITY;
  const states = await mapConcurrently(names, CHANNELS_IN_FLIGHT, async (name) => {
    const startMs = performance.now();
    const options = { waitMs: Math.min(waitMs, deadlineMs - startMs) };
    const state = await readChannelState(name, connection, options);
    if (state.kind !== 'confirmed') deadlineMs = Math.min(deadlineMs, startMs + waitMs);
    const copies = memberships.filter(({ config }) => config.channel === name);
    if (state.kind === 'unknown')
      return known.has(name) ? state : storedState(state, copies, inspected);
    for (const { orderer, channelId } of copies)
      if (channelId !== state.channelId) gaps.push(`${orderer} has another ledger named ${name}`);
    return state;
  });
  return { states, gaps };
}

/** For commands that act on the channels that they find, and conclude nothing about others. */
export const readAllChannelStates = async (...args: Parameters<typeof takeInventory>) =>
  (await takeInventory(...args)).states;

/**
 * Returns the channels whose stored copies list a stopped orderer, unless their leader confirms that
 * it has left. A channel can be created on an orderer until it stops, so call this afterward.
 */
export async function findStoredMemberships(
  name: string,
  connection: Connection,
): Promise<string[]> {
  const copies = (await readMemberships(connection.clusterDir, name)) ?? [];
  const judged = await mapConcurrently(copies, CHANNELS_IN_FLIGHT, async (copy) => {
    const { channel } = copy.config;
    const options = { channelId: copy.channelId, waitMs: ELECTION_WAIT_MS };
    const state = await readChannelState(channel, connection, options);
    const hasLeft = state.kind === 'confirmed' && !participantsOf(state.config).includes(name);
    return hasLeft ? [] : [channel];
  });
  return judged.flat();
}
