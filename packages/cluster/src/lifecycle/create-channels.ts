/**
 * Creates the channels of a local cluster. The orderers are the source of truth: a channel that
 * exists on any orderer is never recreated, regardless of the local files.
 */

import { existsSync } from 'node:fs';
import {
  type ChannelWish,
  channelStatus,
  type FoundingReport,
  foundChannel,
  surveyChannel,
} from '@cairn/client/administration';
import { canFormQuorum } from '@cairn/client/internal';
import { equalBytes, LedgerError, toHex } from '@cairn/ledger';
import { nodeCrypto } from '@cairn/platform';
import { removeFile, writeFile } from '@cairn/platform/files';
import { readFileOrFail } from '@cairn/toolkit';
import { CairnError, cairnError } from '@cairn/transport';
import {
  type Administration,
  forEachConcurrently,
  ordererNames,
} from '../channels/administration.ts';
import {
  type ChannelPlan,
  differencesFrom,
  rejectNameConflict,
  requireOwnMembers,
} from '../channels/create.ts';
import { ELECTION_WAIT_MS, readChannelState, unconfirmedError } from '../channels/state.ts';
import { type Connection, withClusterUser } from '../connection.ts';
import { type ClusterFile, setChannelsListed } from '../directory/cluster-file.ts';
import { recordConsent } from '../directory/consent.ts';
import {
  invalidDefinition,
  isRemovedHere,
  knownChannels,
  readGenesisConfig,
  resolveDefinition,
} from '../directory/genesis.ts';
import { administratorsOf } from '../directory/keys.ts';
import { administratorName, type ClusterDirectory } from '../directory/paths.ts';
import { type ClusterSpec, channelsDirectory, currentDefinitions } from './init.ts';

/** Each channel takes several round trips, so this many are created or checked together. */
const BATCH_CHANNELS = 16;

/**
 * Creates a channel. If the definition lists no administrators, uses those of the cluster
 * directory.
 */
export async function createChannel(
  spec: ChannelWish,
  connection: Connection,
  { mayReuseName = true } = {},
): Promise<FoundingReport> {
  const { clusterDir } = connection;
  const path = clusterDir.genesis(spec.channel);
  const admins = spec.policies?.admins ?? administratorsOf(clusterDir);
  const policies = { ...spec.policies, ...(admins !== undefined && { admins }) };
  let proposed: Uint8Array | undefined;
  try {
    const kept = existsSync(path) ? new Uint8Array(readFileOrFail(path)) : null;
    const keep = (genesis: Uint8Array) => {
      writeFile(path, genesis);
      proposed = genesis;
    };
    const listOrderers = () => ordererNames(connection);
    const ports = {
      ...connection.patient,
      crypto: nodeCrypto,
      kept,
      keep,
      mayReuseName,
      listOrderers,
    };
    const report = await foundChannel({ ...spec, policies }, ports);
    const { block, config } = report.genesis;
    const members = config.members.map(({ name }) => name);
    if (report.outcome !== 'existed') recordConsent(clusterDir, spec.channel, block.bytes, members);
    return report;
  } catch (error) {
    // A genesis block that lost to a concurrent creation would pin a ledger that never starts.
    const hasLost = error instanceof CairnError && error.code === 'CHANNEL_EXISTS';
    if (hasLost && proposed && existsSync(path) && equalBytes(readFileOrFail(path), proposed))
      removeFile(path);
    throw error instanceof LedgerError ? invalidDefinition(spec.channel, error.message) : error;
  }
}

export interface SkippedChannel {
  readonly outcome: 'skipped';
  readonly reason: string;
}

/**
 * Creates a channel for a deployment that applies all its definitions at every start. A leftover
 * definition must not start a second ledger, in which a used id would get a second receipt. The
 * orderers are queried too, because the channel may have been removed from another machine.
 */
export async function createUnlessRemoved(
  spec: ChannelWish,
  connection: Connection,
): Promise<FoundingReport | SkippedChannel> {
  if (isRemovedHere(connection.clusterDir, spec.channel)) {
    return { outcome: 'skipped', reason: `Channel ${spec.channel} was removed.` };
  }
  try {
    return await createChannel(spec, connection, { mayReuseName: false });
  } catch (error) {
    if (!(error instanceof CairnError) || error.code !== 'CHANNEL_REMOVED') throw error;
    return { outcome: 'skipped', reason: error.message };
  }
}

/** Returns the channels to create, including those that have a genesis block but no definition. */
function channelsToCreate(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  directory: string,
): ChannelWish[] {
  const orderers = cluster.orderers.map(({ name }) => name);
  const defined = currentDefinitions(clusterDir, directory).map((file) =>
    resolveDefinition(clusterDir, file, orderers),
  );
  const undefinedHere = knownChannels(clusterDir)
    .filter((channel) => !defined.some((spec) => spec.channel === channel))
    .map((channel) => readGenesisConfig(clusterDir.genesis(channel)));
  return [...defined, ...undefinedHere];
}

/**
 * Creates all channels. `empty` lists the orderers that started without data. Throws only if a new
 * channel cannot be created.
 */
export async function createChannels(
  clusterDir: ClusterDirectory,
  cluster: ClusterFile,
  clusterSpec: ClusterSpec,
  empty: readonly string[],
  progress: (step: string) => void,
) {
  const directory = channelsDirectory(clusterDir, clusterSpec);
  // Read the files before connecting, because NATS drops a client that is busy for two seconds.
  const specs = channelsToCreate(clusterDir, cluster, directory);
  const known = new Set(knownChannels(clusterDir));
  // The channels that have a quorum and can elect a leader.
  const able: string[] = [];
  const problems: string[] = [];
  await withClusterUser(clusterDir, administratorName, async (connection) => {
    while (specs.length > 0) {
      const batch = specs.splice(0, BATCH_CHANNELS);
      const results = batch.map((spec) => createAndAssess(spec, empty, connection));
      await Promise.allSettled(results);
      for (const [at, { channel }] of batch.entries()) {
        try {
          const { report, isAble, losses } = await results[at]!;
          await setChannelsListed(clusterDir, [channel], report.outcome !== 'skipped');
          if (report.outcome === 'skipped') problems.push(report.reason);
          else if (report.outcome !== 'existed') progress(describeCreation(report));
          problems.push(...losses);
          if (isAble) able.push(channel);
        } catch (error) {
          if (!known.has(channel)) throw error;
          problems.push((error as Error).message);
        }
      }
    }
  });
  return { able, problems };
}

async function createAndAssess(
  spec: ChannelWish,
  empty: readonly string[],
  connection: Connection,
) {
  const report = await createUnlessRemoved(spec, connection);
  if (report.outcome === 'skipped') return { report, isAble: false, losses: [] };
  const lost = [
    ...new Set([...(report.outcome === 'existed' ? empty : []), ...report.lost]),
  ].sort();
  return { report, ...(await checkQuorumAndDataLoss({ ...report, lost }, connection)) };
}

export function describeCreation({ genesis, outcome }: FoundingReport): string {
  const { channel } = genesis.config;
  const steps = {
    founded: `created ${channel}: every member has the genesis block`,
    finished: `finished creating ${channel}`,
    existed: `${channel} exists`,
  };
  return steps[outcome];
}

/**
 * Returns whether the channel has a quorum, and a message for each current member that has lost its
 * data.
 */
export async function checkQuorumAndDataLoss(
  { genesis, outcome, lost }: FoundingReport,
  connection: Connection,
) {
  if (outcome === 'founded') return { isAble: true, losses: [] };
  const { channel } = genesis.config;
  const founders = genesis.config.members.map(({ name }) => name);
  const first = await surveyChannel(connection, channel, founders);
  // An orderer that is opening many channels is slow, so allow the full timeout before giving up.
  const patient = { ...connection, timeoutMs: connection.patient.timeoutMs };
  const survey = canFormQuorum(first) ? first : await surveyChannel(patient, channel, founders);
  const { members } = channelStatus(survey);
  const isAble = canFormQuorum(survey);
  const remedy = isAble
    ? 'it will fetch the blocks from the other members.'
    : 'mount or restore its data directory, because too few voters have their data to form a quorum.';
  const isMember = (name: string) =>
    members.length === 0 || members.some((member) => member.name === name);
  const losses = lost
    .filter(isMember)
    .map((name) => `${name} has lost its data for ${channel}: ${remedy}`);
  return { isAble, losses };
}

/** How many channels to create concurrently. This lets orderers batch their initial writes. */
const CONCURRENCY = 16;

export type CreationReport = FoundingReport & { readonly unasked: readonly string[] };

/** Creates the channels, and starts no more after a failure. Returns what was done until then. */
export async function createPlannedChannels(
  plans: readonly ChannelPlan[],
  { skipRemoved }: { readonly skipRemoved?: boolean | undefined },
  connection: Connection,
  onCreated: (count: number) => void,
) {
  requireOwnMembers(plans, connection);
  const createOne = skipRemoved ? createUnlessRemoved : createChannel;
  const reports = new Map<ChannelPlan, CreationReport | SkippedChannel>();
  let hasFailed = false;
  const create = async (plan: ChannelPlan): Promise<void> => {
    if (hasFailed) return;
    try {
      const unasked = await rejectNameConflict(plan, connection);
      const report = await createOne(plan, connection);
      reports.set(plan, report.outcome === 'skipped' ? report : { ...report, unasked });
      onCreated(reports.size);
    } catch (error) {
      hasFailed = true;
      throw error;
    }
  };
  const [failure] = await forEachConcurrently(plans, create, CONCURRENCY);
  const created = [...reports].flatMap(([{ channel }, { outcome }]) =>
    outcome === 'skipped' ? [] : channel,
  );
  await setChannelsListed(connection.clusterDir, created, true);
  return { reports, failure };
}

/** Reports lost data, and how a channel that already existed differs from its definition. */
export async function reviewCreation(
  report: FoundingReport,
  wish: ChannelPlan,
  context: Administration,
): Promise<void> {
  const { observer } = context;
  const { channel } = wish;
  const { isAble, losses } = await checkQuorumAndDataLoss(report, context);
  if (losses.length > 0 && !isAble) {
    throw cairnError('DATA_LOST', { channel, message: losses.join(' ') });
  }
  for (const loss of losses) observer.onWarning(loss);
  if (report.outcome === 'founded') return;
  const options = { channelId: toHex(report.genesis.block.hash), waitMs: ELECTION_WAIT_MS };
  const state = await readChannelState(channel, context, options);
  if (state.kind !== 'confirmed') {
    const why = unconfirmedError(state).message;
    return observer.onWarning(`${channel} was not compared with its definition. ${why}`);
  }
  const lines = differencesFrom(state, wish);
  if (lines.length === 0) return;
  observer.onWarning(`The settings of ${channel} differ from its definition:`);
  for (const line of lines) observer.onProgress(line);
  observer.onProgress(
    `A definition applies only at creation. Use "cairn channel config edit -c ${channel}" to change settings and "cairn member" to change members.`,
  );
}
